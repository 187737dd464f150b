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
    return strcmp(((const struct access_token *)a)->token.id,
                  ((const struct access_token *)b)->token.id);
}

static void ask(struct access *access);

static void forget_tokens(struct access *access)
{
    access->is_salvaged = false;
    while (access->count)
        rights_free(&access->tokens[--access->count].rights);
    access->has_placeholder = false;
    buffer_free(&access->bytes);
    buffer_free(&access->newer);
}

static void add_token(struct access *access, const struct newer_token *record)
{
    struct access_token *added = &access->tokens[access->count++];
    access->is_salvaged |= record->number == TOKEN_SALVAGE;
    added->number = record->number;
    added->ttl_ms = record->ttl_ms;
    added->is_changed = record->is_changed;
    (void)token_decode(record->token, record->token_bytes, &added->token);
    added->rights = rights_of_token(&added->token);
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

int access_on_newer_tokens(struct access *access, struct wire_reader body)
{
    access->next_newer.length = 0;
    buffer_append(&access->next_newer, body.at, body.left);
    return newer_tokens_decode(&body, &(struct message_list){});
}

static struct message_list take_newer(struct access *access)
{
    struct message_list list;
    access->newer = access->next_newer;
    access->next_newer = (struct buffer){};
    struct wire_reader reader = wire_reader_of(access->newer.bytes, access->newer.length);
    return newer_tokens_decode(&reader, &list) ? (struct message_list){} : list;
}

void access_on_tokens(struct access *access, const struct wire_reader *body)
{
    struct message_list list;
    struct buffer bytes = {0};
    struct tokens_head head;
    struct tokens_record record;
    buffer_append(&bytes, body->at, body->left);
    struct wire_reader reader = wire_reader_of(bytes.bytes, bytes.length);
    int code = tokens_ok_decode(&reader, &head, &list);
    if (code)
        upstream_on_damaged(access->front, UPSTREAM_STORAGED, PROTO_TOKENS_OK);
    if (code || !head.version) {
        set_outdated(access);
        buffer_free(&bytes);
        return;
    }
    forget_tokens(access);
    access->bytes = bytes;
    struct message_list newer = take_newer(access);
    access->tokens =
        memory_resize(access->tokens, (list.left + newer.left + 1) * sizeof(*access->tokens));
    for (struct newer_token each; newer_tokens_next(&newer, &each);)
        add_token(access, &each);
    while (tokens_ok_next(&list, &record)) {
        if (record.number == USER_PLACEHOLDER)
            access->has_placeholder = true;
        else
            add_token(access, &(struct newer_token){.number = record.number,
                                                    .token = record.token,
                                                    .token_bytes = record.token_bytes});
    }
    if (!access->has_accounts)
        accounts_clear(&access->accounts);
    qsort(access->tokens, access->count, sizeof(*access->tokens), compare_ids);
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
    access->next_newer.length = 0;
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
    return index < front->access->count ? &front->access->tokens[index] : NULL;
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
    const struct access_token *found =
        bsearch(&wanted, access->tokens, access->count, sizeof(wanted), compare_ids);
    return found && found->number != TOKEN_EXPIRED ? found : NULL;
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
    buffer_free(&access->next_newer);
    free(access->tokens);
    free(access);
}
