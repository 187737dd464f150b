#include "deploy/admin/migration/move/service.h"

#include "common/buffer.h"

#include <fnmatch.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Patterns for the text between two SEPARATORS. */
#define SEPARATORS ";&|(`\n"
#define PREFIX "*([ {}])?(ssh {host} )?(sudo )?(?(/usr)/bin/)"
#define STARTS_UNIT "systemctl @(start|restart|enable --now|--now enable) conuredb?(.service)*( )"
#define STOPS_ETCD                                                                                 \
    "@(systemctl @(stop|kill|disable|mask)|kill|pkill|fuser|cat|cd|mv|touch|sync)?( *)"

#define UNIT_OVERRIDES                                                                             \
    "{/{etc,run}/systemd/system/conuredb.service,"                                                 \
    "/{etc,run,usr/lib,usr/local/lib}/systemd/system/conuredb.service.d/*.conf}"

static bool has_only(const char *hook, const char *pattern)
{
    char *copy = memory_copy_string(hook), *rest = copy;
    bool matches = true;
    while (matches && rest)
        matches = !fnmatch(pattern, strsep(&rest, SEPARATORS), FNM_EXTMATCH);
    free(copy);
    return matches;
}

/* The other sections only say when the unit starts, as RequiresMountsFor does. */
static bool may_change_service(const char *path)
{
    char line[256];
    FILE *file = fopen(path, "re");
    if (!file)
        return true;
    bool is_found = false;
    while (!is_found && fgets(line, sizeof(line), file))
        is_found = strstr(line, "[Service]") != NULL;
    (void)fclose(file);
    return is_found;
}

static bool is_unit_changed(void)
{
    glob_t files = {0};
    bool is_changed = false;
    (void)glob(UNIT_OVERRIDES, GLOB_BRACE, NULL, &files);
    for (size_t i = 0; i < files.gl_pathc; i++)
        is_changed = is_changed || may_change_service(files.gl_pathv[i]);
    globfree(&files);
    return is_changed;
}

bool service_is_standard(const char *stop, const char *start)
{
    return has_only(stop, PREFIX "?(" STOPS_ETCD ")") && has_only(start, PREFIX STARTS_UNIT) &&
           !is_unit_changed();
}
