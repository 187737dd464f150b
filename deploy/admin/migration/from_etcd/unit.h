/* A command and its variables, as a systemd unit with its drop-ins, a file of variables or a pod
 * describes them. Later files change what earlier ones have set, so the command is expanded last.
 * A variable that is not set stays in the text, and convert.c refuses it if the value matters. */
#pragma once

#include "deploy/admin/migration/from_etcd/settings.h"

/* Anything larger is another kind of file. */
#define UNIT_BYTES_MAX (256u << 10)

/* Zero-initialised, it is empty. Each buffer is a list of texts that end with a NUL. */
struct unit {
    struct buffer command;
    struct buffer environment; /* NAME=value, from Environment= */
    struct buffer variables;   /* the same from elsewhere; they override `environment` */
    struct buffer named_files; /* from EnvironmentFile= */
    unsigned variable_files;   /* how many of the files that were read are not units */
    char prefix[128];          /* for %p; empty: unknown */
};

/* The text of a list after `previous`, or the first after NULL. NULL: there is none. */
char *unit_next(const struct buffer *list, char *previous);
/* Expands the variables in `value`. */
void unit_assign(struct unit *unit, const char *name, const char *value);
/* Changes `text`. Returns 0, or -EINVAL with a text that lacks the path. */
int unit_read(struct unit *unit, const char *path, char *text, struct error *error);
/* Adds the variables and the flags to the settings. Returns 0, or -EINVAL with a text. */
int unit_apply(struct unit *unit, struct settings *settings, struct error *error);
void unit_free(struct unit *unit);
