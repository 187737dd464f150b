#include "deploy/admin/node/files.h"

#include "common/clock.h"
#include "common/config/cluster_key.h"
#include "common/config/places.h"
#include "common/config/secret.h"
#include "common/config/token_text.h"
#include "deploy/admin/base/findings.h"
#include "deploy/admin/base/user.h"
#include "httpd/http/certificate.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define RENEW                                                                                      \
    THEN "If init has created it: conure-launch init DIR --renew, and copy the node's tls/."
#define COPY THEN "Another program may need it as it is. Give the node a copy, and use that path."

struct named_file {
    const char *key, *path, *section;
    enum { PUBLIC, GROUP_SECRET, SECRET, DIRECTORY } secrecy;
    const char *creator; /* the command of conure-launch that creates one; NULL: there is none */
};

/* A node with seeds needs the same secret as they have, so it gets no command to copy blindly. */
static void report_missing(const struct config *config, const struct named_file *file)
{
    if (file->creator)
        finding_problem(file->section,
                        "%s %s does not exist" THEN "Copy it from another node. Only for the first "
                        "node of a new cluster, create it%sconure-launch %s %s",
                        file->key, file->path, config->seeds_count ? " with " : "." RUN,
                        file->creator, finding_word(file->path));
    else
        finding_problem(file->section,
                        "%s %s does not exist" THEN "Copy it there, or correct the path. For a new "
                        "cluster, conure-launch init creates all certificates.",
                        file->key, file->path);
}

/* Whether only the node needs it: it is in the folder of the service, or in one that init has written. */
static bool is_own(const struct config *config, const char *path)
{
    char real[PATH_MAX];
    const char *name = strrchr(config->file, '/');
    size_t length = name ? (size_t)(name - config->file) : 0;
    if (!name || !realpath(path, real) || strncmp(real, config->file, length) != 0)
        return false;
    if (places_is_of_service(config->file))
        return !real[length] || real[length] == '/';
    return strstr(config->cluster_key_file, "/secrets/cluster.key") &&
           !fnmatch("/@(secrets|tls)?(/*)", real + length, FNM_EXTMATCH);
}

/* Whether it serves another user or group, as etcd's key does. A chown would break that program. */
static bool is_shared(const struct config *config, const char *path, const struct stat *status)
{
    bool has_group = status->st_gid && status->st_gid != getegid() && (status->st_mode & S_IRWXG);
    return status->st_uid != geteuid() && (status->st_uid || has_group) && !is_own(config, path);
}

/* Names the outermost directory that is in the way. Returns false if there is none. */
static bool report_directory(const struct config *config, const struct named_file *file)
{
    char path[PATH_MAX];
    struct stat status;
    for (const char *end = file->path; (end = strchr(end + 1, '/'));) {
        snprintf(path, sizeof(path), "%.*s", (int)(end + 1 - file->path), file->path);
        if (access(path, X_OK) == 0 || stat(path, &status) < 0)
            continue;
        char advice[128] = THEN "Move it, or open the directory." RUN_AS_ROOT "chmod a+x ";
        const char *user = user_name(geteuid()), *word = finding_word(path);
        if (status.st_uid == geteuid())
            snprintf(advice, sizeof(advice), RUN "chmod u+rx ");
        else if (is_own(config, path))
            snprintf(advice, sizeof(advice), RUN_AS_ROOT "chown -R %s ", user);
        bool needs_copy = file->secrecy != DIRECTORY && is_shared(config, path, &status);
        finding_problem(file->section, "%s %s: the user %s cannot enter %s%s%s", file->key,
                        file->path, user, path, needs_copy ? COPY : advice, needs_copy ? "" : word);
        return true;
    }
    return false;
}

static void report_rights(const struct config *config, const struct named_file *file,
                          const struct stat *status, const char *flaw)
{
    const char *word = finding_word(file->path), *mode = file->secrecy == PUBLIC ? "u+r" : "600";
    if (status->st_uid == geteuid())
        finding_problem(file->section, "%s %s: %s" RUN "chmod %s %s", file->key, file->path, flaw,
                        mode, word);
    else if (is_shared(config, file->path, status))
        finding_problem(file->section, "%s %s: %s" COPY, file->key, file->path, flaw);
    else
        finding_problem(file->section,
                        "%s %s: %s" THEN
                        "If another program uses it, give the node a copy instead." RUN_AS_ROOT
                        "chown %s %s && chmod %s %s",
                        file->key, file->path, flaw, user_name(geteuid()), word, mode, word);
}

/* Returns false after a problem that concerns the file, and not its content. */
static bool is_accessible(const struct config *config, const struct named_file *file)
{
    struct stat status;
    if (!file->path[0])
        return true;
    int code = stat(file->path, &status) < 0 ? errno : 0;
    if (code == ENOENT)
        report_missing(config, file);
    else if (code || !S_ISREG(status.st_mode))
        return code != EACCES || !report_directory(config, file);
    else if (access(file->path, R_OK) < 0)
        report_rights(config, file, &status, "the user of the node cannot read it");
    else if (file->secrecy != PUBLIC &&
             secret_check(file->key, file->path, &status, file->secrecy == GROUP_SECRET, NULL))
        report_rights(config, file, &status, "other users may access it");
    else
        return true;
    return false;
}

void files_check_data_path(const struct config *config)
{
    const struct named_file data = {"data_dir", config->data_dir, "install.md", DIRECTORY};
    user_become_node();
    if (data.path[0] == '/')
        (void)report_directory(config, &data);
    user_return();
}

void files_check_configuration(const struct config *config)
{
    const struct named_file file = {"--config", config->file, "configuration.md", PUBLIC};
    user_become_node();
    if (!file.path[0])
        finding_ok("there is no file");
    else if (is_accessible(config, &file))
        finding_ok("the node can read %s", file.path);
    user_return();
}

static void check_cluster_key(const struct config *config)
{
    const struct named_file file = {"cluster_key_file", config->cluster_key_file,
                                    "security.md#peer-encryption", SECRET, "new-key"};
    struct cluster_keys keys;
    struct error error = {""};
    if (!is_accessible(config, &file))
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
    if (is_accessible(config, &token) && token_text_check(token.path, &error))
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
    static const char section[] = "security.md#tls";
    const struct named_file files[] = {
        {"tls_cert", config->tls_cert, section, PUBLIC},
        {"tls_key", config->tls_key, section, GROUP_SECRET},
        {"tls_client_ca", config->tls_client_ca, section, PUBLIC},
        {"tls_ca", config->tls_ca, section, PUBLIC},
    };
    bool has_all = true;
    user_become_node();
    for (size_t i = 0; i < sizeof(files) / sizeof(*files); i++)
        has_all = is_accessible(config, &files[i]) && has_all;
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
        finding_problem("security.md#tls",
                        "the certificate %s does not name %s, so clients and other nodes refuse "
                        "it at that address" THEN "If it is that of another node, copy the right "
                        "one. Otherwise issue one for this address, or correct "
                        "http_advertise_addr.",
                        config->tls_cert, host);
}
