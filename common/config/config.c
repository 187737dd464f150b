#include "common/config/config.h"

#include "common/config/backup_dir.h"
#include "common/config/environment.h"
#include "common/config/usage.h"
#include "common/config/value.h"
#include "common/datadir.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define AT(field) offsetof(struct config, field), sizeof(((struct config *)NULL)->field)

const struct config_key config_keys[] = {
    {"node_id", SCOPE_NODE, KIND_NAME, AT(node_id), "node1", 0, 0,
     "the node's permanent name, unique in the cluster", .subject = "node and addresses"},
    {"data_dir", SCOPE_NODE, KIND_PATH, AT(data_dir), "./data", 0, 0, "the node's data directory"},
    {"raft_addr", SCOPE_RAFTD, KIND_ADDRESS, AT(raft_address), "127.0.0.1:7001", 0, 0,
     "the listen address for peers; peers on other machines require cluster_key_file or "
     "\"insecure\""},
    {"http_addr", SCOPE_NODE, KIND_ADDRESS, AT(http_address), ":8081", 0, 0,
     "the listen address of the HTTP API"},
    {"etcd_addr", SCOPE_NODE, KIND_ADDRESS, AT(etcd_address), NULL, 0, 0,
     "the listen address of the etcd v3 API, usually \":2379\""},
    {"raft_advertise_addr", SCOPE_NODE, KIND_ADDRESS, AT(raft_advertise_address), NULL, 0, 0,
     "the address at which peers connect to this node", .derived = "raft_addr"},
    {"http_advertise_addr", SCOPE_NODE, KIND_ADDRESS, AT(http_advertise_address), NULL, 0, 0,
     "the address to which other nodes redirect clients; if it has no host, the node uses the "
     "host of raft_advertise_addr",
     .derived = "http_addr"},
    {"seeds", SCOPE_FRONTS, KIND_URLS, AT(seeds), NULL, 0, 0,
     "up to 16 HTTP URLs of nodes through which this node creates, joins or finds its cluster; "
     "give all new nodes the same list",
     .subject = "cluster"},
    {"bootstrap", SCOPE_RAFTD, KIND_BOOL, AT(bootstrap), "true", 0, 0,
     "whether an empty node may create a cluster, either without seeds or as the first seed; "
     "with \"false\", it only joins one"},
    {"bootstrap_quorum", SCOPE_RAFTD, KIND_QUORUM, AT(bootstrap_needs_all), "all", 0, 0,
     "how many seeds must confirm that they are empty before the first one creates a cluster, "
     "\"all\" or \"majority\"; with \"majority\", nodes that have lost their disks can create a "
     "second cluster"},
    {"members_file", SCOPE_RAFTD, KIND_FILE, AT(members_file), NULL, 0, 0,
     "a file with the IDs of the nodes that should be members, one per line; the cluster follows "
     "its changes"},
    {"remove_dead_after", SCOPE_RAFTD, KIND_DURATION, AT(remove_dead_after_ms), NULL, 1000,
     LIMIT_REMOVE_DEAD_MS_CAP,
     "how long a voter must be silent before a new node takes its place; an outage alone never "
     "shrinks the cluster; set it on all nodes, because only the leader's value applies"},
    {"election_timeout", SCOPE_RAFTD, KIND_DURATION, AT(election_timeout_ms), "1s", 50, 600000,
     "how long a follower waits for the leader before it starts an election; at least twice "
     "heartbeat_interval"},
    {"heartbeat_interval", SCOPE_RAFTD, KIND_DURATION, AT(heartbeat_interval_ms), "100ms", 10,
     60000, "the interval between the leader's heartbeats"},
    {"cluster_key_file", SCOPE_NODE, KIND_FILE, AT(cluster_key_file), NULL, 0, 0,
     "the key with which peers authenticate and encrypt, from \"conure-launch new-key\"; only "
     "its owner may access the file, or also its group if the owner is root",
     .subject = "security"},
    {"initial_token_file", SCOPE_NODE, KIND_FILE, AT(initial_token_file), NULL, 0, 0,
     "a token from \"conure-launch new-token\", which gets all permissions whenever the cluster "
     "has no token; protect it like cluster_key_file"},
    {"tls_cert", SCOPE_NODE, KIND_FILE, AT(tls_cert), NULL, 0, 0,
     "the server's certificate chain in PEM format; clients must then use TLS"},
    {"tls_key", SCOPE_FRONTS, KIND_FILE, AT(tls_key), NULL, 0, 0,
     "the private key of tls_cert in PEM format"},
    {"tls_ca", SCOPE_RAFTD, KIND_FILE, AT(tls_ca), NULL, 0, 0,
     "the CAs that verify the certificates of the seeds", .derived = "the system's CAs"},
    {"tls_client_ca", SCOPE_FRONTS, KIND_FILE, AT(tls_client_ca), NULL, 0, 0,
     "enables mTLS: clients need a certificate from one of these CAs"},
    {"etcd_trust_client_ca", SCOPE_FRONTS, KIND_BOOL, AT(etcd_trust_client_ca), "false", 0, 0,
     "gives every certificate from tls_client_ca all permissions on the etcd port, until you "
     "enable etcd's authentication; limited certificates are excepted"},
    {"etcd_trust_local_users", SCOPE_FRONTS, KIND_BOOL, AT(etcd_trust_local_users), "false", 0, 0,
     "gives every user of this machine all permissions on the etcd port, until a token exists or "
     "you enable etcd's authentication"},
    {"etcd_client_cert_auth", SCOPE_FRONTS, KIND_BOOL, AT(etcd_client_cert_auth), "true", 0, 0,
     "whether the common name of a client's certificate selects a user or token on the etcd "
     "port; with \"false\", users need their password"},
    {"http_hosts", SCOPE_FRONTS, KIND_HOSTS, AT(http_hosts), NULL, 0, 0,
     "up to 16 additional host names under which clients may address this node, such as that of "
     "a load balancer"},
    {"insecure", SCOPE_NODE, KIND_BOOL, AT(insecure), "false", 0, 0,
     "admits peers without a cluster key, any client while no token exists, and tokens without "
     "TLS; for trusted networks only"},
    {"audit", SCOPE_FRONTS, KIND_AUDIT, AT(audits_writes), "changes", 0, 0,
     "with \"changes\", the log records membership changes, token changes and denied requests; "
     "\"writes\" adds every written key, and a slow reader of the log then slows down writes"},
    {"key_bytes_max", SCOPE_FRONTS, KIND_SIZE, AT(key_bytes_max), "1024", 1, LIMIT_KEY_BYTES_CAP,
     "the maximum size of a key", .subject = "requests"},
    {"value_bytes_max", SCOPE_FRONTS, KIND_SIZE, AT(value_bytes_max), NULL, 1,
     LIMIT_VALUE_BYTES_CAP, "the maximum size of a value",
     .derived = "1MiB, or 1536KiB with etcd_addr"},
    {"quota", SCOPE_STORAGED, KIND_SIZE, AT(quota_bytes), "0", 0, LIMIT_QUOTA_BYTES_CAP,
     "the size of all current keys and values at which writes that add data are refused; 0 means "
     "no quota"},
    {"barrier_timeout", SCOPE_FRONTS, KIND_DURATION, AT(barrier_timeout_ms), "3s", 10, 600000,
     "how long a linearizable read may wait before it fails with 503"},
    {"follower_mode", SCOPE_NODE, KIND_MODE, AT(follower_mode), NULL, 0, 0,
     "how a follower handles requests for the leader while no token exists: \"forward\", "
     "\"redirect\" with 307, or \"conflict\" with 409; if not set, it forwards all except \"GET "
     "/kv?key=K\""},
    {"http_processes", SCOPE_START, KIND_COUNT, AT(http_processes), NULL, 1, LIMIT_FRONTS_MAX,
     "the number of processes for the HTTP API; the default is one on two cores, and lower with "
     "little memory",
     .derived = "one per core, up to 4"},
    {"etcd_processes", SCOPE_START, KIND_COUNT, AT(etcd_processes), NULL, 1, LIMIT_FRONTS_MAX,
     "the number of processes for the etcd API", .derived = "like that of http_processes"},
    {"connections_max", SCOPE_FRONTS, KIND_COUNT, AT(connections_max), NULL, LIMIT_CONNECTIONS_MIN,
     LIMIT_CONNECTIONS_CAP, "the maximum number of client connections, on both ports together",
     .derived = "set by memory and open files"},
    {"etcd_progress_interval", SCOPE_FRONTS, KIND_DURATION, AT(etcd_progress_interval_ms), "1m",
     100, 3600000, "how often an idle etcd watch with progress_notify gets a notification"},
    {"history", SCOPE_STORAGED, KIND_SIZE, AT(history_bytes_max), NULL, 0, LIMIT_HISTORY_BYTES_CAP,
     "the disk space for earlier revisions; 0 keeps none, and cannot be combined with etcd_addr",
     .derived = "64MiB, or with etcd_addr up to 2GiB until compacted",
     .subject = "history and backup"},
    {"history_max_age", SCOPE_STORAGED, KIND_DURATION, AT(history_age_ms_max), NULL, 1000,
     LIMIT_HISTORY_MS_CAP,
     "how long a replaced or deleted value is kept if it fits into \"history\"; it can stay "
     "longer, because only writes trim the history"},
    {"backup_dir", SCOPE_NODE, KIND_FOLDER, AT(backup_dir), NULL, 0, 0,
     "an existing directory outside data_dir for the continuous backup; several nodes can share "
     "it"},
    {"backup_size", SCOPE_STORAGED, KIND_SIZE, AT(backup_bytes_max), "10GiB", 1 << 20,
     LIMIT_BACKUP_BYTES_CAP,
     "the space for this node's continuous backup; the oldest files are deleted first, but two "
     "full copies always remain"},
    {"scrub_interval", SCOPE_RAFTD, KIND_DURATION, AT(scrub_interval_ms), "1d", 0,
     LIMIT_SCRUB_INTERVAL_MS_CAP,
     "how often the node checks its files for damage; with 0, only \"conure-repl scrub\" starts "
     "a check"},
    {NULL},
};

