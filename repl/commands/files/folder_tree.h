/* Access to what is below an open folder. Each component of a path is opened relative to its parent,
 * and never through a symbolic link, so that another user of the folder cannot redirect a change. */
#pragma once

#include <fcntl.h>
#include <stdbool.h>
#include <stddef.h>

#define FOLDER_TREE_FLAGS (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)

/* A folder on a path. */
struct folder_place {
    int fd;
    size_t length; /* of its path, with the final slash */
};

/* Opens the folders whose slashes are among the first `length` bytes of the path. Also after an error,
 * *ret_place is the last one that it has reached, and must be closed. */
int folder_tree_descend(int root, const char *path, size_t length, struct folder_place *ret_place);

/* Whether the entry has this STATX_ATTR_ flag. The name "" stands for the folder itself. */
bool folder_tree_has_flag(int folder, const char *name, unsigned flag);

/* 0 if the entry could be deleted or replaced, or else the error of such an attempt. */
int folder_tree_check_removal(int folder, const char *name, bool is_folder);

/* Deletes a file, or a folder with its content, except for mounted file systems. */
int folder_tree_remove(int folder, const char *name);
