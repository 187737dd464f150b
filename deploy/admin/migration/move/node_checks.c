#include "deploy/admin/migration/move/node_checks.h"

#include "common/config/members_file.h"
#include "common/config/owners.h"
#include "common/crc32c.h"
#include "deploy/admin/base/findings.h"
#include "deploy/admin/base/user.h"
#include "deploy/admin/migration/from_etcd/running.h"
#include "deploy/admin/migration/move/members.h"
#include "deploy/admin/node/elsewhere.h"
#include "deploy/admin/node/files.h"
#include "deploy/admin/node/place.h"
#include "deploy/admin/node/staging.h"

#include <errno.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define MIB (1u << 20)
#define RESTRICTED_PLACES "/@(home|root|run/user|usr|boot|etc|tmp|var/tmp)/*" /* by the unit */
#define UNLESS_CORRECTED                                                                           \
    "Unless your --start or your unit corrects this, the node will be down when etcd has stopped."
#define PROBLEM(...) finding_problem("move.md", __VA_ARGS__)

struct node {
    const struct config *config;
    const struct move_plan *plan;
    const struct source_member *member;
    const char *urls;
    bool is_standard; /* service.h */
    struct ports *etcd;
};

/* A node may have another name than its member, if it has its address. */
static void check_member(const struct node *node)
{
    const struct config *config = node->config;
    bool is_own = !strcmp(config->raft_advertise_address.host, node->member->host);
    if (!node->plan->has_standbys)
        return;
    for (unsigned i = 0; i < node->plan->members_count; i++)
        if (!strcmp(config->node_id, node->plan->members[i].name))
            is_own = !strcmp(config->node_id, node->member->name);
    if (is_own)
        finding_ok("the node %s replaces %s", config->node_id, node->member->name);
    else
        PROBLEM(
            "--standby was run for %s, but has found the configuration of %s" THEN
            "Let it reach each member's machine with {host}, and give each its own configuration.",
            node->member->name, config->node_id);
}

/* Only while all of etcd serves without this data can it be a leftover. */
static void report_data(const struct node *node)
{
    const char *data_dir = node->config->data_dir;
    if (node->plan->is_etcd_whole)
        PROBLEM("%s contains the data of a node, which etcd does not use" THEN
                "If it is left from a rehearsal, rename the directory.",
                data_dir);
    else
        PROBLEM(
            "%s contains the data of a node, which may be the only current data" THEN
            "Keep it. If an earlier migration did not end, run its command with --undo, which says "
            "how to go on.",
            data_dir);
}

static uid_t owner_of(const char *path)
{
    struct stat status;
    return stat(path, &status) ? 0 : status.st_uid;
}

/* Returns the user who will probably run the node, if that is not `writer`; otherwise 0. The service may
 * have been given another user, who then has the node's files. */
static uid_t find_other_user(const struct config *config, uid_t writer)
{
    const struct passwd *service = user_is_of_service(config) ? getpwnam(INSTALLED_USER) : NULL;
    uid_t holder = owner_of(config->cluster_key_file[0] ? config->cluster_key_file : config->file);
    uid_t user = service ? service->pw_uid : holder;
    bool fits = user == writer || (holder && holder == writer);
    return fits || !strcmp(config->data_dir, INSTALLED_DATA_DIR) ? 0 : user;
}

/* A person may give own files to a node that root runs. An account without a login has them for its service. */
static bool is_service_account(uid_t user)
{
    const struct passwd *entry = getpwuid(user);
    return entry && (!strcmp(entry->pw_name, INSTALLED_USER) ||
                     !fnmatch("*/@(nologin|false)", entry->pw_shell, FNM_EXTMATCH));
}

/* Whether the rights of the node are known: from the unit, or because root has given data_dir to a user. */
static bool is_start_known(const struct node *node)
{
    return node->is_standard || user_of_writer() != geteuid();
}

