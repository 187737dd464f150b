/* The table of httpd/backend/question.c. The tests of the modules that ask cover the rest. */
#include "httpd/backend/question.h"

#include "common/limits.h"
#include "proto/message.h"

#include "tests/unit/unit.h"

static bool is_listed(uint16_t number)
{
    const struct question_row *row;
    for (unsigned i = 0; (row = question_row_at(i)); i++)
        if (row->call == number || row->reply == number)
            return true;
    return false;
}

/* Except HELLO and its answers, which the bus handles. */
START_TEST(test_question_covers_the_message_table)
{
    unsigned count = 0;
    for (const struct proto_entry *entry = proto_table(); entry->number; entry++) {
        bool sent = entry->kind == PROTO_KIND_CALL && entry->from == PROTO_ROLE_HTTPD;
        bool received = entry->kind == PROTO_KIND_REPLY && entry->to == PROTO_ROLE_HTTPD;
        if (!sent && !received)
            continue;
        count++;
        ck_assert_msg(is_listed(entry->number), "%s", entry->name);
    }
    ck_assert_uint_ge(count, 8);
}
END_TEST

START_TEST(test_question_sends_nothing_the_message_table_forbids)
{
    const struct question_row *row;
    for (unsigned i = 0; (row = question_row_at(i)); i++) {
        const struct proto_entry *call = proto_entry_of(row->call);
        const struct proto_entry *reply = proto_entry_of(row->reply);
        ck_assert_msg(call && call->kind == PROTO_KIND_CALL, "row %u", i);
        ck_assert(call->from == PROTO_ROLE_HTTPD || call->from == PROTO_ROLE_ANY);
        ck_assert_msg(reply && reply->kind == PROTO_KIND_REPLY, "%s", call->name);
        ck_assert(reply->to == PROTO_ROLE_HTTPD || reply->to == PROTO_ROLE_ANY);
    }
}
END_TEST

/* A front end that needs the lineage of records asks with other messages. */
static bool is_asked(uint16_t call, bool needs_lineage)
{
    static const uint16_t calls[][2] = {{PROTO_READ, PROTO_LOOKUP},
                                        {PROTO_SCAN_OPEN, PROTO_RECORDS_OPEN},
                                        {PROTO_SCAN_NEXT, PROTO_RECORDS_NEXT},
                                        {PROTO_LIST_OPEN, PROTO_RECORDS_SEEK},
                                        {PROTO_NODES, PROTO_RAFT_METRICS},
                                        {PROTO_LOCK_WAIT, PROTO_FOLLOW},
                                        {PROTO_BACKUP, PROTO_EXPORT},
                                        {PROTO_BACKUP_CLOSE, PROTO_EXPORT_CLOSE},
                                        {PROTO_SCAN_OPEN_TIME, PROTO_EVALUATE},
                                        {PROTO_WATCH, PROTO_EVENTS}};
    for (unsigned i = 0; i < sizeof(calls) / sizeof(*calls); i++)
        if (calls[i][!needs_lineage] == call)
            return false;
    return true;
}

/* Otherwise, many questions of one kind would delay others, such as those for the status. */
static void check_limits(bool needs_lineage)
{
    const struct question_row *row;
    unsigned calls[EDGES_COUNT] = {[EDGE_RAFTD] = 1}; /* of backend/pulse.c */
    for (unsigned i = 0; (row = question_row_at(i)); i++) {
        ck_assert_uint_gt(row->calls_max, 0);
        if (row->call == PROTO_HISTORY_STATUS)
            continue; /* api/node_status.c sends it only while the call of ARCHIVE_STATUS is free */
        if (is_asked(row->call, needs_lineage))
            calls[row->peer] += row->calls_max;
    }
    for (unsigned peer = 0; peer < EDGES_COUNT; peer++)
        ck_assert_uint_le(calls[peer], LIMIT_BUS_CALLS_MAX);
}

START_TEST(test_question_limits_fit_into_a_connection)
{
    check_limits(false);
    check_limits(true);
}
END_TEST

UNIT_MAIN("question", test_question_covers_the_message_table,
          test_question_sends_nothing_the_message_table_forbids,
          test_question_limits_fit_into_a_connection)
