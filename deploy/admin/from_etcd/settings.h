/* The settings of one etcd member, by the names of its flags, wherever they come from. */
#pragma once

#include "common/error.h"

#include <stdbool.h>
#include <stddef.h>

struct setting {
    char *name; /* without dashes and "experimental-" in front */
    char *value;
    bool is_flag; /* so a variable does not replace it */
    bool is_taken;
};

/* Zero-initialised, it is empty. */
struct settings {
    struct setting *list;
    size_t count;
};

void settings_free(struct settings *settings);
void settings_set(struct settings *settings, const char *name, const char *value);
/* "ETCD_NAME=value". Other variables are ignored. */
void settings_add_variable(struct settings *settings, const char *assignment);
/* "--name=value", "--name value" or "--name". Returns 0, or -EINVAL for another word. */
int settings_add_flags(struct settings *settings, char *const *words, size_t count,
                       struct error *error);
/* Marks the setting as converted. Returns `fallback` if it is absent or empty. */
const char *settings_take(struct settings *settings, const char *name, const char *fallback);
