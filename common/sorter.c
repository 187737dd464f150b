#include "common/sorter.h"

#include "common/file.h"
#include "common/limits.h"
#include "common/wire.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#define RUN_BYTES_PER_ITEM 64u
#define READ_BYTES 4096u
#define HEAD_BYTES 16u /* u32 key length, u32 value length, u64 number */

struct run {
    uint64_t begin, end; /* in the file */
    uint64_t at;         /* of the current item */
    uint64_t window_at;
    struct buffer window; /* a part of the file that contains the current item */
};

struct sorter {
    const char *directory;
    struct sorter_limits limits;
    int fd;
    uint64_t file_bytes;
    struct buffer items; /* that are not in a run yet */
    uint32_t *offsets;
    size_t items_count;
    struct run *runs; /* the first `active` ones are a heap, the others have ended */
    size_t runs_count, active;
    bool was_returned; /* the current item of the first run */
};

/* ---- items ---- */

static struct sorter_item item_at(const uint8_t *at)
{
    size_t key_bytes = wire_load_u32(at);
    return (struct sorter_item){.key = {at + HEAD_BYTES, key_bytes},
                                .value = {at + HEAD_BYTES + key_bytes, wire_load_u32(at + 4)},
                                .number = wire_load_u64(at + 8)};
}

static size_t bytes_at(const uint8_t *at)
{
    return (size_t)HEAD_BYTES + wire_load_u32(at) + wire_load_u32(at + 4);
}

static int compare(const uint8_t *first, const uint8_t *second)
{
    struct sorter_item a = item_at(first), b = item_at(second);
    int order = bytes_compare(a.key, b.key);
    return order ? order : (a.number > b.number) - (a.number < b.number);
}

static int compare_offsets(const void *a, const void *b, void *context)
{
    const uint8_t *items = context;
    return compare(items + *(const uint32_t *)a, items + *(const uint32_t *)b);
}

/* ---- making runs ---- */

/* The new run is completely in its window. */
static struct run *add_run(struct sorter *sorter)
{
    uint64_t begin = sorter->file_bytes;
    sorter->runs = memory_resize(sorter->runs, (sorter->runs_count + 1) * sizeof(struct run));
    struct run *run = &sorter->runs[sorter->runs_count++];
    *run = (struct run){.begin = begin, .end = begin + sorter->items.length, .window_at = begin};
    qsort_r(sorter->offsets, sorter->items_count, sizeof(*sorter->offsets), compare_offsets,
            sorter->items.bytes);
    for (size_t i = 0; i < sorter->items_count; i++) {
        const uint8_t *item = sorter->items.bytes + sorter->offsets[i];
        buffer_append(&run->window, item, bytes_at(item));
    }
    sorter->items.length = sorter->items_count = 0;
    return run;
}

/* Other users may write to the directory, so the name must be new and unpredictable. */
static int open_file(struct sorter *sorter)
{
    char path[LIMIT_PATH_BYTES_MAX];
    snprintf(path, sizeof(path), "%s/sorting-%08x%08x", sorter->directory, arc4random(),
             arc4random());
    int code =
        file_open("sorter.open", path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600, &sorter->fd);
    return code ? code : file_unlink("sorter.open", path);
}

static int write_run(struct sorter *sorter, struct run *run)
{
    uint64_t free_bytes;
    int code = file_free_bytes("sorter.space", sorter->directory, &free_bytes);
    if (!code && free_bytes < sorter->limits.spare_bytes + run->window.length)
        code = -ENOSPC;
    if (!code && sorter->fd < 0)
        code = open_file(sorter);
    if (!code)
        code = file_write_at("sorter.write", sorter->fd, run->window.bytes, run->window.length,
                             run->begin);
    sorter->file_bytes = run->end;
    buffer_free(&run->window);
    return code;
}

int sorter_add(struct sorter *sorter, struct sorter_item item)
{
    struct buffer *items = &sorter->items;
    sorter->offsets[sorter->items_count++] = (uint32_t)items->length;
    wire_put_u32(items, (uint32_t)item.key.length);
    wire_put_u32(items, (uint32_t)item.value.length);
    wire_put_u64(items, item.number);
    buffer_append(items, item.key.bytes, item.key.length);
    buffer_append(items, item.value.bytes, item.value.length);
    bool is_full = items->length >= sorter->limits.run_bytes ||
                   sorter->items_count == sorter->limits.run_bytes / RUN_BYTES_PER_ITEM;
    return is_full ? write_run(sorter, add_run(sorter)) : 0;
}

