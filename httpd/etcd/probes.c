#include "httpd/etcd/probes.h"

#include "httpd/backend/auth/access.h"
#include "httpd/backend/status/collector.h"
#include "httpd/backend/status/diversion.h"
#include "httpd/etcd/rpc/errors.h"
#include "proto/message.h"

#include <stdio.h>
#include <string.h>

/* ---- checks, which return the reason of a failure, or NULL ---- */

static const char *check_corruption(const struct node_status *node)
{
    bool is_corrupt = node->store.health == PROTO_STATUS_DAMAGED || node->raft.diverged_index;
    return is_corrupt ? "alarm activated: CORRUPT" : NULL;
}

static const char *check_store(const struct node_status *node)
{
    return node->storaged_up ? NULL : "storaged does not respond";
}

static const char *check_quorum(const struct node_status *node)
{
    const struct availability_state *state = &node->raft.availability;
    if (!node->raftd_up)
        return "raftd does not respond";
    if (!node->raft.leader.id[0])
        return etcd_no_leader.text;
    if (state->kind != AVAILABILITY_MEMBER || state->is_behind)
        return "this node has not caught up with its cluster";
    return check_store(node);
}

static const char *check_voter(const struct node_status *node)
{
    return raft_status_is_voter(&node->raft) ? NULL : "this node is not known to be a voter";
}

/* What the front end adds to check_quorum. */
static const char *check_front(const struct front *front)
{
    const struct reason *diversion = diversion_reason(front);
    if (diversion)
        return diversion->text;
    return access_awaits_token(front) ? sentence_awaits_token : NULL;
}

static const struct check {
    const char *probe, *name;
    unsigned needs; /* enum collect */
    const char *(*run)(const struct node_status *node);
} checks[] = {
    {"/livez", "serializable_read", COLLECT_STORE, check_store},
    {"/readyz", "data_corruption", COLLECT_BOTH, check_corruption},
    {"/readyz", "serializable_read", COLLECT_STORE, check_store},
    {"/readyz", "linearizable_read", COLLECT_BOTH, check_quorum},
    {"/readyz", "non_learner", COLLECT_RAFT, check_voter},
    {NULL},
};

/* ---- requests ---- */

static bool is_in_path(const struct uri *uri, const struct check *check)
{
    char path[64];
    size_t length = (size_t)snprintf(path, sizeof(path), "%s/%s", check->probe, check->name);
    return (uri->path_bytes == length || uri->path_bytes == strlen(check->probe)) &&
           !memcmp(uri->path, path, uri->path_bytes);
}

static bool is_wanted(const struct uri *uri, const struct check *check)
{
    return is_in_path(uri, check) && !uri_has(uri, "exclude", check->name);
}

static void respond(struct request *request, const struct node_status *node)
{
    struct buffer text = {0};
    bool has_failed = false;
    for (const struct check *check = checks; check->name; check++) {
        if (!is_wanted(&request->uri, check))
            continue;
        const char *reason = check->run(node);
        if (!reason && check->run == check_quorum)
            reason = check_front(request->front);
        if (reason)
            buffer_printf(&text, "[-]%s failed: %s\n", check->name, reason);
        else
            buffer_printf(&text, "[+]%s ok\n", check->name);
        has_failed = has_failed || reason;
    }
    if (!has_failed && !uri_find(&request->uri, "verbose"))
        text.length = 0;
    buffer_printf(&text, "%s\n", has_failed ? "" : "ok");
    buffer_append(&text, "", 1);
    request_answer(request, has_failed ? HTTP_SERVICE_UNAVAILABLE : HTTP_OK,
                   reply_text((char *)text.bytes));
}

void probes_serve(struct request *request)
{
    bool exists = false;
    unsigned needs = 0;
    for (const struct check *check = checks; check->name; check++) {
        exists = exists || is_in_path(&request->uri, check);
        needs |= is_wanted(&request->uri, check) ? check->needs : 0;
    }
    if (exists)
        collector_ask_for(request, needs, respond);
    else
        request_answer(request, HTTP_NOT_FOUND, reply_static("no such check\n", "text/plain"));
}
