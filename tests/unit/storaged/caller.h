/* A client in the role of httpd that makes one call after the other to a storaged in a harness.
 * Each program uses some of these functions. */
#pragma once

#include "proto/raft/renewal.h"
#include "tests/unit/storaged/harness.h"

struct caller {
    struct harness harness;
    struct bus_client *client;
    struct answer answer; /* of the last call */
};

UNUSED static struct store *caller_store(struct caller *caller)
{
    return caller->harness.storaged.store;
}

UNUSED static void caller_open_as(struct caller *caller, enum proto_role role)
{
    *caller = (struct caller){.client = NULL};
    enter_folder();
    harness_open(&caller->harness);
    caller->client = harness_dial(&caller->harness, role);
}

UNUSED static void caller_open(struct caller *caller)
{
    caller_open_as(caller, PROTO_ROLE_HTTPD);
}

UNUSED static void caller_close(struct caller *caller)
{
    answer_free(&caller->answer);
    bus_client_free(caller->client);
    harness_close(&caller->harness);
    check_clean();
    leave_folder();
}

/* Sends the message. The reply has arrived when caller->answer.is_there is set. */
UNUSED static void caller_send(struct caller *caller, uint16_t type, const struct buffer *body)
{
    struct buffer copy = {0};
    answer_free(&caller->answer);
    buffer_append(&copy, body->bytes, body->length);
    harness_call(&caller->harness, caller->client, type, &copy, &caller->answer);
}

/* Returns the body of the reply, which must have this type. */
UNUSED static struct wire_reader caller_call(struct caller *caller, uint16_t type,
                                             const struct buffer *body, uint16_t reply_type)
{
    caller_send(caller, type, body);
    HARNESS_UNTIL(&caller->harness, caller->answer.is_there);
    return answer_body(&caller->answer, reply_type);
}

/* Leases lose time only while raftd waits for a report. */
UNUSED static void caller_count_leases(struct caller *caller, uint64_t leadership)
{
    struct buffer body = {0};
    lease_poll_encode(&body, &(struct lease_poll){.leadership = leadership});
    struct bus_request request = {.body = wire_reader_of(body.bytes, body.length)};
    ck_assert_int_eq(expiry_on_poll(caller->harness.storaged.expiry, &request), 0);
    buffer_free(&body);
}

/* Polls as raftd does, until storaged reports commands. */
UNUSED static struct message_list caller_await_report(struct caller *caller, uint64_t leadership)
{
    struct message_list commands = {0};
    struct buffer body = {0};
    uint64_t until_ms = clock_monotonic_ms() + TIMING_PATIENCE_MS;
    lease_due_encode(&body, UINT64_MAX); /* every barrier has been passed */
    struct bus_request due = {.body = wire_reader_of(body.bytes, body.length)};
    ck_assert_int_eq(expiry_on_due(caller->harness.storaged.expiry, &due), 0);
    while (!commands.left) {
        ck_assert_uint_lt(clock_monotonic_ms(), until_ms);
        lease_poll_encode(&body, &(struct lease_poll){.leadership = leadership});
        struct wire_reader reply = caller_call(caller, PROTO_LEASE_POLL, &body, PROTO_LEASE_POLLED);
        ck_assert_int_eq(propose_decode(&reply, &commands), 0);
    }
    buffer_free(&body);
    return commands;
}

/* Frees the command. Returns the revision, or the id of the lease. */
UNUSED static uint64_t caller_apply(struct caller *caller, struct buffer *command)
{
    struct command_result result;
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = command->bytes, .data_bytes = command->length};
    ck_assert_int_eq(store_apply(caller_store(caller), &entry, &result), 0);
    ck_assert_uint_eq(result.status, PROTO_STATUS_OK);
    buffer_free(command);
    return result.revision;
}

UNUSED static struct overlays *caller_overlays(struct caller *caller)
{
    return &scans_cache(caller->harness.storaged.scans)->overlays;
}

/* So that some thousand changed keys need several overlays. */
UNUSED static void caller_shrink_overlays(struct caller *caller)
{
    struct overlays *overlays = caller_overlays(caller);
    overlays->each_bytes_min = 32u << 10;
    overlays->each_bytes_max = 64u << 10;
    overlays->all_bytes_max = 256u << 10;
    overlays->parts_max = 16;
}
