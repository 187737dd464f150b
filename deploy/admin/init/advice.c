#include "deploy/admin/init/advice.h"

#include "common/config/value.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

/* The first new node, or with `is_any`, the first node. NULL: there is none. */
static const struct roster_entry *first_node(const struct advice *advice, bool is_any)
{
    const struct roster *roster = &advice->folders->roster;
    for (unsigned i = 0; i < roster->count; i++)
        if (roster->entries[i].host[0] && (is_any || roster->entries[i].is_new))
            return &roster->entries[i];
    return NULL;
}

/* Either all nodes have loopback addresses, or none has (roster_check). */
static bool is_local(const struct advice *advice)
{
    const struct roster_entry *node = first_node(advice, true);
    return node && config_is_loopback(node->host);
}

static void print_url(const struct roster_entry *node, enum roster_port port)
{
    printf(strchr(node->host, ':') ? "https://[%s]:%u" : "https://%s:%u", node->host,
           node->ports[port]);
}

static void print_remote(const struct roster_entry *node)
{
    printf(strchr(node->host, ':') ? " '[%s]':" : " %s:", node->host);
}

static void print_expiry(const struct advice *advice)
{
    char date[16];
    struct tm parts;
    (void)strftime(date, sizeof(date), "%Y-%m-%d", gmtime_r(&advice->folders->expires, &parts));
    printf("The certificates expire on %s. Before then, run: conure-launch init %s --renew\n", date,
           advice->directory);
}

static void print_new(const struct advice *advice)
{
    const struct roster *roster = &advice->folders->roster;
    int width = 0;
    for (unsigned i = 0; i < roster->count; i++)
        if (roster->entries[i].is_new && (int)strlen(roster->entries[i].name) > width)
            width = (int)strlen(roster->entries[i].name);
    for (unsigned i = 0; i < roster->count; i++) {
        const struct roster_entry *entry = &roster->entries[i];
        if (!entry->is_new)
            continue;
        printf("  %s/%-*s  ", advice->directory, width, entry->name);
        if (entry->host[0])
            print_url(entry, ROSTER_HTTP);
        else if (entry->is_limited)
            printf("client certificate with the permissions of the token %s", entry->name);
        else
            printf("client certificate with all permissions on the etcd port");
        printf("\n");
    }
}

static void print_local_start(const struct advice *advice)
{
    const struct roster *roster = &advice->folders->roster;
    printf("\nStart each node on this machine, in a terminal of its own:\n");
    for (unsigned i = 0; i < roster->count; i++)
        if (roster->entries[i].host[0] && roster->entries[i].is_new)
            printf("  conure-launch --config %s/%s/conuredb.yaml\n", advice->directory,
                   roster->entries[i].name);
    if (roster_count_nodes(roster) == 1) /* a machine has only one service */
        printf("Or, with the package, start it as a service:\n"
               "  sudo cp -rT %s/%s /etc/conuredb && sudo chown -R conuredb: /etc/conuredb\n"
               "  sudo systemctl enable --now conuredb\n",
               advice->directory, first_node(advice, true)->name);
}

static void print_start(const struct advice *advice)
{
    const struct roster_entry *node = first_node(advice, false);
    if (!node)
        return;
    if (is_local(advice)) {
        print_local_start(advice);
        return;
    }
    printf("\nCopy each node's folder to its host, and start it there:\n  scp -r %s/%s",
           advice->directory, node->name);
    print_remote(node);
    printf("\n  conure-launch --config %s/conuredb.yaml\n"
           "Or, with the package, start it as a service:\n"
           "  sudo cp -rT %s /etc/conuredb && sudo chown -R conuredb: /etc/conuredb\n"
           "  sudo systemctl enable --now conuredb\n",
           node->name, node->name);
}

static void print_rights(const struct roster *roster)
{
    if (roster_needs_trust(roster))
        printf(
            "\nBecause of --client, every certificate of this CA has all permissions on the etcd\n"
            "port, even one that names a limited token (etcd_trust_client_ca). The only\n"
            "exceptions are those of --limited-client.\n");
    else if (roster->has_etcd && roster->has_mtls)
        printf(
            "\nOn the etcd port, a certificate has the permissions of the token that its common\n"
            "name names, unless a node has etcd_trust_client_ca: true. For yours, run:\n"
            "  conure-repl token create admin --all\n");
}

static void print_tokens(const struct roster *roster)
{
    const char *title =
        "\nA limited client is refused until it has a token.\n"
        "Create the token with your prefixes. The client does not need its secret:\n";
    for (unsigned i = 0; i < roster->count; i++) {
        const char *name = roster->entries[i].name;
        if (!roster->entries[i].is_new || !roster->entries[i].is_limited)
            continue;
        printf("%s  conure-repl token create %s --read %s/ --write %s/ > /dev/null\n", title, name,
               name, name);
        title = "";
    }
}

