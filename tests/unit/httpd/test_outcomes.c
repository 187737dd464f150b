/* Which requests of the HTTP API count as served or failed. */
#include "tests/unit/httpd/fixture.h"

#include "httpd/http/share.h"
#include "tests/unit/unit.h"

#include <string.h>

static struct fixture fixture;

START_TEST(test_only_requests_for_keys_have_an_outcome)
{
    static const struct {
        const char *request;
        uint16_t of_raftd;
        int status;
        enum request_outcome outcome;
    } rows[] = {
        {"PUT /kv/a?value=1", PROTO_STATUS_OK, 200, OUTCOME_SERVED},
        {"PUT /kv/a?ttl=wrong", PROTO_STATUS_OK, 400, OUTCOME_SERVED},
        {"PUT /kv/a?value=1", PROTO_STATUS_NO_SPACE, 503, OUTCOME_FAILED},
        {"PUT /kv/a?value=1", PROTO_STATUS_OVER_QUOTA, 507, OUTCOME_FAILED},
        {"POST /leases?ttl=5s", PROTO_STATUS_UNKNOWN, 504, OUTCOME_FAILED},
        {"GET /readyz", PROTO_STATUS_OK, 503, OUTCOME_NONE},
        {"GET /livez", PROTO_STATUS_OK, 200, OUTCOME_NONE},
        {"PUT /kv/a?value=1", PROTO_STATUS_NOT_LEADER, 307, OUTCOME_NONE},
    };
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.result = &(struct command_result){.revision = 1};
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        uint64_t *counts = share_own()->figures.outcomes;
        memset(counts, 0, sizeof(share_own()->figures.outcomes));
        fixture.status = rows[i].of_raftd;
        if (rows[i].status == 307)
            fixture_follow(&fixture, "http://other:1");
        struct fixture_answer answer = fixture_do(&fixture, rows[i].request, NULL, NULL);
        ck_assert_msg(answer.status == rows[i].status, "row %zu: %s", i, answer.text);
        ck_assert_msg(counts[rows[i].outcome] == 1, "row %zu", i);
        fixture_answer_free(&answer);
    }
    fixture_close(&fixture);
}
END_TEST

UNIT_MAIN("outcomes", test_only_requests_for_keys_have_an_outcome)
