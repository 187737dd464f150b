/* Keeps the front end's copy of the tokens and users as new as its storaged. */
#include "httpd/backend/auth/access_state.h"

#include "httpd/backend/daemons/rpc.h"
#include "httpd/backend/daemons/upstreams.h"
#include "httpd/backend/drain.h"
#include "httpd/http/share.h"
#include "proto/message.h"

#include <stdlib.h>
#include <string.h>

/* ---- the tokens of the cluster ---- */

static int compare_ids(const void *a, const void *b)
{
    return strcmp((*(struct access_token *const *)a)->token.id,
                  (*(struct access_token *const *)b)->token.id);
}

static int compare_numbers(const void *a, const void *b)
{
    uint64_t first = ((const struct numbered_token *)a)->number;
    uint64_t second = ((const struct numbered_token *)b)->number;
    return (first > second) - (first < second);
}

static struct numbered_token *find_number(const struct access *access, uint64_t number)
{
    return access->count ? bsearch(&(struct numbered_token){number}, access->by_number,
                                   access->count, sizeof(*access->by_number), compare_numbers)
                         : nullptr;
}

const struct access_token *access_find_number(const struct access *access, uint64_t number)
{
    const struct numbered_token *found = find_number(access, number);
    return found ? found->token : nullptr;
}

static void ask(struct access *access);

static void forget_tokens(struct access *access)
{
    for (unsigned i = 0; i < access->count; i++) {
        struct access_token *token = access->by_number[i].token;
        if (token) {
            rights_free(&token->rights);
            buffer_free(&access->by_number[i].encoded);
            free(token);
        }
    }
    free(access->by_number);
    free((void *)access->by_id);
}

/* storaged sends all tokens after each change. Those that are as before move to the new list. */
static struct numbered_token take_token(struct access *access, const struct newer_token *record)
{
    struct numbered_token *old = find_number(access, record->number);
    struct bytes encoded = {record->token, record->token_bytes};
    struct numbered_token taken = {record->number};
    if (old && old->token && !bytes_compare(buffer_bytes(&old->encoded), encoded)) {
        taken = *old;
        *old = (struct numbered_token){old->number};
    } else {
        taken.token = memory_new_zeroed(1, sizeof(*taken.token));
        buffer_append(&taken.encoded, encoded.bytes, encoded.length);
        (void)token_decode(taken.encoded.bytes, encoded.length, &taken.token->token);
        taken.token->rights = rights_of_token(&taken.token->token);
    }
    taken.token->number = record->number;
    taken.token->ttl_ms = record->ttl_ms;
    taken.token->is_changed = record->is_changed;
    return taken;
}

static void replace_tokens(struct access *access, struct message_list list,
                           struct message_list newer)
{
    size_t capacity = (size_t)list.left + newer.left + 1;
    struct numbered_token *tokens = memory_new(capacity * sizeof(*tokens));
    unsigned count = 0;
    access->has_placeholder = false;
    for (struct newer_token each; newer_tokens_next(&newer, &each);)
        tokens[count++] = take_token(access, &each);
    for (struct tokens_record each; tokens_ok_next(&list, &each);) {
        if (each.number == USER_PLACEHOLDER)
            access->has_placeholder = true;
        else
            tokens[count++] =
                take_token(access, &(struct newer_token){.number = each.number,
                                                         .token = each.token,
                                                         .token_bytes = each.token_bytes});
    }
    forget_tokens(access);
    access->count = count;
    access->by_number = tokens;
    access->by_id = (struct access_token **)memory_new(capacity * sizeof(struct access_token *));
    for (unsigned i = 0; i < count; i++)
        access->by_id[i] = tokens[i].token;
    qsort(access->by_number, count, sizeof(*access->by_number), compare_numbers);
    qsort((void *)access->by_id, count, sizeof(struct access_token *), compare_ids);
    access->is_salvaged = find_number(access, TOKEN_SALVAGE) != nullptr;
}

static void set_outdated(struct access *access)
{
    access->is_outdated = true;
    access->front->on_tokens(access->front);
}

bool access_is_outdated(const struct front *front)
{
    return front->access->is_outdated;
}

static void forget_newer(struct access *access)
{
    buffer_free(&access->newer_bytes);
    access->newer = (struct message_list){};
}

