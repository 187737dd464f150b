#include "deploy/admin/base/findings.h"

#include "deploy/admin/base/print.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>

static const char *check;
static unsigned problems;

void findings_begin(const char *check_name)
{
    check = check_name;
}

unsigned findings_problems(void)
{
    return problems;
}

void finding_print(char mark, const char *section, const char *format, ...)
{
    va_list arguments;
    assert(check && (mark == '-') == (section != NULL));
    printf("[%c] %-12s ", mark, check);
    va_start(arguments, format);
    print_escaped_list(stdout, format, arguments);
    va_end(arguments);
    if (section)
        printf(THEN "See deploy/docs/%s in the manual.", section);
    printf("\n");
    problems += section != NULL;
}
