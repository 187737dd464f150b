/* Several front ends use one storaged: none of them gets the answers of another one, or loses what it
 * has opened because of another one. */
#include "tests/unit/unit.h"

#include "proto/commands/lock.h"
#include "proto/commands/token.h"
#include "proto/reads/backup.h"
#include "proto/reads/lock_wait.h"
#include "proto/reads/scan.h"
#include "tests/unit/storaged/harness.h"

enum { FRONTS = 3 };

static struct harness harness;
static struct bus_client *fronts[FRONTS];
static struct answer answers[FRONTS];

static void open_fronts(void)
{
    enter_folder();
    harness_open(&harness);
    for (unsigned i = 0; i < FRONTS; i++)
        fronts[i] = harness_dial(&harness, PROTO_ROLE_HTTPD);
}

static void close_fronts(void)
{
    for (unsigned i = 0; i < FRONTS; i++) {
        answer_free(&answers[i]);
        bus_client_free(fronts[i]);
    }
    harness_close(&harness);
    check_clean();
    leave_folder();
}

/* Takes the body, like harness_call. */
static void send_from(unsigned front, uint16_t type, struct buffer *body)
{
    answer_free(&answers[front]);
    harness_call(&harness, fronts[front], type, body, &answers[front]);
}

static struct wire_reader reply_to(unsigned front, uint16_t type)
{
    HARNESS_UNTIL(&harness, answers[front].is_there);
    return answer_body(&answers[front], type);
}

/* Messages of one client arrive in order. */
static void settle(unsigned front)
{
    struct answer answer;
    harness_call(&harness, fronts[front], PROTO_STORE_STATUS,
                 status_request_message(&(struct status_request){0}), &answer);
    HARNESS_UNTIL(&harness, answer.is_there);
    answer_free(&answer);
}

/* Applies a command, and does what follows an APPLY. Frees the bytes. */
static uint64_t change(struct buffer *bytes)
{
    struct storaged *storaged = &harness.storaged;
    struct command_result result;
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = bytes->bytes, .data_bytes = bytes->length};
    ck_assert_int_eq(store_apply(storaged->store, &entry, &result), 0);
    ck_assert_uint_eq(result.status, PROTO_STATUS_OK);
    token_calls_on_applied(storaged->token_calls);
    lock_waits_on_applied(storaged->lock_waits);
    buffer_free(bytes);
    return result.revision;
}

START_TEST(test_fronts_all_learn_that_a_token_exists)
{
    struct buffer create = {0};
    open_fronts();
    for (unsigned i = 0; i < FRONTS; i++) {
        struct buffer body = {0};
        tokens_encode(&body, 1); /* the version without tokens */
        send_from(i, PROTO_TOKENS, &body);
        settle(i);
    }
    token_create_encode(&create, &(struct token){.id = "ci"});
    (void)change(&create);
    for (unsigned i = 0; i < FRONTS; i++) {
        struct wire_reader body = reply_to(i, PROTO_TOKENS_OK);
        struct tokens_head head;
        struct message_list list;
        ck_assert_int_eq(tokens_ok_decode(&body, &head, &list), 0);
        ck_assert_uint_eq(list.left, 1);
    }
    close_fronts();
}
END_TEST

static void count_tokens(void *context, uint16_t type, struct wire_reader *body)
{
    struct tokens_head head;
    struct message_list list;
    ck_assert_uint_eq(type, PROTO_TOKENS_CHANGED);
    ck_assert_int_eq(tokens_ok_decode(body, &head, &list), 0);
    *(size_t *)context = list.left;
}

/* The front end's next call has not arrived yet. Otherwise it could get data after a deletion of which
 * it does not know. */
START_TEST(test_fronts_get_a_second_change_before_newer_data)
{
    struct buffer bytes = {0};
    size_t count = 0;
    open_fronts();
    bus_client_free(fronts[0]);
    fronts[0] = harness_dial_as(&harness, PROTO_ROLE_HTTPD, 9, count_tokens, &count);
    tokens_encode(&bytes, 0);
    send_from(0, PROTO_TOKENS, &bytes);
    (void)reply_to(0, PROTO_TOKENS_OK);
    token_create_encode(&bytes, &(struct token){.id = "ci"});
    (void)change(&bytes);
    settle(0);
    ck_assert_uint_eq(count, 1);
    close_fronts();
}
END_TEST

