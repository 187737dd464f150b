#include "storaged/serve/reads.h"

#include "common/buffer.h"
#include "common/process/watchdog.h"
#include "proto/message.h"
#include "proto/reads/read.h"
#include "storaged/serve/old_keys.h"
#include "storaged/store/lineage.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

struct reads {
    struct wait_queue *wait_queue;
    struct store *store;
    struct fetcher *fetcher;
    struct bytes scouted;     /* the key of scout_one */
    struct lineages lineages; /* while a call with lineage is being answered */
    struct old_keys old_keys; /* the same, for any call */
    struct buffer *reply;     /* the same */
};

struct reads *reads_new(struct wait_queue *wait_queue, struct store *store, struct fetcher *fetcher)
{
    struct reads *reads = memory_new_zeroed(1, sizeof(*reads));
    reads->wait_queue = wait_queue;
    reads->store = store;
    reads->fetcher = fetcher;
    return reads;
}

void reads_free(struct reads *reads)
{
    free(reads);
}

static void read_fill(struct reads *reads, const struct memtable_load *load,
                      struct read_record *record)
{
    *record = (struct read_record){.status = PROTO_STATUS_OK};
    if (reads->reply->length > LIMIT_BATCH_BYTES_SOFT || load->code == -EAGAIN) {
        record->status = PROTO_STATUS_AGAIN;
    } else if (load->code) {
        store_log_damage(reads->store);
        record->status = PROTO_STATUS_DAMAGED;
    } else if (!load->found) {
        record->status = PROTO_STATUS_NOT_FOUND;
    } else {
        record->revision = load->record.revision;
        record->value = load->record.value.bytes;
        record->value_bytes = load->record.value.length;
    }
}

static void read_lineage(struct reads *reads, const struct tree_record *found,
                         struct read_record *record)
{
    if (record->status != PROTO_STATUS_OK ||
        !lineage_read(&reads->lineages, found, &record->lineage))
        return;
    store_log_damage(reads->store);
    *record = (struct read_record){.status = PROTO_STATUS_DAMAGED};
}

/* The pages of the history have no scout here. */
static void read_old_key(struct reads *reads, const struct read_key *key)
{
    struct read_record record = {.status = PROTO_STATUS_AGAIN};
    if (reads->reply->length <= LIMIT_BATCH_BYTES_SOFT &&
        (fetcher_is_cold(reads->fetcher) || !old_keys_read(&reads->old_keys, key, &record)))
        record.status = PROTO_STATUS_GAP;
    read_ok_add(reads->reply, &record);
    pager_release_short_value(store_pager(reads->store),
                              (struct bytes){record.value, record.value_bytes});
}

/* Reads up to MEMTABLE_LOADS_MAX current keys, and an old one that follows them. Returns false if
 * they were the last ones. */
static bool read_next_keys(struct reads *reads, bool with_lineage, struct message_list *list)
{
    struct memtable_load loads[MEMTABLE_LOADS_MAX];
    struct read_key key = {0};
    unsigned count = 0;
    while (count < MEMTABLE_LOADS_MAX && read_next(list, &key) && !key.at)
        loads[count++].key = (struct bytes){key.key, key.key_bytes};
    bool has_space = reads->reply->length <= LIMIT_BATCH_BYTES_SOFT;
    if (count && has_space) /* otherwise read_fill says AGAIN */
        store_get_many(reads->store, loads, count, LIMIT_BATCH_BYTES_SOFT - reads->reply->length);
    for (unsigned i = 0; i < count; i++) {
        struct read_record record;
        read_fill(reads, &loads[i], &record);
        if (with_lineage)
            read_lineage(reads, &loads[i].record, &record);
        read_ok_add(reads->reply, &record);
    }
    while (has_space && count-- > 0)
        if (loads[count].found && !loads[count].code)
            pager_release_short_value(store_pager(reads->store), loads[count].record.value);
    if (key.at)
        read_old_key(reads, &key);
    return list->left > 0;
}

