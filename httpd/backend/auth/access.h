/* Who sends a request, and what may this client do? httpd keeps all tokens of the cluster in memory
 * (proto/commands/token.h), so a check needs no message.
 *
 * | client                                   | may                                                |
 * |------------------------------------------|----------------------------------------------------|
 * | root or the user of the node             | do everything, through run/admin.sock              |
 * | with a token                             | what its rights say                                |
 * | with a limited certificate               | what the rights of the token of that name say      |
 * | identified as a user (front.identify)    | what its roles say, while auth is enabled          |
 * | without one, as root or the node's user  | do everything, as long as the cluster is open      |
 * | without one, as any other client         | likewise, if the configuration says insecure: true |
 * | a node that proves the cluster key       | request /status and /join                          |
 * | anyone else                              | request /livez and /readyz; of etcdd, /version,    |
 * |                                          | /health and the list of members                    |
 *
 * A write carries the number of its token, and is not applied if the token has been deleted or has lost a
 * needed right in the meantime. A request notes the rights that it uses, so that a change of its token
 * ends it only if it loses one of those. Until storaged has sent the tokens for the first time, requests fail with 503.
 *
 * Each check has one of three results: allowed, denied, or not known yet (access_deny). */
#pragma once

#include "httpd/backend/auth/accounts.h"
#include "httpd/backend/front_state.h"
#include "httpd/http/request.h"
#include "proto/commands/token.h"
#include "proto/reads/scan.h"

struct access;

struct access_token {
    uint64_t number;
    uint64_t ttl_ms; /* 0: it does not expire */
    bool is_changed; /* its rights have not always been the same */
    struct token token;
    struct rights rights;
};

struct access *access_new(struct front *front);
void access_free(struct access *access);
/* storaged was connected. */
void access_on_up(struct access *access);
/* Takes TOKENS_OK or TOKENS_CHANGED. */
void access_on_tokens(struct access *access, const struct wire_reader *body);
/* Takes NEWER_TOKENS. Returns 0 or -EPROTO. */
int access_on_newer_tokens(struct access *access, struct wire_reader body);
/* Takes USERS. Returns 0 or -EPROTO. */
int access_on_users(struct access *access, struct wire_reader *body);
/* Whether storaged has failed to send the tokens or users, and has not sent them since. It may have newer
 * data, so only run/admin.sock has rights, and other clients get 503. A lost connection does not count. */
bool access_is_outdated(const struct front *front);
/* Whether storaged is about to send the first tokens, or restarts. */
bool access_is_expected(const struct front *front);
/* Only etcdd has the records. */
const struct accounts *access_accounts(const struct front *front);
/* Whether there are tokens, etcd's auth is enabled, or initial_token_file is set. */
bool access_is_closed(const struct front *front);
/* Whether etcd_trust_client_ca may give a certificate all rights. */
bool access_may_trust_ca(const struct front *front);
/* Whether only the last of these is true, so that no client is admitted (initial_token.h). */
bool access_awaits_token(const struct front *front);

/* For server.authorize. */
int access_authorize(struct request *request, struct problem *problem);

/* Invariant 26. `problem` is a denial that follows from the tokens and users that this process knows. It
 * stands only if they are at least as new as the request. Otherwise it becomes a 503, for which
 * request_answer_problem first lets the request wait for them (refresh.h). Returns the status. */
int access_deny(const struct request *request, struct problem *problem);
/* The same for credentials that are not valid. */
int access_deny_invalid(const struct request *request, struct problem *problem);

/* For front.identify. Those with a problem return 0, or the status in it. */

/* The client's header field with credentials, without "Bearer"; "": there is none. */
const char *access_credentials(const struct request *request);
/* Whether the text begins like a token. */
bool access_is_token_text(const char *text);
/* Sets request.token if the text is a valid token. */
int access_identify_token(struct request *request, const char *text, struct problem *problem);
/* Sets request.token, also for later requests on this connection with the same credentials. */
void access_remember(struct request *request, uint64_t number);
/* 0: no token has this id. */
uint64_t access_token_number(const struct front *front, struct bytes id);
/* For a client without other credentials than a limited certificate. Sets request.token. */
int access_identify_limited(struct request *request, struct problem *problem);
/* Whether the client is on this machine, and is no proxy that says so. */
bool access_is_local(const struct request *request);
/* For a client without credentials. `is_trusted`: it counts as the node's own user. */
int access_check_anonymous(const struct request *request, bool is_trusted, struct problem *problem);
/* Refuses hostile web pages (http/origin.h). */
int access_check_origin(const struct request *request, struct problem *problem);

