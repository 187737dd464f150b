/* The table of configuration keys and the parsers for their values. Only for this folder, and for
 * programs that write configurations. */
#pragma once

#include "common/buffer.h"
#include "common/config/config.h"

enum config_kind {
    KIND_NAME,
    KIND_PATH,
    KIND_FILE,   /* made absolute, because the daemons change into the data directory */
    KIND_FOLDER, /* made absolute, too */
    KIND_ADDRESS,
    KIND_BOOL,
    KIND_DURATION,
    KIND_SIZE,
    KIND_COUNT,
    KIND_MODE,
    KIND_AUDIT,
    KIND_QUORUM,
    KIND_URLS, /* this kind and the following are lists */
    KIND_HOSTS,
};

struct config_key {
    const char *name; /* in the YAML file; flags have dashes instead of underscores */
    enum config_scope scope;
    enum config_kind kind;
    unsigned long offset, bytes; /* in struct config */
    const char *fallback;        /* the default as text; NULL: none, or derived from other keys */
    uint64_t min, max;           /* of a number; for durations in ms */
    const char *help;
    const char *derived; /* for the help: the default that follows from other keys or the machine */
    const char *subject; /* the heading in the help; NULL: that of the previous row */
};

/* The last entry has a NULL name. */
extern const struct config_key config_keys[];

const struct config_key *config_key_of(const char *name, char dash);
/* Returns the names of all keys, with `dash` for underscores, for config_suggest. The array is
 * static and ends with NULL. */
const char *const *config_key_names(char dash);

/* Parses `text` and stores it in the field of the key. -EINVAL with a line that says what is
 * allowed. */
int config_set(struct config *config, const struct config_key *key, const char *text,
               struct error *error);
/* Appends the minimum and the maximum of a number, as in "50ms to 10m". */
void config_append_range(const struct config_key *key, struct buffer *into);
/* The two steps of reading a list. Errors: as config_set. */
void config_list_clear(struct config *config, const struct config_key *key);
int config_list_add(struct config *config, const struct config_key *key, const char *text,
                    struct error *error);

/* Whether the host means all addresses of this machine. */
bool config_is_wildcard(const char *host);
bool config_is_ip_address(const char *host);
bool config_is_loopback(const char *host);

/* What a YAML file may contain, and who receives it. */
struct config_reader {
    const struct config_key *keys; /* at most 64; the last has a NULL name */
    /* Receives a value, or an item of a list; at the beginning of a list, `text` is NULL. Errors: as
     * config_set. */
    int (*take)(void *context, const struct config_key *key, const char *text, struct error *error);
    void *context;
    bool has_single_items; /* a list with one item needs no brackets */
};

/* -EINVAL or another negative errno, with the line of the file. */
int config_read_file(const struct config_reader *reader, const char *path, struct error *error);

/* Reads the file and overwrites the keys that it contains. -EINVAL or another negative errno, with
 * the line of the file. */
int config_read_yaml(struct config *config, const char *path, struct error *error);
