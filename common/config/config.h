/* The configuration of a node. Flags override the environment, which overrides the YAML file. One
 * table in config.c describes all keys and their defaults; these three and --help use it. */
#pragma once

#include "common/error.h"
#include "common/limits.h"

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

struct config_address {
    char host[LIMIT_HOST_BYTES_MAX]; /* without brackets; empty: all addresses of this machine */
    uint16_t port;
};

enum config_follower_mode {
    FOLLOWER_DEFAULT, /* like FORWARD, but one request is redirected (httpd/api/kv.c) */
    FOLLOWER_REDIRECT,
    FOLLOWER_FORWARD,
    FOLLOWER_CONFLICT
};

/* How the user has named the node. */
enum config_naming {
    NAMED_BY_DEFAULT, /* not at all: it is in ./data */
    NAMED_BY_FILE,    /* --config, CONURE_CONFIG or CONURE_DATA_DIR */
    NAMED_BY_FLAG,    /* --data-dir */
    NAMED_INSTALLED,  /* not at all: it is the installed one (config_program.finds_node) */
};

/* history_bytes_max with etcd_addr, unless `history` is set. */
#define CONFIG_UNTIL_COMPACTED UINT64_MAX

struct config {
    enum config_naming naming;
    char file[PATH_MAX];          /* the absolute path of the YAML file; empty: none, or a pipe */
    char file_as_named[PATH_MAX]; /* the same with its links, whose targets may change */
    char node_id[LIMIT_NODE_ID_BYTES_MAX + 1];
    char data_dir[LIMIT_PATH_BYTES_MAX];
    struct config_address raft_address;
    struct config_address http_address;
    struct config_address etcd_address;           /* without a port: not used */
    struct config_address raft_advertise_address; /* default: raft_address */
    /* Default: http_address, with the host of raft_advertise_address if it has none. */
    struct config_address http_advertise_address;
    bool advertises_etcd_host; /* etcd's member list has it in place of the advertised HTTP host */
    /* HTTPS; empty: not used */
    char tls_cert[LIMIT_PATH_BYTES_MAX], tls_key[LIMIT_PATH_BYTES_MAX];
    char tls_client_ca[LIMIT_PATH_BYTES_MAX], tls_ca[LIMIT_PATH_BYTES_MAX];
    bool etcd_trust_client_ca, etcd_trust_local_users, etcd_client_cert_auth;
    char cluster_key_file[LIMIT_PATH_BYTES_MAX];   /* common/config/cluster_key.h; empty: none */
    char initial_token_file[LIMIT_PATH_BYTES_MAX]; /* common/config/token_text.h; empty: none */
    bool insecure;      /* other machines may connect although there is no key */
    bool audits_writes; /* the audit log also contains the keys of writes */
    bool bootstrap;
    bool bootstrap_needs_all;                /* bootstrap_quorum is "all" */
    uint64_t http_processes, etcd_processes; /* 0: according to the number of cores */
    uint64_t connections_max;                /* 0: according to the memory and the descriptors */
    uint64_t etcd_progress_interval_ms;
    uint64_t barrier_timeout_ms;
    uint64_t election_timeout_ms;
    uint64_t heartbeat_interval_ms;
    uint64_t key_bytes_max;
    uint64_t value_bytes_max;
    uint64_t quota_bytes; /* 0: none */
    uint64_t history_bytes_max;
    uint64_t history_age_ms_max;           /* 0: unlimited */
    char backup_dir[LIMIT_PATH_BYTES_MAX]; /* empty: no continuous backup */
    uint64_t backup_bytes_max;
    uint64_t scrub_interval_ms; /* 0: only an operator starts a scrub */
    enum config_follower_mode follower_mode;
    char seeds[LIMIT_SEEDS_MAX][LIMIT_URL_BYTES_MAX];
    uint32_t seeds_count;
    char members_file[LIMIT_PATH_BYTES_MAX]; /* common/config/members_file.h; empty: none */
    uint64_t remove_dead_after_ms;           /* raftd/members/removal.h; 0: never */
    /* Additional names under which clients may address this node. */
    char http_hosts[LIMIT_HTTP_HOSTS_MAX][LIMIT_HOST_BYTES_MAX];
    uint32_t http_hosts_count;
};