int access_on_newer_tokens(struct access *access, struct wire_reader body)
{
    forget_newer(access);
    buffer_append(&access->newer_bytes, body.at, body.left);
    struct wire_reader copy = wire_reader_of(access->newer_bytes.bytes, access->newer_bytes.length);
    int code = newer_tokens_decode(&copy, &access->newer);
    if (code)
        forget_newer(access);
    return code;
}

void access_on_tokens(struct access *access, const struct wire_reader *body)
{
    struct message_list list;
    struct tokens_head head;
    struct wire_reader reader = *body;
    int code = tokens_ok_decode(&reader, &head, &list);
    if (code)
        upstream_on_damaged(access->front, UPSTREAM_STORAGED, PROTO_TOKENS_OK);
    if (code || !head.version) {
        set_outdated(access);
        return;
    }
    replace_tokens(access, list, access->newer);
    forget_newer(access);
    if (!access->has_accounts)
        accounts_clear(&access->accounts);
    access->version = head.version;
    __atomic_store_n(&share_own()->tokens_version, head.version, __ATOMIC_RELEASE);
    access->is_new = access->is_outdated = false;
    access->generation++;
    access->front->on_tokens(access->front);
}

/* If the connection was lost, access_on_up asks again. */
static void on_reply(void *context, unsigned status, struct wire_reader *body)
{
    struct access *access = context;
    if (!upstream_is_connected(access->front, UPSTREAM_STORAGED))
        return;
    if (body)
        access_on_tokens(access, body);
    else if (status == PROTO_STATUS_UNAVAILABLE)
        set_outdated(access);
    ask(access);
}

static void ask(struct access *access)
{
    uint64_t known = access->is_new || access->is_outdated ? 0 : access->version;
    rpc_call(access->front, &(struct rpc_options){.type = PROTO_TOKENS,
                                                  .body = tokens_message(known),
                                                  .on_end = on_reply,
                                                  .context = access,
                                                  .slot = &access->rpc});
}

void access_on_up(struct access *access)
{
    access->is_new = true;
    access->has_accounts = false;
    forget_newer(access);
    ask(access);
}

int access_on_users(struct access *access, struct wire_reader *body)
{
    int code = accounts_update(&access->accounts, body, access->front->keeps_accounts);
    access->has_accounts = true;
    access->is_outdated |= code != 0;
    access->has_placeholder |= access->accounts.state.is_enabled;
    access->generation++;
    access->front->on_tokens(access->front);
    return code;
}

const struct accounts *access_accounts(const struct front *front)
{
    return &front->access->accounts;
}

static bool has_tokens(const struct access *access)
{
    return access->count || access->has_placeholder;
}

bool access_is_closed(const struct front *front)
{
    return has_tokens(front->access) || front->config->initial_token_file[0];
}

bool access_awaits_token(const struct front *front)
{
    return front->config->initial_token_file[0] && !has_tokens(front->access);
}

bool access_is_expected(const struct front *front)
{
    enum drain_action action = drain_action(front, KIND_STALE_READ);
    return action == DO_WAIT ||
           (action == DO_SERVE && !front->access->version && !front->access->is_outdated);
}

uint64_t access_version(const struct front *front)
{
    return front->access->version;
}

const struct access_token *access_token_at(const struct front *front, unsigned index)
{
    return index < front->access->count ? front->access->by_id[index] : NULL;
}

const struct access_token *access_find_id(const struct access *access, struct bytes id)
{
    struct access_token wanted;
    if (!id.length || id.length >= sizeof(wanted.token.id) || !access->count)
        return NULL;
    memcpy(wanted.token.id, id.bytes, id.length);
    wanted.token.id[id.length] = '\0';
    if (strlen(wanted.token.id) != id.length)
        return NULL;
    struct access_token *key = &wanted;
    struct access_token *const *found = (struct access_token *const *)bsearch(
        (const void *)&key, (const void *)access->by_id, access->count, sizeof(key), compare_ids);
    return found && (*found)->number != TOKEN_EXPIRED ? *found : nullptr;
}

/* ---- life ---- */

struct access *access_new(struct front *front)
{
    struct access *access = memory_new_zeroed(1, sizeof(*access));
    access->front = front;
    return access;
}

void access_free(struct access *access)
{
    if (!access)
        return;
    forget_tokens(access);
    accounts_clear(&access->accounts);
    forget_newer(access);
    free(access);
}
