/* Response memory with thousands of connections, each of which holds only a little. */
#include "httpd/http/budget.h"

#include "common/clock.h"
#include "httpd/http/request.h"
#include "httpd/http/server.h"
#include "tests/unit/unit.h"

#define COUNT (HTTPD_RESPONSES_BYTES_MAX / HTTPD_RESPONSE_SMALL_BYTES)
#define COUNT_MAX ((192u << 20) / HTTPD_RESPONSE_SMALL_BYTES) /* with ample memory */

static struct server server;
static struct request requests[COUNT_MAX];
static struct budget_share shares[COUNT_MAX];

static bool is_stalled(const struct request *request)
{
    return request != requests;
}

static void release(struct request *request, enum overrun limit)
{
    ck_assert_int_eq(limit, OVERRUN_RESPONSE_MEMORY);
    budget_hold(&request->claim, &request->claim.sending, 0);
}

static void fill_account(void)
{
    ck_assert_int_eq(loop_new(&server.loop), 0);
    server.budget =
        (struct budget){.loop = server.loop, .is_stalled = is_stalled, .abort = release};
    budget_open(&server.budget);
    TAILQ_INIT(&server.streaming);
    for (unsigned i = 0; i < COUNT; i++) {
        struct request *request = &requests[i];
        request->server = &server;
        request->claim = (struct budget_claim){&server.budget, &shares[i], request};
        budget_hold(&request->claim, &request->claim.sending, HTTPD_RESPONSE_SMALL_BYTES);
    }
    ck_assert(!budget_admits(&requests->claim, 1u << 20));
}

START_TEST(test_budget_many_small_stalled_responses_do_not_block_a_large_one)
{
    fill_account();
    budget_finish_turn(&server.budget);
    WAIT_UNTIL(budget_admits(&requests->claim, 1u << 20), loop_turn(server.loop, 10));
    ck_assert_uint_eq(requests->claim.bytes, HTTPD_RESPONSE_SMALL_BYTES);
    ck_assert_uint_eq(shares[COUNT - 1].bytes,
                      HTTPD_RESPONSE_SMALL_BYTES); /* no more than necessary */
    loop_free(server.loop);
}
END_TEST

START_TEST(test_budget_streams_that_wait_for_their_turn_do_not_block_a_large_response)
{
    static struct stream streams[COUNT_MAX];
    fill_account();
    for (unsigned i = 0; i < COUNT; i++) {
        streams[i].request = &requests[i];
        stream_on_sent(&streams[i]);
    }
    ck_assert(budget_admits(&requests->claim, 1u << 20));
    loop_free(server.loop);
}
END_TEST

UNIT_MAIN("budget", test_budget_many_small_stalled_responses_do_not_block_a_large_one,
          test_budget_streams_that_wait_for_their_turn_do_not_block_a_large_response)
