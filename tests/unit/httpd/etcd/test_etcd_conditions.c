/* The probes and alarms of etcdd for each row of conditions.def. */
#include "tests/unit/httpd/conditions.h"
#include "tests/unit/httpd/http2_client.h"

#include "httpd/http/share.h"

#define ALARM "POST /v3/maintenance/alarm"

static bool is_serving(void)
{
    struct http2_client client;
    struct http2_call call;
    http2_client_open(&client, &fixture, 0);
    http2_call_open(&call, &client, "/grpc.health.v1.Health/Check",
                    "content-type: application/grpc\n");
    http2_call_send(&call, "\0\0\0\0\0", 5, true);
    HTTP2_WAIT_FOR(&client, call.has_ended);
    ck_assert_uint_eq(call.answer.length, 7);
    bool yes = call.answer.bytes[6] == 1;
    http2_call_free(&call);
    http2_client_close(&client);
    return yes;
}

static const struct {
    const char *request;
    unsigned effects, unless;
} probes[] = {
    {"GET /livez", FAILS_LIVEZ},
    {"GET /readyz", FAILS_LIVEZ | FAILS_QUORUM | ALARM_CORRUPT},
    {"GET /readyz/serializable_read", FAILS_LIVEZ},
    {"GET /readyz/linearizable_read", FAILS_QUORUM},
    {"GET /readyz/data_corruption", ALARM_CORRUPT},
    {"GET /health", FAILS_LIVEZ | FAILS_STORE | FAILS_QUORUM | ALARM_CORRUPT},
    {"GET /health?exclude=NOSPACE", FAILS_LIVEZ | FAILS_STORE | FAILS_QUORUM | ALARM_CORRUPT,
     ALARM_NOSPACE},
};

START_TEST(test_probes_and_alarms_follow_each_row)
{
    for (const struct row *row = rows; row < rows + ROWS_COUNT; row++) {
        unsigned effects = row->effects;
        bool is_log_damaged = row->bit == IS(damaged) && !row->is_in_store;
        open_with(row);
        for (size_t i = 0; i < sizeof(probes) / sizeof(*probes); i++)
            expect_probe(row, probes[i].request,
                         (effects & probes[i].effects) && !(effects & probes[i].unless));
        expect_probe(row, "GET /health?serializable=true",
                     (effects & (FAILS_LIVEZ | FAILS_STORE)) && !is_log_damaged);
        ck_assert_msg(is_serving() == !(effects & FAILS_GRPC), "%s", row->name);
        ck_assert_msg(shows(ALARM, "{}", "NOSPACE") == !!(effects & ALARM_NOSPACE), "%s",
                      row->name);
        ck_assert_msg(shows(ALARM, "{}", "CORRUPT") == !!(effects & ALARM_CORRUPT), "%s",
                      row->name);
        fixture_close(&fixture);
    }
}
END_TEST

START_TEST(test_disarming_ends_the_alarm_before_raftd_trusts_the_disk_again)
{
    open_with(&rows[0]);
    report(IS(disk_full));
    ck_assert(shows(ALARM, "{\"action\":\"DEACTIVATE\",\"alarm\":\"NOSPACE\"}", "NOSPACE"));
    ck_assert(!shows(ALARM, "{}", "NOSPACE"));
    store.health = PROTO_STATUS_NO_SPACE;
    ck_assert(shows(ALARM, "{}", "NOSPACE"));
    store.health = PROTO_STATUS_OK;
    share_own()->disarmed_ms = 1; /* long ago */
    ck_assert(shows(ALARM, "{}", "NOSPACE"));
    fixture_close(&fixture);
}
END_TEST

UNIT_MAIN("etcd_conditions", test_probes_and_alarms_follow_each_row,
          test_disarming_ends_the_alarm_before_raftd_trusts_the_disk_again)
