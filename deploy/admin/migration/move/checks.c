#include "deploy/admin/migration/move/checks.h"

#include "common/file.h"
#include "common/text.h"
#include "deploy/admin/base/findings.h"
#include "deploy/admin/base/url.h"
#include "deploy/admin/migration/move/copy.h"
#include "deploy/admin/migration/move/fence.h"
#include "deploy/admin/migration/move/hooks.h"
#include "deploy/admin/node/place.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define PAGE "move.md"
#define SPARE_BYTES (256u << 20) /* for the log, and the changes while the copy follows */

struct checks {
    const struct config *config;
    const struct move_options *options;
    struct source *source;
    struct error error;
    bool is_connected, is_whole, has_logins, has_odd_name;
    int64_t file_bytes, used_bytes; /* of the largest member */
};

#define PROBLEM(...) finding_problem(PAGE, __VA_ARGS__)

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
static bool add_ports(struct checks *checks, const struct bytes *urls, size_t count,
                      struct buffer *added)
{
    bool has_one = false;
    (void)error_set(&checks->error, 0, "it has never started");
    for (size_t i = 0; i < count; i++) {
        char url[LIMIT_URL_BYTES_MAX];
        snprintf(url, sizeof(url), "%.*s", (int)urls[i].length, urls[i].bytes);
        if (ports_add(&checks->source->ports, url, &checks->error))
            continue;
        buffer_append(added, url, strlen(url) + 1);
        has_one = true;
    }
    return has_one;
}

/* A URL such as localhost may lead to another member, which would prove nothing about this one. */
static bool is_reachable(struct checks *checks, const struct etcd_member *member)
{
    if (!add_ports(checks, member->clientURLs, member->clientURLs_count,
                   &checks->source->client_urls) ||
        !add_ports(checks, member->peerURLs, member->peerURLs_count, &checks->source->peer_urls))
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
    if (hook_check(checks->options->standby, known, &checks->error) ||
        hook_check(checks->options->stop, known, &checks->error) ||
        hook_check(checks->options->start, known, &checks->error)) {
        PROBLEM("%s", checks->error.text);
        checks->has_odd_name = true;
    }
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(((const struct source_member *)a)->name, ((const struct source_member *)b)->name);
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
    qsort(source->members, source->members_count, sizeof(*source->members), compare_names);
    etcd_client_free(owner);
    source_use(source, first);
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
            PROBLEM("etcd has the fence of another migration" THEN
                    "If that was killed, run its command with --undo.");
        else
            PROBLEM("etcd has the alarm %s" THEN "Remove the cause." RUN "etcdctl alarm disarm",
                    list.alarms[i].alarm == ETCD_ALARM_NOSPACE ? "NOSPACE" : "CORRUPT");
    checks->is_whole = !findings_problems();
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
    if (source_call(checks->source, ETCD_USER_LIST, NULL, &list, &checks->error))
        PROBLEM("%s" THEN "Use the credentials of a user with the role root.", checks->error.text);
    else if (source_users(checks->source, &users, &checks->error))
        PROBLEM("cannot notice changes of users: %s" THEN
                "Name a client URL, not a peer URL. If this is one, upgrade etcd to 3.5.",
                checks->error.text);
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
static uint64_t needed_bytes(const struct checks *checks)
{
    return (uint64_t)(checks->file_bytes + checks->used_bytes * 3 / 2) + SPARE_BYTES;
}

/* Changes into the data directory or its parent. The node's checks report why this fails. */
static bool enter_space(const struct checks *checks)
{
    uint64_t free_bytes;
    return !place_enter_parent(checks->config->data_dir, NULL) && !access(".", W_OK) &&
           !file_free_bytes("move.space", ".", &free_bytes) && free_bytes >= needed_bytes(checks);
}

/* Only a snapshot shows the sizes of values, users and roles. It also shows the keys: to list them, etcd
 * would load their values into its memory. A move imports one anyway. */
static int check_snapshot(struct checks *checks)
{
    char directory[] = "conure-dry-run.XXXXXX", path[sizeof(directory) + sizeof("/etcd.db")];
    struct replica_state state;
    struct source_file file;
    if (!checks->options->is_dry_run || !enter_space(checks))
        return 0;
    if (!mkdtemp(directory))
        return error_set_errno(&checks->error, -errno, "cannot create a temporary directory");
    snprintf(path, sizeof(path), "%s/etcd.db", directory);
    int code = source_file_open(&file, path, &checks->error);
    if (!code)
        code = source_read_snapshot(checks->source, source_file_append, &file, &checks->error);
    source_file_close(&file);
    code = code ? code : copy_check(checks->config, path, &state, &checks->error);
    (void)unlink(path);
    (void)rmdir(directory);
    if (!code)
        finding_ok("%" PRId64 " keys at revision %" PRId64 " can be imported", state.keys,
                   state.revision);
    return code;
}

/* ---- the pause ---- */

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
    if (checks->has_logins)
        finding_warning(
            "logins with a password end with the migration. Patroni does not always log in "
            "again in time, and then demotes its primary" THEN
            "If it uses etcd, run patronictl pause --wait now, and patronictl resume "
            "--wait after the migration.");
    return 0;
}

unsigned checks_run(const struct config *config, const struct move_options *options,
                    struct source *source, struct move_plan *ret_plan)
{
    static const struct {
        const char *name;
        int (*run)(struct checks *checks); /* an error is a problem, too */
    } table[] = {
        {"endpoints", check_endpoints}, {"members", check_etcd_members},
        {"alarms", check_alarms},       {"users", check_users},
        {"leases", check_leases},       {"snapshot", check_snapshot},
        {"clients", check_pause},
    };
    struct checks checks = {.config = config, .options = options, .source = source};
    int directory_fd = open(".", O_PATH | O_CLOEXEC);
    for (size_t i = 0; i < sizeof(table) / sizeof(*table) && !etcd_client_interrupted; i++) {
        findings_begin(table[i].name);
        if ((!i || checks.is_connected) && table[i].run(&checks))
            PROBLEM("%s", checks.error.text);
    }
    if (fchdir(directory_fd) < 0)
        PROBLEM("cannot return to the working directory: %s", strerror(errno));
    (void)close(directory_fd);
    bool has_standbys = options->standby && source->members_count && !checks.has_odd_name;
    *ret_plan = (struct move_plan){.needed_bytes = needed_bytes(&checks),
                                   .copies = has_standbys ? source->members_count : 1,
                                   .members_count = source->members_count,
                                   .has_standbys = has_standbys,
                                   .has_users = checks.has_logins,
                                   .is_etcd_whole = checks.is_whole};
    memcpy(ret_plan->members, source->members, sizeof(ret_plan->members));
    return findings_problems();
}
