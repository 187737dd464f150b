#include "deploy/admin/migration/move/service.h"

#include "common/buffer.h"
#include "deploy/admin/base/user.h"

#include <fnmatch.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Patterns for one command of a hook. `host` is {host}. */
#define COMMAND(names) "?(?(ssh host )?(sudo )?(?(/usr)/bin/)@(systemctl daemon-reload|" names "))"
#define STARTS_UNIT "systemctl @(start|restart|enable|enable --now) conuredb?(.service)"
#define STOPS_ETCD                                                                                 \
    "@(systemctl @(stop|kill|disable|mask)|kill|pkill|fuser|cat|cd|mv|touch|sync)?( *)"

/* The archive installs the unit where an operator's replacement of the package's unit would be. */
#define UNIT_FILES "/{etc,run}/systemd/system/conuredb.service"
#define DROP_INS                                                                                   \
    "/{etc,run,usr/lib,usr/local/lib}/systemd/system{,.control}/"                                  \
    "conuredb.service.{d/*.conf,requires/*,wants/*}"
/* Lines that can give the node other rights or files, and those of them in deploy/conuredb.service.in. */
#define DECISIVE_LINES                                                                             \
    "@(User|Group|SupplementaryGroups|DynamicUser|AmbientCapabilities|*Directory|Bind*|"           \
    "Environment*|ExecStart*|ExecCondition|Requires|Wants)?( )=*"
#define USER_LINE "User=" INSTALLED_USER
#define STANDARD_LINES                                                                             \
    "@(" USER_LINE "|StateDirectory=conuredb|AmbientCapabilities=|Wants=network-online.target|"    \
    "ExecStart=/*/conure-launch --config /*/conuredb/conuredb.yaml)"

static bool matches(const char *pattern, const char *text)
{
    return !fnmatch(pattern, text, FNM_EXTMATCH);
}

/* Leaves the words of the text without braces, and one space between them. */
static const char *normalize(char *text)
{
    char *end = text, *rest = NULL;
    static const char gaps[] = " \t\r\n{}";
    for (char *word = strtok_r(text, gaps, &rest); word; word = strtok_r(NULL, gaps, &rest)) {
        if (end > text)
            *end++ = ' ';
        while (*word)
            *end++ = *word++;
    }
    *end = '\0';
    return text;
}

static bool has_only(const char *hook, const char *pattern)
{
    char *copy = memory_copy_string(hook), *rest = copy;
    bool is_known = true;
    while (is_known && rest)
        is_known = matches(pattern, normalize(strsep(&rest, ";&|(`\n")));
    free(copy);
    return is_known;
}

/* `needs_user`: it is a whole unit, which would otherwise run as root. */
static bool is_standard_file(const char *path, bool needs_user)
{
    char *text = NULL;
    size_t capacity = 0;
    FILE *file = fopen(path, "re");
    if (!file)
        return false;
    bool is_standard = true;
    while (is_standard && getline(&text, &capacity, file) > 0) {
        const char *line = normalize(text);
        needs_user = needs_user && strcmp(line, USER_LINE) != 0;
        is_standard =
            line[0] == '#' || !matches(DECISIVE_LINES, line) || matches(STANDARD_LINES, line);
    }
    free(text);
    (void)fclose(file);
    return is_standard && !needs_user;
}

static bool are_standard_files(const char *pattern, bool needs_user)
{
    glob_t files = {0};
    bool is_standard = true;
    (void)glob(pattern, GLOB_BRACE, NULL, &files);
    for (size_t i = 0; is_standard && i < files.gl_pathc; i++)
        is_standard = is_standard_file(files.gl_pathv[i], needs_user);
    globfree(&files);
    return is_standard;
}

bool service_is_standard(const char *stop, const char *start)
{
    return !strstr(stop, "conuredb") && has_only(stop, COMMAND(STOPS_ETCD)) &&
           strstr(start, "conuredb") && has_only(start, COMMAND(STARTS_UNIT)) &&
           are_standard_files(UNIT_FILES, true) && are_standard_files(DROP_INS, false);
}