/* Whether the request needs no token, whichever tokens there are. */
bool access_is_public(const struct request *request);
/* For protocols with a login. Whether the client may send a secret: 0, or the status in `problem`. */
int access_check_login(const struct request *request, struct problem *problem);
bool access_is_token(const struct front *front, struct bytes id, struct bytes secret);
/* Counts a wrong password of the user with this number, or another wrong secret (0). Returns the status in
 * `problem`: 401, or 429 if the address is throttled. */
int access_refuse_secret(const struct request *request, uint64_t user, struct problem *problem);
/* Whether the address may try no further password of this user now. */
bool access_is_throttled(const struct request *request, uint64_t user);

/* Those of an authorized request, or none if they were revoked. Valid until the next check. */
const struct rights *access_rights(const struct request *request);
/* For TOKEN_CLUSTER or TOKEN_TOKENS. Returns 0, or the status in `problem`. */
int access_check_right(struct request *request, uint8_t right, struct problem *problem);

/* These check whether the client has `right` (TOKEN_READ or TOKEN_WRITE) for a key, for all keys from
 * `start` to `end` (exclusive; empty: to the last key), or for any key. They return 0, or the status
 * in `problem`, which names the missing right. */
int access_check_key(struct request *request, uint8_t right, const uint8_t *key, size_t key_bytes,
                     struct problem *problem);
int access_check_range(struct request *request, uint8_t right, const struct scan_open *range,
                       struct problem *problem);
int access_check_any(struct request *request, uint8_t right, struct problem *problem);
/* TOKEN_READ for the range of a prefix, or else for parts of it: then it appends the token's prefixes
 * that lie inside, as blobs, and the answer must contain nothing about other keys. */
int access_check_parts(struct request *request, const struct scan_open *range,
                       struct buffer *prefixes, struct problem *problem);
/* These check all keys with a prefix, and all keys, if the request does not read or write them
 * itself: it is neither counted nor audited as such. */
int access_check_prefix(struct request *request, uint8_t right, struct bytes prefix,
                        struct problem *problem);
int access_check_all(struct request *request, uint8_t right, struct problem *problem);
/* Maintenance of the store needs the right `cluster`, or the right to write all keys. */
int access_check_maintenance(struct request *request, struct problem *problem);
/* Whether the client has one of `rights` for each key in a LEASE_OK. `problem` names no key. */
int access_check_lease_keys(const struct request *request, uint8_t rights, struct message_list keys,
                            struct problem *problem);
/* `checks_keys` (writes/write.h) of a write that deletes a lease: whether storaged must check that the
 * client may write each key of the lease. */
bool access_needs_key_check(const struct request *request);
/* Whether the answer may contain any key. This does not refuse the request. False for nodes, which need
 * no keys. */
bool access_may_read_all(const struct request *request);

/* Whether a client that was authorized before may continue. This must be checked again before the answer
 * contains data: a node that is behind the others may not know yet that there are tokens, or that one
 * was deleted or changed. storaged sends such a change before it sends newer data. A route with `is_stream`
 * notes no rights, and must check its keys again itself. */
bool access_is_still_valid(const struct request *request);
/* Whether the request is no longer valid although its token still exists. */
bool access_has_lost_right(const struct request *request);
/* Sets the 403 for that case. */
void access_describe_lost_right(const struct request *request, struct problem *problem);
/* Whether this PROTO_STATUS means that storaged refused a write because of the client's token. */
bool access_is_refusal(unsigned status);
/* Whether the client is an administrator on this machine, or a node with the cluster key, so that its
 * rights do not depend on the tokens. */
bool access_is_certain(const struct request *request);
/* The id of the client's token, "admin" or "none", for the audit log. */
const char *access_client_name(const struct request *request);
/* Greater than the index of each entry that changed the tokens and is known here; 0: no
 * tokens are known yet. */
uint64_t access_version(const struct front *front);
/* The tokens in the order of their ids. NULL: there are no more. */
const struct access_token *access_token_at(const struct front *front, unsigned index);
/* The client's token. NULL: it has none. */
const struct access_token *access_token_of(const struct request *request);
/* The text of which the state contains the hash. */
void access_hash_secret(const char *secret, size_t secret_bytes,
                        uint8_t ret_hash[TOKEN_HASH_BYTES]);
