#include "deploy/admin/node/files.h"

#include "common/clock.h"
#include "common/config/cluster_key.h"
#include "common/config/secret.h"
#include "common/config/token_text.h"
#include "deploy/admin/base/findings.h"
#include "deploy/admin/base/user.h"
#include "httpd/http/certificate.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define RENEW                                                                                      \
    THEN "If init has created it: conure-launch init DIR --renew, and copy the node's tls/."

struct named_file {
    const char *key, *path, *section;
    enum { PUBLIC, GROUP_SECRET, SECRET } secrecy;
    const char *creator; /* the command of conure-launch that creates one; NULL: there is none */
};

static void report_missing(const struct named_file *file)
{
    if (file->creator)
        finding_problem(file->section,
                        "%s %s does not exist" THEN "Copy it from another node. Only for the first "
                        "node of a new cluster, create it." RUN "conure-launch %s %s",
                        file->key, file->path, file->creator, finding_word(file->path));
    else
        finding_problem(file->section,
                        "%s %s does not exist" THEN "Copy it there, or correct the path. For a new "
                        "cluster, conure-launch init creates all certificates.",
                        file->key, file->path);
}

/* Names the outermost directory that is in the way. Returns false if there is none. */
static bool report_directory(const struct named_file *file)
{
    char path[LIMIT_PATH_BYTES_MAX];
    for (const char *end = file->path; (end = strchr(end + 1, '/'));) {
        snprintf(path, sizeof(path), "%.*s", (int)(end - file->path), file->path);
        if (access(path, X_OK) == 0)
            continue;
        finding_problem(file->section,
                        "%s %s: the user %s cannot enter %s" THEN
                        "Move the file, or open the directory." RUN_AS_ROOT "chmod a+x %s",
                        file->key, file->path, user_name(geteuid()), path, finding_word(path));
        return true;
    }
    return false;
}

static void report_rights(const struct named_file *file, uid_t owner, const char *flaw)
{
    const char *word = finding_word(file->path), *mode = file->secrecy == PUBLIC ? "644" : "600";
    if (owner == geteuid())
        finding_problem(file->section, "%s %s: %s" RUN "chmod %s %s", file->key, file->path, flaw,
                        mode, word);
    else
        finding_problem(file->section,
                        "%s %s: %s" THEN
                        "If another program uses it, give the node a copy instead." RUN_AS_ROOT
                        "chown %s %s && chmod %s %s",
                        file->key, file->path, flaw, user_name(geteuid()), word, mode, word);
}

/* Returns false after a problem that concerns the file, and not its content. */
static bool is_accessible(const struct named_file *file)
{
    struct stat status;
    if (!file->path[0])
        return true;
    int code = stat(file->path, &status) < 0 ? errno : 0;
    if (code == ENOENT)
        report_missing(file);
    else if (code || !S_ISREG(status.st_mode))
        return code != EACCES || !report_directory(file);
    else if (access(file->path, R_OK) < 0)
        report_rights(file, status.st_uid, "the user of the node cannot read it");
    else if (file->secrecy != PUBLIC &&
             secret_check(file->key, file->path, &status, file->secrecy == GROUP_SECRET, NULL))
        report_rights(file, status.st_uid, "other users may access it");
    else
        return true;
    return false;
}

void files_check_configuration(const struct config *config)
{
    const struct named_file file = {"--config", config->file, "configuration.md", PUBLIC};
    user_become_node();
    if (!file.path[0])
        finding_ok("there is no file");
    else if (is_accessible(&file))
        finding_ok("the node can read %s", file.path);
    user_return();
}

static void check_cluster_key(const struct config *config)
{
    const struct named_file file = {"cluster_key_file", config->cluster_key_file,
                                    "security.md#peer-encryption", SECRET, "new-key"};
    struct cluster_keys keys;
    struct error error = {""};
    if (!is_accessible(&file))
        return;
    if (!file.path[0]) {
        finding_ok(config->insecure ? "there is none, and insecure is true"
                                    : "there is none; only this machine can connect");
    } else if (cluster_keys_open(&keys, file.path, &error)) {
        finding_problem(file.section, "%s", error.text);
    } else {
        finding_ok("%s has %u key%s", file.path, keys.count, keys.count == 1 ? "" : "s");
        cluster_keys_close(&keys);
    }
}

void files_check_keys(const struct config *config)
{
    const struct named_file token = {"initial_token_file", config->initial_token_file,
                                     "security.md#initial-token", SECRET, "new-token"};
    struct error error = {""};
    user_become_node();
    if (is_accessible(&token) && token_text_check(token.path, &error))
        finding_problem(token.section, "%s", error.text);
    check_cluster_key(config);
    user_return();
}

static void check_content(const struct config *config, const char *section)
{
    struct error error = {""};
    if (!config->tls_cert[0])
        finding_ok("not used; clients use http");
    else if (certificate_open(config, &error))
        finding_problem(section, "%s", error.text);
    else if (certificate_expires_s() < (int64_t)(clock_wall_ms() / 1000))
        finding_problem(section,
                        "%s has expired: replace it, or correct the clock of this machine" RENEW,
                        certificate_expiring());
    else if (certificate_days_left() >= 0)
        finding_problem(section, "%s expires in %d days: replace it" RENEW, certificate_expiring(),
                        certificate_days_left());
    else
        finding_ok("%s is valid", config->tls_cert);
}

void files_check_certificate(const struct config *config)
{
    static const char section[] = "tls.md";
    const struct named_file files[] = {
        {"tls_cert", config->tls_cert, section, PUBLIC},
        {"tls_key", config->tls_key, section, GROUP_SECRET},
        {"tls_client_ca", config->tls_client_ca, section, PUBLIC},
        {"tls_ca", config->tls_ca, section, PUBLIC},
    };
    bool has_all = true;
    user_become_node();
    for (size_t i = 0; i < sizeof(files) / sizeof(*files); i++)
        has_all = is_accessible(&files[i]) && has_all;
    if (has_all)
        check_content(config, section);
    user_return();
}

/* The others redirect clients to the advertised address. A node that is alone may be known by any name. */
void files_check_identity(const struct config *config)
{
    const char *host = config->http_advertise_address.host;
    if (!certificate_is_used() || !config->seeds_count)
        finding_ok("%s, at %s", config->node_id, host);
    else if (certificate_is_valid_for(host))
        finding_ok("%s, at %s, which its certificate names", config->node_id, host);
    else
        finding_problem("tls.md",
                        "the certificate %s does not name %s, so clients and other nodes refuse "
                        "it at that address" THEN "If it is that of another node, copy the right "
                        "one. Otherwise issue one for this address, or correct "
                        "http_advertise_addr.",
                        config->tls_cert, host);
}
