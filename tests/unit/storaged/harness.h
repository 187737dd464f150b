/* storaged without its main function: everything runs in an event loop and a folder of the test,
 * and clients connect over the real bus. A harness can be opened again in the same folder. */
#pragma once

#include "tests/unit/storaged/fixture.h"

#include "common/datadir.h"
#include "proto/raft/snapshot.h"
#include "proto/reads/read.h"
#include "storaged/dispatch.h"
#include "storaged/history/change_log.h"
#include "storaged/parts.h"
#include "storaged/store/checkpointer.h"
#include "storaged/store/view_chunks.h"
#include "storaged/tree/cursor.h"
#include "tests/support/lib/timing.h"

#include <errno.h>

#define HARNESS_WAIT_MS TIMING_PATIENCE_MS
#define HARNESS_TURN_MS 20

struct harness {
    struct storaged storaged;
    struct bus_client *client; /* in the role of raftd */
    int failed;                /* the code that install_options.on_failed received */
    unsigned calls;            /* without a reply so far */
};

/* A copy of a reply, because its body is freed after the callback. */
struct answer {
    struct harness *harness;
    bool is_there;
    enum bus_end end;
    uint16_t type;
    struct buffer body;
};

UNUSED static void harness_on_checkpoint_failed(void *context, int code)
{
    (void)context;
    ck_abort_msg("a checkpoint failed: %d", code);
}

UNUSED static void harness_on_install_failed(void *context, int code, const char *reason)
{
    struct storaged *storaged = context;
    struct harness *harness = (struct harness *)storaged; /* storaged is the first member */
    (void)reason;
    harness->failed = code;
}

UNUSED static int harness_on_welcome(void *context, struct wire_reader *body, uint64_t *ret_epoch)
{
    struct hello peer;
    (void)context;
    ck_assert_int_eq(hello_decode(body, &peer), 0);
    *ret_epoch = peer.boot_epoch;
    return 0;
}

UNUSED static void harness_ignore(void *context)
{
    (void)context;
}

#define HARNESS_UNTIL(harness, condition)                                                          \
    WAIT_UNTIL(condition, loop_turn((harness)->storaged.loop, HARNESS_TURN_MS))

typedef void harness_cast_fn(void *context, uint16_t type, struct wire_reader *body);

/* Connects a process with this boot epoch. `on_cast` receives what storaged sends without a call. */
UNUSED static struct bus_client *harness_dial_as(struct harness *harness, enum proto_role role,
                                                 uint64_t boot_epoch, harness_cast_fn *on_cast,
                                                 void *context)
{
    struct bus_client *client;
    struct buffer hello = {0};
    struct error error = {""};
    struct hello own = hello_of(role, boot_epoch, "node1");
    hello_encode(&hello, &own);
    struct bus_client_options options = {.loop = harness->storaged.loop,
                                         .url = DATADIR_STORAGED_URL,
                                         .hello = hello.bytes,
                                         .hello_bytes = hello.length,
                                         .on_welcome = harness_on_welcome,
                                         .on_up = harness_ignore,
                                         .on_down = harness_ignore,
                                         .on_cast = on_cast,
                                         .context = context};
    ck_assert_msg(bus_client_new(&client, &options, &error) == 0, "%s", error.text);
    buffer_free(&hello);
    HARNESS_UNTIL(harness, bus_client_is_up(client));
    return client;
}

UNUSED static struct bus_client *harness_dial(struct harness *harness, enum proto_role role)
{
    return harness_dial_as(harness, role, 8, NULL, NULL);
}

UNUSED static void harness_open(struct harness *harness)
{
    struct storaged *storaged = &harness->storaged;
    struct error error = {""};
    *harness = (struct harness){0};
    (void)mkdir(DATADIR_RUN_PATH, 0700);
    ck_assert_int_eq(loop_new(&storaged->loop), 0);
    storaged->store = open_store();
    storaged->hello = hello_of(PROTO_ROLE_STORAGED, 7, "node1");
    ck_assert_int_eq(
        storaged_create_parts(storaged, harness_on_checkpoint_failed, harness_on_install_failed),
        0);
    if (getenv("CONURE_COLD")) /* tests/support/lib/cold_store.c */
        ck_assert_int_eq(fetcher_start(storaged->fetcher, storaged_on_progress, storaged), 0);
    ck_assert_msg(storaged_listen(storaged, &error) == 0, "%s", error.text);
    harness->client = harness_dial(harness, PROTO_ROLE_RAFTD);
}

