/* Prints text that may contain keys, names or messages of other programs. Control characters other than
 * line breaks and tabs appear as \xNN, so a terminal does not act on them. */
#pragma once

#include <stdarg.h>
#include <stdio.h>

void print_escaped(FILE *stream, const char *format, ...) __attribute__((format(printf, 2, 3)));
void print_escaped_list(FILE *stream, const char *format, va_list arguments)
    __attribute__((format(printf, 2, 0)));
