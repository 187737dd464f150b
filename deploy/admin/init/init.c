#include "deploy/admin/init/init.h"

#include "common/config/usage.h"
#include "common/file.h"
#include "common/text.h"
#include "deploy/admin/init/advice.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

static const char usage[] =
    "usage: conure-launch init DIR NAME=HOST... [flags]\n"
    "Creates the configuration, certificates and secrets of a cluster with TLS and a token: the "
    "folder DIR/NAME for each node, and DIR/admin for you. It contacts no node, and prints how "
    "to copy the folders and start the nodes.\n\n"
    "    conure-launch init cluster node1=10.0.0.1 node2=10.0.0.2 node3=10.0.0.3\n\n"
    "HOST is the name or IP address at which other machines reach the node. Behind NAT, use a "
    "name, because a node binds its Raft port to an IP address that you give. To change the "
    "ports 8081, 7001 and 2379, write HOST:HTTP_PORT:RAFT_PORT:ETCD_PORT.\n\n"
    "flags:\n"
    "  --etcd                  \talso serve the etcd API\n"
    "  --mtls                  \trequire a certificate from every client, on both ports\n"
    "  --client NAME           \tcreate DIR/NAME, a certificate for Kubernetes; implies --etcd "
    "and --mtls, and gives every certificate of the CA all permissions on the etcd port, except "
    "those of --limited-client\n"
    "  --limited-client NAME   \tcreate DIR/NAME, a certificate with only the permissions of the "
    "token NAME, on both ports; implies --mtls\n"
    "  --name HOST             \tadd a name, such as a load balancer's, to the certificate of "
    "each node; also works with --renew\n"
    "  --balancer HOST[:PORT]  \tfor an autoscaling group: nodes and the shell find the cluster "
    "only through this load balancer (default port 8081), and no node creates it by itself; "
    "needs no NAME=HOST, because each machine adds itself with --add\n"
    "  --days N                \tthe validity of the certificates (default 730); the CA is valid "
    "for 3650 days\n"
    "  --help                  \tshow this help\n\n"
    "Later, one of the following flags changes DIR. The command needs DIR/admin, keeps the files "
    "that it replaces in DIR/old, including private keys, and prints what you must change on the "
    "other nodes.\n\n"
    "  --add                   \tadd the nodes NAME=HOST, a --client or a --limited-client\n"
    "  --replace               \tcreate the folders of the nodes NAME[=HOST] again, for new "
    "machines, and keep what you have added to their conuredb.yaml; if you replace all of "
    "several nodes, they wait for a restore\n"
    "  --remove                \tforget the nodes or clients NAME; this revokes no certificate, "
    "and a node remains a member until \"conure-repl remove\"\n"
    "  --renew                 \tcreate new keys and certificates for all nodes and clients\n"
    "  --new-ca                \tcreate a new CA, even if the old key is lost, and still trust "
    "the old one; --renew comes next\n"
    "  --drop-old-ca           \tstop trusting the old CA, as the last step\n";

/* ---- actions ---- */

static int set_expiry(struct folders *folders, struct error *error)
{
    time_t limit = gnutls_x509_crt_get_expiration_time(folders->authority.own.certificate);
    if (limit < folders->expires)
        folders->expires = limit;
    return limit > time(NULL) ? 0 : error_set(error, -EINVAL, "the CA has expired: use --new-ca");
}

static void add_bundles(struct folders *folders)
{
    folders_add_bundle(folders, &folders_admin);
    for (unsigned i = 0; i < folders->roster.count; i++)
        folders_add_bundle(folders, &folders->roster.entries[i]);
}

static void add_new_entries(struct folders *folders)
{
    for (unsigned i = 0; i < folders->roster.count; i++) {
        const struct roster_entry *entry = &folders->roster.entries[i];
        if (!entry->is_new)
            continue;
        folders_add_bundle(folders, entry);
        folders_add_certificate(folders, entry);
        if (entry->host[0])
            folders_add_node(folders, entry);
    }
    folders_add_roster(folders);
}