const char config_installed_path[] = CONFIG_INSTALLED_PATH;

#define KEYS_COUNT (sizeof(config_keys) / sizeof(*config_keys) - 1)
_Static_assert(KEYS_COUNT <= 64, "the YAML reader keeps a bit for each key");

/* Copies the name of a key with `dash` for each underscore. Flags have dashes. */
static void key_name(const char *name, char dash, char into[32])
{
    size_t i = 0;
    for (; name[i] && i < 31; i++)
        into[i] = name[i] == '_' ? dash : name[i];
    into[i] = '\0';
}

const struct config_key *config_key_of(const char *name, char dash)
{
    char own[32];
    for (const struct config_key *key = config_keys; key->name; key++) {
        key_name(key->name, dash, own);
        if (!strcmp(own, name))
            return key;
    }
    return NULL;
}

const char *const *config_key_names(char dash)
{
    static char texts[KEYS_COUNT][32];
    static const char *names[KEYS_COUNT + 1];
    for (size_t i = 0; i < KEYS_COUNT; i++) {
        key_name(config_keys[i].name, dash, texts[i]);
        names[i] = texts[i];
    }
    return names;
}

/* ---- flags ---- */

struct flag_reader {
    const struct config_program *program;
    int argv_count;
    int argc; /* without the operands at the end */
    char **argv;
    int at;
    const char *config_path;
    struct error *error;
    struct {
        const struct config_key *key;
        const char *text;
    } sets[64]; /* applied after the file, because --config may come after them */
    unsigned sets_count;
};

