#include "httpd/backend/access.h"

#include "common/buffer.h"
#include "common/client_header.h"
#include "common/clock.h"
#include "common/logger.h"
#include "httpd/backend/audit.h"
#include "httpd/backend/login.h"
#include "httpd/backend/question.h"
#include "httpd/http/origin.h"
#include "httpd/http/route.h"
#include "httpd/http/share.h"
#include "proto/command.h"
#include "proto/message.h"

#include <gnutls/crypto.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

struct access_token {
    uint64_t number;
    struct token token;
    struct rights rights;
};

struct access {
    struct front *front;
    struct question *question; /* waits in storaged until tokens change */
    uint64_t version;          /* 0: storaged has not sent the tokens yet */
    bool is_new;               /* storaged was connected, and must send them in any case */
    uint64_t generation; /* increases with each list, and so invalidates request.credentials */
    struct buffer bytes; /* of the last reply, which contains the prefixes of the tokens */
    struct access_token *tokens;
    unsigned count;
    struct accounts accounts;
    bool has_accounts; /* from this connection to storaged */
    /* The tokens are from a time with auth enabled, so there may be more when USERS disables it. */
    bool has_placeholder;
};

/* ---- the tokens of the cluster ---- */

static int compare_ids(const void *a, const void *b)
{
    return strcmp(((const struct access_token *)a)->token.id,
                  ((const struct access_token *)b)->token.id);
}

static void ask(struct access *access);

static void forget_tokens(struct access *access)
{
    while (access->count)
        rights_free(&access->tokens[--access->count].rights);
    access->has_placeholder = false;
    buffer_free(&access->bytes);
}

static void add_token(struct access *access, const struct tokens_record *record)
{
    struct access_token *added = &access->tokens[access->count++];
    added->number = record->number;
    (void)token_decode(record->token, record->token_bytes, &added->token);
    added->rights = rights_of_token(&added->token);
}

static void take_tokens(struct access *access, const struct wire_reader *body)
{
    struct message_list list;
    struct buffer bytes = {0};
    struct tokens_head head;
    struct tokens_record record;
    buffer_append(&bytes, body->at, body->left);
    struct wire_reader reader = wire_reader_of(bytes.bytes, bytes.length);
    if (tokens_ok_decode(&reader, &head, &list)) {
        logger_error("message_damaged", "type=TOKENS_OK");
        buffer_free(&bytes);
        return;
    }
    forget_tokens(access);
    access->bytes = bytes;
    access->tokens = memory_resize(access->tokens, (list.left + 1) * sizeof(*access->tokens));
    while (tokens_ok_next(&list, &record)) {
        if (record.number == USER_PLACEHOLDER)
            access->has_placeholder = true;
        else
            add_token(access, &record);
    }
    if (!access->has_accounts)
        accounts_clear(&access->accounts);
    qsort(access->tokens, access->count, sizeof(*access->tokens), compare_ids);
    access->version = head.version;
    __atomic_store_n(&share_own()->tokens_version, head.version, __ATOMIC_RELEASE);
    access->is_new = false;
    access->generation++;
    access->front->on_tokens(access->front);
}

/* If the connection was lost, access_on_up asks again. */
static void on_reply(void *context, unsigned status, struct wire_reader *body)
{
    if (body)
        take_tokens(context, body);
    if (status != PROTO_STATUS_UNAVAILABLE)
        ask(context);
}

static void ask(struct access *access)
{
    uint64_t known = access->is_new ? 0 : access->version;
    question_ask(access->front, &(struct question_options){.type = PROTO_TOKENS,
                                                           .body = tokens_message(known),
                                                           .on_end = on_reply,
                                                           .context = access,
                                                           .slot = &access->question});
}

void access_on_up(struct access *access)
{
    access->is_new = true;
    access->has_accounts = false;
    ask(access);
}

