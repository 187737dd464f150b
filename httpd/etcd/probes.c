#include "httpd/etcd/probes.h"

#include "httpd/backend/status/front_health.h"
#include "httpd/etcd/rpc/errors.h"

#include <stdio.h>
#include <string.h>

/* ---- checks ---- */

static const struct check {
    const char *probe, *name;
    unsigned needs;   /* enum collect */
    unsigned effects; /* of the conditions that fail it; 0: a learner does */
} checks[] = {
    {"/livez", "serializable_read", COLLECT_STORE, FAILS_LIVEZ},
    {"/readyz", "data_corruption", COLLECT_BOTH, ALARM_CORRUPT},
    {"/readyz", "serializable_read", COLLECT_STORE, FAILS_LIVEZ},
    {"/readyz", "linearizable_read", COLLECT_BOTH, FAILS_QUORUM},
    {"/readyz", "non_learner", COLLECT_RAFT, 0},
    {NULL},
};

/* Returns the reason of a failure, in the words of etcd if it has any, or NULL. */
static const char *run(const struct check *check, const struct front *front,
                       const struct node_status *node)
{
    const struct condition *first = conditions_first(
        conditions_with(front_conditions_after(front, node, check->needs), check->effects));
    if (!check->effects)
        return raft_status_is_voter(&node->raft) ? NULL : "this node is not known to be a voter";
    if (!first)
        return NULL;
    if (check->effects == ALARM_CORRUPT)
        return "alarm activated: CORRUPT";
    if (first->bit == IS(no_leader))
        return etcd_no_leader.text;
    return first->bit == IS(diverting) ? front->grace.reason.text : first->text;
}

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
        const char *reason = run(check, request->front, node);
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