static void print_client(const struct advice *advice)
{
    const struct roster *roster = &advice->folders->roster;
    const char *separator = "=";
    bool has_new = false;
    for (unsigned i = 0; i < roster->count; i++)
        has_new |= roster->entries[i].is_new && !roster->entries[i].host[0] &&
                   !roster->entries[i].is_limited;
    if (roster->has_mtls && !advice->before->has_mtls)
        printf("\nAll clients need a certificate, also curl and browsers. Yours is "
               "%s/admin/client.pem.\n"
               "Give it only to administrators. To use it for the console, see\n"
               "deploy/docs/security.md#browser-certificates in the manual.\n",
               advice->directory);
    print_rights(roster);
    print_tokens(roster);
    if (!has_new)
        return;
    printf("\nGive kube-apiserver the files of a client's folder:\n"
           "  --etcd-cafile=ca.pem --etcd-certfile=client.pem --etcd-keyfile=client.key\n"
           "  --etcd-servers");
    if (!roster_count_nodes(roster))
        printf("=URL_OF_THE_LOAD_BALANCER");
    for (unsigned i = 0; i < roster->count; i++)
        if (roster->entries[i].host[0]) {
            printf("%s", separator);
            print_url(&roster->entries[i], ROSTER_ETCD);
            separator = ",";
        }
    printf("\n");
}

static void print_changes(const struct buffer *changes)
{
    static const char trust[] = "etcd_trust_client_ca: true";
    if (!changes->length)
        return;
    printf("\nThese files keep their other settings:\n%.*s", (int)changes->length,
           (const char *)changes->bytes);
    if (memmem(changes->bytes, changes->length, trust, strlen(trust)))
        printf("Warning: with that, every certificate except a limited one has all permissions on\n"
               "the etcd port, because --client needs it. If you had turned it off, do so again,\n"
               "and --remove those clients.\n");
}

/* The key remains after the last --client is removed. */
static void print_needless_trust(const struct advice *advice)
{
    static struct config config;
    const struct roster *roster = &advice->folders->roster;
    const char *title =
        "\nWarning: there is no --client, but these files give every certificate all permissions\n"
        "on the etcd port. Unless you want that, set etcd_trust_client_ca: false in them\n"
        "and on the hosts, and run conure-launch reload there:\n";
    if (roster_needs_trust(roster))
        return;
    for (unsigned i = 0; i < roster->count; i++) {
        char path[LIMIT_NODE_ID_BYTES_MAX + sizeof("/conuredb.yaml")];
        struct error ignored; /* only the folder admin has to exist */
        snprintf(path, sizeof(path), "%s/conuredb.yaml", roster->entries[i].name);
        memset(&config, 0, sizeof(config));
        (void)config_read_yaml(&config, path, &ignored);
        if (config.etcd_trust_client_ca) {
            printf("%s  %s/%s\n", title, advice->directory, path);
            title = "";
        }
    }
}

/* init leaves the configuration of the other nodes alone, because the operator may have edited it.
 * This prints the lines that it would now write differently. */
static void print_edits(const struct advice *advice)
{
    const struct roster *roster = &advice->folders->roster;
    const char *title = is_local(advice)
                            ? "\nSet these lines in conuredb.yaml of the other nodes, and run "
                              "conure-launch reload\nwith --config for each of these files:\n"
                            : "\nSet these lines in conuredb.yaml on the other hosts, and run "
                              "conure-launch reload there:\n";
    for (unsigned i = 0; i < roster->count; i++) {
        const struct roster_entry *node = &roster->entries[i];
        struct buffer before = {0}, now = {0};
        char *rest = NULL;
        if (!node->host[0] || node->is_new)
            continue;
        folders_format_config(advice->before, node, &before);
        folders_format_config(roster, node, &now);
        buffer_append(&now, "", 1);
        for (char *line = strtok_r((char *)now.bytes, "\n", &rest); line;
             line = strtok_r(NULL, "\n", &rest))
            if (!memmem(before.bytes, before.length, line, strlen(line))) {
                printf("%s  %s  # on %s\n", title, line, node->name);
                title = "";
            }
        buffer_free(&before);
        buffer_free(&now);
    }
}

static void print_copy(const struct advice *advice)
{
    const struct roster *roster = &advice->folders->roster;
    const struct roster_entry *node = first_node(advice, true);
    if (!node) {
        printf("\nGive new machines of the group the new %s/admin, and replace each machine.\n",
               advice->directory);
    } else if (is_local(advice)) {
        printf("\nNodes that run from their folders in %s use the new files without a restart.\n"
               "If a node runs as the service, copy its files, for example:\n"
               "  sudo install -o conuredb -m 600 %s/%s/tls/* /etc/conuredb/tls/\n",
               advice->directory, advice->directory, node->name);
    } else {
        printf("\nCopy the files in each node's tls to its host. No restart is needed:\n"
               "  scp %s/%s/tls/*",
               advice->directory, node->name);
        print_remote(node);
        printf("%s/tls/\nWith the package, continue there:\n"
               "  sudo install -o conuredb -m 600 %s/tls/* /etc/conuredb/tls/\n",
               node->name, node->name);
    }
    for (unsigned i = 0; i < roster->count; i++)
        if (!roster->entries[i].host[0])
            printf("Give the client %s the files in %s/%s.\n", roster->entries[i].name,
                   advice->directory, roster->entries[i].name);
}

