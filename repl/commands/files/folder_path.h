/* The mapping between the keys below a prefix and the paths of files in a folder, for push and pull.
 * A key is the prefix followed by the path. Nothing is escaped, so what does not fit is refused.
 *
 * The functions that check something return NULL, or the reason for the refusal: a static text that
 * can follow "NAME: ". */
#pragma once

#include "common/buffer.h"
#include "common/limits.h"

#include <stdbool.h>

#define FOLDER_PATH_NAME_BYTES_MAX 255u /* of one component, as in the file systems of Linux */

/* Appends the prefix with its final slash, so that "app" does not include the key "apple". The
 * empty prefix stays empty. A NUL follows, which `into->length` does not count. */
void folder_path_append_prefix(struct bytes prefix, struct buffer *into);

/* Checks that the key stands for a file inside the folder. `prefix` has its final slash.
 * *ret_path is the end of the key. */
const char *folder_path_of_key(struct bytes prefix, struct bytes key, struct bytes *ret_path);

/* The reverse: appends the key of a relative path, unless it is refused. */
const char *folder_path_append_key(struct bytes prefix, struct bytes path, size_t key_bytes_max,
                                   struct buffer *into);

/* Whether a file system creates a folder with this name, such as lost+found. */
bool folder_path_is_of_system(const char *name);

/* Finds paths that need a file to be a folder, such as "a/b" after "a". Zero-initialised it has
 * seen no path. */
struct folder_path_order {
    uint8_t last[LIMIT_KEY_BYTES_CAP];
    size_t last_bytes;
    bool is_file[LIMIT_KEY_BYTES_CAP + 1]; /* [n]: the first n bytes of `last` were a path */
};

/* Takes the paths that folder_path_of_key has accepted, in the order of their keys. */
const char *folder_path_order_add(struct folder_path_order *order, struct bytes path);
