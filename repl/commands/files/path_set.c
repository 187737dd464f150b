#include "repl/commands/files/path_set.h"

#include <stdlib.h>
#include <string.h>

size_t path_set_count(const struct buffer *paths)
{
    return paths->length / sizeof(char *);
}

char *path_set_at(const struct buffer *paths, size_t index)
{
    char *path;
    memcpy(&path, paths->bytes + index * sizeof(path), sizeof(path));
    return path;
}

void path_set_add(struct buffer *paths, const char *path)
{
    char *copy = memory_copy_string(path);
    buffer_append(paths, &copy, sizeof(copy));
}

static int compare_paths(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

void path_set_sort(struct buffer *paths)
{
    if (paths->length)
        qsort(paths->bytes, path_set_count(paths), sizeof(char *), compare_paths);
}

/* The first of the sorted paths that is not less than this one, or "". */
static const char *seek(const struct buffer *paths, const char *path)
{
    size_t low = 0, high = path_set_count(paths);
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (strcmp(path_set_at(paths, middle), path) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low < path_set_count(paths) ? path_set_at(paths, low) : "";
}

bool path_set_has(const struct buffer *paths, const char *path)
{
    return !strcmp(seek(paths, path), path);
}

bool path_set_has_below(const struct buffer *paths, const char *folder)
{
    return !strncmp(seek(paths, folder), folder, strlen(folder));
}

void path_set_free(struct buffer *paths)
{
    for (size_t i = 0; i < path_set_count(paths); i++)
        free(path_set_at(paths, i));
    buffer_free(paths);
}