static int fail_unknown_flag(const struct flag_reader *reader, const char *name)
{
    const char *near = config_suggest(name, config_key_names('-'));
    return error_set(reader->error, -EINVAL, "unknown flag --%s%s%s%s", name,
                     near ? ": did you mean --" : "", near ? near : "",
                     near ? "?" : " (see --help)");
}

/* Reads the value after '=' or from the next argument. */
static int flag_value(struct flag_reader *reader, const char *name, const char *inline_value,
                      const char **ret_value)
{
    if (!inline_value && reader->at + 1 >= reader->argc)
        return error_set(reader->error, -EINVAL, "--%s: the value is missing", name);
    *ret_value = inline_value ? inline_value : reader->argv[++reader->at];
    return 0;
}

static int flag_take_key(struct flag_reader *reader, const struct config_key *key, const char *name,
                         const char *inline_value)
{
    const char *text = inline_value ? inline_value : "true";
    int code = key->kind == KIND_BOOL ? 0 : flag_value(reader, name, inline_value, &text);
    if (code)
        return code;
    if (reader->sets_count == sizeof(reader->sets) / sizeof(*reader->sets))
        return error_set(reader->error, -EINVAL, "--%s: too many flags", name);
    reader->sets[reader->sets_count].key = key;
    reader->sets[reader->sets_count++].text = text;
    return 0;
}

