#include "storaged/serve/token_calls.h"

#include "common/buffer.h"
#include "common/bus/waiting.h"
#include "common/limits.h"
#include "proto/message.h"
#include "storaged/serve/user_feed.h"
#include "storaged/store/tokens.h"
#include "storaged/store/users.h"

#include <stdlib.h>

/* A front end. It stays in the list between its calls. */
struct token_call {
    struct waiting waiting; /* without a correlation: its call has been answered */
    uint64_t known_version;
};

struct token_calls {
    struct store *store;
    struct user_feed *users;
    struct waiting_list list;
    uint64_t version_seen; /* no call waits for an older one */
    struct buffer reply, newer;
};

/* Not 0, even if the store is empty. */
static uint64_t version_of(const struct token_calls *calls)
{
    return store_tokens_index(calls->store) + 1;
}

static void add_placeholder(struct buffer *reply)
{
    struct buffer token = {0};
    token_encode(&token, &(struct token){.id = "etcd users"});
    tokens_ok_add(reply, &(struct tokens_record){USER_PLACEHOLDER, token.bytes, token.length});
    buffer_free(&token);
}

static void add_token(struct token_calls *calls, const struct stored_token *token)
{
    struct bytes value = token->value;
    if (token->is_changed || token->lease.id)
        newer_tokens_add(&calls->newer,
                         &(struct newer_token){token->number, token->lease.ttl_ms,
                                               token->is_changed, value.bytes, value.length});
    else
        tokens_ok_add(&calls->reply,
                      &(struct tokens_record){token->number, value.bytes, value.length});
}

static bool has_newer(const struct token_calls *calls)
{
    return format_count(&calls->newer, &newer_tokens_format) > 0;
}

static void send_newer(const struct token_calls *calls, struct bus_route route)
{
    struct buffer copied = {.bytes = calls->newer.bytes, .length = calls->newer.length};
    route.correlation = 0;
    if (has_newer(calls))
        bus_reply(&route, PROTO_NEWER_TOKENS, &copied);
}

/* Returns 0, or an error if a page is damaged. */
static int fill_reply(struct token_calls *calls)
{
    struct tree_record record;
    struct stored_token token = {};
    struct pager_task task = pager_begin_task(store_pager(calls->store));
    uint64_t next = 0;
    int code;
    newer_tokens_begin(&calls->newer);
    tokens_ok_begin(&calls->reply, &(struct tokens_head){version_of(calls)});
    while (!(code = tokens_next(calls->store, next, &record)) &&
           !(code = tokens_resolve(calls->store, &record, &token))) {
        add_token(calls, &token);
        next = token.number + 1;
    }
    if (users_are_enabled(calls->store) || has_newer(calls))
        add_placeholder(&calls->reply);
    return pager_end_task(task, code == STORE_NOT_FOUND ? 0 : code);
}

static void call_end(struct token_call *call)
{
    LIST_REMOVE(&call->waiting, others);
    free(call);
}

/* The cast also reaches a front end that has no call here. The placeholder keeps one that takes it for
 * a list from opening up. */
static void report_unreadable(struct bus_route route)
{
    struct buffer message = {0};
    if (route.correlation)
        bus_refuse(&route, PROTO_STATUS_DAMAGED, "the tokens or users cannot be read");
    route.correlation = 0;
    tokens_ok_begin(&message, &(struct tokens_head){.version = 0});
    add_placeholder(&message);
    bus_reply(&route, PROTO_TOKENS_CHANGED, &message);
    buffer_free(&message);
}

/* Tells the front ends that do not know the current version, or all of them. */
static void answer(struct token_calls *calls, bool is_for_all)
{
    struct waiting *each = LIST_FIRST(&calls->list), *next;
    int code = 1; /* the reply is not filled yet */
    for (; each; each = next) {
        struct token_call *call = (struct token_call *)each;
        next = LIST_NEXT(each, others);
        if (!is_for_all && call->known_version == version_of(calls))
            continue;
        if (code == 1)
            code = fill_reply(calls);
        struct buffer copied = {.bytes = calls->reply.bytes, .length = calls->reply.length};
        bool is_asked = each->route.correlation != 0;
        if (!code && !user_feed_add(calls->users, &each->route)) {
            send_newer(calls, each->route);
            bus_reply(&each->route, is_asked ? PROTO_TOKENS_OK : PROTO_TOKENS_CHANGED, &copied);
        } else {
            report_unreadable(each->route);
        }
        each->route.correlation = 0;
        call->known_version = version_of(calls);
    }
    calls->version_seen = version_of(calls);
    buffer_clear(&calls->reply, LIMIT_BATCH_BYTES_SOFT);
    buffer_clear(&calls->newer, LIMIT_BATCH_BYTES_SOFT);
}

void token_calls_on_applied(struct token_calls *calls)
{
    if (calls->version_seen != version_of(calls))
        answer(calls, false);
}

void token_calls_on_installed(struct token_calls *calls)
{
    user_feed_on_installed(calls->users);
    answer(calls, true);
}

int token_calls_on_request(struct token_calls *calls, struct bus_request *request)
{
    uint64_t known_version;
    int code = tokens_decode(&request->body, &known_version);
    if (code)
        return code;
    struct token_call *call = waiting_of(&calls->list, request->route.link);
    if (!call) {
        call = memory_new_zeroed(1, sizeof(*call));
        LIST_INSERT_HEAD(&calls->list, &call->waiting, others);
    }
    call->waiting.route = request->route;
    call->known_version = known_version;
    answer(calls, false);
    return 0;
}

void token_calls_on_gone(struct token_calls *calls, uint64_t link)
{
    struct token_call *call = waiting_of(&calls->list, link);
    user_feed_on_gone(calls->users, link);
    if (call)
        call_end(call);
}

struct token_calls *token_calls_new(struct store *store)
{
    struct token_calls *calls = memory_new_zeroed(1, sizeof(*calls));
    calls->store = store;
    calls->users = user_feed_new(store);
    return calls;
}

void token_calls_free(struct token_calls *calls)
{
    if (!calls)
        return;
    while (!LIST_EMPTY(&calls->list))
        call_end((struct token_call *)LIST_FIRST(&calls->list));
    user_feed_free(calls->users);
    buffer_free(&calls->reply);
    buffer_free(&calls->newer);
    free(calls);
}