/* ---- merging ---- */

static const uint8_t *current(const struct run *run)
{
    return run->window.bytes + (run->at - run->window_at);
}

static int load_bytes(const struct sorter *sorter, struct run *run, size_t bytes)
{
    if (run->at >= run->window_at && run->at + bytes <= run->window_at + run->window.length)
        return 0;
    size_t length = MAX(bytes, MIN(READ_BYTES, run->end - run->at));
    buffer_clear(&run->window, READ_BYTES);
    uint8_t *space = buffer_reserve(&run->window, length);
    run->window_at = run->at;
    run->window.length = length;
    return file_read_at("sorter.read", sorter->fd, space, length, run->at);
}

/* A value may be large, so it is loaded only when its item is returned. */
static int load_key(const struct sorter *sorter, struct run *run)
{
    int code = load_bytes(sorter, run, HEAD_BYTES);
    return code ? code : load_bytes(sorter, run, HEAD_BYTES + item_at(current(run)).key.length);
}

static void swap(struct run *a, struct run *b)
{
    struct run first = *a;
    *a = *b;
    *b = first;
}

static void sift_down(struct sorter *sorter, size_t at)
{
    struct run *runs = sorter->runs;
    for (size_t child = 2 * at + 1; child < sorter->active; at = child, child = 2 * at + 1) {
        if (child + 1 < sorter->active &&
            compare(current(&runs[child + 1]), current(&runs[child])) < 0)
            child++;
        if (compare(current(&runs[at]), current(&runs[child])) <= 0)
            return;
        swap(&runs[at], &runs[child]);
    }
}

int sorter_rewind(struct sorter *sorter)
{
    if (sorter->items_count)
        (void)add_run(sorter);
    buffer_free(&sorter->items);
    sorter->active = sorter->runs_count;
    sorter->was_returned = false;
    for (size_t i = sorter->runs_count; i-- > 0;) {
        sorter->runs[i].at = sorter->runs[i].begin;
        int code = load_key(sorter, &sorter->runs[i]);
        if (code)
            return code;
        sift_down(sorter, i);
    }
    return 0;
}

static int advance(struct sorter *sorter)
{
    struct run *first = sorter->runs;
    int code = 0;
    first->at += bytes_at(current(first));
    if (first->at == first->end && first->end <= sorter->file_bytes)
        buffer_free(&first->window);
    if (first->at == first->end)
        swap(first, &sorter->runs[--sorter->active]);
    else
        code = load_key(sorter, first);
    if (!code)
        sift_down(sorter, 0);
    return code;
}

int sorter_next(struct sorter *sorter, struct sorter_item *ret_item)
{
    int code = sorter->was_returned && sorter->active ? advance(sorter) : 0;
    if (code || !sorter->active)
        return code ? code : SORTER_END;
    sorter->was_returned = true;
    code = load_bytes(sorter, sorter->runs, bytes_at(current(sorter->runs)));
    if (!code)
        *ret_item = item_at(current(sorter->runs));
    return code;
}

int sorter_walk(struct sorter *sorter, int (*fn)(void *context, const struct sorter_item *item),
                void *context)
{
    struct sorter_item item;
    int code = sorter_rewind(sorter);
    while (!code) {
        code = sorter_next(sorter, &item);
        if (code == SORTER_END)
            return 0;
        if (!code)
            code = fn(context, &item);
    }
    return code;
}

/* ---- life ---- */

struct sorter *sorter_new(const char *directory, struct sorter_limits limits)
{
    struct sorter *sorter = memory_new_zeroed(1, sizeof(*sorter));
    sorter->directory = directory;
    sorter->limits = limits;
    sorter->offsets = memory_new(limits.run_bytes / RUN_BYTES_PER_ITEM * sizeof(*sorter->offsets));
    sorter->fd = -1;
    return sorter;
}

void sorter_free(struct sorter *sorter)
{
    if (sorter->fd >= 0)
        file_close(sorter->fd);
    for (size_t i = 0; i < sorter->runs_count; i++)
        buffer_free(&sorter->runs[i].window);
    buffer_free(&sorter->items);
    free(sorter->offsets);
    free(sorter->runs);
    free(sorter);
}