static const struct config_flag *find_own_flag(const struct config_program *program,
                                               const char *name)
{
    const struct config_flag *flag = program->flags;
    while (flag && flag->name && strcmp(flag->name, name))
        flag++;
    return flag && flag->name ? flag : NULL;
}

static int flag_take_own(struct flag_reader *reader, const char *name, const char *inline_value)
{
    const struct config_flag *flag = find_own_flag(reader->program, name);
    if (!flag)
        return fail_unknown_flag(reader, name);
    if (flag->value)
        return flag_value(reader, name, inline_value, flag->ret_value);
    if (inline_value)
        return error_set(reader->error, -EINVAL, "--%s: takes no value", name);
    *flag->ret_value = "";
    return 0;
}

static int flag_take(struct flag_reader *reader, const char *argument)
{
    char name[64];
    argument += argument[1] == '-' ? 2 : 1;
    const char *equals = strchr(argument, '=');
    size_t length = equals ? (size_t)(equals - argument) : strlen(argument);
    const char *inline_value = equals ? equals + 1 : NULL;
    if (length == 0 || length >= sizeof(name))
        return error_set(reader->error, -EINVAL, "unknown flag %s (see --help)", argument);
    memcpy(name, argument, length);
    name[length] = '\0';
    if (!strcmp(name, "help") || !strcmp(name, "h")) {
        (void)usage_print_program(reader->program);
        return CONFIG_SHOWN;
    }
    if (!strcmp(name, "version")) {
        printf("%s %s\n", reader->program->name, CONURE_VERSION);
        return CONFIG_SHOWN;
    }
    if (!strcmp(name, "config"))
        return flag_value(reader, name, inline_value, &reader->config_path);
    const struct config_key *key = config_key_of(name, '-');
    return key ? flag_take_key(reader, key, name, inline_value)
               : flag_take_own(reader, name, inline_value);
}

bool config_takes_next(const struct config_program *program, const char *argument)
{
    if (argument[0] != '-' || strchr(argument, '='))
        return false;
    const char *name = argument + (argument[1] == '-' ? 2 : 1);
    const struct config_key *key = config_key_of(name, '-');
    const struct config_flag *own = find_own_flag(program, name);
    return !strcmp(name, "config") || (key && key->kind != KIND_BOOL) || (own && own->value);
}