/* A flag that only one program has, in addition to the configuration keys. */
struct config_flag {
    const char *name;  /* without dashes */
    const char *value; /* name of its value in --help; NULL: takes no value */
    const char *help;
    const char **ret_value; /* set to the value, or to "" if the flag takes none */
};

struct config_program {
    const char *name;     /* "conure-storaged" */
    const char *purpose;  /* printed by --help */
    const char *operands; /* printed by --help after the flags; NULL: no operands are allowed */
    const struct config_flag *flags; /* ends with a NULL name */
    /* Flags may also follow operands. config_load then moves the operands to the end of argv. */
    bool has_late_flags;
    /* The program uses a node that exists. If neither --config nor --data-dir names it, and there is
     * no node in ./data, it is the one that config_installed_path describes. */
    bool finds_node;
    /* The settings that --help lists, as in "--node-id --data-dir"; NULL: all. All are accepted. */
    const char *shown_settings;
};

/* Where the Debian package and `meson install` put the configuration of a node. */
extern const char config_installed_path[];

enum config_outcome {
    CONFIG_SHOWN = 1 /* --help or --version was printed; the program must exit with 0 */
};

/* Reads the configuration from the file that --config names, environment.h and the flags; later ones
 * override earlier ones. Flags have the form --name VALUE or --name=VALUE, also with a single dash.
 * --bootstrap needs the second form. Returns 0, with the index of the first operand in
 * *ret_operands; CONFIG_SHOWN; or -EINVAL with a line that names the flag, or the line of the file,
 * and what is allowed. */
int config_load(struct config *config, const struct config_program *program, int argc, char **argv,
                int *ret_operands, struct error *error);

/* Whether the next argument is the value of the flag `argument`, for a search before config_load. */
bool config_takes_next(const struct config_program *program, const char *argument);

/* What must be restarted so that a change of a key takes effect. FRONTS are the daemons that serve
 * clients. START concerns the supervisor, so the restart of a daemon does not apply it. */
enum config_scope {
    SCOPE_NODE,
    SCOPE_START,
    SCOPE_STORAGED,
    SCOPE_RAFTD,
    SCOPE_FRONTS,
    SCOPES_COUNT
};

/* Prints the error of a configuration and exits. */
void config_exit(const struct config_program *program, const struct error *error)
    __attribute__((noreturn));

/* Like config_load, but exits after --help and after an error, which it prints. Also prints that the
 * installed node is used. Returns the index of the first operand. */
int config_load_or_exit(struct config *config, const struct config_program *program, int argc,
                        char **argv);

/* How many seeds must confirm that they are empty before the first one creates a cluster. */
static inline uint32_t config_seeds_needed(const struct config *config)
{
    return config->bootstrap_needs_all ? config->seeds_count : config->seeds_count / 2 + 1;
}

/* Whether a follower passes the requests of all clients on to the leader. */
static inline bool config_forwards(const struct config *config)
{
    return config->follower_mode == FOLLOWER_DEFAULT || config->follower_mode == FOLLOWER_FORWARD;
}

/* host:port, with brackets around an IPv6 host. */
void config_address_format(const struct config_address *address, char *into,
                           unsigned long into_bytes);

/* The parsers for single values. They return 0 or -EINVAL with a line that says what is allowed. */
int config_parse_bool(const char *text, bool *ret_value, struct error *error);
int config_parse_duration_ms(const char *text, uint64_t *ret_ms, struct error *error);
/* The same, but a number without a unit is in seconds. */
int config_parse_time_ms(const char *text, uint64_t *ret_ms, struct error *error);
int config_parse_size(const char *text, uint64_t *ret_bytes, struct error *error);
int config_parse_address(const char *text, struct config_address *ret_address, struct error *error);
int config_parse_node_id(const char *text, char into[LIMIT_NODE_ID_BYTES_MAX + 1],
                         struct error *error);

/* Returns the candidate with the smallest edit distance to `word`, or NULL if all are too
 * different. The list ends with NULL. */
const char *config_suggest(const char *word, const char *const *candidates);
