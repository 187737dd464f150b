/* A set of paths: a buffer with an array of allocated strings. It must be sorted before a search. */
#pragma once

#include "common/buffer.h"

#include <stdbool.h>

size_t path_set_count(const struct buffer *paths);
char *path_set_at(const struct buffer *paths, size_t index);
/* Appends a copy. */
void path_set_add(struct buffer *paths, const char *path);
void path_set_sort(struct buffer *paths);
bool path_set_has(const struct buffer *paths, const char *path);
/* `folder` ends with a slash. */
bool path_set_has_below(const struct buffer *paths, const char *folder);
void path_set_free(struct buffer *paths);
