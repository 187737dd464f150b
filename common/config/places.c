#include "common/config/places.h"

#include "common/config/config.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CONFIG_MARK "{config_dir}"
#define STATE_MARK "{state_dir}"

static bool find_directory(const char *file, char into[PATH_MAX])
{
    char copy[PATH_MAX];
    snprintf(copy, sizeof(copy), "%s", file);
    return realpath(dirname(copy), into);
}

static bool is_directory_of(const char *file, const char *directory)
{
    char own[PATH_MAX];
    return find_directory(file, own) && !strcmp(own, directory);
}

bool places_is_of_service(const char *file)
{
    char directory[PATH_MAX];
    return find_directory(file, directory) &&
           (is_directory_of("/etc/conuredb/conuredb.yaml", directory) ||
            is_directory_of(config_installed_path, directory));
}

int places_expand(const char *text, const char *file, struct buffer *into, struct error *error)
{
    char directory[PATH_MAX];
    bool is_state = !strncmp(text, STATE_MARK, strlen(STATE_MARK));
    if (is_state || !strncmp(text, CONFIG_MARK, strlen(CONFIG_MARK))) {
        if (!find_directory(file, directory))
            return error_set_errno(error, -errno, "cannot find the directory of the file");
        if (is_state && places_is_of_service(file))
            buffer_printf(into, "/var/lib/conuredb");
        else
            buffer_printf(into, "%s%s", directory, is_state ? "/data" : "");
        text = strchr(text, '}') + 1;
    }
    buffer_append(into, text, strlen(text) + 1);
    return 0;
}
