#include "raftd/loads.h"

#include "proto/message.h"
#include "raftd/raftd.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

/* After this time and a round trip, a member is left out. One that hangs is soon disconnected, and is
 * not waited for any more. */
#define ANSWER_MS_MAX 300u
#define ROUND_TRIP_MS_MAX 600u /* of that; httpd waits a second for all members */
/* One report may be missing. After this time, httpd does not run, and its last one is out of date. */
#define REPORT_MS_MAX 12000u
#define CALLERS_MAX LIMIT_FRONTS_MAX /* each httpd has one call; further ones are refused */

struct asked {
    struct loads *loads;
    char id[LIMIT_NODE_ID_BYTES_MAX + 1];
    struct buffer json;
};

struct loads {
    struct raftd *raftd;
    struct buffer own;
    uint64_t own_until_ms;

    /* A round of calls. Callers that arrive during it share its result. */
    struct asked members[RAFT_MEMBERS_MAX];
    struct bus_route callers[CALLERS_MAX];
    unsigned members_count, callers_count, calls_in_flight;
};

static void keep(struct buffer *into, struct load_report report)
{
    into->length = 0;
    if (report.json_bytes)
        buffer_append(into, report.json, report.json_bytes);
}

/* ---- this node ---- */

void loads_on_own(struct loads *loads, const struct load_report *report)
{
    keep(&loads->own, *report);
    loads->own_until_ms = loop_now_ms(loads->raftd->loop) + REPORT_MS_MAX;
}

static struct load_report own_report(const struct loads *loads)
{
    bool is_current = loop_now_ms(loads->raftd->loop) < loads->own_until_ms;
    return (struct load_report){loads->own.bytes, is_current ? loads->own.length : 0};
}

void loads_answer_member(struct loads *loads, const struct bus_route *route)
{
    struct load_report report = own_report(loads);
    bus_reply(route, PROTO_MEMBER_LOAD_OK, load_report_message(&report));
}

/* ---- all members ---- */

static void end_round(struct loads *loads)
{
    struct buffer message = {0};
    while (loads->callers_count) {
        loads_ok_begin(&message); /* again, because the bus may take its memory */
        for (unsigned i = 0; i < loads->members_count; i++) {
            const struct asked *asked = &loads->members[i];
            struct member_load load = {.json = asked->json.bytes, .json_bytes = asked->json.length};
            snprintf(load.id, sizeof(load.id), "%s", asked->id);
            loads_ok_add(&message, &load);
        }
        bus_reply(&loads->callers[--loads->callers_count], PROTO_LOADS_OK, &message);
    }
    buffer_free(&message);
    for (unsigned i = 0; i < loads->members_count; i++)
        buffer_free(&loads->members[i].json);
}

static void on_reply(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct asked *asked = context;
    struct load_report report;
    if (end == BUS_REPLIED && type == PROTO_MEMBER_LOAD_OK && !load_report_decode(body, &report))
        keep(&asked->json, report);
    if (!--asked->loads->calls_in_flight)
        end_round(asked->loads);
}

static void begin_round(struct loads *loads)
{
    const struct raftd *raftd = loads->raftd;
    const struct membership *members = consensus_membership(raftd->consensus);
    loads->members_count = members->count;
    for (uint32_t i = 0; i < members->count; i++) {
        struct asked *asked = &loads->members[i];
        uint64_t number = members->numbers[i];
        uint64_t round_trip_ms = peers_counters(raftd->peers, number).round_trip_us / 1000;
        uint64_t deadline_ms =
            loop_now_ms(raftd->loop) + ANSWER_MS_MAX + MIN(round_trip_ms, ROUND_TRIP_MS_MAX);
        asked->loads = loads;
        snprintf(asked->id, sizeof(asked->id), "%s", members->servers[i].id);
        if (number == consensus_raft(raftd->consensus)->self)
            keep(&asked->json, own_report(loads));
        else if (peers_version(raftd->peers, number) &&
                 !peers_call_small(raftd->peers, number, PROTO_MEMBER_LOAD, &(struct buffer){0},
                                   deadline_ms, on_reply, asked))
            loads->calls_in_flight++;
    }
    if (!loads->calls_in_flight)
        end_round(loads);
}

void loads_collect(struct loads *loads, const struct bus_route *route)
{
    if (loads->callers_count == CALLERS_MAX) {
        bus_refuse(route, PROTO_STATUS_BUSY, "too many callers wait for the load");
        return;
    }
    loads->callers[loads->callers_count++] = *route;
    if (!loads->calls_in_flight)
        begin_round(loads);
}

/* ---- life ---- */

struct loads *loads_new(struct raftd *raftd)
{
    struct loads *loads = memory_new_zeroed(1, sizeof(*loads));
    loads->raftd = raftd;
    return loads;
}

void loads_free(struct loads *loads)
{
    if (!loads)
        return;
    for (unsigned i = 0; i < loads->members_count; i++)
        buffer_free(&loads->members[i].json);
    buffer_free(&loads->own);
    free(loads);
}