static uint64_t acquire(void)
{
    struct buffer bytes = {0};
    lock_command_encode(&bytes, &(struct lock_command){.operation = COMMAND_ACQUIRE_LOCK,
                                                       .is_waiting = true,
                                                       .ttl_ms = 30000,
                                                       .name = (const uint8_t *)"job",
                                                       .name_bytes = 3});
    return change(&bytes);
}

static void release(uint64_t lease)
{
    struct buffer bytes = {0};
    lock_command_encode(&bytes, &(struct lock_command){.operation = COMMAND_RELEASE_LOCK,
                                                       .lease = lease,
                                                       .name = (const uint8_t *)"job",
                                                       .name_bytes = 3});
    (void)change(&bytes);
}

START_TEST(test_fronts_learn_which_of_their_clients_owns_a_lock)
{
    open_fronts();
    uint64_t leases[1 + FRONTS];
    for (unsigned i = 0; i <= FRONTS; i++)
        leases[i] = acquire();
    for (unsigned i = 0; i < FRONTS; i++) {
        struct buffer body = {0};
        lock_wait_begin(&body);
        lock_wait_add(&body, &(struct lock_lease){leases[i + 1]});
        send_from(i, PROTO_LOCK_WAIT, &body);
        settle(i);
    }
    for (unsigned i = 0; i < FRONTS; i++) {
        struct message_list list;
        struct lock_lease lease;
        release(leases[i]);
        struct wire_reader body = reply_to(i, PROTO_LOCK_WAIT_OK);
        ck_assert_int_eq(lock_wait_decode(&body, &list), 0);
        ck_assert(lock_wait_next(&list, &lease));
        ck_assert_uint_eq(lease.id, leases[i + 1]);
        ck_assert(i + 1 == FRONTS || !answers[i + 1].is_there);
    }
    close_fronts();
}
END_TEST

static struct scan_chunk_head scan(unsigned front, uint16_t type, struct buffer *body)
{
    struct scan_chunk_head head;
    struct message_list list;
    send_from(front, type, body);
    struct wire_reader reply = reply_to(front, PROTO_SCAN_CHUNK);
    ck_assert_int_eq(scan_chunk_decode(&reply, &head, &list), 0);
    return head;
}

static uint64_t begin_scan(unsigned front)
{
    struct buffer body = {0};
    scan_open_encode(&body, &(struct scan_open){0});
    return scan(front, PROTO_SCAN_OPEN, &body).scan;
}

static uint16_t continue_scan(unsigned front, uint64_t view)
{
    struct buffer body = {0};
    scan_next_encode(&body, &(struct scan_next){.scan = view, .chunk = 1});
    return scan(front, PROTO_SCAN_NEXT, &body).status;
}

static struct backup_part read_backup(unsigned front, struct backup_request wanted)
{
    struct backup_part part;
    struct buffer body = {0};
    backup_encode(&body, &wanted);
    send_from(front, PROTO_BACKUP, &body);
    struct wire_reader reply = reply_to(front, PROTO_BACKUP_PART);
    ck_assert_int_eq(backup_part_decode(&reply, &part), 0);
    return part;
}

static uint64_t begin_backup(unsigned front)
{
    return read_backup(front, (struct backup_request){0}).view;
}

static uint16_t continue_backup(unsigned front, uint64_t view)
{
    return read_backup(front, (struct backup_request){view, 1}).status;
}

static struct export_part read_export(unsigned front, struct backup_request wanted)
{
    struct export_part part;
    struct buffer body = {0};
    backup_encode(&body, &wanted);
    send_from(front, PROTO_EXPORT, &body);
    struct wire_reader reply = reply_to(front, PROTO_EXPORT_PART);
    ck_assert_int_eq(export_part_decode(&reply, &part), 0);
    return part;
}

