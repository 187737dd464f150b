#include "deploy/admin/base/findings.h"

#include "deploy/admin/base/print.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>

static const char *check;
static unsigned problems;
static const char *caveat; /* of findings_only_warn */

void findings_begin(const char *check_name)
{
    check = check_name;
    caveat = NULL;
}

void findings_only_warn(const char *line)
{
    caveat = line;
}

unsigned findings_problems(void)
{
    return problems;
}

void finding_print(char mark, const char *section, const char *format, ...)
{
    va_list arguments;
    assert(check && (mark == '-') == (section != NULL));
    printf("[%c] %-12s ", section && caveat ? '!' : mark, check);
    va_start(arguments, format);
    print_escaped_list(stdout, format, arguments);
    va_end(arguments);
    if (section && caveat)
        printf(THEN "%s", caveat);
    if (section)
        printf(THEN "See deploy/docs/%s in the manual.", section);
    printf("\n");
    problems += section && !caveat;
}
