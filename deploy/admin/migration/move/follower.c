#include "deploy/admin/migration/move/follower.h"

#include "common/clock.h"
#include "deploy/admin/base/print.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

static const struct bytes zero = {(const uint8_t *)"", 1};

void follower_disconnect(struct follower *follower)
{
    etcd_stream_free(follower->watch);
    follower->watch = NULL;
}

void follower_close(struct follower *follower)
{
    follower_disconnect(follower);
    replica_free(follower->replica);
    *follower = (struct follower){.crew = follower->crew, .source = follower->source};
}

static int send_part(void *crew, struct bytes part, struct error *error)
{
    return crew_ask(crew, DIALOG_PART, part, error);
}

/* The replies to SYNC and FINISH are state hashes, so this compares the copies. */
static int deliver(void *crew, enum replica_delivery delivery, struct bytes requests,
                   struct buffer *ret_reply, struct error *error)
{
    return crew_agree(crew, (enum dialog_kind)(DIALOG_PASS + (int)delivery), requests,
                      delivery == REPLICA_PASS ? NULL : ret_reply, error);
}

int follower_load(struct follower *follower, struct error *error)
{
    struct replica_state state;
    follower_close(follower);
    print_escaped(stdout, "Loading a snapshot from %s.\n",
                  etcd_client_url(source_client(follower->source)));
    int code = crew_ask(follower->crew, DIALOG_LOAD, (struct bytes){0}, error);
    code = code ? code : source_users(follower->source, &follower->users, error);
    code = code ? code : source_read_snapshot(follower->source, send_part, follower->crew, error);
    code = code ? code : crew_ask(follower->crew, DIALOG_IMPORT, (struct bytes){0}, error);
    if (code)
        return code;
    (void)crew_reply(follower->crew, 0, &state, sizeof(state));
    follower->replica = replica_new(state.revision, deliver, follower->crew);
    printf("Following etcd from revision %" PRId64 ".\n", state.revision);
    return 0;
}

/* ---- the watch ---- */

/* Counts the keys that the events add, so that etcd need not count them while clients wait. */
static int tally(struct follower *follower, const struct etcd_watch_response *response,
                 struct error *error)
{
    int64_t last = replica_revision(follower->replica);
    for (size_t i = 0; i < response->events_count && response->events[i].kv; i++) {
        const struct etcd_event *event = &response->events[i];
        int64_t revision = event->kv->mod_revision;
        if (revision > last + 1)
            return error_set(error, SOURCE_AHEAD, "etcd has compacted revision %" PRId64, last + 1);
        last = revision;
        if (revision > follower->etcd.revision)
            follower->added += event->type == ETCD_EVENT_DELETE ? -1 : event->kv->version == 1;
    }
    return 0;
}

/* Older releases of etcd lose the deletes of a compacted revision at which a watch starts. So this one
 * starts a revision early, and is canceled instead. It asks for no fragments, because etcd needs
 * minutes to cut a large delete into them. */
int follower_receive(struct follower *follower, unsigned wait_ms, struct error *error)
{
    int64_t known = replica_revision(follower->replica);
    struct etcd_watch_create_request all = {
        .key = zero, .range_end = zero, .start_revision = known};
    struct etcd_watch_request request = {.create_request = &all};
    struct etcd_watch_response response;
    int code = follower->watch ? 0
                               : etcd_stream_open(source_client(follower->source), ETCD_WATCH,
                                                  &request, &follower->watch, error);
    if (code)
        return source_outcome(code);
    code = etcd_stream_next(follower->watch, wait_ms, &response, error);
    if (code)
        return code == -EAGAIN ? code : source_outcome(code);
    if (response.header->cluster_id != follower->source->cluster_id)
        return error_set(error, -EXDEV, "the watch has reached another cluster");
    if (response.compact_revision)
        return error_set(error, SOURCE_AHEAD, "etcd has compacted revision %" PRId64, known + 1);
    if (response.canceled)
        return error_set(error, SOURCE_LOST, "etcd has canceled the watch: %.*s",
                         (int)response.cancel_reason.length, response.cancel_reason.bytes);
    while (response.events_count && response.events->kv &&
           response.events->kv->mod_revision <= known) {
        response.events++;
        response.events_count--;
    }
    code = tally(follower, &response, error);
    return code ? code : replica_apply(follower->replica, &response, error);
}

static void show_progress(struct follower *follower, int64_t target)
{
    int64_t revision = replica_revision(follower->replica);
    if (follower->is_fenced || revision == follower->shown_revision ||
        clock_monotonic_ms() < follower->shown_ms + MOVE_TICK_MS)
        return;
    printf("At revision %" PRId64 ", %" PRId64 " behind.\n", revision,
           target > revision ? target - revision : 0);
    follower->shown_revision = revision;
    follower->shown_ms = clock_monotonic_ms();
}

int follower_reach(struct follower *follower, int64_t revision, struct error *error)
{
    unsigned wait_ms = follower->is_fenced ? MOVE_FENCED_CALL_MS_MAX : MOVE_SLOW_CALL_MS_MAX;
    int code = 0;
    show_progress(follower, revision);
    while (!code && replica_revision(follower->replica) < revision) {
        code = follower_receive(follower, wait_ms, error);
        show_progress(follower, revision);
    }
    return code == -EAGAIN ? SOURCE_LOST : code;
}

int follower_catch_up(struct follower *follower, struct error *error)
{
    int64_t revision;
    int code = source_revision(follower->source, &revision, error);
    return code ? code : follower_reach(follower, revision, error);
}

/* ---- what the watch does not show ---- */

int follower_count_keys(struct follower *follower, struct error *error)
{
    int code =
        source_count(follower->source, &follower->etcd.revision, &follower->etcd.keys, error);
    if (!code)
        follower->added = 0;
    return code;
}

/* The leader responds, and may not have applied a grant that the listing member has. */
static int ask_ttl(void *context, int64_t id, int64_t *ret_ttl, struct error *error)
{
    struct follower *follower = context;
    int code = source_lease_ttl(follower->source, id, ret_ttl, error);
    if (!code && !*ret_ttl && follower->is_fenced)
        return error_set(error, SOURCE_LOST, "etcd's leader lacks the lease %016" PRIx64, id);
    return code;
}

int follower_reconcile_leases(struct follower *follower, struct error *error)
{
    struct etcd_lease_leases_response list;
    int code = follower_catch_up(follower, error);
    code = code ? code : source_call(follower->source, ETCD_LEASE_LEASES, NULL, &list, error);
    return code ? code : replica_set_leases(follower->replica, &list, ask_ttl, follower, error);
}

int follower_compare_users(struct follower *follower, struct error *error)
{
    struct source_users now;
    int code = source_users(follower->source, &now, error);
    if (code ||
        (now.is_enabled == follower->users.is_enabled && now.revision == follower->users.revision))
        return code;
    return error_set(error, SOURCE_AHEAD, "users or roles have changed");
}

/* A compaction after the count may have taken deletes from a lagging watch, and so from the tally. */
int follower_finish(struct follower *follower, struct replica_state *ret_state, struct error *error)
{
    bool is_compacted;
    int code = source_is_compacted(follower->source, follower->etcd.revision, &is_compacted, error);
    if (!code && is_compacted)
        code = follower_count_keys(follower, error);
    if (code)
        return code;
    *ret_state = (struct replica_state){replica_revision(follower->replica),
                                        follower->etcd.keys + follower->added};
    return replica_finish(follower->replica, ret_state, error);
}