static uint64_t begin_export(unsigned front)
{
    return read_export(front, (struct backup_request){0}).view;
}

static uint16_t continue_export(unsigned front, uint64_t view)
{
    return read_export(front, (struct backup_request){view, 1}).status;
}

static void put_several_parts(void)
{
    static uint8_t large[64 << 10];
    for (unsigned i = 0; i < 40; i++)
        (void)harness_put(&harness, &i, sizeof(i), large, sizeof(large));
}

static const struct view_kind {
    uint64_t (*begin)(unsigned front);
    uint16_t (*read_second_part)(unsigned front, uint64_t view);
    uint16_t close, closed;
} view_kinds[] = {
    {begin_scan, continue_scan, PROTO_SCAN_CLOSE, PROTO_SCAN_CLOSED},
    {begin_backup, continue_backup, PROTO_BACKUP_CLOSE, PROTO_BACKUP_CLOSED},
    {begin_export, continue_export, PROTO_EXPORT_CLOSE, PROTO_EXPORT_CLOSED},
};
#define VIEW_KINDS_END (view_kinds + sizeof(view_kinds) / sizeof(*view_kinds))

START_TEST(test_fronts_cannot_read_or_close_the_views_of_others)
{
    open_fronts();
    put_several_parts();
    for (const struct view_kind *kind = view_kinds; kind < VIEW_KINDS_END; kind++) {
        struct buffer body = {0};
        uint64_t view = kind->begin(0);
        ck_assert_uint_ne(view, 0);
        ck_assert_uint_ne(kind->read_second_part(1, view), PROTO_STATUS_OK);
        wire_put_u64(&body, view);
        send_from(1, kind->close, &body);
        (void)reply_to(1, kind->closed);
        ck_assert_uint_eq(kind->read_second_part(0, view), PROTO_STATUS_OK);
    }
    close_fronts();
}
END_TEST

/* A call for the next part may wait in the front end while storaged restarts. */
START_TEST(test_fronts_get_no_part_for_a_view_of_an_earlier_process)
{
    for (const struct view_kind *kind = view_kinds; kind < VIEW_KINDS_END; kind++) {
        open_fronts();
        put_several_parts();
        uint64_t earlier = kind->begin(0);
        close_fronts();
        open_fronts();
        put_several_parts();
        uint64_t view = kind->begin(0);
        ck_assert_uint_ne(kind->read_second_part(0, earlier), PROTO_STATUS_OK);
        ck_assert_uint_eq(kind->read_second_part(0, view), PROTO_STATUS_OK);
        close_fronts();
    }
}
END_TEST

/* Each front end may have as many scans as if it were the only one. What it has opened ends with its
 * connection, and not with that of another one. */
START_TEST(test_fronts_keep_what_they_have_opened)
{
    open_fronts();
    struct pager *pager = store_pager(harness.storaged.store);
    put_several_parts();
    uint64_t first = begin_scan(0);
    ck_assert_uint_ne(begin_backup(0), 0);
    for (unsigned i = 0; i <= LIMIT_SCANS_MAX; i++)
        ck_assert_uint_ne(begin_scan(1), 0);
    ck_assert_uint_ne(begin_backup(1), 0);
    ck_assert_uint_eq(views_open(pager), 1 + LIMIT_SCANS_MAX + 2);
    bus_client_free(fronts[1]);
    fronts[1] = NULL;
    HARNESS_UNTIL(&harness, views_open(pager) == 2);
    ck_assert_uint_eq(continue_scan(0, first), PROTO_STATUS_OK);
    close_fronts();
}
END_TEST

UNIT_MAIN("fronts", test_fronts_all_learn_that_a_token_exists,
          test_fronts_get_a_second_change_before_newer_data,
          test_fronts_learn_which_of_their_clients_owns_a_lock,
          test_fronts_cannot_read_or_close_the_views_of_others,
          test_fronts_get_no_part_for_a_view_of_an_earlier_process,
          test_fronts_keep_what_they_have_opened)