static int create(struct folders *folders, struct error *error)
{
    int code = authority_create(&folders->authority, error);
    if (code || (code = set_expiry(folders, error)))
        return code;
    folders_create_secrets(folders);
    folders_add_authority_key(folders);
    folders_add_bundle(folders, &folders_admin);
    folders_add_certificate(folders, &folders_admin);
    add_new_entries(folders);
    return 0;
}

static int replace(struct folders *folders, struct error *error)
{
    int code = set_expiry(folders, error);
    if (code)
        return code;
    folders_read_secrets(folders);
    add_new_entries(folders);
    return 0;
}

static int add(struct folders *folders, struct error *error)
{
    for (unsigned i = 0; i < folders->roster.count; i++) {
        const struct roster_entry *entry = &folders->roster.entries[i];
        if (entry->is_new && !faccessat(AT_FDCWD, entry->name, F_OK, AT_SYMLINK_NOFOLLOW))
            return error_set(error, -EINVAL, "the folder %s exists: move it, or use another name",
                             entry->name);
    }
    return replace(folders, error);
}

static int forget(struct folders *folders, struct error *error)
{
    (void)error;
    folders_add_roster(folders);
    return 0;
}

static int renew(struct folders *folders, struct error *error)
{
    struct buffer roster = {0};
    int code = set_expiry(folders, error);
    if (code)
        return code;
    add_bundles(folders);
    folders_add_certificate(folders, &folders_admin);
    for (unsigned i = 0; i < folders->roster.count; i++)
        folders_add_certificate(folders, &folders->roster.entries[i]);
    roster_format(&folders->roster, &roster); /* it may have another --name */
    batch_add(&folders->batch, "admin", "cluster.txt", roster.bytes, roster.length);
    buffer_free(&roster);
    return 0;
}

static int new_ca(struct folders *folders, struct error *error)
{
    struct authority old = folders->authority;
    if (old.own.certificate && old.former_pem.length)
        return error_set(error, -EINVAL,
                         "the CA is already being replaced: finish with --renew and --drop-old-ca");
    folders->authority = (struct authority){0};
    authority_append_bundle(&old, &folders->authority.former_pem);
    authority_free(&old);
    int code = authority_create(&folders->authority, error);
    if (code)
        return code;
    folders_add_authority_key(folders);
    add_bundles(folders);
    return 0;
}

/* Only --renew replaces the administrator's certificate, and with it all others. */
static int drop_old_ca(struct folders *folders, struct error *error)
{
    if (!folders->authority.former_pem.length)
        return error_set(error, -EINVAL, "there is only one CA: begin with --new-ca");
    if (!authority_has_signed(&folders->authority, "admin/client.pem"))
        return error_set(error, -EINVAL,
                         "the certificates still depend on the old CA: use --renew, and copy "
                         "them to the nodes first");
    folders->authority.former_pem.length = 0;
    add_bundles(folders);
    return 0;
}

/* The first is the one without a flag. */
static const struct action {
    const char *flag;
    const char *options; /* the letters in `flags` of those that it accepts */
    int (*take)(struct roster *roster, const char *operand, struct error *error); /* NULL: none */
    int (*write)(struct folders *folders, struct error *error);
    advice_fn *advise;
} actions[] = {
    {NULL, "emclnbd", roster_add_node, create, advice_created},
    {"add", "cld", roster_add_node, add, advice_added},
    {"replace", "d", roster_replace_node, replace, advice_replaced},
    {"remove", "", roster_remove, forget, advice_removed},
    {"renew", "nd", NULL, renew, advice_renewed},
    {"new-ca", "", NULL, new_ca, advice_new_ca},
    {"drop-old-ca", "", NULL, drop_old_ca, advice_dropped_ca},
};
#define ACTIONS (sizeof(actions) / sizeof(*actions))

/* ---- the command line ---- */

/* A number is an index of `actions`. */
static const struct option flags[] = {
    {"add", no_argument, NULL, 1},
    {"replace", no_argument, NULL, 2},
    {"remove", no_argument, NULL, 3},
    {"renew", no_argument, NULL, 4},
    {"new-ca", no_argument, NULL, 5},
    {"drop-old-ca", no_argument, NULL, 6},
    {"etcd", no_argument, NULL, 'e'},
    {"mtls", no_argument, NULL, 'm'},
    {"client", required_argument, NULL, 'c'},
    {"limited-client", required_argument, NULL, 'l'},
    {"name", required_argument, NULL, 'n'},
    {"balancer", required_argument, nullptr, 'b'},
    {"days", required_argument, NULL, 'd'},
    {NULL, 0, NULL, 0},
};

