#include "httpd/api/lease_lists.h"

#include "common/json_writer.h"
#include "common/text.h"
#include "httpd/api/answer.h"
#include "httpd/api/range.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/daemons/rpc.h"
#include "httpd/http/reply.h"
#include "proto/message.h"
#include "proto/reads/lease_list.h"

#include <stdlib.h>
#include <string.h>

/* ---- lines ---- */

/* Both kinds of lines return their number, and the last lease or owner of a lock. */
typedef unsigned append_fn(struct buffer *into, struct message_list *list,
                           struct listed_lease *ret_last);

static void append_times(struct buffer *into, const struct listed_lease *lease)
{
    json_add_seconds(into, "ttl_s", lease->ttl_ms);
    json_add_seconds(into, "remaining_s", lease->remaining_ms);
}

static unsigned append_leases(struct buffer *into, struct message_list *list,
                              struct listed_lease *ret_last)
{
    unsigned count = 0;
    for (; lease_listed_next(list, ret_last); count++) {
        JSON_BEGIN(into, JSON_ALONE, "id", ret_last->id);
        append_times(into, ret_last);
        JSON_ADD(into, "keys_count", ret_last->keys_count);
        json_end_line(into);
    }
    return count;
}

void lease_lists_append_client(struct buffer *into, const struct listed_lease *lease, bool is_owner)
{
    JSON_BEGIN(into, is_owner ? "owner" : JSON_ELEMENT, "lease", lease->id);
    if (is_owner) {
        JSON_ADD(into, "fence", lease->fence);
        append_times(into, lease);
    }
    if (lease->client_bytes)
        json_add_bytes(into, "client", lease->client, lease->client_bytes);
    json_end_object(into);
}

/* The owner of a lock has its name, and is followed by its queue. */
static unsigned append_locks(struct buffer *into, struct message_list *list,
                             struct listed_lease *ret_last)
{
    struct listed_lease lease;
    unsigned count = 0;
    for (bool has_next = lease_listed_next(list, &lease); has_next; count++) {
        *ret_last = lease;
        json_begin_object(into, JSON_ALONE);
        json_add_bytes(into, "name", lease.lock, lease.lock_bytes);
        lease_lists_append_client(into, &lease, true);
        json_begin_array(into, "queue");
        while ((has_next = lease_listed_next(list, &lease)) && !lease.lock_bytes)
            lease_lists_append_client(into, &lease, false);
        json_end_array(into);
        json_end_line(into);
    }
    return count;
}

static void append_end(struct buffer *into, unsigned count, const struct listed_lease *next)
{
    JSON_BEGIN(into, JSON_ALONE, "count", count, "more", (bool)next);
    if (!next)
        JSON_ADD(into, "next", nullptr);
    else if (next->lock_bytes)
        json_add_bytes(into, "next", next->lock, next->lock_bytes);
    else
        JSON_ADD(into, "next", next->id);
    json_end_line(into);
}

/* ---- the answer ---- */

unsigned lease_lists_read(const struct request *request, unsigned status, struct wire_reader *body,
                          bool *ret_more, struct message_list *ret_leases)
{
    struct lease_listed_head head;
    if (status)
        return status;
    if (lease_listed_decode(body, &head, ret_leases))
        return PROTO_STATUS_UNAVAILABLE;
    *ret_more = head.more;
    return head.status || access_is_still_valid(request) ? head.status : PROTO_STATUS_NO_TOKEN;
}

static void on_reply(void *context, unsigned status, struct wire_reader *body)
{
    struct request *request = context;
    const struct lease_list *asked = request->data;
    append_fn *append = asked->is_of_locks ? append_locks : append_leases;
    struct message_list list;
    struct listed_lease last = {.id = 0};
    struct buffer text = {0};
    bool more;
    status = lease_lists_read(request, status, body, &more, &list);
    if (status) {
        answer_status(request, status, NULL);
        return;
    }
    unsigned count = append(&text, &list, &last);
    append_end(&text, count, more ? &last : NULL);
    buffer_append(&text, "", 1); /* the end of the text */
    request_answer(request, HTTP_OK, reply_typed((char *)text.bytes, REPLY_TYPE_LINES));
}

void lease_lists_serve(struct request *request)
{
    rpc_call_for(request, (struct rpc_options){.type = PROTO_LEASE_LIST,
                                               .body = lease_list_message(request->data),
                                               .on_end = on_reply});
}

/* ---- the request ---- */

/* Reads the parameters that both lists have, and checks the right to read all that begins with the
 * prefix. */
static int read_page(struct request *request, struct lease_list *list, struct range *range,
                     struct problem *problem)
{
    int status = range_read_page(&request->uri, range, problem);
    if (!status)
        status = access_check_range(request, TOKEN_READ, &range->open, problem);
    list->count_max = range->open.keys_max && range->open.keys_max < LEASE_LIST_MAX
                          ? (uint32_t)range->open.keys_max
                          : LEASE_LIST_MAX;
    return status;
}

static struct lease_list *set_data(struct request *request, bool is_of_locks)
{
    struct lease_list *list = memory_new_zeroed(1, sizeof(*list));
    list->is_of_locks = is_of_locks;
    request_set_data(request, list, free);
    return list;
}

static int copy_name(const char *parameter, const uint8_t *name, size_t name_bytes, uint8_t *into,
                     size_t *ret_bytes, struct problem *problem)
{
    if (name_bytes > LIMIT_LOCK_NAME_BYTES_MAX)
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "query parameter %s: the name of a lock has at most %u bytes", parameter,
                           LIMIT_LOCK_NAME_BYTES_MAX);
    if (name_bytes)
        memcpy(into, name, name_bytes);
    *ret_bytes = name_bytes;
    return 0;
}

int lease_lists_prepare_locks(struct request *request, struct problem *problem)
{
    struct lease_list *list = set_data(request, true);
    struct range range;
    int status = read_page(request, list, &range, problem);
    if (!status)
        status = copy_name("prefix", range.open.start, range.open.start_bytes, list->prefix,
                           &list->prefix_bytes, problem);
    return status ? status
                  : copy_name("after", range.open.after, range.open.after_bytes, list->after,
                              &list->after_bytes, problem);
}

int lease_lists_prepare_leases(struct request *request, struct problem *problem)
{
    struct lease_list *list = set_data(request, false);
    struct range range;
    int status = read_page(request, list, &range, problem);
    if (!status && range.open.after_bytes &&
        !text_read_number(range.open.after, range.open.after_bytes, &list->after_lease))
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "query parameter after: must be the id of a lease, such as the value of "
                           "next");
    return status;
}