/* The same steps as at the end of main. */
UNUSED static void harness_close(struct harness *harness)
{
    struct storaged *storaged = &harness->storaged;
    bus_client_free(harness->client);
    storaged_stop_listening(storaged);
    install_free(storaged->install);
    ck_assert_int_eq(checkpointer_finish(storaged->checkpointer), 0);
    storaged_free_parts(storaged);
}

/* ---- calls ---- */

UNUSED static void answer_take(void *context, enum bus_end end, uint16_t type,
                               struct wire_reader *body)
{
    struct answer *answer = context;
    answer->harness->calls--;
    answer->is_there = true;
    answer->end = end;
    answer->type = type;
    if (body)
        buffer_append(&answer->body, body->at, body->left);
}

UNUSED static void answer_free(struct answer *answer)
{
    buffer_free(&answer->body);
}

/* `answer` is filled in when the reply arrives. Frees `body`. */
UNUSED static void harness_call(struct harness *harness, struct bus_client *client, uint16_t type,
                                struct buffer *body, struct answer *answer)
{
    *answer = (struct answer){.harness = harness};
    uint64_t deadline_ms = clock_monotonic_ms() + HARNESS_WAIT_MS;
    ck_assert_int_eq(bus_call(client, type, body, deadline_ms, answer_take, answer), 0);
    loop_again(harness->storaged.loop); /* the call is sent only at the end of a turn */
    harness->calls++;
    buffer_free(body);
}

UNUSED static struct wire_reader answer_body(const struct answer *answer, uint16_t type)
{
    ck_assert_int_eq(answer->end, BUS_REPLIED);
    ck_assert_uint_eq(answer->type, type);
    return wire_reader_of(answer->body.bytes, answer->body.length);
}

UNUSED static void harness_request(struct harness *harness, uint16_t type, struct buffer *body,
                                   struct answer *answer)
{
    harness_call(harness, harness->client, type, body, answer);
    HARNESS_UNTIL(harness, answer->is_there);
}

UNUSED static struct store_status harness_status(struct harness *harness)
{
    struct answer answer;
    struct store_status status;
    harness_request(harness, PROTO_STORE_STATUS,
                    status_request_message(&(struct status_request){0}), &answer);
    struct wire_reader body = answer_body(&answer, PROTO_STORE_STATUS_OK);
    ck_assert_int_eq(store_status_decode(&body, &status), 0);
    answer_free(&answer);
    return status;
}

/* Sends an APPLY with one command after the last applied entry. */
UNUSED static struct applied_head harness_put(struct harness *harness, const void *key,
                                              size_t key_bytes, const void *bytes, size_t length)
{
    struct command command = {.operation = COMMAND_PUT,
                              .key = key,
                              .key_bytes = key_bytes,
                              .value = bytes,
                              .value_bytes = length};
    struct buffer encoded = {0}, body = {0};
    struct answer answer;
    struct applied_head head;
    struct message_list list;
    command_encode(&encoded, &command);
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = encoded.bytes, .data_bytes = encoded.length};
    apply_begin(&body, &(struct apply_head){store_applied_index(harness->storaged.store) + 1});
    apply_add(&body, &entry);
    harness_request(harness, PROTO_APPLY, &body, &answer);
    struct wire_reader reader = answer_body(&answer, PROTO_APPLIED);
    ck_assert_int_eq(applied_decode(&reader, &head, &list), 0);
    buffer_free(&encoded);
    answer_free(&answer);
    return head;
}

/* ---- sending a snapshot ---- */

/* Returns the reply without the configuration, whose bytes are freed. */
UNUSED static struct snapshot_opened harness_open_snapshot(struct harness *harness,
                                                           uint32_t live_ms)
{
    struct buffer body = {0};
    struct answer answer;
    struct snapshot_opened opened;
    snapshot_open_encode(&body, &(struct snapshot_open){live_ms});
    harness_request(harness, PROTO_SNAPSHOT_OPEN, &body, &answer);
    struct wire_reader reader = answer_body(&answer, PROTO_SNAPSHOT_OPENED);
    ck_assert_int_eq(snapshot_opened_decode(&reader, &opened), 0);
    opened.configuration = NULL;
    answer_free(&answer);
    return opened;
}

/* Copies the chunk, beginning with its CRC, to *ret_chunk and returns the status. */
UNUSED static uint16_t harness_read_chunk(struct harness *harness, uint64_t view, uint32_t chunk,
                                          struct buffer *ret_chunk, bool *ret_is_last)
{
    struct buffer body = {0};
    struct answer answer;
    struct snapshot_part part;
    snapshot_read_encode(&body, &(struct snapshot_read){.view = view, .chunk = chunk});
    harness_request(harness, PROTO_SNAPSHOT_READ, &body, &answer);
    struct wire_reader reader = answer_body(&answer, PROTO_SNAPSHOT_CHUNK);
    ck_assert_int_eq(snapshot_part_decode(&reader, &part), 0);
    *ret_is_last = part.is_last;
    ret_chunk->length = 0;
    buffer_append(ret_chunk, part.chunk, part.chunk_bytes);
    answer_free(&answer);
    return part.status;
}

