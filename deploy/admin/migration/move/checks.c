#include "deploy/admin/migration/move/checks.h"

#include "common/datadir.h"
#include "common/file.h"
#include "common/text.h"
#include "deploy/admin/base/findings.h"
#include "deploy/admin/base/url.h"
#include "deploy/admin/base/user.h"
#include "deploy/admin/migration/from_etcd/running.h"
#include "deploy/admin/migration/move/fence.h"
#include "deploy/admin/migration/move/hooks.h"
#include "deploy/admin/migration/move/members.h"
#include "deploy/admin/migration/move/replica.h"
#include "deploy/admin/node/files.h"
#include "deploy/admin/node/place.h"
#include "deploy/admin/node/staging.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define PAGE "move.md"
#define MIB (1u << 20)
#define SPARE_BYTES (256u * MIB) /* for the log, and the changes while the copy follows */

struct checks {
    const struct config *config;
    const struct move_options *options;
    struct source *source;
    struct error error;
    bool is_connected, has_space, has_logins;
    int64_t file_bytes, used_bytes; /* of the largest member */
};

#define PROBLEM(...) finding_problem(PAGE, __VA_ARGS__)

/* ---- this node ---- */

/* Changes into the data directory, or into the one in which it will be created. */
static int check_data_dir(struct checks *checks)
{
    const char *data_dir = checks->config->data_dir;
    struct stat status;
    int code = datadir_visit(data_dir, &checks->error);
    bool exists = !code;
    user_find(checks->config, exists, true);
    if (code == -ENOENT)
        code = place_enter_parent(data_dir, &checks->error);
    if (code)
        return code;
    if (exists && staging_has_data())
        PROBLEM("%s contains the data of a node" THEN "Move it away, or choose another.", data_dir);
    else if (exists && !stat(".", &status) && status.st_uid && status.st_uid != geteuid())
        PROBLEM("%s belongs to the user %s" THEN "Run this command as that user. If systemd starts "
                "the node, root may instead remove the empty directory.",
                data_dir, user_name(status.st_uid));
    else if (access(".", W_OK) < 0)
        PROBLEM("the user %s cannot write %s", user_name(geteuid()), data_dir);
    else
        finding_ok("%s has no data", data_dir);
    return 0;
}

static void check_renewal(const struct config *config)
{
    if (config->tls_cert[0] && running_has_original(config->tls_cert))
        finding_warning(
            "%s is a copy of etcd's certificate, so renewals of that do not reach it" THEN
            "Let what renews the original also replace this file and its key.",
            config->tls_cert);
}

/* ---- members ---- */

static int check_endpoints(struct checks *checks)
{
    struct source *source = checks->source;
    unsigned working = 0;
    for (unsigned i = source->endpoints_count; i-- > 0;) {
        int64_t revision;
        source_use(source, i);
        if (source_revision(source, &revision, &checks->error)) {
            PROBLEM("%s" THEN
                    "Name the client URLs of running voters, with https if etcd has TLS." THEN
                    "Give etcd's CA with --cacert, and its root's credentials with --cert and "
                    "--key, or --user.",
                    checks->error.text);
            continue;
        }
        checks->is_connected = true;
        working = i;
    }
    source_use(source, working);
    if (checks->is_connected)
        finding_ok("%s responds", source->endpoints[working].url);
    return 0;
}

/* Returns whether one of the URLs accepts connections. */
static bool add_ports(struct checks *checks, const struct bytes *urls, size_t count)
{
    bool has_one = false;
    (void)error_set(&checks->error, 0, "it has never started");
    for (size_t i = 0; i < count; i++) {
        char url[LIMIT_URL_BYTES_MAX];
        snprintf(url, sizeof(url), "%.*s", (int)urls[i].length, urls[i].bytes);
        has_one |= !ports_add(&checks->source->ports, url, &checks->error);
    }
    return has_one;
}

/* A URL such as localhost may lead to another member, which would prove nothing about this one. */
static bool is_reachable(struct checks *checks, const struct etcd_member *member)
{
    if (!add_ports(checks, member->clientURLs, member->clientURLs_count) ||
        !add_ports(checks, member->peerURLs, member->peerURLs_count))
        return false;
    for (size_t i = 0; i < member->clientURLs_count; i++) {
        struct etcd_status_response status;
        source_use(checks->source, source_add_endpoint(checks->source, member->clientURLs[i]));
        if (source_call(checks->source, ETCD_STATUS, NULL, &status, &checks->error))
            continue;
        (void)error_set(&checks->error, 0, "its client URL leads to another member");
        if (status.header->member_id != member->ID)
            continue;
        if (status.dbSize > checks->file_bytes) {
            checks->file_bytes = status.dbSize;
            checks->used_bytes = status.dbSizeInUse;
        }
        finding_ok("%.*s runs etcd %.*s", (int)member->name.length, member->name.bytes,
                   (int)status.version.length, status.version.bytes);
        return true;
    }
    return false;
}