static void check_service(const struct config *config)
{
    const char *path = config->data_dir;
    uid_t other = find_other_user(config, user_of_writer());
    bool is_service = user_is_of_service(config) && getpwnam(INSTALLED_USER);
    if (is_service && !fnmatch(RESTRICTED_PLACES, path, FNM_EXTMATCH))
        finding_warning("the systemd unit cannot use %s, unless you have changed it" THEN
                        "See deploy/docs/install.md#data-directory in the manual.",
                        path);
    if (is_service && path[0] != '/')
        PROBLEM("the service would look for %s in another working directory" THEN
                "Set data_dir to an absolute path.",
                path);
    else if (other && is_service_account(other))
        PROBLEM("the service could not use the data, because %s is not a directory of its "
                "user" RUN_AS_ROOT "install -d -m 700 -o %s %s",
                path, user_name(other), finding_word(path));
    else if (other)
        finding_warning("the user %s, who owns the node's files, could not use the copy in %s" THEN
                        "If the node runs as that user, first create the directory for it.",
                        user_name(other), path);
}

/* Root writes the copy as the owner of data_dir, which proves that this user can reach and write it, and
 * run the programs. */
static void check_owner(const struct node *node, bool exists)
{
    const struct config *config = node->config;
    const char *path = config->data_dir;
    uid_t writer = user_of_writer();
    struct error error;
    user_become_writer();
    if (writer != geteuid())
        PROBLEM("%s belongs to the user %s" THEN "Run this command as that user, or as root.", path,
                user_name(writer));
    else if (access(".", W_OK) < 0)
        PROBLEM("the user %s cannot write %s", user_name(writer), path);
    else if (exists && owners_check_data(config, ".", writer, &error))
        PROBLEM("%s", error.text);
    else
        finding_ok("%s has no data", path);
    user_return();
    if (!is_start_known(node))
        findings_only_warn(UNLESS_CORRECTED);
    check_service(config);
}

/* Changes into the data directory, or into the one in which it will be created. */
static void check_data_dir(const struct node *node)
{
    const char *data_dir = node->config->data_dir;
    struct error error;
    int code = datadir_visit(data_dir, &error);
    bool exists = !code;
    user_find(node->config, exists, true, node->is_standard);
    if (code == -ENOENT)
        code = place_enter_parent(data_dir, &error);
    code = code ? code : elsewhere_check_mount(node->config, &error);
    if (code)
        PROBLEM("%s", error.text);
    else if (exists && datadir_lock_owner("standby"))
        PROBLEM("another migration is using %s" THEN "Let it end first.", data_dir);
    else if (exists && datadir_lock_owner("launch"))
        PROBLEM("a node is running in %s" THEN
                "If it has taken over from etcd, the migration is complete, so leave it running. "
                "If not, stop it.",
                data_dir);
    else if (exists && staging_has_data())
        report_data(node);
    else
        check_owner(node, exists);
}

static void check_space(const struct node *node)
{
    uint64_t free_bytes, needed = node->plan->needed_bytes;
    int code = file_free_bytes("move.space", ".", &free_bytes);
    if (code)
        PROBLEM("cannot find the free space: %s", strerror(-code));
    else if (free_bytes < needed)
        PROBLEM("%" PRIu64 " MiB are free, and the migration needs %" PRIu64 THEN
                "Free some, or compact and defragment etcd.",
                free_bytes / MIB, needed / MIB);
    else
        finding_ok("%" PRIu64 " MiB are free, and the migration needs %" PRIu64, free_bytes / MIB,
                   needed / MIB);
}

/* The copy needs neither of these, so a script may still provide them. */
static void check_start_files(const struct node *node)
{
    const struct config *config = node->config;
    struct member_list list;
    struct error error;
    if (!is_start_known(node))
        findings_only_warn(UNLESS_CORRECTED);
    files_check_data_path(config);
    user_become_node();
    if (config->members_file[0] && members_file_read(config->members_file, &list, &error))
        PROBLEM("%s", error.text);
    user_return();
}

static void check_renewal(const struct config *config)
{
    if (config->tls_cert[0] && running_has_original(config->tls_cert))
        finding_warning(
            "%s is a copy of etcd's certificate, so renewals of that do not reach it" THEN
            "Let what renews the original also replace this file and its key.",
            config->tls_cert);
}

static void check_settings(const struct node *node)
{
    const struct config *config = node->config;
    if (!config->etcd_address.port)
        PROBLEM("etcd_addr is not set, so no etcd client could connect" THEN
                "Create each member's configuration with conure-launch from-etcd.");
    else
        finding_ok("%s gets the data", config->node_id);
}

