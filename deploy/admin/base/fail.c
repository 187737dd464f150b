#include "deploy/admin/base/fail.h"

#include "deploy/admin/base/print.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>

int fail(int exit_code, const char *format, ...)
{
    char text[16 << 10]; /* enough for three paths; one write keeps the line together */
    va_list arguments;
    assert(exit_code > 0);
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    print_escaped(stderr, "conure-launch: %s\n", text);
    return exit_code;
}

int fail_with(int code, const struct error *error)
{
    return fail(error_exit_code(code), "%s", error->text);
}