/* Moves the current argument, an operand, to the end. The flags end before it. */
static void flags_postpone(struct flag_reader *reader)
{
    char **at = reader->argv + reader->at, *operand = *at;
    int after = reader->argv_count - reader->at - 1;
    memmove(at, at + 1, (size_t)after * sizeof(*at));
    at[after] = operand;
    reader->argc--;
    reader->at--;
}

static int flags_read(struct flag_reader *reader)
{
    bool has_ended = false; /* after "--", which is not an operand itself */
    for (reader->at = 1; reader->at < reader->argc; reader->at++) {
        const char *argument = reader->argv[reader->at];
        if (!has_ended && !strcmp(argument, "--")) {
            has_ended = true;
            continue;
        }
        bool is_operand = has_ended || argument[0] != '-' || !argument[1];
        if (is_operand && reader->program->has_late_flags) {
            flags_postpone(reader);
            continue;
        }
        if (is_operand)
            break;
        int code = flag_take(reader, argument);
        if (code)
            return code;
    }
    if (reader->at < reader->argv_count && !reader->program->operands)
        return error_set(reader->error, -EINVAL, "unexpected argument \"%s\" (see --help)",
                         reader->argv[reader->at]);
    return 0;
}

static int flags_apply(const struct flag_reader *reader, struct config *config)
{
    for (unsigned i = 0; i < reader->sets_count; i++) {
        struct error reason = {""};
        const struct config_key *key = reader->sets[i].key;
        if (config_set(config, key, reader->sets[i].text, &reason)) {
            char name[32];
            key_name(key->name, '-', name);
            return error_set(reader->error, -EINVAL, "--%s: invalid value \"%s\": %s", name,
                             reader->sets[i].text, reason.text);
        }
    }
    return 0;
}

/* ---- loading ---- */

static void config_set_defaults(struct config *config)
{
    memset(config, 0, sizeof(*config));
    config->history_bytes_max = CONFIG_UNTIL_COMPACTED;
    for (const struct config_key *key = config_keys; key->name; key++) {
        int code = key->fallback ? config_set(config, key, key->fallback, NULL) : 0;
        assert(code == 0);
    }
}

/* These addresses are valid for listening, but other machines cannot connect to them. */
bool config_is_wildcard(const char *host)
{
    return !host[0] || !strcmp(host, "0.0.0.0") || !strcmp(host, "::");
}

bool config_is_ip_address(const char *host)
{
    struct in6_addr number;
    return inet_pton(strchr(host, ':') ? AF_INET6 : AF_INET, host, &number) == 1;
}

bool config_is_loopback(const char *host)
{
    struct in_addr address;
    return !strcmp(host, "localhost") || !strcmp(host, "::1") ||
           (inet_pton(AF_INET, host, &address) == 1 && ntohl(address.s_addr) >> 24 == 127);
}

