/* The settings of one etcd member, by the names of its flags, wherever they come from. */
#pragma once

#include "common/buffer.h"
#include "common/error.h"

#include <stdbool.h>
#include <stddef.h>

#define SETTINGS_OTHER_WAY "ask the running member with conure-launch from-etcd --pid PID"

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
    struct buffer to_do; /* comments: what the operator must do or check */
};

void settings_free(struct settings *settings);
/* Like a flag. */
void settings_set(struct settings *settings, const char *name, const char *value);
/* "ETCD_NAME=value". Other variables are ignored. */
void settings_add_variable(struct settings *settings, const char *assignment);
/* "--name=value", "--name value" or "--name". Returns 0, or -EINVAL for another word. */
int settings_add_flags(struct settings *settings, char *const *words, size_t count,
                       struct error *error);
/* Also if it is empty. */
bool settings_has(struct settings *settings, const char *name);
/* NULL: it is absent or empty. */
const char *settings_get(struct settings *settings, const char *name);
/* Marks the setting as converted. Returns `fallback` if it is absent or empty. */
const char *settings_take(struct settings *settings, const char *name, const char *fallback);
/* Whether etcd knows at least one of them. */
bool settings_are_of_etcd(const struct settings *settings);
void settings_to_do(struct settings *settings, const char *name, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Whether this is the path of etcd itself, perhaps with a version, and not of a tool or wrapper. */
bool settings_is_program(const char *path);