static void check_member(struct checks *checks, const struct etcd_member *member)
{
    struct source_member *known = &checks->source->members[checks->source->members_count++];
    char url[LIMIT_URL_BYTES_MAX] = "";
    snprintf(known->name, sizeof(known->name), "%.*s", (int)member->name.length,
             member->name.length ? (const char *)member->name.bytes : "");
    if (member->peerURLs_count)
        snprintf(url, sizeof(url), "%.*s", (int)member->peerURLs->length, member->peerURLs->bytes);
    (void)url_split(url, known->host);
    const char *user = checks->source->credentials.user;
    checks->source->credentials.user = member->isLearner ? NULL : user; /* it refuses logins */
    if (!is_reachable(checks, member))
        PROBLEM("%s (%" PRIx64 "): %s" THEN "%s or remove this member. This host must reach its "
                "client and peer ports, to see that it stops.",
                known->name, member->ID, checks->error.text,
                member->isLearner ? "Start, promote" : "Start");
    else if (member->isLearner)
        finding_warning("%s is a learner, but its node will vote" THEN
                        "If it should not, remove it from etcd and from the seeds.",
                        known->name);
    checks->source->credentials.user = user;
    if (hook_check(checks->options->stop, known, &checks->error) ||
        hook_check(checks->options->start, known, &checks->error))
        PROBLEM("%s", checks->error.text);
}

static int check_etcd_members(struct checks *checks)
{
    struct source *source = checks->source;
    struct etcd_members_response list;
    int code = source_members(source, &list, &source->members_checksum, &checks->error);
    if (code)
        return code;
    if (list.members_count > MOVE_MEMBERS_MAX)
        return error_set(&checks->error, -E2BIG, "etcd has more than %u members", MOVE_MEMBERS_MAX);
    struct etcd_client *owner = source->client; /* of the list */
    unsigned first = source->current;
    source->client = NULL;
    for (size_t i = 0; i < list.members_count; i++)
        check_member(checks, &list.members[i]);
    etcd_client_free(owner);
    source_use(source, first);
    return 0;
}

/* ---- the new cluster ---- */

static int check_node_settings(struct checks *checks)
{
    const struct config *config = checks->config;
    if (!config->etcd_address.port)
        PROBLEM("etcd_addr is not set, so no etcd client could connect" THEN
                "Create each member's configuration with conure-launch from-etcd.");
    else if (config->bootstrap && checks->source->members_count > 1)
        finding_warning("bootstrap is true" THEN
                        "Set it to false on the other nodes. Otherwise one "
                        "that starts first may create an empty cluster.");
    else
        finding_ok("%s gets the data, and the other nodes join it", config->node_id);
    return 0;
}

static int check_node_ports(struct checks *checks)
{
    struct place_port ports[PLACE_PORTS_MAX];
    unsigned count = place_try_ports(checks->config, ports);
    for (const struct place_port *port = ports; port < ports + count; port++) {
        int code = port->code;
        if (code == -EADDRINUSE && ports_include(&checks->source->ports, port->address->port))
            finding_ok("%s %s is taken over from etcd", port->key, port->text);
        else if (code && (code != -EADDRINUSE || checks->is_connected))
            PROBLEM("%s %s: %s" THEN "Give this node another address.", port->key, port->text,
                    strerror(-code));
        else if (!code && port->address == &checks->config->etcd_address)
            finding_warning("etcd does not use %s" THEN "Clients must already know this address.",
                            port->text);
        else if (!code)
            finding_ok("%s %s is free", port->key, port->text);
    }
    return 0;
}

/* ---- etcd's state ---- */

