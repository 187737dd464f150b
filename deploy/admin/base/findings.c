#include "deploy/admin/base/findings.h"

#include "deploy/admin/base/print.h"

#include <assert.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>

static const char *check;
static unsigned problems;
static bool only_warns;

void findings_begin(const char *check_name)
{
    check = check_name;
    only_warns = false;
}

void findings_only_warn(void)
{
    only_warns = true;
}

unsigned findings_problems(void)
{
    return problems;
}

void finding_print(char mark, const char *section, const char *format, ...)
{
    va_list arguments;
    assert(check && (mark == '-') == (section != NULL));
    printf("[%c] %-12s ", section && only_warns ? '!' : mark, check);
    va_start(arguments, format);
    print_escaped_list(stdout, format, arguments);
    va_end(arguments);
    if (section)
        printf(THEN "See deploy/docs/%s in the manual.", section);
    printf("\n");
    problems += section && !only_warns;
}
