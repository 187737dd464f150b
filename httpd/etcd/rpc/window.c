#include "httpd/etcd/rpc/window.h"

#include "httpd/http/limits.h"

#include <stdlib.h>
#include <string.h>

static size_t own_bytes(const struct etcd_key_value *record)
{
    return record->key.length + (record->value.bytes ? record->value.length : 0);
}

struct etcd_key_value record_copy(const struct etcd_key_value *record)
{
    struct etcd_key_value copy = *record;
    if (!record->key.length)
        return copy;
    uint8_t *bytes = memory_new(own_bytes(record));
    copy.key.bytes = memcpy(bytes, record->key.bytes, record->key.length);
    if (record->value.bytes)
        copy.value.bytes =
            memcpy(bytes + record->key.length, record->value.bytes, record->value.length);
    return copy;
}

void record_free(struct etcd_key_value *record)
{
    free((void *)(uintptr_t)record->key.bytes);
    *record = (struct etcd_key_value){0};
}

static int64_t number_of(const struct window *window, const struct etcd_key_value *record)
{
    const int64_t numbers[ETCD_SORT_VALUE + 1] = {[ETCD_SORT_VERSION] = record->version,
                                                  [ETCD_SORT_CREATE] = record->create_revision,
                                                  [ETCD_SORT_MOD] = record->mod_revision};
    return numbers[window->range->sort_target];
}

int window_compare(const struct window *window, const struct etcd_key_value *a,
                   const struct etcd_key_value *b)
{
    int64_t left = number_of(window, a), right = number_of(window, b);
    int order = window->range->sort_target == ETCD_SORT_VALUE ? bytes_compare(a->value, b->value)
                                                              : (left > right) - (left < right);
    if (!order)
        return bytes_compare(a->key, b->key);
    return window->range->sort_order == ETCD_SORT_DESCEND ? -order : order;
}

static int compare(const void *a, const void *b, void *window)
{
    return window_compare(window, a, b);
}

void records_sort(const struct etcd_range_request *range, struct etcd_key_value *records,
                  size_t count)
{
    if (count > 1)
        qsort_r(records, count, sizeof(*records), compare, &(struct window){.range = range});
}

static void drop_last(struct window *window)
{
    struct etcd_key_value *last = &window->records[--window->count];
    window->bytes -= sizeof(*last) + own_bytes(last);
    window->cut = window->count;
    record_free(last);
}

void window_sort(struct window *window, uint64_t wanted)
{
    records_sort(window->range, window->records, window->count);
    while (window->count > wanted)
        drop_last(window);
}

void window_add(struct window *window, const struct etcd_key_value *record, uint64_t wanted)
{
    if (window->cut && window_compare(window, record, &window->records[window->cut - 1]) > 0)
        return;
    if (window->count == window->capacity) {
        window->capacity = window->capacity ? 2 * window->capacity : 4;
        window->records = memory_resize(window->records, window->capacity * sizeof(*record));
    }
    window->records[window->count++] = record_copy(record);
    window->bytes += sizeof(*record) + own_bytes(record);
    if (window->count / 2 < wanted && window->bytes <= ETCD_SORT_WINDOW_BYTES)
        return;
    window_sort(window, wanted);
    while (window->count > 1 && window->bytes > ETCD_SORT_WINDOW_BYTES / 4 * 3)
        drop_last(window);
}

void window_clear(struct window *window)
{
    while (window->count)
        drop_last(window);
    free(window->records);
    *window = (struct window){.range = window->range};
}
