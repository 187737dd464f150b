#include "httpd/routes.h"

#include "httpd/api/backups.h"
#include "httpd/api/erasure.h"
#include "httpd/api/increment.h"
#include "httpd/api/key_ttl.h"
#include "httpd/api/kv.h"
#include "httpd/api/lease_lists.h"
#include "httpd/api/leases.h"
#include "httpd/api/locks.h"
#include "httpd/api/members.h"
#include "httpd/api/openapi.h"
#include "httpd/api/scrub.h"
#include "httpd/api/token_lists.h"
#include "httpd/api/tokens.h"
#include "httpd/api/transaction.h"
#include "httpd/api/watches.h"
#include "httpd/backend/writes/writes.h"
#include "httpd/console/console.h"
#include "httpd/http/metrics.h"
#include "httpd/report/exposition.h"
#include "httpd/report/load.h"
#include "httpd/report/nodes.h"
#include "httpd/report/pages.h"

static const char *const no_parameters[] = {NULL};
static const char *const key_parameters[] = {"key", "stale", "at", "versions", NULL};
static const char *const read_parameters[] = {
    "key",       "stale",  "at",     "versions", "prefix",    "start",
    "end",       "limit",  "after",  "reverse",  "keys_only", "count_only",
    "delimiter", "search", "leases", "lease",    NULL};
static const char *const usage_parameters[] = {"prefix", "delimiter", "colons", "keep_folders",
                                               "depth",  "limit",     "at",     "since",
                                               "stale",  NULL};
static const char *const put_parameters[] = {"key", "value", "ttl", "lease", NULL};
static const char *const increment_parameters[] = {"key", "increment", "ttl", nullptr};
static const char *const delete_parameters[] = {"key", "prefix", "start", "end", NULL};
static const char *const key_parameter[] = {"key", NULL};
static const char *const ttl_parameter[] = {"ttl", NULL};
static const char *const page_parameters[] = {"limit", "after", NULL};
static const char *const locks_parameters[] = {"prefix", "limit", "after", NULL};
static const char *const lock_parameters[] = {"ttl", "wait", "client", NULL};
static const char *const lease_parameter[] = {"lease", NULL};
static const char *const watch_parameters[] = {"key",      "prefix",  "from",    "until",
                                               "event",    "times",   "authors", "keys_only",
                                               "previous", "initial", NULL};
static const char *const backup_parameters[] = {"etcd", "stale", NULL};
static const char *const until_parameter[] = {"until", NULL};
static const char *const force_parameter[] = {"force", NULL};
static const char *const since_parameter[] = {"since", NULL};
static const char *const ready_parameters[] = {"verbose", "codes", "exclude", NULL};

/* The function before has made the write. */
static void serve_write(struct request *request)
{
    writes_add(request->front->writes, request);
}

#define CHUNK .response_bytes = HTTPD_RESPONSE_CHUNK_BYTES
#define PAGE .response_bytes = HTTPD_RESPONSE_PAGE_BYTES
#define PROBE .is_probe = true

