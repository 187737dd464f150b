#include "httpd/http/busy_request.h"

#include <string.h>

static void count(const struct busy_request *busy, const struct bytes *key, struct busy_load load)
{
    if (busy->count)
        busy->count(busy->request, key, load);
}

static void flush(struct busy_request *busy)
{
    count(busy, busy->has_key ? &(struct bytes){busy->key, busy->length} : NULL, busy->load);
    busy->load = (struct busy_load){0};
}

static size_t common_length(struct bytes a, struct bytes b)
{
    size_t length = 0;
    while (length < a.length && length < b.length && a.bytes[length] == b.bytes[length])
        length++;
    return length;
}

/* The length of the folder that contains both. */
static size_t common_folder(struct bytes a, struct bytes b)
{
    size_t length = common_length(a, b);
    while (length && !busy_is_separator(a.bytes[length - 1]))
        length--;
    return length;
}

void busy_request_key(struct busy_request *busy, struct bytes key, bool is_write)
{
    struct busy_load *load = &busy->load;
    key = (struct bytes){key.length ? key.bytes : (const uint8_t *)"",
                         key.length < sizeof(busy->key) ? key.length : sizeof(busy->key)};
    if (!busy->has_key) {
        busy->has_key = true;
        busy->length = (uint8_t)key.length;
        memcpy(busy->key, key.bytes, key.length);
    } else if (key.length != busy->length || memcmp(key.bytes, busy->key, key.length) != 0) {
        struct bytes earlier = {busy->key, busy->length};
        count(busy, &earlier, (struct busy_load){.reads = load->reads, .writes = load->writes});
        count(busy, &key, (struct busy_load){.reads = !is_write, .writes = is_write});
        load->reads = load->writes = 0;
        busy->length = (uint8_t)common_folder(earlier, key);
        return;
    } else if (key.length == sizeof(busy->key)) {
        load->keys++; /* it may be another key */
    }
    load->writes = load->writes || is_write;
    load->reads = !load->writes;
}

/* A prefix ends before the text whose last byte is one higher. So do the later pages of its list. */
void busy_request_range(struct busy_request *busy, struct bytes start, struct bytes end,
                        bool is_write)
{
    size_t length = common_length(start, end);
    bool is_prefix = length < start.length && end.length == length + 1 &&
                     start.bytes[length] + 1 == end.bytes[length];
    busy_request_key(busy, (struct bytes){start.bytes, length + is_prefix}, is_write);
}

void busy_request_pass(struct busy_request *busy, uint64_t keys, uint64_t *counted)
{
    busy->load.keys += keys > *counted ? keys - *counted : 0;
    *counted = keys;
    if (busy->load.keys >= BUSY_SAMPLED_UNITS_MAX)
        flush(busy);
}

void busy_request_send(struct busy_request *busy, size_t bytes)
{
    busy->load.keys++; /* a message costs about as much */
    busy->load.bytes += bytes;
    flush(busy);
}

void busy_request_end(struct busy_request *busy)
{
    busy->load.reads += !busy->has_key && !busy->load.writes;
    flush(busy);
    busy->has_key = false;
}