UNUSED static void harness_close_snapshot(struct harness *harness, uint64_t view)
{
    struct buffer body = {0};
    struct answer answer;
    snapshot_close_encode(&body, view);
    harness_request(harness, PROTO_SNAPSHOT_CLOSE, &body, &answer);
    (void)answer_body(&answer, PROTO_SNAPSHOT_CLOSED);
    answer_free(&answer);
}

/* ---- receiving a snapshot ---- */

UNUSED static struct install_reply install_reply_of(struct answer *answer)
{
    struct install_reply reply;
    struct wire_reader body = answer_body(answer, PROTO_INSTALL_OK);
    ck_assert_int_eq(install_ok_decode(&body, &reply), 0);
    answer_free(answer);
    return reply;
}

UNUSED static struct install_reply harness_begin(struct harness *harness, uint64_t index,
                                                 uint64_t term)
{
    struct buffer body = {0};
    struct answer answer;
    install_begin_encode(&body, &(struct install_begin){.index = index, .term = term});
    harness_request(harness, PROTO_INSTALL_BEGIN, &body, &answer);
    return install_reply_of(&answer);
}

UNUSED static struct install_reply harness_send_chunk(struct harness *harness, uint32_t chunk,
                                                      const struct buffer *bytes)
{
    struct buffer body = {0};
    struct answer answer;
    install_chunk_encode(&body, &(struct install_chunk){chunk, bytes->bytes, bytes->length});
    harness_request(harness, PROTO_INSTALL_CHUNK, &body, &answer);
    return install_reply_of(&answer);
}

UNUSED static struct install_reply harness_end(struct harness *harness,
                                               const struct install_end *end)
{
    struct buffer body = {0};
    struct answer answer;
    install_end_encode(&body, end);
    harness_request(harness, PROTO_INSTALL_END, &body, &answer);
    return install_reply_of(&answer);
}

/* ---- a complete snapshot in memory ---- */

#define CAPTURE_CHUNKS_MAX 256u

struct capture {
    struct install_end end;
    uint8_t configuration[LIMIT_CONFIGURATION_BYTES_MAX];
    struct buffer chunks[CAPTURE_CHUNKS_MAX];
    unsigned count;
};

/* Reads the chunks from `first` on. */
UNUSED static void capture_chunks(struct harness *harness, uint64_t view, unsigned first,
                                  struct capture *capture)
{
    bool is_last = false;
    for (capture->count = first; !is_last; capture->count++) {
        ck_assert_uint_lt(capture->count, CAPTURE_CHUNKS_MAX);
        ck_assert_uint_eq(harness_read_chunk(harness, view, capture->count,
                                             &capture->chunks[capture->count], &is_last),
                          PROTO_STATUS_OK);
    }
}

UNUSED static void capture_head(struct harness *harness, const struct snapshot_opened *opened,
                                struct capture *capture)
{
    struct bytes configuration = store_configuration(harness->storaged.store);
    ck_assert_uint_eq(opened->status, PROTO_STATUS_OK);
    memcpy(capture->configuration, configuration.bytes, configuration.length);
    capture->end = (struct install_end){.index = opened->index,
                                        .term = opened->term,
                                        .keys = opened->keys,
                                        .configuration = capture->configuration,
                                        .configuration_bytes = configuration.length};
    memcpy(capture->end.state_hash, opened->state_hash, sizeof(opened->state_hash));
}

UNUSED static struct capture *capture_new(struct harness *harness)
{
    struct capture *capture = memory_new_zeroed(1, sizeof(*capture));
    struct snapshot_opened opened = harness_open_snapshot(harness, 60000);
    capture_head(harness, &opened, capture);
    capture_chunks(harness, opened.view, 0, capture);
    harness_close_snapshot(harness, opened.view);
    return capture;
}

UNUSED static void capture_free(struct capture *capture)
{
    for (unsigned i = 0; i < CAPTURE_CHUNKS_MAX; i++)
        buffer_free(&capture->chunks[i]);
    free(capture);
}

/* The records of each tree are in order, and their number and hash match the end of the
 * snapshot. */