static int check_alarms(struct checks *checks)
{
    struct etcd_alarm_response list;
    uint64_t quota_bytes;
    int code = source_call(checks->source, ETCD_ALARM, &(struct etcd_alarm_request){0}, &list,
                           &checks->error);
    if (code)
        return code;
    for (size_t i = 0; i < list.alarms_count; i++)
        if (fence_is_of_a_move(&list.alarms[i]))
            PROBLEM("etcd has the fence of another move" THEN
                    "If that was killed, run its command with --undo.");
        else
            PROBLEM("etcd has the alarm %s" THEN "Remove the cause." RUN "etcdctl alarm disarm",
                    list.alarms[i].alarm == ETCD_ALARM_NOSPACE ? "NOSPACE" : "CORRUPT");
    if (!list.alarms_count)
        finding_ok("etcd has none");
    if (!etcd_read_metric(source_client(checks->source), "etcd_server_quota_backend_bytes",
                          &quota_bytes, NULL) &&
        quota_bytes && (uint64_t)checks->file_bytes > quota_bytes / 20 * 19)
        PROBLEM("etcd has used over 95%% of its quota, and the alarm NOSPACE would replace the "
                "fence" THEN "Compact and defragment it, or raise --quota-backend-bytes.");
    return 0;
}

static int check_users(struct checks *checks)
{
    struct etcd_users_response list;
    struct source_users users = {0};
    const char *lockout;
    if (source_call(checks->source, ETCD_USER_LIST, NULL, &list, &checks->error))
        PROBLEM("%s" THEN "Use the credentials of a user with the role root.", checks->error.text);
    else if (source_users(checks->source, &users, &checks->error))
        PROBLEM("cannot notice changes of users: %s" THEN
                "Name a client URL, not a peer URL. If this is one, upgrade etcd to 3.5.",
                checks->error.text);
    else if ((lockout = members_find_lockout(checks->config, users.is_enabled)))
        PROBLEM("%s", lockout);
    else if (users.is_enabled && checks->source->members_count > 1 &&
             !checks->config->cluster_key_file[0])
        PROBLEM("authentication is enabled, so other nodes can join only with a cluster key" THEN
                "Create one with conure-launch new-key, and set cluster_key_file on all nodes.");
    else
        finding_ok("%zu; authentication is %s", list.users_count,
                   users.is_enabled ? "enabled" : "disabled");
    checks->has_logins = users.is_enabled;
    return 0;
}

static int check_leases(struct checks *checks)
{
    struct etcd_lease_leases_response list;
    unsigned problems = findings_problems();
    int code = source_call(checks->source, ETCD_LEASE_LEASES, NULL, &list, &checks->error);
    if (code)
        return code;
    if (list.leases_count > LIMIT_LEASES_MAX)
        return error_set(&checks->error, -E2BIG, "etcd has more than %u", LIMIT_LEASES_MAX);
    struct buffer copy = {0}; /* the next call replaces the list */
    buffer_append(&copy, list.leases, list.leases_count * sizeof(*list.leases));
    size_t asked = list.leases_count <= MOVE_ASKED_LEASES_MAX ? list.leases_count : 0;
    for (size_t i = 0; !code && i < asked; i++) {
        int64_t id = ((const struct etcd_lease *)copy.bytes)[i].ID, ttl;
        code = source_lease_ttl(checks->source, id, &ttl, &checks->error);
        if (!code && ttl > (int64_t)(LIMIT_TTL_MS_MAX / 1000))
            PROBLEM("%016" PRIx64 " has a TTL of %" PRId64 " s, and the limit is %llu" THEN
                    "Give its keys another lease or none, and revoke it.",
                    id, ttl, LIMIT_TTL_MS_MAX / 1000);
    }
    buffer_free(&copy);
    if (!code && problems == findings_problems())
        finding_ok("%zu, %s", list.leases_count,
                   asked == list.leases_count ? "all within the limits"
                                              : "whose TTLs are checked in the snapshot");
    return code;
}

/* The snapshot, the store, and the files in which the import sorts the keys. */
static int check_space(struct checks *checks)
{
    uint64_t free_bytes;
    uint64_t needed = (uint64_t)(checks->file_bytes + checks->used_bytes * 3 / 2) + SPARE_BYTES;
    int code = file_free_bytes("move.space", ".", &free_bytes);
    if (code)
        return error_set_errno(&checks->error, code, "cannot find the free space");
    checks->has_space = free_bytes >= needed;
    if (!checks->has_space)
        PROBLEM("%" PRIu64 " MiB are free, and the move needs %" PRIu64 THEN
                "Free some, or compact and defragment etcd.",
                free_bytes / MIB, needed / MIB);
    else
        finding_ok("%" PRIu64 " MiB are free, and the move needs %" PRIu64, free_bytes / MIB,
                   needed / MIB);
    return 0;
}

/* Only a snapshot shows the sizes of values, users and roles. It also shows the keys: to list them, etcd
 * would load their values into its memory. A move imports one anyway. */
