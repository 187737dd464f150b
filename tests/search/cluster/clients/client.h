/* The clients. Each is a task that repeats the round of its kind, and checks each response as it arrives.
 * They use the HTTP API, and etcd's API through its JSON gateway or gRPC. */
#pragma once

#include "common/json_tree.h"
#include "tests/search/cluster/machine/http.h"
#include "tests/search/cluster/nodes.h"

/* Results of `ask` besides the expected statuses. */
#define NOT_DONE (-1) /* the request had no effect, and never will */
#define UNKNOWN (-2)

#define PATIENCE_US (8 * SECOND) /* longer than any node needs to respond */

struct client {
    char name[16];
    const char *token;    /* NULL: none */
    bool is_admin;        /* it uses the admin socket, and is not owed a success */
    bool uses_etcd_port;  /* for all requests */
    struct node *pinned;  /* gets all requests; NULL: any node */
    uint64_t patience_us; /* for the next request only */
    /* The next request writes, and also reads this earlier revision; 0: it does not. */
    uint64_t old_revision;
    /* Of its requests to /v3/. These may be cancelled until the faults end. */
    unsigned grpc_percent;
    bool keeps_sending; /* grpc_send follows ask_stream; its patience may become a deadline */

    /* The last request, and what was true when it was sent: */
    struct node *node;
    uint64_t sent_us, sent_revision, shown_revision;
    unsigned epoch;
    struct http http;
    cJSON *json; /* the body, if it is JSON */
};

extern const char *token_for_all;
extern uint64_t clients_pause_until_us;
extern unsigned requests_count;

struct client *client_new(const char *kind);
void clients_start(void);
/* From now on, all nodes but this one must serve. */
void clients_begin_calm(const struct node *broken);
/* Returns when each has finished its round. */
void clients_stop(void);

/* Whether the node has had to serve since then. */
bool must_serve(const struct node *node, uint64_t since_us);
/* Whether this is the node that stays broken, and has had the time to notice that since then. */
bool is_broken(const struct node *node, uint64_t since_us);
uint64_t calm_since_us(void);

/* Sends a request in the form of http_begin, to etcd's port if its path begins with /v3/. Any status that is
 * not `expected`, as in "200 404", must mean that the node is unavailable. */
int ask(struct client *client, const char *expected, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* The same, but returns after the head if the status is 200. The caller closes `http`. */
int ask_stream(struct client *client, const char *expected, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Waits for clients_pause_until_us. client_pause includes this. */
void client_await_end_of_quiet(void);
void client_pause(void);
/* Sometimes it gives up during the next response. */
void client_may_leave_early(struct client *client);
bool client_sees_new_epoch(const struct client *client);
/* The node has shown this revision in its response, so it must not show an older one again. */
void client_note_revision(const struct client *client, uint64_t revision);

char *body_of(const struct client *client);
/* Empties the body, which has the message of a gRPC stream that http_continue has added. NULL: there is none. */
cJSON *client_take_line(struct client *client);
/* Makes `json` the array of the body's lines, and returns the last one. */
const cJSON *client_parse_lines(struct client *client);
/* etcd writes numbers as strings, and omits 0. */
uint64_t number_of(const cJSON *object, const char *name);
uint64_t etcd_revision_of(const cJSON *response);
/* Both results are valid until the caller waits. */
const char *base64(const char *text);
const char *text_of_base64(const cJSON *object, const char *name);

/* bulk.c */
void bulk_start(uint64_t until_us);
/* Returns when it has deleted its keys, if it was started. */
void bulk_await_end(void);

/* counters.c */
void counters_round(struct client *client);

/* keys.c */
/* All keys that the prefix may have, in their order. It is a letter and a slash. */
struct key_range {
    const char *prefix;
    const char *const *keys;
    unsigned count;
};
/* Returns whether it has succeeded. */
bool range_erase(struct client *client, const struct key_range *range);
void range_read_with_etcd(struct client *client, const struct key_range *range);
void keys_round(struct client *client);
bool keys_list(struct client *client, bool is_stale, uint64_t at_revision /* 0: now */);
/* The oldest revision that the response may show. */
uint64_t floor_of(const struct client *client, bool is_stale);
void check_revision(struct client *client, uint64_t revision, bool is_stale);
/* Recent ones are more likely. */
uint64_t earlier_revision(void);
/* Whether the history may lack the state at this revision, and the changes that follow it. */
bool may_be_gone(uint64_t revision, bool is_etcd);

/* leases.c */
struct lease {
    uint64_t id, ttl_us;
    uint64_t until_us; /* it does not expire before */
    const char *own_key; /* it is the TTL of this key, and has no id; NULL: it is not */
    bool is_etcd;
    bool is_in_doubt; /* a request may still be on its way */
};
void leases_round(struct client *client);
void long_lease_round(struct client *client);
/* A task that runs for ever. */
void *leases_note_hangs(void *unused);
/* Whether a healthy quorum must by now have ended a lease that was due at this time. */
bool lease_is_overdue(uint64_t due_us);
bool lease_grant(struct client *client, struct lease *lease);
/* Both return 200, 404, NOT_DONE or UNKNOWN. */
int lease_renew(struct client *client, struct lease *lease);
int lease_revoke(struct client *client, struct lease *lease);
/* Asks for the time and the keys of an etcd lease that has had no other key, and for all leases. */
void lease_inspect(struct client *client, const struct lease *lease, const char *key);

/* members.c */
void members_remove(const struct node *node);
void members_transfer(const struct node *node);
/* Adds, changes and removes a member that never starts. All nodes must be healthy. */
void members_try_learner(struct client *client);

/* backups.c, elections.c, lists.c, maintenance.c, ranges.c, transactions.c, users.c */
void backups_take(struct client *client);
void elections_round(struct client *client);
void lists_read(struct client *client);
void maintenance_round(struct client *client);
void ranges_read(struct client *client);
void transactions_round(struct client *client);
void users_enable(struct client *client);
void users_round(struct client *client);

/* locks.c, observer.c, tokens.c, watches.c */
void locks_round(struct client *client);
void observer_round(struct client *client);
void observe_health(struct client *client);
/* Asks for the status of a node, and checks it against all earlier ones. */
bool observe_status(struct client *client);
/* Writes the key "probe". Returns its value, or NULL if that was not acknowledged. */
const char *write_probe(struct client *client, bool is_etcd);
void tokens_round(struct client *client);
void stranger_round(struct client *client);
void watches_round(struct client *client);

/* keep_alives.c, watch_streams.c */
void keep_alives_round(struct client *client);
void watch_streams_round(struct client *client);
