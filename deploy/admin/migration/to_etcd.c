#include "deploy/admin/migration/to_etcd.h"

#include "common/clock.h"
#include "common/datadir.h"
#include "common/file.h"
#include "deploy/admin/base/fail.h"
#include "deploy/admin/base/fetch.h"
#include "deploy/admin/base/ports.h"
#include "deploy/admin/base/url.h"
#include "proto/contracts/reasons.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define CONNECT_MS_MAX 1500 /* allows for one lost packet */
#define PROBE_MS_MAX 10000L
#define READ_MS_MAX 60000L
#define SAVE_MS_MAX 86400000L /* enough for the largest store on a slow disk */
#define NAME "{name}"
#define ADVICE                                                                                     \
    "Run conure-launch stop etcdd on all nodes. If you have, or if its machine is off, add "       \
    "--assume-stopped %s"

static const char *etcd_data_dir = "/var/lib/etcd", *peer_scheme, *assumed = "";
static const struct config_flag flags[] = {
    {"etcd-data-dir", "DIR",
     "etcd's data directory, in which " NAME " is the member's name (default: /var/lib/etcd)",
     &etcd_data_dir},
    {"peer-scheme", "SCHEME",
     "the scheme of etcd's peer URLs, http or https (default: https if this node has tls_cert)",
     &peer_scheme},
    {"assume-stopped", "NAMES",
     "members that serve no etcd clients, but cannot be reached to prove it", &assumed},
    {NULL},
};
const struct config_program to_etcd_program = {
    .name = "conure-launch to-etcd",
    .purpose =
        "Saves the data of the running cluster in the new FILE as an etcd snapshot, and prints "
        "the command that restores it on each etcd member. The members take over the names and "
        "Raft addresses of the nodes.\n\n"
        "First run \"conure-launch stop etcdd\" on all nodes, because writes after the snapshot "
        "would be lost. The command refuses to run unless it can confirm that no member serves "
        "etcd clients.",
    .operands = "FILE",
    .flags = flags,
    .has_late_flags = true,
    .finds_node = true,
    .shown_settings = "--data-dir",
};

/* ---- saving ---- */

static int ask(const struct config *config, struct fetch_call call, const char *purpose,
               struct error *error)
{
    struct fetched answer = fetch(config, call);
    fetched_free(&answer);
    return answer.status == 200
               ? 0
               : error_set(error, -EAGAIN, "cannot %s: %s", purpose, answer.reason);
}

static bool is_vouched_for(const char *name)
{
    for (const char *at = assumed; *(at += strspn(at, ", ")); at += strcspn(at, ", "))
        if (strcspn(at, ", ") == strlen(name) && !strncmp(at, name, strlen(name)))
            return true;
    return false;
}

static bool refuses(const char *address)
{
    int last;
    return ports_try(address, CONNECT_MS_MAX, &last) == -ECONNREFUSED;
}

/* Only proof counts: the node reports that its etcdd was stopped, or nothing listens. The report needs
 * plain HTTP also if the node has TLS (refuse.h). A running node holds its etcd port, so a refusal there
 * alone comes from a firewall, or means that the node listens on another interface. */
static int check_member(const struct config *config, const cJSON *server, struct error *error)
{
    const cJSON *known = json_get(server, "etcd_port");
    const char *name = json_get_text(server, "id");
    int port = known ? known->valueint : config->etcd_address.port;
    struct config_address address;
    char text[LIMIT_ADDRESS_BYTES_MAX], url[LIMIT_URL_BYTES_MAX];
    if (!port || is_vouched_for(name))
        return 0;
    if (url_parse(json_get_text(server, "http_url"), &address, NULL))
        return error_set(error, -EBUSY, "the address of %s is unknown. " ADVICE, name, name);
    address.port = (uint16_t)port;
    config_address_format(&address, text, sizeof(text));
    (void)snprintf(url, sizeof(url), "http://%s", text);
    struct fetched answer =
        fetch(config, (struct fetch_call){.url = url, .path = "/version", .wait_ms = PROBE_MS_MAX});
    bool is_stopped = answer.status == 503 && fetched_has_reason(&answer, reason_front_end_stopped);
    fetched_free(&answer);
    if (is_stopped || (refuses(text) && (!known || refuses(json_get_text(server, "address")))))
        return 0;
    return error_set(
        error, -EBUSY,
        "%s may still serve etcd clients, whose writes would be lost (%s: %.120s). " ADVICE, name,
        text, answer.reason, name);
}