static int check_snapshot(struct checks *checks)
{
    char directory[] = "conure-dry-run.XXXXXX", path[sizeof(directory) + sizeof("/etcd.db")];
    struct replica_state state;
    if (!checks->options->is_dry_run || !checks->has_space)
        return 0;
    if (!mkdtemp(directory))
        return error_set_errno(&checks->error, -errno, "cannot create a temporary directory");
    snprintf(path, sizeof(path), "%s/etcd.db", directory);
    int code = source_save_snapshot(checks->source, path, &checks->error);
    code = code ? code : replica_check(checks->config, path, &state, &checks->error);
    (void)unlink(path);
    (void)rmdir(directory);
    if (!code)
        finding_ok("%" PRId64 " keys at revision %" PRId64 " can be imported", state.keys,
                   state.revision);
    return code;
}

/* ---- the pause ---- */

/* Whether a process on this host is a Kubernetes API server that has only one of etcd's URLs. */
static bool has_lone_api_server(void)
{
    static const char flag[] = "--etcd-servers=";
    glob_t paths = {0};
    char *word = NULL;
    size_t capacity = 0;
    bool has_one = false;
    (void)glob("/proc/[0-9]*/cmdline", GLOB_NOSORT, NULL, &paths);
    for (size_t i = 0; i < paths.gl_pathc; i++) {
        FILE *file = fopen(paths.gl_pathv[i], "re");
        while (file && getdelim(&word, &capacity, '\0', file) > 0)
            has_one |= !strncmp(word, flag, strlen(flag)) && !strchr(word, ',');
        if (file)
            (void)fclose(file);
    }
    free(word);
    globfree(&paths);
    return has_one;
}

static int check_pause(struct checks *checks)
{
    const char *stop = checks->options->stop;
    bool is_tls = url_is_https(etcd_client_url(source_client(checks->source)));
    if (is_tls != (checks->config->tls_cert[0] != '\0'))
        finding_warning("%s" THEN "Clients must connect to ConureDB with %s.",
                        is_tls ? "etcd uses TLS, but tls_cert is not set"
                               : "tls_cert is set, but etcd is used without TLS",
                        is_tls ? "http" : "https");
    if (stop && !strstr(stop, "KILL") && !strstr(stop, "-9"))
        finding_warning("after SIGTERM, etcd waits up to 7 s for open watches" THEN
                        "Let --stop send SIGKILL, which loses nothing.");
    if (checks->source->members_count > 1 && has_lone_api_server())
        finding_warning(
            "an API server on this host knows only one member; on another host, it would "
            "wait until that node has copied all data" THEN
            "First list all members in --etcd-servers of each API server.");
    if (checks->has_logins)
        finding_warning("logins with a password end with the move. Patroni does not always log in "
                        "again in time, and then demotes its primary" THEN
                        "If it uses etcd, run patronictl pause --wait now, and patronictl resume "
                        "--wait after the move.");
    return 0;
}

unsigned checks_run(const struct config *config, const struct move_options *options,
                    struct source *source)
{
    static const struct {
        const char *name;
        int (*run)(struct checks *checks); /* an error is a problem, too */
        bool needs_etcd;
        void (*shared)(const struct config *config); /* instead of run, if it needs no more */
    } table[] = {
        {"data_dir", check_data_dir},
        {"key", .shared = files_check_keys},
        {"certificate", .shared = files_check_certificate},
        {"certificate", .shared = check_renewal},
        {"endpoints", check_endpoints},
        {"members", check_etcd_members, true},
        {"settings", check_node_settings},
        {"ports", check_node_ports},
        {"alarms", check_alarms, true},
        {"users", check_users, true},
        {"leases", check_leases, true},
        {"disk", check_space, true},
        {"snapshot", check_snapshot, true},
        {"clients", check_pause, true},
    };
    struct checks checks = {.config = config, .options = options, .source = source};
    int directory_fd = open(".", O_PATH | O_CLOEXEC);
    for (size_t i = 0; i < sizeof(table) / sizeof(*table) && !etcd_client_interrupted; i++) {
        findings_begin(table[i].name);
        if (table[i].shared)
            table[i].shared(config);
        else if ((checks.is_connected || !table[i].needs_etcd) && table[i].run(&checks))
            PROBLEM("%s", checks.error.text);
    }
    if (fchdir(directory_fd) < 0)
        PROBLEM("cannot return to the working directory: %s", strerror(errno));
    (void)close(directory_fd);
    return findings_problems();
}