void advice_created(const struct advice *advice)
{
    const char *directory = advice->directory;
    unsigned nodes = roster_count_nodes(&advice->folders->roster);
    printf("Created %s/admin%s\n", directory, nodes ? " and a folder for each node:" : ".");
    print_new(advice);
    print_start(advice);
    if (!nodes)
        printf("\nOn each machine, create the folder of its node from a copy of %s/admin:\n"
               "  conure-launch init %s --add NAME=HOST\n",
               directory, directory);
    if (advice->folders->roster.balancer.host[0])
        printf("\nThe nodes wait for a cluster. To create it, stop one node, run this there, and "
               "start it again:\n  conure-launch bootstrap --config FILE\n");
    printf("\nOnce all nodes run:\n"
           "  conure-repl --settings %s/admin/shell.yaml put greeting hello\n"
           "To omit the flag, set CONURE_SETTINGS to that file.\n",
           directory);
    print_client(advice);
    printf(
        "\nKeep %s/admin secret, and back it up: it has the CA's key and a token with all "
        "permissions.\n"
        "Do not import ca.pem into a browser: anyone with the key could then imitate any site.\n",
        directory);
    print_expiry(advice);
    if (nodes && nodes < 3)
        printf("A cluster needs three nodes to tolerate a failure.\n");
}

void advice_added(const struct advice *advice)
{
    printf("Wrote %s/admin and:\n", advice->directory);
    print_new(advice);
    print_start(advice);
    print_edits(advice);
    print_client(advice);
}

static void print_not_revoked(void)
{
    printf("\nThe former certificate stays valid. If it may be in the wrong hands, replace the CA "
           "(--new-ca),\nand for a node also the cluster key and the token.\n");
}

void advice_replaced(const struct advice *advice)
{
    advice_added(advice);
    printf("\nSettings that you have added only on the old host are missing: add them to the new "
           "folder.");
    if (roster_awaits_restore(&advice->folders->roster))
        printf(
            "\nAll nodes are replaced, so they have bootstrap: false. Before you start them, "
            "run\nconure-launch restore on one. For an empty cluster, run conure-launch bootstrap "
            "instead.");
    printf("\nStop the old node first, and start the new one without its data.");
    print_not_revoked();
}

void advice_removed(const struct advice *advice)
{
    printf("Wrote %s/admin.\n", advice->directory);
    if (roster_count_nodes(&advice->folders->roster) < roster_count_nodes(advice->before))
        printf("A node remains a member until you run: conure-repl remove NAME\n");
    if (advice->before->has_mtls)
        printf("A limited client keeps its permissions until you run: "
               "conure-repl token delete NAME\n");
    print_edits(advice);
    print_not_revoked();
}

void advice_renewed(const struct advice *advice)
{
    printf("Wrote new certificates for all nodes and clients.\n");
    print_copy(advice);
    printf("\n");
    if (advice->folders->authority.former_pem.length)
        printf("Once all use them, run: conure-launch init %s --drop-old-ca\n", advice->directory);
    print_expiry(advice);
}

void advice_new_ca(const struct advice *advice)
{
    printf("Wrote a new CA. Each ca.pem now has the new and the old one.\n");
    print_copy(advice);
    printf("Give all other clients %s/admin/ca.pem.\n\n"
           "Once all have it, run: conure-launch init %s --renew\n",
           advice->directory, advice->directory);
}

void advice_dropped_ca(const struct advice *advice)
{
    printf("Wrote each ca.pem without the old CA.\n");
    print_copy(advice);
    printf("Give all other clients %s/admin/ca.pem.\n", advice->directory);
}

/* Escapes the directory, so that the commands can be pasted into a shell. */
void advice_print(advice_fn *fn, struct advice advice)
{
    struct buffer escaped = {0};
    size_t length = strlen(advice.directory);
    while (length > 1 && advice.directory[length - 1] == '/')
        length--;
    for (size_t i = 0; i < length; i++) {
        unsigned char byte = (unsigned char)advice.directory[i];
        bool is_plain = isalnum(byte) || byte > 127 || strchr("/._-+,@", byte);
        buffer_printf(&escaped, "%s%c", is_plain ? "" : "\\", byte);
    }
    buffer_append(&escaped, "", 1);
    advice.directory = (const char *)escaped.bytes;
    fn(&advice);
    print_changes(&advice.folders->changes);
    if (advice.folders->batch.old[0])
        printf("The previous files are in %s/%s.\n", advice.directory, advice.folders->batch.old);
    print_needless_trust(&advice);
    buffer_free(&escaped);
}