/* Returns the size of the value, if that is known. */
static size_t scout_get(struct store *store, struct bytes key, bool with_lineage)
{
    struct memtable_load load = {.key = key};
    struct lineages lineages = lineages_now(store);
    store_get_many(store, &load, 1, SIZE_MAX);
    if (load.record.revision && with_lineage)
        (void)lineage_read(&lineages, &load.record, &(struct lineage){0});
    return load.record.value.length;
}

static void scout_one(void *context)
{
    struct reads *reads = context;
    (void)scout_get(reads->store, reads->scouted, reads->old_keys.lineages);
}

/* Reads the keys one by one, so that those in the cache do not wait for the others. */
static void read_cached_keys(struct reads *reads, bool with_lineage, struct message_list *list)
{
    struct message_list one = *list;
    struct read_key key;
    for (; read_next(list, &key); one = *list) {
        reads->scouted = (struct bytes){key.key, key.key_bytes};
        one.left = 1;
        if (key.at || (reads->reply->length <= LIMIT_BATCH_BYTES_SOFT &&
                       fetcher_has_pages(reads->fetcher, scout_one, reads)))
            (void)read_next_keys(reads, with_lineage, &one);
        else
            read_ok_add(reads->reply, &(struct read_record){.status = PROTO_STATUS_AGAIN});
    }
}

static void reads_answer(struct reads *reads, const struct bus_request *request,
                         const struct read_head *head, struct message_list list, bool in_time)
{
    bool with_lineage = head->with_lineage;
    const uint32_t keys_count = list.left;
    struct read_key key;
    reads->reply = bus_reply_begin(&request->route);
    read_ok_begin(reads->reply,
                  &(struct read_ok_head){store_applied_index(reads->store), .knows_at = true});
    reads->old_keys = (struct old_keys){reads->store, with_lineage ? &reads->lineages : NULL};
    if (with_lineage)
        reads->lineages = lineages_now(reads->store);
    while (!in_time && read_next(&list, &key))
        read_ok_add(reads->reply, &(struct read_record){.status = PROTO_STATUS_TIMEOUT});
    if (head->only_cached && fetcher_is_cold(reads->fetcher))
        read_cached_keys(reads, with_lineage, &list);
    while (in_time && read_next_keys(reads, with_lineage, &list))
        watchdog_pulse();
    old_keys_end(&reads->old_keys);
    /* The front end assigns the records to its requests by their position. */
    assert(format_count(reads->reply, &read_ok_format) == keys_count);
    bus_reply(&request->route, PROTO_READ_OK, reads->reply);
    reads->reply = NULL;
}

static void reads_answer_waiting(void *context, struct bus_request *request, bool in_time)
{
    struct message_list list;
    struct read_head head;
    if (!read_decode(&request->body, &head, &list))
        reads_answer(context, request, &head, list, in_time);
}

static void scout_keys(void *context, struct bus_request request)
{
    struct reads *reads = context;
    struct message_list list = {.left = 0};
    struct read_head head;
    struct read_key key;
    if (read_decode(&request.body, &head, &list))
        return;
    size_t count = 0;
    for (size_t bytes = 0; bytes <= LIMIT_BATCH_BYTES_SOFT && read_next(&list, &key); count++)
        if (!key.at)
            bytes +=
                scout_get(reads->store, (struct bytes){key.key, key.key_bytes}, head.with_lineage);
    /* The other keys of the last group are searched, but their values are not loaded. */
    for (; count % MEMTABLE_LOADS_MAX && read_next(&list, &key); count++)
        (void)store_peek(reads->store, (struct bytes){key.key, key.key_bytes},
                         &(struct tree_record){0});
}

int reads_on_request(struct reads *reads, struct bus_request *request)
{
    struct wait_options options = {.fn = reads_answer_waiting, .context = reads};
    struct bus_request unread = *request;
    struct message_list list;
    struct read_head head;
    int code = read_decode(&request->body, &head, &list);
    if (code)
        return code;
    options.index_min = head.index_min;
    options.wait_ms = head.wait_ms;
    options.scout = head.only_cached ? NULL : scout_keys;
    if (options.index_min <= store_applied_index(reads->store) && !fetcher_is_cold(reads->fetcher))
        reads_answer(reads, request, &head, list, true);
    else
        wait_queue_add(reads->wait_queue, unread, &options);
    return 0;
}