int access_on_users(struct access *access, struct wire_reader *body)
{
    int code = accounts_update(&access->accounts, body, access->front->has_etcd_tokens);
    access->has_accounts = true;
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

uint64_t access_version(const struct front *front)
{
    return front->access->version;
}

const struct token *access_token_at(const struct front *front, unsigned index)
{
    return index < front->access->count ? &front->access->tokens[index].token : NULL;
}

/* NULL: it does not exist any more. */
static const struct access_token *token_of(const struct request *request)
{
    const struct access *access = request->front->access;
    const struct request_credentials *cached = request->credentials;
    if (cached->generation == access->generation && cached->token == request->token)
        return &access->tokens[cached->index];
    for (unsigned i = 0; i < access->count; i++)
        if (access->tokens[i].number == request->token)
            return &access->tokens[i];
    return NULL;
}

/* NULL: they were revoked. */
static const struct rights *rights_of(const struct request *request)
{
    static const struct rights all = {.is_root = true};
    struct accounts *accounts = &request->front->access->accounts;
    if (!request->token || request->token == TOKEN_ADMIN)
        return &all;
    if (request->token == USER_CERTIFIED)
        return accounts->state.is_enabled ? NULL : &all;
    if (user_is_number(request->token))
        return accounts_rights(accounts, request->token);
    const struct access_token *token = token_of(request);
    return token ? &token->rights : NULL;
}

const struct rights *access_rights(const struct request *request)
{
    static const struct rights none;
    const struct rights *rights = rights_of(request);
    return rights ? rights : &none;
}

bool access_is_still_valid(const struct request *request)
{
    return request->token ? rights_of(request) != NULL : !access_is_closed(request->front);
}

const char *access_client_name(const struct request *request)
{
    if (request->token == USER_CERTIFIED)
        return request->credentials->certificate;
    if (user_is_number(request->token)) {
        struct bytes name = accounts_name(access_accounts(request->front), request->token);
        return name.length ? (const char *)name.bytes : "";
    }
    const struct access_token *found = request->token ? token_of(request) : NULL;
    return request->token == TOKEN_ADMIN ? "admin" : found ? found->token.id : "none";
}

/* ---- the token of a request ---- */

void access_hash_secret(const char *secret, size_t secret_bytes, uint8_t ret_hash[TOKEN_HASH_BYTES])
{
    if (gnutls_hash_fast(GNUTLS_DIG_SHA256, secret, secret_bytes, ret_hash))
        memory_fail(0); /* SHA-256 always exists */
}

/* Secrets are compared in constant time, so that a client cannot guess one byte after the other. */

/* NULL: it does not exist. */
static const struct access_token *find_id(const struct access *access, struct bytes id)
{
    struct access_token wanted;
    if (!id.length || id.length >= sizeof(wanted.token.id) || !access->count)
        return NULL;
    memcpy(wanted.token.id, id.bytes, id.length);
    wanted.token.id[id.length] = '\0';
    return strlen(wanted.token.id) == id.length
               ? bsearch(&wanted, access->tokens, access->count, sizeof(wanted), compare_ids)
               : NULL;
}

/* NULL: there is no token with this id and this secret. */
static const struct access_token *find(const struct access *access, struct bytes id,
                                       struct bytes secret)
{
    const struct access_token *found = find_id(access, id);
    uint8_t hash[TOKEN_HASH_BYTES];
    if (secret.length != TOKEN_SECRET_BYTES)
        return NULL;
    access_hash_secret((const char *)secret.bytes, secret.length, hash);
    return found && !gnutls_memcmp(found->token.hash, hash, sizeof(hash)) ? found : NULL;
}

static bool begins_with(const char *text, const char *prefix)
{
    return !strncasecmp(text, prefix, strlen(prefix));
}

/* The same for "conure_ID_SECRET". */
static const struct access_token *find_text(const struct access *access, const char *text)
{
    const uint8_t *id = (const uint8_t *)text + strlen(TOKEN_TEXT_PREFIX);
    size_t length = strcspn(text, " \t");
    if (length < strlen(TOKEN_TEXT_PREFIX) + 1 + TOKEN_SECRET_BYTES ||
        !begins_with(text, TOKEN_TEXT_PREFIX))
        return NULL;
    const uint8_t *secret = (const uint8_t *)text + length - TOKEN_SECRET_BYTES;
    return secret[-1] == '_' ? find(access, (struct bytes){id, (size_t)(secret - 1 - id)},
                                    (struct bytes){secret, TOKEN_SECRET_BYTES})
                             : NULL;
}

/* The header field with the token, or "". Only clients of etcd use the first one. */
static const char *field_of(const struct request *request)
{
    const struct head *head = &request->head;
    return head->token ? head->token : head->authorization ? head->authorization : "";
}

/* The token in this field. NULL: there is none. Credentials of another kind are ignored, because they
 * are not for this server. But etcd knows only its own: it refuses all others, so that the client logs
 * in again, or ignores them if clients need none. */
static const char *credentials_of(const struct request *request)
{
    static const char scheme[] = "Bearer ";
    const struct front *front = request->front;
    const char *text = field_of(request);
    bool has_scheme = begins_with(text, scheme);
    if (has_scheme)
        text += strlen(scheme);
    if (front->has_etcd_tokens)
        return *text && access_is_closed(front) ? text : NULL;
    return has_scheme && begins_with(text, TOKEN_TEXT_PREFIX) ? text : NULL;
}

/* Compares eight bytes at a time; gnutls_memcmp compares one. This runs for each request. The time
 * depends only on the length. */
static bool is_equal(const char *a, const char *b, size_t length)
{
    uint64_t difference = 0;
    for (; length >= sizeof(difference); length -= sizeof(difference)) {
        uint64_t of_a, of_b;
        memcpy(&of_a, a, sizeof(of_a));
        memcpy(&of_b, b, sizeof(of_b));
        difference |= of_a ^ of_b;
        a += sizeof(of_a);
        b += sizeof(of_b);
    }
    for (size_t i = 0; i < length; i++)
        difference |= (uint64_t)(unsigned char)(a[i] ^ b[i]);
    return !difference;
}

static bool is_cached(const struct request *request)
{
    const struct request_credentials *cached = request->credentials;
    const char *field = field_of(request);
    return cached->length && cached->length == strlen(field) &&
           cached->generation == request->front->access->generation &&
           is_equal(cached->text, field, cached->length);
}

/* Remembers whose request it is, and the complete field that says so. */
static void remember(struct request *request, uint64_t number, const char *field)
{
    struct request_credentials *cached = request->credentials;
    size_t length = strlen(field);
    request->token = cached->token = number;
    cached->generation = request->front->access->generation;
    cached->length = length <= sizeof(cached->text) ? length : 0;
    memcpy(cached->text, field, cached->length);
}

static bool identify(struct request *request, const struct access_token *found, const char *field)
{
    if (!found)
        return false;
    remember(request, found->number, field);
    request->credentials->index = (unsigned)(found - request->front->access->tokens);
    return true;
}

/* `login` is NULL if a certificate proves the name. */
static bool identify_user(struct request *request, struct bytes name, const struct login *login)
{
    const struct accounts *accounts = access_accounts(request->front);
    struct user user;
    if (!accounts->state.is_enabled || !accounts_user(accounts, name, &user) ||
        (login && (login->serial > accounts->state.serial || !login_is_of(login, &user))))
        return false;
    remember(request, user.number, login ? field_of(request) : "");
    return true;
}

/* http/request.c has refused all clients without a valid certificate. */
static bool is_certified(const struct request *request)
{
    const struct front *front = request->front;
    return front->has_etcd_tokens && front->config->etcd_trust_client_ca &&
           request_is_encrypted(request);
}

/* Finds the token or the user whom the common name in the client's certificate names. */
static bool identify_certificate(struct request *request)
{
    const struct front *front = request->front;
    const char *name = request->credentials->certificate;
    struct bytes id = {(const uint8_t *)name, strlen(name)};
    if (!front->has_etcd_tokens || !has_tokens(front->access))
        return false;
    if (is_certified(request) && !access_accounts(front)->state.is_enabled &&
        front->standing.version_min >= COMMAND_CHANGE_AUTH_SINCE) {
        request->token = USER_CERTIFIED;
        return true;
    }
    return identify(request, find_id(front->access, id), "") || identify_user(request, id, NULL);
}

/* Whether the client has logged in at a node that is ahead of this one, which gets time to catch up. */
static bool is_early(const struct request *request)
{
    struct login login;
    return request->front->has_etcd_tokens && !request->route->prepare &&
           (access_is_closed(request->front) || access_accounts(request->front)->state.users) &&
           login_decode(field_of(request), &login) &&
           login.serial > access_accounts(request->front)->state.serial &&
           (clock_monotonic_us() - request->started_us) / 1000 < HTTPD_TOKEN_CHANGE_MS_MAX;
}

/* ---- refusals ---- */

/* Nodes that want to join the cluster have no token, but the cluster key. NULL: not a node. */
static const char *proof_of(const struct request *request)
{
    const char *program = request->head.program;
    size_t length = strlen(CLIENT_HEADER_PROVES);
    return program && !strncmp(program, CLIENT_HEADER_PROVES, length) ? program + length : NULL;
}

static int refuse(const struct request *request, struct problem *problem)
{
    bool is_node = proof_of(request) != NULL;
    if (is_node && !request->front->availability.version)
        return problem_set(problem, HTTP_SERVICE_UNAVAILABLE,
                           "raftd has not said yet which key the cluster has");
    if (is_node)
        problem_set(
            problem, problem->status,
            "its cluster_key_file does not contain the key of this cluster, or this node has "
            "no cluster_key_file");
    audit_refusal(request, problem);
    return (int)problem->status;
}

static int refuse_invalid(const struct request *request, struct problem *problem)
{
    problem_set(problem, HTTP_UNAUTHORIZED, "the token is not valid; it may have been deleted");
    problem->token_error = PROBLEM_TOKEN_INVALID;
    return refuse(request, problem);
}

bool access_is_throttled(const struct request *request)
{
    return share_count_attempts(&request->address, loop_now_ms(request->front->loop)) >=
           HTTPD_WRONG_TOKENS_MAX;
}

int access_refuse_secret(const struct request *request, struct problem *problem)
{
    bool is_first;
    if (share_add_attempt(&request->address, loop_now_ms(request->front->loop), &is_first))
        return refuse_invalid(request, problem);
    problem_set(problem, HTTP_TOO_MANY_REQUESTS,
                "your address has sent too many wrong tokens; try again later");
    problem->retry_after_s = HTTPD_WRONG_TOKENS_MS / 1000;
    problem->limit = OVERRUN_WRONG_TOKENS;
    return is_first ? refuse(request, problem) : (int)problem->status;
}

/* Whether the client has the cluster key, which lets it find and join the cluster. */
static bool is_node(const struct request *request)
{
    const struct availability_proofs *proofs = &request->front->availability.proofs;
    const char *proof = proof_of(request);
    enum route_access needed = request->route->access;
    uint8_t hash[TOKEN_HASH_BYTES];
    _Static_assert(sizeof(hash) == AVAILABILITY_PROOF_BYTES, "both are SHA-256");
    if (!proof || (needed != ACCESS_TOKEN && needed != ACCESS_JOIN))
        return false;
    access_hash_secret(proof, strlen(proof), hash);
    for (size_t at = 0; at < proofs->hashes_bytes; at += sizeof(hash))
        if (!gnutls_memcmp(proofs->hashes + at, hash, sizeof(hash)))
            return true;
    return false;
}

bool access_is_refusal(unsigned status)
{
    return status == PROTO_STATUS_NO_TOKEN || status == PROTO_STATUS_FORBIDDEN;
}

bool access_is_certain(const struct request *request)
{
    return request->token == TOKEN_ADMIN || is_node(request);
}

static int check_origin(const struct request *request, struct problem *problem)
{
    const struct server *server = request->server;
    if (origin_check(server->config, server->machine_name, server->programs_use_any_name,
                     &request->head, route_method_name(request->method), problem))
        return refuse(request, problem);
    if (request->head.origin)
        request->front->page_until_ms = loop_now_ms(request->front->loop) + HTTPD_PAGE_MS;
    return 0;
}

/* For a client without a token. */
static int check_anonymous(const struct request *request, struct problem *problem)
{
    const struct front *front = request->front;
    bool is_local = request->is_local && !request->head.is_proxied;
    if (is_node(request))
        return 0;
    if (request->route->access != ACCESS_EVERYONE && access_is_closed(front)) {
        problem_set(problem, HTTP_UNAUTHORIZED,
                    "this cluster requires a token: send the header 'Authorization: Bearer "
                    "conure_...'");
        return refuse(request, problem);
    }
    if (check_origin(request, problem))
        return (int)problem->status;
    if (request->route->access == ACCESS_EVERYONE || is_local || front->config->insecure ||
        is_certified(request))
        return 0;
    problem_set(problem, HTTP_FORBIDDEN,
                "only clients on the same machine may use this node without a token. To allow "
                "others, create a token there (conure-repl token create) for them to send over "
                "https, or set insecure: true in the configuration, in a network that you trust");
    return refuse(request, problem);
}

int access_check_right(const struct request *request, uint8_t right, struct problem *problem)
{
    const struct rights *rights = access_rights(request);
    if (rights->is_root || (rights->others & right))
        return 0;
    problem_set(problem, HTTP_FORBIDDEN, "the token '%s' lacks the right '%s'",
                access_client_name(request), right == TOKEN_TOKENS ? "tokens" : "cluster");
    problem->token_error = PROBLEM_TOKEN_LACKS_RIGHT;
    return refuse(request, problem);
}

static int check_route(const struct request *request, struct problem *problem)
{
    static const uint8_t rights[] = {[ACCESS_CLUSTER] = TOKEN_CLUSTER,
                                     [ACCESS_JOIN] = TOKEN_CLUSTER,
                                     [ACCESS_TOKENS] = TOKEN_TOKENS};
    enum route_access needed = request->route->access;
    if (needed == ACCESS_TOKEN || needed == ACCESS_KEYS)
        return 0;
    return access_check_right(request, rights[needed], problem);
}

/* Whether the token can only have been read by this node. */
static int check_protection(const struct request *request, struct problem *problem)
{
    if (request->is_local || request->front->config->insecure || request_is_encrypted(request))
        return 0;
    problem_set(problem, HTTP_FORBIDDEN,
                "a token must not be sent over a connection without encryption: use https. "
                "Others may have read this token, so replace it");
    return refuse(request, problem);
}

/* An ended login, also one from etcd, is no guess: its client must be able to log in again at once. */
static int check_user(struct request *request, const char *text, struct problem *problem)
{
    struct login login;
    return login_decode(text, &login) &&
                   identify_user(request, (struct bytes){login.name, login.name_bytes}, &login)
               ? check_route(request, problem)
               : refuse_invalid(request, problem);
}

/* Whether a secret can be checked. One that comes before the initial token is no wrong guess. */
static int check_secret(const struct request *request, struct problem *problem)
{
    int status = check_protection(request, problem);
    if (status || !access_awaits_token(request->front))
        return status;
    return problem_set(problem, HTTP_SERVICE_UNAVAILABLE, ACCESS_AWAITS_TOKEN);
}

static int check_token(struct request *request, const char *text, struct problem *problem)
{
    int status = check_secret(request, problem);
    if (status)
        return status;
    if (access_accounts(request->front)->state.users && !begins_with(text, TOKEN_TEXT_PREFIX))
        return check_user(request, text, problem);
    return identify(request, find_text(request->front->access, text), field_of(request))
               ? check_route(request, problem)
               : access_refuse_secret(request, problem);
}

/* Browsers also send a certificate with the requests of hostile pages. */
static int check_certificate(const struct request *request, struct problem *problem)
{
    int status = check_origin(request, problem);
    return status ? status : check_route(request, problem);
}

/* Whether storaged has sent the tokens. */
static int check_tokens_are_known(const struct request *request, struct problem *problem)
{
    if (request->front->access->version)
        return 0;
    return problem_set(problem, HTTP_SERVICE_UNAVAILABLE,
                       "storaged is not available, so this node does not know who may use it");
}

int access_check_login(const struct request *request, struct problem *problem)
{
    int status = check_tokens_are_known(request, problem);
    return status ? status : check_secret(request, problem);
}

bool access_is_token(const struct front *front, struct bytes id, struct bytes secret)
{
    return find(front->access, id, secret) != NULL;
}

/* As in etcd, a common name that is no user has no permission. */
static int check_stranger(const struct request *request, struct problem *problem)
{
    const struct front *front = request->front;
    if (!front->has_etcd_tokens || !access_accounts(front)->state.is_enabled ||
        !request->credentials->certificate[0])
        return check_anonymous(request, problem);
    problem_set(problem, HTTP_FORBIDDEN, "the certificate names neither a user nor a token");
    return refuse(request, problem);
}

int access_authorize(struct request *request, struct problem *problem)
{
    request->token = request->server->is_admin ? TOKEN_ADMIN : 0;
    if (request->token)
        return 0;
    if (request->route->access == ACCESS_EVERYONE)
        return check_anonymous(request, problem);
    if (is_cached(request)) {
        request->token = request->credentials->token;
        return check_route(request, problem);
    }
    int status = check_tokens_are_known(request, problem);
    if (status)
        return status;
    if (is_early(request)) {
        request->token = REQUEST_UNDECIDED;
        return 0;
    }
    const char *text = credentials_of(request);
    return text                            ? check_token(request, text, problem)
           : identify_certificate(request) ? check_certificate(request, problem)
                                           : check_stranger(request, problem);
}

bool access_may_read_all(const struct request *request)
{
    return !proof_of(request) &&
           rights_cover(access_rights(request), TOKEN_READ, key_span_of_prefix((struct bytes){0}));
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
    free(access->tokens);
    free(access);
}
