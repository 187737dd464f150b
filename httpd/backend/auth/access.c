#include "httpd/backend/auth/access.h"

#include "common/buffer.h"
#include "httpd/backend/auth/access_state.h"
#include "httpd/backend/drain.h"
#include "httpd/backend/status/availability_watch.h"
#include "httpd/http/origin.h"
#include "httpd/http/route.h"
#include "httpd/http/share.h"
#include "proto/contracts/client_header.h"
#include "proto/message.h"

#include <gnutls/crypto.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define SCHEME "Bearer "

/* ---- the rights of a request ---- */

const struct access_token *access_token_of(const struct request *request)
{
    return request->token ? access_find_number(request->front->access, request->token) : nullptr;
}

/* NULL: they were revoked, or may have been. */
static const struct rights *rights_of(const struct request *request)
{
    static const struct rights all = {.is_root = true};
    struct accounts *accounts = &request->front->access->accounts;
    if (access_is_outdated(request->front) && request->token != TOKEN_ADMIN)
        return NULL;
    if (!request->token || request->token == TOKEN_ADMIN)
        return &all;
    if (request->token == USER_CERTIFIED)
        return accounts->state.is_enabled ? NULL : &all;
    if (user_is_number(request->token))
        return accounts_rights(accounts, request->token);
    const struct access_token *token = access_token_of(request);
    return token ? &token->rights : NULL;
}

const struct rights *access_rights(const struct request *request)
{
    static const struct rights none;
    const struct rights *rights = rights_of(request);
    return rights ? rights : &none;
}

bool access_may_trust_ca(const struct front *front)
{
    const struct access *access = front->access;
    return !access->accounts.state.is_enabled && !access->is_salvaged;
}

bool access_has_lost_right(const struct request *request)
{
    const struct access_token *token = request->needs.length ? access_token_of(request) : nullptr;
    return token && token->is_changed && !access_covers_needs(request, &token->rights);
}

void access_describe_lost_right(const struct request *request, struct problem *problem)
{
    problem_set(problem, HTTP_FORBIDDEN,
                "the token '%s' has just lost a permission that this request needs; nothing was "
                "changed",
                access_client_name(request));
    problem->token_error = PROBLEM_TOKEN_LACKS_RIGHT;
}

bool access_is_still_valid(const struct request *request)
{
    return rights_of(request) &&
           (request->token ? !access_has_lost_right(request) : !access_is_closed(request->front));
}

const char *access_client_name(const struct request *request)
{
    if (request->token == USER_CERTIFIED)
        return request->credentials->certificate;
    if (user_is_number(request->token)) {
        struct bytes name = accounts_name(access_accounts(request->front), request->token);
        return name.length ? (const char *)name.bytes : "";
    }
    const struct access_token *found = access_token_of(request);
    return request->token == TOKEN_ADMIN ? "admin" : found ? found->token.id : "none";
}

/* ---- the token of a request ---- */

void access_hash_secret(const char *secret, size_t secret_bytes, uint8_t ret_hash[TOKEN_HASH_BYTES])
{
    if (gnutls_hash_fast(GNUTLS_DIG_SHA256, secret, secret_bytes, ret_hash))
        memory_fail(0); /* SHA-256 always exists */
}

/* Secrets are compared in constant time, so that a client cannot guess one byte after the other. */