struct command_line {
    const struct action *action;
    const char *directory;
    char **operands; /* after the directory; ends with NULL */
    struct given {
        const struct option *flag;
        const char *value;
    } *options; /* ends with a NULL flag */
};

static int read_flags(struct command_line *line, int count, char **words, struct error *error)
{
    struct given *next = line->options;
    for (int letter, at = 0; (letter = getopt_long(count, words, ":", flags, &at)) != -1;) {
        if (letter == ':')
            return error_set(error, -EINVAL, "%s: the value is missing", words[optind - 1]);
        if (letter == '?' && optopt >= (int)ACTIONS && strncmp(words[optind - 1], "--", 2) != 0)
            return error_set(error, -EINVAL, "unknown flag -%c (see --help)", optopt);
        if (letter == '?')
            return error_set(error, -EINVAL, "unknown flag %s (see --help)", words[optind - 1]);
        if (letter >= (int)ACTIONS)
            *next++ = (struct given){&flags[at], optarg};
        else if (line->action->flag && line->action != &actions[letter])
            return error_set(error, -EINVAL, "use --%s or --%s, not both", line->action->flag,
                             flags[at].name);
        else
            line->action = &actions[letter];
    }
    return 0;
}

static int read_line(struct command_line *line, int count, char **words, struct error *error)
{
    int code = read_flags(line, count, words, error);
    if (code)
        return code;
    const struct action *action = line->action;
    bool has_client = false;
    if (optind == count || !words[optind][0] ||
        (strchr(words[optind], '=') && !strchr(words[optind], '/')))
        return error_set(error, -EINVAL,
                         "name the folder first: conure-launch init DIR NAME=HOST... (see --help)");
    line->directory = words[optind];
    line->operands = words + optind + 1;
    for (const struct given *given = line->options; given->flag; given++) {
        has_client |= given->flag->val == 'c' || given->flag->val == 'l';
        if (!strchr(action->options, given->flag->val))
            return error_set(error, -EINVAL, "--%s cannot be used with --%s", given->flag->name,
                             action->flag);
    }
    if (!action->take && line->operands[0])
        return error_set(error, -EINVAL, "--%s applies to all nodes: omit \"%s\"", action->flag,
                         line->operands[0]);
    if (action->flag && action->take && !line->operands[0] && !has_client)
        return error_set(error, -EINVAL, "--%s needs a node (see --help)", action->flag);
    return 0;
}

static int apply_line(const struct command_line *line, struct folders *folders, struct error *error)
{
    struct roster *roster = &folders->roster;
    uint64_t days = INIT_DAYS_DEFAULT;
    int code = 0;
    for (char **operand = line->operands; *operand && !code; operand++)
        code = line->action->take(roster, *operand, error);
    for (const struct given *given = line->options; given->flag && !code; given++) {
        int letter = given->flag->val;
        roster->has_etcd |= letter == 'e';
        roster->has_mtls |= letter == 'm';
        if (letter == 'c' || letter == 'n')
            code =
                (letter == 'c' ? roster_add_client : roster_add_name)(roster, given->value, error);
        if (letter == 'l')
            code = roster_add_limited(roster, given->value, error);
        if (letter == 'b')
            code = roster_set_balancer(roster, given->value, error);
        if (letter == 'd' && (!text_read_number(given->value, strlen(given->value), &days) ||
                              !days || days > INIT_CA_DAYS))
            code = error_set(error, -EINVAL, "--days: invalid value \"%s\": use 1 to %d",
                             given->value, INIT_CA_DAYS);
    }
    if (code)
        return code;
    folders->expires = time(NULL) + (time_t)days * INIT_DAY_S;
    return roster_check(roster, error);
}

/* ---- the directory ---- */