UNUSED static void capture_check(const struct capture *capture)
{
    uint8_t hash[16] = {0}, last[LIMIT_STORED_KEY_BYTES_MAX];
    struct bytes before = {last, 0};
    enum tree_kind tree = TREE_KEYS;
    uint64_t keys = 0;
    for (unsigned i = 0; i < capture->count; i++) {
        const struct buffer *chunk = &capture->chunks[i];
        struct install_records records;
        struct tree_record record;
        ck_assert_int_eq(install_records_decode(chunk->bytes, chunk->length, &records), 0);
        if (!records.list.left && i + 1 < capture->count) {
            tree++;
            before.length = 0;
        }
        while (view_chunks_next_record(&records, &record)) {
            if (tree != TREE_HISTORY)
                state_hash_add(hash, &record);
            ck_assert_int_lt(node_compare(before, record.key), 0);
            ck_assert_uint_le(record.revision, capture->end.index);
            memcpy(last, record.key.bytes, record.key.length);
            before.length = record.key.length;
            keys += tree == TREE_KEYS;
        }
    }
    ck_assert_uint_eq(keys, capture->end.keys);
    ck_assert_mem_eq(hash, capture->end.state_hash, sizeof(hash));
}

#define ASSERT_OK(reply)                                                                           \
    do {                                                                                           \
        struct install_reply reply_ = reply;                                                       \
        ck_assert_msg(reply_.status == PROTO_STATUS_OK, "%s: %s",                                  \
                      proto_status_name(reply_.status), reply_.reason);                            \
    } while (0)

/* Sends the snapshot without its END. */
UNUSED static void harness_send_snapshot(struct harness *harness, const struct capture *capture)
{
    ASSERT_OK(harness_begin(harness, capture->end.index, capture->end.term));
    for (unsigned i = 0; i < capture->count; i++)
        ASSERT_OK(harness_send_chunk(harness, i, &capture->chunks[i]));
}

UNUSED static void harness_install(struct harness *harness, const struct capture *capture)
{
    harness_send_snapshot(harness, capture);
    ASSERT_OK(harness_end(harness, &capture->end));
}

/* The store contains the snapshot, and clients can watch from its revision. */
UNUSED static void harness_check_is(struct harness *harness, const struct capture *capture)
{
    struct store_status status = harness_status(harness);
    struct bytes configuration = store_configuration(harness->storaged.store);
    ck_assert_uint_eq(status.health, PROTO_STATUS_OK);
    ck_assert_uint_eq(status.applied_index, capture->end.index);
    ck_assert_uint_eq(status.durable_index, capture->end.index);
    ck_assert_uint_eq(status.applied_term, capture->end.term);
    ck_assert_uint_eq(status.keys, capture->end.keys);
    ck_assert_mem_eq(status.state_hash, capture->end.state_hash, sizeof(status.state_hash));
    ck_assert_uint_eq(configuration.length, capture->end.configuration_bytes);
    ck_assert_mem_eq(configuration.bytes, capture->end.configuration, configuration.length);
    struct view *view = store_borrow_view(harness->storaged.store);
    ck_assert_uint_le(change_log_oldest(view), capture->end.index);
    view_close(view);
}

/* Fills a store with `count` small records and some large ones. The last entry has the index
 * `count` + 12. */
UNUSED static void fill_store(struct store *store, unsigned count, uint64_t seed)
{
    static const size_t sizes[] = {0, 1, 1900, 2100, 4096, 70000, 1 << 20, (1 << 20) + 1};
    uint8_t *large = memory_new((1 << 20) + 1);
    struct command_result ignored;
    struct apply_entry configuration = {.term = 3,
                                        .kind = ENTRY_CONFIGURATION,
                                        .data = (const uint8_t *)"members\0and more",
                                        .data_bytes = 16};
    random_state = seed;
    ck_assert_int_eq(store_apply(store, &configuration, &ignored), 0);
    for (unsigned i = 0; i < count; i++) {
        uint8_t key[40] = {0, 255, (uint8_t)i};
        size_t key_bytes = 8 + random_next() % 32;
        uint64_t number = random_next();
        memcpy(key, &number, sizeof(number));
        fill_value(value, 80, (uint32_t)i);
        (void)put(store, key, key_bytes, value, random_next() % 80);
    }
    for (unsigned i = 0; i < sizeof(sizes) / sizeof(*sizes); i++) {
        fill_value(large, sizes[i], i);
        (void)put(store, &i, 1, large, sizes[i]);
    }
    fill_value(value, LIMIT_KEY_BYTES_CAP, 9);
    (void)put(store, value, LIMIT_KEY_BYTES_CAP, "longest", 7);
    (void)put(store, "\0", 1, "nul", 3);
    (void)put(store, "\xff\xff", 2, "end", 3);
    free(large);
}

UNUSED static void check_no_temporary_file(void)
{
    ck_assert_int_eq(access(INSTALL_TEMPORARY_PATH, F_OK), -1);
}