/* NULL: there is no token with this id and this secret. */
static const struct access_token *find(const struct access *access, struct bytes id,
                                       struct bytes secret)
{
    const struct access_token *found = access_find_id(access, id);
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

/* The header field with the token, or "". Only the etcd port reads metadata. */
static const char *field_of(const struct request *request)
{
    const char *field =
        request->front->identify ? request->head.login : request->head.authorization;
    return field ? field : "";
}

const char *access_credentials(const struct request *request)
{
    const char *field = field_of(request);
    return begins_with(field, SCHEME) ? field + strlen(SCHEME) : field;
}

bool access_is_token_text(const char *text)
{
    return begins_with(text, TOKEN_TEXT_PREFIX);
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

void access_remember(struct request *request, uint64_t number)
{
    struct request_credentials *cached = request->credentials;
    const char *field = field_of(request);
    size_t length = strlen(field);
    request->token = cached->token = number;
    cached->generation = request->front->access->generation;
    cached->length = length <= sizeof(cached->text) ? length : 0;
    memcpy(cached->text, field, cached->length);
}

uint64_t access_token_number(const struct front *front, struct bytes id)
{
    const struct access_token *found = access_find_id(front->access, id);
    return found ? found->number : 0;
}

/* ---- refusals ---- */

/* Nodes that want to join the cluster have no token, but the cluster key. NULL: not a node. */
static const char *proof_of(const struct request *request)
{
    const char *program = request->head.program;
    size_t length = strlen(CLIENT_HEADER_PROVES);
    return program && !strncmp(program, CLIENT_HEADER_PROVES, length) ? program + length : NULL;
}

/* For refusals that no change of tokens or users can lift. */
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
    request->front->on_refusal(request, problem);
    return (int)problem->status;
}

static int refuse_undecided(const struct request *request, const char *reason,
                            struct problem *problem)
{
    problem_set(problem, HTTP_SERVICE_UNAVAILABLE, "%s; nothing was done", reason);
    problem->is_undecided = true;
    if (availability_is_joining(request->front))
        availability_explain(request->front, problem);
    return HTTP_SERVICE_UNAVAILABLE;
}

int access_deny(const struct request *request, struct problem *problem)
{
    char reason[2 * sizeof(problem->detail)];
    if (request->knowledge == KNOWLEDGE_CURRENT || proof_of(request))
        return refuse(request, problem);
    const char *cause = availability_reason(request->front);
    snprintf(reason, sizeof(reason),
             "this node cannot confirm with the leader that its refusal is up to date (%s)%s%s",
             problem->detail, cause[0] ? ": " : "", cause);
    return refuse_undecided(request, reason, problem);
}

int access_deny_invalid(const struct request *request, struct problem *problem)
{
    problem_set(problem, HTTP_UNAUTHORIZED,
                "the token is not valid; it may have been deleted, or have expired");
    problem->token_error = PROBLEM_TOKEN_INVALID;
    return access_deny(request, problem);
}

/* Other users behind the same proxy or NAT can still log in. So a client that tries many users gets one
 * guess for each in a period. */
bool access_is_throttled(const struct request *request, uint64_t user)
{
    uint64_t now_ms = loop_now_ms(request->front->loop);
    return share_count_attempts((struct guesser){request->address, user}, now_ms) &&
           share_count_attempts((struct guesser){request->address, 0}, now_ms) >=
               HTTPD_WRONG_TOKENS_MAX;
}

/* A token that may only be too new for this node is no wrong guess. */
int access_refuse_secret(const struct request *request, uint64_t user, struct problem *problem)
{
    bool is_first;
    uint64_t now_ms = loop_now_ms(request->front->loop);
    if (request->knowledge != KNOWLEDGE_CURRENT)
        return access_deny_invalid(request, problem);
    if (user)
        (void)share_add_attempt((struct guesser){request->address, user}, now_ms, &is_first);
    if (share_add_attempt((struct guesser){request->address, 0}, now_ms, &is_first))
        return access_deny_invalid(request, problem);
    problem_set(problem, HTTP_TOO_MANY_REQUESTS,
                "your address has sent too many wrong tokens or passwords; try again later");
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

/* A new node tells this one, which has no cluster either, that it is empty (raftd/formation/census.h).
 * Without a cluster key it has no proof, but could as well connect to the Raft port. */
static bool is_report(const struct request *request)
{
    const struct front *front = request->front;
    return request->route->access == ACCESS_JOIN && !front->config->cluster_key_file[0] &&
           front->availability.state.has_doubt;
}

bool access_is_refusal(unsigned status)
{
    return status == PROTO_STATUS_NO_TOKEN || status == PROTO_STATUS_FORBIDDEN;
}

bool access_is_certain(const struct request *request)
{
    return request->token == TOKEN_ADMIN || is_node(request) || is_report(request);
}

int access_check_origin(const struct request *request, struct problem *problem)
{
    const struct server *server = request->server;
    if (origin_check(server->config, server->machine_name, server->programs_use_any_name,
                     &request->head, route_method_name(request->method), problem))
        return refuse(request, problem);
    if (request->head.origin)
        request->front->page_until_ms = loop_now_ms(request->front->loop) + HTTPD_PAGE_MS;
    return 0;
}

/* Without a quorum, a client that only wants the status is still asked for its token. Otherwise the
 * console would not offer its login during an outage. */
static int ask_for_token(const struct request *request, struct problem *problem)
{
    const struct front *front = request->front;
    bool has_outage =
        (front->availability.conditions & IS(no_leader)) || !availability_may_be_member(front) ||
        drain_action(front, KIND_READ) != DO_SERVE || request->knowledge == KNOWLEDGE_UNOBTAINABLE;
    bool is_certain = front->config->initial_token_file[0] ||
                      (has_outage && request->route->access == ACCESS_TOKEN);
    problem_set(problem, HTTP_UNAUTHORIZED,
                "this cluster requires a token: send the header 'Authorization: Bearer "
                "conure_...'");
    return is_certain && !request->credentials->certificate[0] ? refuse(request, problem)
                                                               : access_deny(request, problem);
}

bool access_is_public(const struct request *request)
{
    enum route_access needed = request->route->access;
    return needed == ACCESS_EVERYONE || (needed == ACCESS_OPTIONAL && !*field_of(request));
}

bool access_is_local(const struct request *request)
{
    return request->is_local && !request->head.is_proxied;
}

int access_check_anonymous(const struct request *request, bool is_trusted, struct problem *problem)
{
    const struct front *front = request->front;
    bool is_local = access_is_local(request);
    if (is_node(request))
        return 0;
    if (!access_is_public(request) && access_is_closed(front))
        return ask_for_token(request, problem);
    if (access_check_origin(request, problem))
        return (int)problem->status;
    if (access_is_public(request) || front->config->insecure || is_trusted ||
        (is_local && request_is_of_own_user(request)))
        return 0;
    problem_set(problem, HTTP_FORBIDDEN,
                "only %s may use this node without a token. To allow others, create a token there "
                "(conure-repl token create) for them to send%s, or set insecure: true in the "
                "configuration, in a network that you trust",
                is_local ? "root and the node's own user on its machine"
                         : "clients on the same machine",
                is_local ? "" : " over https");
    if (*field_of(request) || request->credentials->certificate[0])
        return access_deny(request, problem);
    return refuse(request, problem);
}

int access_check_right(struct request *request, uint8_t right, struct problem *problem)
{
    const struct rights *rights = access_rights(request);
    if (rights->is_root || (rights->others & right)) {
        access_note_right(request, right);
        return 0;
    }
    problem_set(problem, HTTP_FORBIDDEN, "the token '%s' lacks the permission '%s'",
                access_client_name(request), right == TOKEN_TOKENS ? "tokens" : "cluster");
    problem->token_error = PROBLEM_TOKEN_LACKS_RIGHT;
    return access_deny(request, problem);
}

/* The tokens of a joining node are those of some earlier time. For keys, reads.c and liveness.c refuse
 * what the log does not check. */
static int check_route(struct request *request, struct problem *problem)
{
    static const uint8_t rights[] = {[ACCESS_CLUSTER] = TOKEN_CLUSTER,
                                     [ACCESS_JOIN] = TOKEN_CLUSTER,
                                     [ACCESS_TOKENS] = TOKEN_TOKENS};
    enum route_access needed = request->route->access;
    if (access_has_lost_right(request)) { /* since `prepare`, while its body was arriving */
        access_describe_lost_right(request, problem);
        return access_deny(request, problem);
    }
    if (needed == ACCESS_OPTIONAL || needed == ACCESS_TOKEN || needed == ACCESS_KEYS ||
        is_report(request))
        return 0;
    if (availability_is_joining(request->front) && request->knowledge != KNOWLEDGE_CURRENT)
        return refuse_undecided(request, "this node is joining its cluster", problem);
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

/* Whether a secret can be checked. One that comes before the initial token is no wrong guess. */
static int check_secret(const struct request *request, struct problem *problem)
{
    int status = check_protection(request, problem);
    if (status || !access_awaits_token(request->front))
        return status;
    const struct availability_state *state = &request->front->availability.state;
    return problem_set(problem, HTTP_SERVICE_UNAVAILABLE, "%s",
                       state->kind == AVAILABILITY_WAITING ? state->reason.text
                                                           : sentence_awaits_token);
}

int access_identify_token(struct request *request, const char *text, struct problem *problem)
{
    int status = check_secret(request, problem);
    if (status)
        return status;
    const struct access_token *found = find_text(request->front->access, text);
    if (!found)
        return access_refuse_secret(request, 0, problem);
    access_remember(request, found->number);
    return 0;
}

/* A token with the right `tokens` can create one with all rights, so it would be no limit. */
int access_identify_limited(struct request *request, struct problem *problem)
{
    const char *name = request->credentials->certificate;
    const struct access_token *found = access_find_id(request->front->access, bytes_of_text(name));
    bool is_valid = found && !(found->token.rights & TOKEN_TOKENS);
    request->token = is_valid ? found->number : 0;
    if (is_valid || access_is_public(request))
        return access_check_origin(request, problem);
    problem_set(problem, HTTP_FORBIDDEN, "this limited certificate needs a token '%.64s'%s", name,
                found ? " without the permission 'tokens'"
                      : ": create it with conure-repl token create");
    return access_deny(request, problem);
}

/* Credentials of another kind are ignored, because they are not for this server. */
static int identify_bearer(struct request *request, struct problem *problem)
{
    const char *text = access_credentials(request);
    if (text != field_of(request) && access_is_token_text(text))
        return access_identify_token(request, text, problem);
    return request->credentials->is_limited ? access_identify_limited(request, problem)
                                            : access_check_anonymous(request, false, problem);
}

/* Whether storaged has sent the tokens. Outdated ones still admit clients to the status, without any
 * rights, so that monitoring sees the damage. */
static int check_tokens_are_known(const struct request *request, struct problem *problem)
{
    const struct access *access = request->front->access;
    if (access->version && (!access->is_outdated || request->route->access == ACCESS_TOKEN))
        return 0;
    problem_set(problem, HTTP_SERVICE_UNAVAILABLE,
                "storaged %s, so this node does not know who may use it",
                access->is_outdated ? "cannot read the tokens or users" : "is not available");
    problem->is_undecided = access_is_expected(request->front);
    return HTTP_SERVICE_UNAVAILABLE;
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

int access_authorize(struct request *request, struct problem *problem)
{
    request->token = request->server->is_admin ? TOKEN_ADMIN : 0;
    if (request->token)
        return 0;
    if (request->route->access == ACCESS_EVERYONE)
        return access_check_anonymous(request, false, problem);
    if (is_cached(request) && !access_is_outdated(request->front)) {
        request->token = request->credentials->token;
        return check_route(request, problem);
    }
    int status = check_tokens_are_known(request, problem);
    if (!status)
        status = (request->front->identify ? request->front->identify : identify_bearer)(request,
                                                                                         problem);
    return status || is_node(request) ? status : check_route(request, problem);
}

bool access_may_read_all(const struct request *request)
{
    return !proof_of(request) &&
           rights_cover(access_rights(request), TOKEN_READ, key_span_of_prefix((struct bytes){0}));
}