/* clang-format off */
const struct route routes[] = {
    {"/kv",           ROUTE_EXACT, READ_METHODS,  ACCESS_KEYS,     read_parameters,   0,                    kv_prepare_read,     kv_serve_read},
    {"/kv",           ROUTE_EXACT, METHOD_PUT,    ACCESS_KEYS,     put_parameters,    ROUTE_BODY_VALUE,     kv_prepare_put,      kv_serve_put},
    {"/kv",           ROUTE_EXACT, METHOD_DELETE, ACCESS_KEYS,     delete_parameters, 0,                    kv_prepare_delete,   serve_write},
    {"/kv",           ROUTE_EXACT, METHOD_POST,   ACCESS_KEYS,     increment_parameters, 0,                 increment_prepare,   serve_write},
    {"/kv/",          ROUTE_BELOW, READ_METHODS,  ACCESS_KEYS,     key_parameters,    0,                    kv_prepare_read,     kv_serve_read},
    {"/kv/",          ROUTE_BELOW, METHOD_PUT,    ACCESS_KEYS,     put_parameters,    ROUTE_BODY_VALUE,     kv_prepare_put,      kv_serve_put},
    {"/kv/",          ROUTE_BELOW, METHOD_DELETE, ACCESS_KEYS,     key_parameter,     0,                    kv_prepare_delete,   serve_write},
    {"/kv/",          ROUTE_BELOW, METHOD_POST,   ACCESS_KEYS,     increment_parameters, 0,                 increment_prepare,   serve_write},
    {"/usage",        ROUTE_EXACT, READ_METHODS,  ACCESS_KEYS,     usage_parameters,  0,                    kv_prepare_usage,    kv_serve_read},

    {"/txn",          ROUTE_EXACT, METHOD_POST,   ACCESS_KEYS,     no_parameters,     HTTPD_TXN_BYTES_MAX,  NULL,                transaction_serve},

    {"/ttl",          ROUTE_EXACT, READ_METHODS,  ACCESS_KEYS,     key_parameter,     0,                    key_ttl_prepare,     key_ttl_serve},
    {"/ttl",          ROUTE_EXACT, METHOD_POST,   ACCESS_KEYS,     key_parameter,     0,                    key_ttl_prepare,     key_ttl_serve},
    {"/ttl/",         ROUTE_BELOW, READ_METHODS,  ACCESS_KEYS,     key_parameter,     0,                    key_ttl_prepare,     key_ttl_serve},
    {"/ttl/",         ROUTE_BELOW, METHOD_POST,   ACCESS_KEYS,     key_parameter,     0,                    key_ttl_prepare,     key_ttl_serve},

    {"/leases",       ROUTE_EXACT, METHOD_POST,   ACCESS_KEYS,     ttl_parameter,     0,                    leases_prepare_new,  serve_write},
    {"/leases",       ROUTE_EXACT, READ_METHODS,  ACCESS_KEYS,     page_parameters,   0,                    lease_lists_prepare_leases, lease_lists_serve, PAGE},
    {"/leases/",      ROUTE_BELOW, METHOD_POST,   ACCESS_KEYS,     no_parameters,     0,                    leases_prepare_id,   leases_serve_use},
    {"/leases/",      ROUTE_BELOW, READ_METHODS,  ACCESS_KEYS,     no_parameters,     0,                    leases_prepare_id,   leases_serve_use, PAGE},
    {"/leases/",      ROUTE_BELOW, METHOD_DELETE, ACCESS_KEYS,     no_parameters,     0,                    leases_prepare_id,   serve_write},

    {"/locks",        ROUTE_EXACT, READ_METHODS,  ACCESS_KEYS,     locks_parameters,  0,                    lease_lists_prepare_locks, lease_lists_serve, PAGE},
    {"/locks/",       ROUTE_BELOW, METHOD_POST,   ACCESS_KEYS,     lock_parameters,   0,                    locks_prepare,       locks_serve_acquire},
    {"/locks/",       ROUTE_BELOW, READ_METHODS,  ACCESS_KEYS,     no_parameters,     0,                    locks_prepare,       locks_serve_show, CHUNK},
    {"/locks/",       ROUTE_BELOW, METHOD_DELETE, ACCESS_KEYS,     lease_parameter,   0,                    locks_prepare,       serve_write},

    {"/watch",        ROUTE_EXACT, READ_METHODS,  ACCESS_KEYS,     watch_parameters,  0,                    watches_prepare,     watches_serve},

    {"/backup",       ROUTE_EXACT, READ_METHODS,  ACCESS_CLUSTER,  backup_parameters, 0,                    backups_prepare,     backups_serve},
    {"/history",      ROUTE_EXACT, METHOD_DELETE, ACCESS_CLUSTER,  until_parameter,   0,                    erasure_prepare,     serve_write},
    {"/scrub",        ROUTE_EXACT, METHOD_POST,   ACCESS_CLUSTER,  no_parameters,     0,                    NULL,                scrub_serve_start},
    {"/scrub",        ROUTE_EXACT, READ_METHODS,  ACCESS_CLUSTER,  no_parameters,     0,                    NULL,                scrub_serve_show},
    {"/join",         ROUTE_EXACT, METHOD_POST,   ACCESS_JOIN,     no_parameters,     HTTPD_JSON_BYTES_MAX, NULL,                members_serve_join},
    {"/remove",       ROUTE_EXACT, METHOD_POST,   ACCESS_CLUSTER,  no_parameters,     HTTPD_JSON_BYTES_MAX, NULL,                members_serve_remove},
    {"/transfer",     ROUTE_EXACT, METHOD_POST,   ACCESS_CLUSTER,  no_parameters,     HTTPD_JSON_BYTES_MAX, NULL,                members_serve_transfer},
    {"/finish-upgrade", ROUTE_EXACT, METHOD_POST, ACCESS_CLUSTER,  no_parameters,     0,                    NULL,                members_serve_finish_upgrade},
    {"/reset-clock",  ROUTE_EXACT, METHOD_POST,   ACCESS_CLUSTER,  no_parameters,     0,                    NULL,                members_serve_reset_clock},

    {"/tokens",       ROUTE_EXACT, READ_METHODS,  ACCESS_TOKENS,   no_parameters,     0,                    NULL,                token_lists_serve_all, PAGE},
    {"/tokens",       ROUTE_EXACT, METHOD_POST,   ACCESS_TOKENS,   no_parameters,     HTTPD_TOKEN_BYTES_MAX, NULL,               tokens_serve_with_body},
    {"/tokens/",      ROUTE_BELOW, METHOD_PUT,    ACCESS_TOKENS,   no_parameters,     HTTPD_TOKEN_BYTES_MAX, tokens_prepare_id,  tokens_serve_with_body},
    {"/tokens/",      ROUTE_BELOW, METHOD_DELETE, ACCESS_TOKENS,   force_parameter,   0,                    tokens_prepare_id,   serve_write},
    {"/whoami",       ROUTE_EXACT, READ_METHODS,  ACCESS_TOKEN,    no_parameters,     0,                    NULL,                token_lists_serve_own, PAGE},

    {"/status",       ROUTE_EXACT, READ_METHODS,  ACCESS_TOKEN,    no_parameters,     0,                    NULL,                pages_serve_status},
    {"/nodes",        ROUTE_EXACT, READ_METHODS,  ACCESS_TOKEN,    since_parameter,   0,                    nodes_prepare,       nodes_serve, PAGE},
    {"/load",         ROUTE_EXACT, READ_METHODS,  ACCESS_TOKEN,    no_parameters,     0,                    NULL,                load_serve, PAGE},
    {"/raft/config",  ROUTE_EXACT, READ_METHODS,  ACCESS_TOKEN,    no_parameters,     0,                    NULL,                pages_serve_raft_config},
    {"/raft/stats",   ROUTE_EXACT, READ_METHODS,  ACCESS_TOKEN,    no_parameters,     0,                    NULL,                pages_serve_raft_stats},
    {"/readyz",       ROUTE_EXACT, READ_METHODS,  ACCESS_EVERYONE, ready_parameters,  0,                    pages_prepare_ready, pages_serve_ready, PROBE},
    {"/livez",        ROUTE_EXACT, READ_METHODS,  ACCESS_EVERYONE, no_parameters,     0,                    NULL,                pages_serve_live, PROBE},
    {"/metrics",      ROUTE_EXACT, READ_METHODS,  ACCESS_TOKEN,    no_parameters,     0,                    NULL,                exposition_serve, CHUNK},
    {"/openapi.json", ROUTE_EXACT, READ_METHODS,  ACCESS_TOKEN,    no_parameters,     0,                    NULL,                openapi_serve},
    {"/",             ROUTE_EXACT, READ_METHODS,  ACCESS_EVERYONE, no_parameters,     0,                    NULL,                console_serve_root},
    {"/console/",     ROUTE_BELOW, READ_METHODS,  ACCESS_EVERYONE, no_parameters,     0,                    NULL,                console_serve},
    {NULL},
};
/* clang-format on */
_Static_assert(sizeof(routes) / sizeof(*routes) - 1 <= METRICS_ROUTES_MAX, "each row has counters");
