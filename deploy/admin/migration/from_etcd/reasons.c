#include "deploy/admin/migration/from_etcd/reasons.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#define CHECK true
#define FINE false

/* The first match counts. */
/* clang-format off */
static const struct reason reasons[] = {
    {"name config-file initial-cluster listen-client-urls listen-peer-urls advertise-client-urls initial-advertise-peer-urls", FINE, "converted"},
    {"host-whitelist heartbeat-interval election-timeout watch-progress-notify-interval max-request-bytes", FINE, "converted"},
    {"data-dir", FINE, "the file format differs; conure-launch restore fills data_dir"},
    {"wal-dir", CHECK, "the Raft log is in data_dir; put that on the fast disk"},
    {"peer-*", FINE, "cluster_key_file authenticates and encrypts the connections between nodes"},
    {"cert-file key-file trusted-ca-file client-cert-auth", CHECK, "unused, because the client URL is not https"},
    {"client-cert-file client-key-file", FINE, "a node presents its tls_cert to its seeds"},
    {"client-crl-file", CHECK, "REVOKED CERTIFICATES ARE ACCEPTED; replace the CA, or use users and roles"},
    {"*allowed-hostname *allowed-cn", CHECK, "EVERY CERTIFICATE OF THE CA IS ACCEPTED; restrict them with users and roles"},
    {"auto-tls", CHECK, "no certificate is generated; create tls_cert and tls_key"},
    {"self-signed-cert-validity", FINE, "no certificate is generated"},
    {"cipher-suites tls-*-version", CHECK, "TLS 1.2 and 1.3 are served with a fixed list of ciphers"},
    {"cors", CHECK, "web pages of other origins are always refused"},
    {"auth-token* bcrypt-cost", CHECK, "logins and password hashing are not configurable"},
    {"listen-metrics-urls", CHECK, "point probes and scrape jobs to etcd_addr"},
    {"listen-client-http-urls", CHECK, "etcd_addr serves both gRPC and JSON"},
    {"enable-grpc-gateway", FINE, "the JSON gateway is always served"},
    {"enable-v2*", CHECK, "the v2 API is not served"},
    {"v2-* proxy*", FINE, "there is no v2 API or proxy"},
    {"discovery discovery-srv discovery-token", CHECK, "there is no discovery service; list the nodes in seeds"},
    {"discovery-*", FINE, "nodes find each other through seeds"},
    {"initial-cluster-state", FINE, "a new node joins if its seeds have a cluster"},
    {"initial-cluster-token", FINE, "each cluster gets a random id"},
    {"force-new-cluster", CHECK, "use conure-launch recover after quorum loss"},
    {"auto-compaction-retention", CHECK, "history is limited by size or age, not by revisions; set history or history_max_age"},
    {"max-txn-ops", CHECK, "the limit is 1,024 operations, nested ones included"},
    {"max-concurrent-streams max-learners grpc-* raft-*-timeout socket-*", FINE, "connections and members have fixed limits and timeouts"},
    {"snapshot-* max-snapshots max-wals", FINE, "the Raft log is trimmed after each checkpoint"},
    {"backend-* *compaction-* *defrag* memory-mlock txn-mode-*", FINE, "it tunes etcd's storage engine"},
    {"*corrupt-check* compact-hash-*", FINE, "page checksums and state hashes are always checked"},
    {"pre-vote strict-reconfig-check enable-lease-checkpoint*", FINE, "always on"},
    {"unsafe-no-fsync", FINE, "writes are always synced"},
    {"log* enable-log-* debug warning-*", FINE, "the log goes to standard error; CONURE_LOG sets its level"},
    {"metrics", FINE, "there is one set of metrics"},
    {"enable-pprof *distributed-tracing*", FINE, "there is no profiler or tracing endpoint"},
    {"feature-gates downgrade-* initial-election-tick-advance unsupported-arch", FINE, "it concerns etcd's implementation"},
    {"*", CHECK, "not a known setting of etcd"},
};
/* clang-format on */

static bool matches(const char *patterns, const char *name)
{
    char pattern[64];
    for (size_t length; *patterns; patterns += length + (patterns[length] == ' ')) {
        length = strcspn(patterns, " ");
        (void)snprintf(pattern, sizeof(pattern), "%.*s", (int)length, patterns);
        if (!fnmatch(pattern, name, 0))
            return true;
    }
    return false;
}

const struct reason *reason_of(const char *name)
{
    const struct reason *reason = reasons;
    while (!matches(reason->names, name))
        reason++;
    return reason;
}

bool reason_is_known(const char *name)
{
    return strcmp(reason_of(name)->names, "*") != 0;
}