/* The lock lasts until the process exits. */
static int enter(const char *directory, struct batch *batch, struct error *error)
{
    int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || fchdir(fd) < 0)
        return error_set_errno(error, -errno, "cannot open %s", directory);
    if (flock(fd, LOCK_EX | LOCK_NB) < 0 && errno == EWOULDBLOCK)
        return error_set(error, -EBUSY, "another conure-launch init is writing to %s", directory);
    int code = batch_repair(batch);
    if (code == BATCH_RESUMED)
        return error_set(error, -EINTR,
                         "completed the previous command in %s, which had been interrupted; this "
                         "one was not run",
                         directory);
    return code;
}

static bool is_empty(void)
{
    unsigned count = 0;
    DIR *directory = opendir(".");
    if (!directory)
        return false;
    while (count <= 2 && readdir(directory))
        count++;
    (void)closedir(directory);
    return count <= 2;
}

static int write_files(const struct command_line *line, struct folders *folders,
                       struct error *error)
{
    int code = line->action->write(folders, error);
    if (code)
        folders->batch.code = code;
    return batch_commit(&folders->batch);
}

static int run_first(const struct command_line *line, struct folders *folders, struct error *error)
{
    const char *directory = line->directory;
    char path[PATH_MAX];
    int code = apply_line(line, folders, error);
    if (code)
        return code;
    bool is_created = !mkdir(directory, 0700);
    if ((!is_created && errno != EEXIST) || !realpath(directory, path))
        return error_set_errno(error, -errno, "cannot create %s", directory);
    code = enter(directory, &folders->batch, error);
    if (code)
        return code;
    if (!access(ROSTER_PATH, F_OK))
        return error_set(error, -EINVAL,
                         "%s already has a cluster: use --add or --replace, or another folder",
                         directory);
    if (!is_empty())
        return error_set(error, -EINVAL, "%s is not empty: use a new folder", directory);
    code = write_files(line, folders, error);
    if (code && is_created)
        (void)rmdir(path);
    else if (is_created)
        (void)file_sync_name("init.sync", path);
    return code;
}

static int run_later(const struct command_line *line, struct folders *folders,
                     struct roster *ret_before, struct error *error)
{
    int code = enter(line->directory, &folders->batch, error);
    if (code == -ENOENT || (!code && access(ROSTER_PATH, F_OK) < 0 && errno == ENOENT))
        return error_set(error, -EINVAL,
                         "%s/" ROSTER_PATH " does not exist: --%s needs the folder that "
                         "conure-launch init created for this cluster",
                         line->directory, line->action->flag);
    if (!code)
        code = roster_read(&folders->roster, error);
    *ret_before = folders->roster;
    if (!code)
        code = apply_line(line, folders, error);
    if (!code)
        code = authority_read(&folders->authority, line->action->write != new_ca, error);
    return code ? code : write_files(line, folders, error);
}

int init_run(const struct config *config, int words_count, char **words)
{
    static struct folders folders;
    static struct roster before;
    static struct error error;
    sigset_t signals;
    (void)config;
    for (int i = 1; i < words_count; i++)
        if (!strcmp(words[i], "--help") || !strcmp(words[i], "-h"))
            return usage_print(usage);
    struct command_line line = {
        .action = actions, .options = memory_new_zeroed((size_t)words_count, sizeof(struct given))};
    folders.batch.error = &error;
    (void)umask(077);
    (void)sigfillset(&signals); /* Ctrl-C waits until the files are complete */
    (void)sigprocmask(SIG_BLOCK, &signals, NULL);
    int code = read_line(&line, words_count, words, &error);
    if (!code)
        code = line.action->flag ? run_later(&line, &folders, &before, &error)
                                 : run_first(&line, &folders, &error);
    if (code)
        fprintf(stderr, "conure-launch init: %s\n", error.text);
    else
        advice_print(line.action->advise, (struct advice){line.directory, &folders, &before});
    authority_free(&folders.authority);
    buffer_free(&folders.key);
    buffer_free(&folders.token);
    buffer_free(&folders.changes);
    free(line.options);
    return !code ? EXIT_CODE_OK : code == -EINVAL ? EXIT_CODE_USAGE : EXIT_CODE_FAILURE;
}