static int check_closed(const struct config *config, const cJSON *servers, struct error *error)
{
    int code = 0;
    for (const cJSON *server = servers ? servers->child : NULL; server && !code;
         server = server->next)
        code = check_member(config, server, error);
    return code;
}

/* After a linearizable read, this node has every acknowledged write. */
static int save(const struct config *config, const cJSON *servers, FILE *file, struct error *error)
{
    struct fetch_call read = {.path = "/kv?prefix=&limit=1&keys_only=true", .wait_ms = READ_MS_MAX};
    struct fetch_call snapshot = {
        .path = "/backup?etcd=true", .wait_ms = SAVE_MS_MAX, .into = file};
    int code = check_closed(config, servers, error);
    if (!code)
        code = ask(config, read, "catch up with the cluster", error);
    if (!code)
        code = ask(config, snapshot, "save the snapshot", error);
    if (!code && (fflush(file) || fsync(fileno(file))))
        code = error_set_errno(error, -errno, "cannot write the snapshot");
    return code ? code : check_closed(config, servers, error);
}

/* ---- the commands ---- */

/* Prints a word for sh, with `name` for each NAME. */
static void print_word(const char *text, const char *name)
{
    for (; *text; text++)
        if (!strncmp(text, NAME, strlen(NAME))) {
            printf("%s", name);
            text += strlen(NAME) - 1;
        } else {
            printf("%s%c", strchr(" \t!\"#$&'()*;<>?[\\]`{|}~", *text) ? "\\" : "", *text);
        }
}

static void print_peer_url(const cJSON *server)
{
    printf("%s://", peer_scheme);
    print_word(json_get_text(server, "address"), NAME);
}

/* A new token keeps out a member that starts with the data of the former etcd cluster. */
static void print_commands(const cJSON *servers, const char *path)
{
    const cJSON *server, *peer;
    unsigned long long token = clock_wall_ms() / 1000;
    printf("Saved %s. Stop ConureDB on all nodes, and copy the file to each etcd member.\n"
           "There, move etcd's old data directory aside, and run the member's command:\n",
           path);
    cJSON_ArrayForEach(server, servers)
    {
        const char *name = json_get_text(server, "id");
        printf("\n# %s\n$(command -v etcdutl || echo etcdctl) snapshot restore ", name);
        print_word(basename(path), NAME);
        printf(" --data-dir ");
        print_word(etcd_data_dir, name);
        printf(" --name %s --initial-advertise-peer-urls ", name);
        print_peer_url(server);
        cJSON_ArrayForEach(peer, servers)
        {
            printf("%s%s=", peer == servers->child ? " --initial-cluster " : ",",
                   json_get_text(peer, "id"));
            print_peer_url(peer);
        }
        printf(" --initial-cluster-token conuredb-%llu\n", token);
    }
}

static int move_back(const struct config *config, FILE *file, const char *path, struct error *error)
{
    int code = datadir_visit(config->data_dir, error);
    if (code)
        return code;
    struct fetched members = fetch(config, (struct fetch_call){.path = "/raft/config"});
    const cJSON *servers = json_get(members.json, "servers");
    code = members.status == 200
               ? save(config, servers, file, error)
               : error_set(error, -EAGAIN, "cannot list the members: %s", members.reason);
    if (!code)
        print_commands(servers, path);
    if (!code && fflush(stdout))
        code = error_set_errno(error, -errno, "cannot print the commands");
    fetched_free(&members);
    return code;
}

int to_etcd_run(const struct config *config, int words_count, char **words)
{
    struct error error = {""};
    if (!peer_scheme)
        peer_scheme = config->tls_cert[0] ? "https" : "http";
    if (words_count != 2 || (strcmp(peer_scheme, "https") != 0 && strcmp(peer_scheme, "http") != 0))
        return fail(EXIT_CODE_USAGE, "to-etcd: %s",
                    words_count != 2 ? "name one new file" : "--peer-scheme: use http or https");
    int directory = open(".", O_PATH | O_CLOEXEC); /* the working directory will change */
    int fd = open(words[1], O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    FILE *file = fd < 0 ? NULL : fdopen(fd, "w");
    int code = file ? move_back(config, file, words[1], &error)
                    : error_set_errno(&error, -errno, "cannot create %s", words[1]);
    if (file)
        (void)fclose(file);
    if (code && file)
        (void)unlinkat(directory, words[1], 0);
    file_close(directory);
    return code ? fail(EXIT_CODE_FAILURE, "%s", error.text) : EXIT_CODE_OK;
}
