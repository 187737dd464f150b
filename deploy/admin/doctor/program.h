/* Running the other programs of this installation. */
#pragma once

#include <stddef.h>

/* Runs a command, whose first word is a program in the folder of this one. Writes the first line of the
 * output and the errors to the buffer. Returns 0 if the program has exited with 0. */
int program_run(const char *command, char *ret_line, size_t line_bytes);
