/* Fills a range with large values, up to the quota if there is one, reads it, and deletes it at once. So the
 * store grows and shrinks. */
#include "tests/search/cluster/clients/client.h"
#include "tests/search/cluster/ledger.h"
#include "tests/search/cluster/plan.h"

#include <stdio.h>
#include <sys/param.h>

#define KEYS 40u
#define VALUE_BYTES_MAX 16000u
#define IN_FLIGHT_BYTES                                                                            \
    (UINT64_C(2) * VALUE_BYTES_MAX) /* raftd learns of the quota after the client */

static const char *keys[KEYS];
static const struct key_range range = {"b/", keys, KEYS};
static struct task *task;
static uint64_t end_us;

static void fill(struct client *client)
{
    for (unsigned i = 0; i < KEYS && now_us < end_us; i++, pause_us(random_below(100 * MS))) {
        struct write *write =
            write_of_size(1, random_scale(plan.quota_bytes ? 4000 : 500, VALUE_BYTES_MAX));
        int result = ask(client, "200", "PUT /kv/%s\n\n%s", keys[i], write->value);
        if (result == NOT_DONE)
            write_refuse(write);
        if (client->http.status == 507)
            return;
        REQUIRE(result != 200 || !plan.quota_bytes ||
                    MIN(ledger_live_bytes(client->sent_revision),
                        ledger_live_bytes(write->revision - 1)) <
                        plan.quota_bytes + IN_FLIGHT_BYTES,
                "%s is created far beyond the quota", keys[i]);
    }
}

static void rest(uint64_t us_max)
{
    uint64_t until_us = now_us + random_below(us_max);
    wait_on(NULL, MIN(until_us, end_us));
}

static void *run(void *unused)
{
    struct client *client = client_new("bulk");
    client->grpc_percent = plan.grpc_percent;
    while (now_us < end_us) {
        fill(client);
        range_read_with_etcd(client, &range);
        rest(6 * SECOND);
        while (!range_erase(client, &range))
            pause_us(200 * MS);
        rest(12 * SECOND);
    }
    return unused;
}

void bulk_start(uint64_t until_us)
{
    static char names[KEYS][8];
    for (unsigned i = 0; i < KEYS; i++) {
        snprintf(names[i], sizeof(names[i]), "b/%02u", i);
        keys[i] = names[i];
    }
    end_us = until_us;
    task = task_start(NULL, run, NULL);
}

void bulk_await_end(void)
{
    if (task)
        task_join(task);
}
