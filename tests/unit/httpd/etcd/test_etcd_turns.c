/* Connections take turns in the queue for storaged, so a burst of one does not hold up the others. */
#include "tests/unit/httpd/http2_client.h"

#include <string.h>

#define BURST 40u
#define TXN(key) "{\"success\":[{\"request_range\":{\"serializable\":true,\"key\":\"" key "\"}}]}"

static struct fixture fixture;
static struct bus_route routes[BURST + 1];
static unsigned asked, place_of_other;

static void on_storaged(struct fixture *opened, struct bus_request *request)
{
    (void)opened;
    if (request->type != PROTO_EVALUATE)
        return;
    ck_assert_uint_le(asked, BURST);
    routes[asked++] = request->route;
    if (memmem(request->body.at, request->body.left, "other!", 6))
        place_of_other = asked;
}

/* Requests of one connection are read in order. */
static void settle(struct http2_client *client)
{
    struct http2_call call;
    http2_call_begin(&call, client, "GET", "/version", NULL, NULL);
    HTTP2_WAIT_FOR(client, call.has_ended);
    http2_call_free(&call);
}

START_TEST(test_etcd_turns_a_transaction_passes_a_burst)
{
    static struct http2_call calls[BURST + 1];
    struct http2_client busy, other;
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.on_storaged = on_storaged;
    http2_client_open(&busy, &fixture, 0);
    http2_client_open(&other, &fixture, 0);
    for (unsigned i = 0; i < BURST; i++)
        http2_call_begin(&calls[i], &busy, "POST", "/v3/kv/txn", NULL, TXN("YnVzeQ=="));
    settle(&busy);
    http2_call_begin(&calls[BURST], &other, "POST", "/v3/kv/txn", NULL, TXN("b3RoZXIh"));
    settle(&other);
    for (unsigned i = 0; i <= BURST; i++) {
        HTTP2_WAIT_FOR(&busy, asked > i);
        bus_refuse(&routes[i], PROTO_STATUS_DAMAGED, "no");
    }
    ck_assert_uint_eq(place_of_other, 4); /* after the two in flight, and one that has waited */
    http2_client_close(&busy);
    http2_client_close(&other);
    for (unsigned i = 0; i <= BURST; i++)
        http2_call_free(&calls[i]);
    fixture_close(&fixture);
}
END_TEST

UNIT_MAIN("etcd_turns", test_etcd_turns_a_transaction_passes_a_burst)