static void check_users(const struct node *node)
{
    const char *lockout = members_find_lockout(node->config, node->plan->has_users);
    if (lockout && node->plan->members_count)
        PROBLEM("%s", lockout);
    else if (node->plan->has_users && node->plan->members_count > 1 &&
             !node->config->cluster_key_file[0])
        PROBLEM("authentication is enabled, so other nodes can join only with a cluster key" THEN
                "Create one with conure-launch new-key, and set cluster_key_file on all nodes.");
}

/* Members need not reach each other's client ports, so the peer ports prove enough. */
static void check_etcd_ports(const struct node *node)
{
    struct error error;
    const char *url = node->urls;
    for (; *url; url += strlen(url) + 1)
        if (ports_add(node->etcd, url, &error))
            PROBLEM("%s" THEN "Each member must reach all peer ports, to see that etcd stops.",
                    error.text);
    for (url++; *url; url += strlen(url) + 1)
        (void)ports_add(node->etcd, url, NULL);
}

static void check_ports(const struct node *node)
{
    struct place_port ports[PLACE_PORTS_MAX];
    if (datadir_lock_owner("launch"))
        return; /* they are that node's, which check_data_dir has reported */
    if (is_start_known(node) && getxattr("/proc/self/exe", "security.capability", NULL, 0) < 0)
        user_become_node(); /* ports below 1024 need root, or setcap */
    unsigned count = place_try_ports(node->config, ports);
    user_return();
    for (const struct place_port *port = ports; port < ports + count; port++) {
        int code = port->code;
        if (code == -EADDRINUSE && ports_include(node->etcd, port->address->port))
            finding_ok("%s %s is taken over from etcd", port->key, port->text);
        else if (code && (code != -EADDRINUSE || node->plan->members_count))
            PROBLEM("%s %s: %s" THEN "Give this node another address.", port->key, port->text,
                    strerror(-code));
        else if (!code && port->address == &node->config->etcd_address)
            finding_warning("etcd does not use %s" THEN "Clients must already know this address.",
                            port->text);
        else if (!code)
            finding_ok("%s %s is free", port->key, port->text);
    }
}

/* A node connects with its first key. The order of the seeds does not matter to a founder. */
static void fill_card(const struct config *config, struct dialog_card *card)
{
    char address[LIMIT_ADDRESS_BYTES_MAX], proof[TLS_PROOF_BYTES];
    struct founder *founder = &card->founder;
    struct cluster_keys keys;
    strcpy(founder->node_id, config->node_id);
    config_address_format(&config->raft_advertise_address, founder->raft_address,
                          sizeof(founder->raft_address));
    config_address_format(&config->http_advertise_address, address, sizeof(address));
    snprintf(founder->http_url, sizeof(founder->http_url), "%s://%s",
             config->tls_cert[0] ? "https" : "http", address);
    for (uint32_t i = 0; i < config->seeds_count; i++)
        card->seeds_checksum += crc32c(0, config->seeds[i], strlen(config->seeds[i]));
    if (!config->cluster_key_file[0] || cluster_keys_open(&keys, config->cluster_key_file, NULL))
        return;
    if (!keys.list[0].is_none)
        tls_prove(&keys.list[0], proof, card->key_hash);
    cluster_keys_close(&keys);
}

void node_checks_run(const struct config *config, const struct move_plan *plan,
                     const struct source_member *member, const char *urls, bool is_standard,
                     struct ports *etcd, struct dialog_card *ret_card)
{
    static const struct {
        const char *name;
        void (*run)(const struct node *node);
        void (*shared)(const struct config *config); /* instead of run, if it needs no more */
    } table[] = {
        {"member", check_member},
        {"data_dir", check_data_dir},
        {"disk", check_space},
        {"config", .shared = files_check_configuration},
        {"config", check_start_files},
        {"key", .shared = files_check_keys},
        {"certificate", .shared = files_check_certificate},
        {"certificate", .shared = check_renewal},
        {"settings", check_settings},
        {"users", check_users},
        {"ports", check_etcd_ports},
        {"ports", check_ports},
    };
    const struct node node = {config, plan, member, urls, is_standard, etcd};
    for (size_t i = 0; i < sizeof(table) / sizeof(*table); i++) {
        findings_begin(table[i].name);
        if (table[i].shared)
            table[i].shared(config);
        else
            table[i].run(&node);
    }
    fill_card(config, ret_card);
}
