/* Gives the front end of a fixture one condition, in the way in which the real daemons would. */
#pragma once

#include "httpd/backend/daemons/upstreams.h"
#include "tests/unit/httpd/fixture.h"
#include "tests/unit/unit.h"

#include <string.h>

static struct fixture fixture;
static struct store_status store;
static struct raft_status raft;

/* `bit` and `effects` are those of the table, without a detour through the code that is tested. */
static const struct row {
    const char *name;
    uint32_t bit;
    unsigned effects;
    bool is_in_store; /* storaged has found it, and raftd does not know yet */
} rows[] = {
    {"none", 0, 0},
#define CONDITION(bit, name, clients, effects, ...) {#name, IS(name), effects},
#include "proto/status/conditions.def"
#undef CONDITION
    {"damaged", IS(damaged), FAILS_READYZ | FAILS_STORE | ALARM_CORRUPT, true},
    {"disk_full", IS(disk_full), FAILS_READYZ | FAILS_STORE | ALARM_NOSPACE, true},
};
#define ROWS_COUNT (sizeof(rows) / sizeof(*rows))

static void play_storaged(struct fixture *which, struct bus_request *request)
{
    (void)which;
    if (request->type == PROTO_STORE_STATUS)
        bus_reply(&request->route, PROTO_STORE_STATUS_OK, store_status_message(&store));
}

static void end_raftd(void)
{
    fixture_end_raftd(&fixture);
    WAIT_UNTIL(!upstream_is_connected(&fixture.front, UPSTREAM_RAFTD), fixture_turn(&fixture, 1));
}

static void report(uint32_t conditions)
{
    fixture_set_conditions(&fixture, conditions);
    WAIT_UNTIL(fixture.front.availability.version == fixture.availability.version,
               fixture_turn(&fixture, 1));
}

static void open_with(const struct row *row)
{
    uint32_t bit = row->bit;
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    raft = (struct raft_status){.node_id = "a",
                                .state = RAFT_STATE_LEADER,
                                .availability.kind = bit == IS(not_member) ? AVAILABILITY_LEARNING
                                                                           : AVAILABILITY_MEMBER,
                                .availability.is_behind = bit == IS(catching_up),
                                .servers_count = 1,
                                .servers = {{"a", "a:1", "http://a", true}}};
    strcpy(raft.leader.id, bit == IS(no_leader) ? "" : "a");
    store = (struct store_status){
        .quota = {.bytes = 2, .used_bytes = bit == IS(quota_reached) ? 2 : 1, .is_counted = true}};
    if (row->is_in_store) {
        store.health = bit == IS(damaged) ? PROTO_STATUS_DAMAGED : PROTO_STATUS_NO_SPACE;
        strcpy(store.health_text, "the words of storaged");
    }
    fixture.raft_status = bit == IS(raftd_hangs) ? NULL : &raft;
    fixture.on_storaged = play_storaged;
    fixture.plays_store_status = bit != IS(storaged_down);
    report(row->is_in_store || (bit & (IS(raftd_down) | IS(raftd_hangs))) ? 0 : bit);
    fixture_set_raftd_hung(&fixture, bit == IS(raftd_hangs));
    if (bit & (IS(raftd_down) | IS(raftd_stopped)))
        end_raftd();
}

/* Whether the response has the text. */
static bool shows(const char *request, const char *body, const char *text)
{
    struct fixture_answer answer = fixture_do(&fixture, request, NULL, body);
    bool is_there = strstr(answer.text, text) != NULL;
    fixture_answer_free(&answer);
    return is_there;
}

static void expect_probe(const struct row *row, const char *request, bool fails)
{
    struct fixture_answer answer = fixture_do(&fixture, request, NULL, NULL);
    ck_assert_msg(answer.status == (fails ? 503 : 200), "%s with %s: %s", request, row->name,
                  answer.text);
    fixture_answer_free(&answer);
}
