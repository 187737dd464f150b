/* The table of httpd/backend/daemons/rpc.c. The tests of the modules that ask cover the rest. */
#include "httpd/backend/daemons/rpc.h"

#include "common/limits.h"
#include "proto/message.h"

#include "tests/unit/unit.h"

static bool is_listed(uint16_t number)
{
    const struct rpc_row *row;
    for (unsigned i = 0; (row = rpc_row_at(i)); i++)
        if (row->call == number || row->reply == number)
            return true;
    return false;
}

/* Except HELLO and its answers, which the bus handles, and RETURNED, which may answer any call. */
START_TEST(test_rpc_covers_the_message_table)
{
    unsigned count = 0;
    for (const struct proto_entry *entry = proto_table(); entry->number; entry++) {
        bool sent = entry->kind == PROTO_KIND_CALL && entry->from == PROTO_ROLE_HTTPD;
        bool received = entry->kind == PROTO_KIND_REPLY && entry->to == PROTO_ROLE_HTTPD;
        bool is_for_bus = entry->number == PROTO_IN_SLOT;
        if ((!sent && !received) || entry->number == PROTO_RETURNED || is_for_bus)
            continue;
        count++;
        ck_assert_msg(is_listed(entry->number), "%s", entry->name);
    }
    ck_assert_uint_ge(count, 8);
}
END_TEST

START_TEST(test_rpc_sends_nothing_the_message_table_forbids)
{
    const struct rpc_row *row;
    for (unsigned i = 0; (row = rpc_row_at(i)); i++) {
        const struct proto_entry *call = proto_entry_of(row->call);
        const struct proto_entry *reply = proto_entry_of(row->reply);
        ck_assert_msg(call && call->kind == PROTO_KIND_CALL, "row %u", i);
        ck_assert(call->from == PROTO_ROLE_HTTPD || call->from == PROTO_ROLE_ANY);
        ck_assert_msg(reply && reply->kind == PROTO_KIND_REPLY, "%s", call->name);
        ck_assert(reply->to == PROTO_ROLE_HTTPD || reply->to == PROTO_ROLE_ANY);
    }
}
END_TEST

static const struct rpc_row *row_of(uint16_t call)
{
    const struct rpc_row *row;
    for (unsigned i = 0; (row = rpc_row_at(i)); i++)
        if (row->call == call)
            return row;
    ck_abort_msg("no row for message %u", call);
    return NULL;
}

/* Otherwise, many calls of one kind would delay others, such as those for the status. A front
 * end can ask only what the table has, so the sum of all rows holds for each of them. */
START_TEST(test_rpc_limits_fit_into_a_connection)
{
    const struct rpc_row *row;
    unsigned calls[UPSTREAMS_COUNT] = {[UPSTREAM_RAFTD] = 1}; /* of backend/daemons/pulse.c */
    for (unsigned i = 0; (row = rpc_row_at(i)); i++) {
        const struct rpc_row *owner = row->counts_as ? row_of(row->counts_as) : row;
        ck_assert_uint_gt(row->calls_max, 0);
        ck_assert_uint_eq(row->calls_max, owner->calls_max);
        ck_assert(row->peer == owner->peer && !owner->counts_as);
        if (row == owner)
            calls[row->peer] += row->calls_max;
    }
    for (unsigned peer = 0; peer < UPSTREAMS_COUNT; peer++)
        ck_assert_uint_le(calls[peer], LIMIT_BUS_CALLS_MAX);
}
END_TEST

UNIT_MAIN("rpc", test_rpc_covers_the_message_table,
          test_rpc_sends_nothing_the_message_table_forbids, test_rpc_limits_fit_into_a_connection)