static bool has_address(int family, const struct sockaddr *address, socklen_t bytes)
{
    int fd = socket(family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool can_bind = fd >= 0 && bind(fd, address, bytes) == 0;
    if (fd >= 0)
        (void)close(fd);
    return can_bind;
}

/* The address for programs on the same machine: ::1 if the machine has no 127.0.0.1. */
static const char *loopback_host(void)
{
    struct sockaddr_in four = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct sockaddr_in6 six = {.sin6_family = AF_INET6, .sin6_addr = IN6ADDR_LOOPBACK_INIT};
    bool has_only_ipv6 = !has_address(AF_INET, (const struct sockaddr *)&four, sizeof(four)) &&
                         has_address(AF_INET6, (const struct sockaddr *)&six, sizeof(six));
    return has_only_ipv6 ? "::1" : "127.0.0.1";
}

static void derive_sizes(struct config *config)
{
    bool serves_etcd = config->etcd_address.port;
    if (!config->value_bytes_max)
        config->value_bytes_max =
            serves_etcd ? LIMIT_ETCD_VALUE_BYTES_DEFAULT : LIMIT_VALUE_BYTES_DEFAULT;
    if (config->history_bytes_max == CONFIG_UNTIL_COMPACTED && !serves_etcd)
        config->history_bytes_max = LIMIT_HISTORY_BYTES_DEFAULT;
}

/* etcd's clients switch to the advertised host. If that is not a loopback host, it may lead to
 * etcd_addr through DNS or NAT. So does localhost, which may be the only name in the certificate. */
static bool misses_etcd_host(const char *advertised, const char *etcd_host)
{
    if (config_is_wildcard(etcd_host) || !config_is_loopback(advertised))
        return false;
    return !config_is_loopback(etcd_host) ||
           (config_is_ip_address(advertised) && config_is_ip_address(etcd_host));
}

static void config_derive(struct config *config)
{
    bool is_http_host_derived = config_is_wildcard(config->http_advertise_address.host);
    derive_sizes(config);
    if (!strcmp(config->raft_address.host, "127.0.0.1")) /* the default */
        strcpy(config->raft_address.host, loopback_host());
    if (!config->raft_advertise_address.port)
        config->raft_advertise_address = config->raft_address;
    if (config_is_wildcard(config->raft_advertise_address.host))
        strcpy(config->raft_advertise_address.host, loopback_host());
    if (!config->http_advertise_address.port)
        config->http_advertise_address = config->http_address;
    if (config_is_wildcard(config->http_advertise_address.host))
        strcpy(config->http_advertise_address.host, config->raft_advertise_address.host);
    config->advertises_etcd_host =
        is_http_host_derived &&
        misses_etcd_host(config->http_advertise_address.host, config->etcd_address.host);
}

/* Without a key, only this machine may connect to the Raft port. So an address without a host, which
 * otherwise means all addresses of this machine, means the loopback address, unless this node
 * advertises another one. */
static int config_protect(struct config *config, struct error *error)
{
    char text[LIMIT_ADDRESS_BYTES_MAX];
    struct config_address *listen = &config->raft_address;
    const struct config_address *advertised = &config->raft_advertise_address;
    if (config->cluster_key_file[0] || config->insecure)
        return 0;
    if (!listen->host[0] && config_is_loopback(advertised->host))
        strcpy(listen->host, loopback_host());
    if (config_is_loopback(listen->host))
        return 0;
    config_address_format(listen->host[0] ? listen : advertised, text, sizeof(text));
    return error_set(error, -EINVAL,
                     "other machines could read and change all data through raft_addr %s: set "
                     "cluster_key_file, or insecure: true in a network that you trust",
                     text);
}

static bool overlap(const struct config_address *a, const struct config_address *b)
{
    return a->port == b->port && (config_is_wildcard(a->host) || config_is_wildcard(b->host) ||
                                  !strcmp(a->host, b->host));
}

/* Clients of etcd read earlier revisions, and watches begin at them. */
static int check_etcd_address(const struct config *config, struct error *error)
{
    const struct config_address *address = &config->etcd_address;
    if (!address->port)
        return 0;
    if (!config->history_bytes_max)
        return error_set(error, -EINVAL, "etcd_addr needs earlier values: history must not be 0");
    if (overlap(address, &config->http_address) || overlap(address, &config->raft_address))
        return error_set(error, -EINVAL, "etcd_addr must differ from http_addr and raft_addr");
    return 0;
}

static int config_check(const struct config *config, struct error *error)
{
    if (config->quota_bytes && config->quota_bytes < LIMIT_QUOTA_BYTES_MIN)
        return error_set(error, -EINVAL,
                         "quota must be 0, or at least %uKiB: add a unit, as in 8GiB",
                         LIMIT_QUOTA_BYTES_MIN >> 10);
    if (config->election_timeout_ms < 2 * config->heartbeat_interval_ms)
        return error_set(
            error, -EINVAL,
            "election_timeout (%llu ms) must be at least twice heartbeat_interval (%llu ms)",
            (unsigned long long)config->election_timeout_ms,
            (unsigned long long)config->heartbeat_interval_ms);
    if (!config->tls_cert[0] != !config->tls_key[0])
        return error_set(error, -EINVAL, "tls_cert and tls_key must be set together");
    if (config->etcd_trust_client_ca && !config->tls_client_ca[0])
        return error_set(error, -EINVAL, "etcd_trust_client_ca needs tls_client_ca");
    if (config->tls_client_ca[0] && !config->tls_cert[0])
        return error_set(error, -EINVAL, "tls_client_ca needs tls_cert and tls_key");
    if (config->initial_token_file[0] && config->seeds_count && !config->cluster_key_file[0])
        return error_set(error, -EINVAL,
                         "initial_token_file with seeds needs cluster_key_file: the seeds admit no "
                         "node without it");
    int code = check_etcd_address(config, error);
    if (!code && backup_dir_is_local(config, config->data_dir)) /* otherwise its writer checks */
        code = backup_dir_check(config, config->data_dir, error);
    return code;
}

/* Errors other than "does not exist" are reported when the file is used. */
static bool may_exist(const char *path)
{
    return access(path, F_OK) == 0 || (errno != ENOENT && errno != ENOTDIR);
}

static void find_node(struct flag_reader *reader, struct config *config)
{
    char run_path[LIMIT_PATH_BYTES_MAX + 8];
    snprintf(run_path, sizeof(run_path), "%s/" DATADIR_RUN_PATH, config->data_dir); /* ./data */
    if (!reader->config_path)
        reader->config_path = environment_get("config");
    config->naming = reader->config_path ? NAMED_BY_FILE : NAMED_BY_DEFAULT;
    if (!reader->config_path && environment_get("data_dir"))
        config->naming = NAMED_BY_FILE;
    for (unsigned i = 0; i < reader->sets_count; i++)
        if (!strcmp(reader->sets[i].key->name, "data_dir"))
            config->naming = NAMED_BY_FLAG;
    if (config->naming != NAMED_BY_DEFAULT || !reader->program->finds_node || may_exist(run_path) ||
        !may_exist(config_installed_path))
        return;
    config->naming = NAMED_INSTALLED;
    reader->config_path = config_installed_path;
}

int config_load(struct config *config, const struct config_program *program, int argc, char **argv,
                int *ret_operands, struct error *error)
{
    struct flag_reader reader = {
        .program = program, .argv_count = argc, .argc = argc, .argv = argv, .error = error};
    config_set_defaults(config);
    int code = flags_read(&reader);
    find_node(&reader, config);
    if (!code && reader.config_path)
        code = config_read_yaml(config, reader.config_path, error);
    if (reader.config_path && !realpath(reader.config_path, config->file))
        config->file[0] = '\0';
    else if (reader.config_path)
        snprintf(config->file_as_named, sizeof(config->file_as_named), "%s", reader.config_path);
    if (!code)
        code = environment_read(config, error);
    if (!code)
        code = flags_apply(&reader, config);
    if (!code)
        code = config_check(config, error);
    if (code)
        return code;
    config_derive(config);
    code = config_protect(config, error);
    if (code)
        return code;
    *ret_operands = reader.at;
    return 0;
}

void config_exit(const struct config_program *program, const struct error *error)
{
    fprintf(stderr, "%s: %s\n", program->name, error->text);
    exit(EXIT_CODE_USAGE);
}

int config_load_or_exit(struct config *config, const struct config_program *program, int argc,
                        char **argv)
{
    struct error error = {""};
    int operands = 0;
    int code = config_load(config, program, argc, argv, &operands, &error);
    if (code == CONFIG_SHOWN)
        exit(EXIT_CODE_OK);
    if (code)
        config_exit(program, &error);
    if (config->naming == NAMED_INSTALLED)
        fprintf(stderr, "%s: this is the installed node, with %s and its data in %s\n",
                program->name, config_installed_path, config->data_dir);
    return operands;
}
