#include "storaged/archive/tool.h"

#include "common/buffer.h"
#include "common/config/moment.h"
#include "common/progress.h"
#include "proto/contracts/differs_file.h"
#include "storaged/archive/folder.h"

#include <dirent.h>
#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- folders ---- */

static bool is_folder_of_node(const char *path)
{
    struct archive_files files[ARCHIVE_KINDS];
    if (archive_list(path, files))
        return false;
    bool is_one = files[ARCHIVE_LOG].count > 0;
    archive_files_free(files);
    return is_one;
}

static int is_visible(const struct dirent *entry)
{
    return entry->d_name[0] != '.';
}

typedef int folder_fn(void *context, const char *folder, struct error *error);

/* Calls `fn` for each folder of a node, in the order of their names, until it returns an error. */
static int for_each_folder(const char *path, folder_fn *fn, void *context, struct error *error)
{
    struct dirent **entries;
    int code = 0, found = 0;
    if (is_folder_of_node(path))
        return fn(context, path, error);
    int count = scandir(path, &entries, is_visible, alphasort);
    if (count < 0)
        return error_set_errno(error, -errno, "cannot read %s", path);
    for (int i = 0; i < count; i++) {
        char folder[ARCHIVE_PATH_BYTES_MAX];
        snprintf(folder, sizeof(folder), "%s/%s", path, entries[i]->d_name);
        if (!code && is_folder_of_node(folder)) {
            found++;
            code = fn(context, folder, error);
        }
        free(entries[i]);
    }
    free(entries);
    return code || found ? code
                         : error_set(error, -ENOENT, "%s contains no continuous backup", path);
}

/* ---- ranges ---- */

/* The first full second in the range, and the last one. */
static void add_range(struct buffer *into, const struct archive_range *range)
{
    char first[MOMENT_BYTES], last[MOMENT_BYTES];
    bool is_short = range->first.time_ms + 999 > range->last.time_ms;
    moment_format(range->first.time_ms + (is_short ? 0 : 999), first);
    moment_format(range->last.time_ms, last);
    buffer_printf(into, "%s (revision %llu) to %s (revision %llu)", first,
                  (unsigned long long)range->first.index, last,
                  (unsigned long long)range->last.index);
}

static int add_ranges(struct buffer *into, const char *folder, const char *between,
                      struct error *error)
{
    struct archive_range *ranges;
    unsigned count;
    int code = archive_ranges(folder, &ranges, &count, error);
    if (code)
        return code;
    for (unsigned i = 0; i < count; i++) {
        buffer_printf(into, "%s", i ? between : "");
        add_range(into, &ranges[i]);
    }
    if (!count)
        buffer_printf(into, "nothing yet");
    free(ranges);
    return 0;
}

static int print_folder(void *context, const char *folder, struct error *error)
{
    struct buffer text = {0};
    (void)context;
    int code = add_ranges(&text, folder, "\n  ", error);
    progress_end();
    if (!code)
        printf("%s:\n  %.*s\n", folder, (int)text.length, (const char *)text.bytes);
    if (!code && differs_file_marks(folder))
        puts("  Warning: " DIFFERS_FILE_TEXT ".");
    buffer_free(&text);
    return code;
}

int archive_tool_list(const char *path, struct error *error)
{
    return for_each_folder(path, print_folder, NULL, error);
}

/* ---- restoring ---- */

/* A node writes such a backup while it waits for a restore. One without any range may be a damaged one. */
static bool is_of_no_cluster(const char *folder)
{
    struct archive_range *ranges = NULL;
    unsigned count = 0;
    if (archive_ranges(folder, &ranges, &count, &(struct error){0}))
        return false;
    bool is_empty = count && !ranges[count - 1].last.index;
    free(ranges);
    return is_empty;
}

static int choose_folder(void *context, const char *folder, struct error *error)
{
    char *chosen = context;
    if (chosen[0] && is_of_no_cluster(folder))
        return 0;
    if (chosen[0] && !is_of_no_cluster(chosen))
        return error_set(
            error, -EINVAL,
            "there are backups of several nodes or clusters, for example in %s and %s: name one "
            "of these folders",
            chosen, folder);
    snprintf(chosen, ARCHIVE_PATH_BYTES_MAX, "%s", folder);
    return 0;
}

static int fail_outside(const char *folder, const char *at, bool is_revision, struct error *error)
{
    struct buffer ranges = {0};
    int code = add_ranges(&ranges, folder, ", and ", error);
    if (!code)
        code = error_set(error, -ERANGE, "%s does not contain %s%s, but %.*s", folder,
                         is_revision ? "revision " : "", at ? at : "a complete state",
                         (int)ranges.length, (const char *)ranges.bytes);
    buffer_free(&ranges);
    return code;
}

int archive_tool_restore(const char *path, const char *at, bool is_forced, const char *into,
                         struct restored *ret_state, struct error *error)
{
    char folder[ARCHIVE_PATH_BYTES_MAX] = "";
    struct moment target = {.kind = MOMENT_LATEST};
    int code = 0;
    if (at && !moment_parse(at, &target))
        code = error_set(error, -EINVAL, "--at: invalid value \"%s\": use " MOMENT_ALLOWED, at);
    if (!code)
        code = for_each_folder(path, choose_folder, folder, error);
    if (!code)
        code = differs_file_check(folder, is_forced, error);
    if (!code)
        code = archive_restore(folder, &target, into, ret_state, error);
    return code == ARCHIVE_OUTSIDE ? fail_outside(folder, at, target.kind == MOMENT_REVISION, error)
                                   : code;
}
