#include "httpd/etcd/lock/campaign.h"

#include "httpd/backend/auth/access.h"
#include "httpd/backend/writes/own_write.h"
#include "httpd/etcd/rpc/etcd_writes.h"
#include "proto/commands/command.h"
#include "proto/commands/lease.h"
#include "proto/commands/token.h"
#include "proto/message.h"

#include <inttypes.h>
#include <stdio.h>

/* For how long a client may wait. */
#define WAIT_MS_MAX (366ull * 24 * 3600 * 1000)

/* ---- the end ---- */

/* Nobody waits for the result. Without raftd, for example when this process ends, the key stays until
 * the lease ends. */
static void delete_key(const struct campaign *campaign)
{
    const struct request *request = campaign->txn.call.request;
    struct own_write write = {
        .token = request->token, .credentials = request->credentials, .may_use_reserve = true};
    command_encode(&write.command, &(struct command){.operation = COMMAND_DELETE,
                                                     .key = campaign->key.bytes,
                                                     .key_bytes = campaign->key.length});
    own_write_send(request->front, write);
}

static void free_campaign(struct call *call)
{
    struct campaign *campaign = (struct campaign *)call;
    if (campaign->has_key)
        delete_key(campaign);
    queue_end(&campaign->queue);
    buffer_free(&campaign->key_text);
    txn_free(call);
}

/* ---- waiting ---- */

static size_t find_own(const struct campaign *campaign, const struct etcd_key_value *keys,
                       size_t count)
{
    size_t i = 0;
    while (i < count && bytes_compare(keys[i].key, campaign->key))
        i++;
    return i;
}

static void on_read(struct queue *queue, unsigned status, const struct etcd_key_value *keys,
                    size_t count)
{
    struct campaign *campaign =
        (struct campaign *)((char *)queue - offsetof(struct campaign, queue));
    size_t own = find_own(campaign, keys, count);
    if (!access_is_still_valid(campaign->txn.call.request))
        status = PROTO_STATUS_NO_TOKEN;
    if (status) {
        call_fail_status(&campaign->txn.call, status);
    } else if (own == count) { /* the lease has expired */
        campaign->has_key = false;
        call_fail(&campaign->txn.call, &etcd_no_lease);
    } else if (own) {
        queue_wait(queue, keys[own - 1].key);
    } else {
        campaign->has_key = false;
        campaign->created = keys[own].create_revision;
        campaign->on_first(campaign);
    }
}

/* The node ends. */
static void on_timeout(struct request *request)
{
    call_give_up(request->data, PROTO_STATUS_UNAVAILABLE);
}

static void on_stored(struct txn_call *txn, const struct etcd_txn_response *response)
{
    struct campaign *campaign = (struct campaign *)txn;
    struct request *request = txn->call.request;
    campaign->has_key = true;
    request_stop_waiting(request);
    request_set_timeout(request, WAIT_MS_MAX, on_timeout);
    queue_read(&campaign->queue, (uint64_t)response->header->revision);
}

/* ---- the key ---- */

/* If the lease already has the key with this value, it keeps its place, and nothing is written. */
static void store_key(struct campaign *campaign)
{
    struct buffer *key = &campaign->key_text;
    buffer_append(key, campaign->name.bytes, campaign->name.length);
    buffer_printf(key, "/%" PRIx64, (uint64_t)campaign->lease);
    campaign->key = (struct bytes){key->bytes, key->length};
    campaign->compare = (struct etcd_compare){
        .target = ETCD_COMPARE_VALUE, .key = campaign->key, .value = campaign->value};
    campaign->put = (struct etcd_put_request){
        .key = campaign->key, .value = campaign->value, .lease = campaign->lease};
    campaign->op.request_put = &campaign->put;
    campaign->request = (struct etcd_txn_request){.compare = &campaign->compare,
                                                  .compare_count = 1,
                                                  .failure = &campaign->op,
                                                  .failure_count = 1};
    campaign->txn.answer = on_stored;
    txn_run(&campaign->txn, &campaign->request);
}

/* ---- the lease ---- */

static void encode_grant(const struct request *request, struct buffer *into)
{
    (void)request;
    lease_grant_encode(into, &(struct lease_grant){CAMPAIGN_TTL_MS});
}

static void on_granted(struct request *request, const struct result_record *record)
{
    struct campaign *campaign = request->data;
    struct command_result result = write_result(record);
    if (result.status) {
        call_fail_status(&campaign->txn.call, result.status);
        return;
    }
    request_stop_waiting(request);
    campaign->lease = (int64_t)result.revision;
    store_key(campaign);
}

void campaign_begin(struct campaign *campaign)
{
    static const struct write_kind kind = {.encode_command = encode_grant, .answer = on_granted};
    struct call *call = &campaign->txn.call;
    call->free = free_campaign;
    call->request->waits_long = true;
    campaign->queue.on_read = on_read;
    campaign->queue.needs_all = true;
    const struct etcd_error *error = queue_open(&campaign->queue, call->request, campaign->name);
    if (error) {
        call_fail(call, error);
        return;
    }
    if (campaign->lease) {
        store_key(campaign);
        return;
    }
    /* The key contains the id of the new lease, so the right for it is checked by its prefix. */
    struct bytes prefix = {campaign->queue.prefix.bytes, campaign->queue.prefix.length};
    struct problem problem;
    call->write = (struct write){.kind = &kind, .operation = COMMAND_GRANT_LEASE};
    if (access_check_prefix(call->request, TOKEN_WRITE, prefix, &problem))
        call_fail(call, &etcd_no_permission);
    else
        etcd_writes_add(call->request);
}
