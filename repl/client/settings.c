#include "repl/client/settings.h"

#include "common/config/environment.h"
#include "common/config/value.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_NAME "shell.yaml"

enum { CACERT, CERT, KEY, TOKEN_FILE, PATHS };

static const struct config_key keys[] = {
    [CACERT] = {"cacert", .kind = KIND_FILE},
    [CERT] = {"cert", .kind = KIND_FILE},
    [KEY] = {"key", .kind = KIND_FILE},
    [TOKEN_FILE] = {"token_file", .kind = KIND_FILE},
    {"server", .kind = KIND_URLS},
    {NULL},
};

struct settings {
    char file[PATH_MAX];
    struct url_servers servers;
    char paths[PATHS][PATH_MAX];
};

/* The file may be a symlink. A relative path then refers to the directory of its target. */
static int take(void *context, const struct config_key *key, const char *text, struct error *error)
{
    struct settings *settings = context;
    char real[PATH_MAX];
    const char *base = "", *home = getenv("HOME");
    if (key->kind == KIND_URLS)
        return text ? url_add_servers(&settings->servers, text, error) : 0;
    if (!text[0])
        return error_set(error, -EINVAL, "use the path of a file");
    if (home && !strncmp(text, "~/", 2))
        base = home, text += 2;
    else if (text[0] != '/')
        base = realpath(settings->file, real) ? dirname(real) : ".";
    if (snprintf(settings->paths[key - keys], PATH_MAX, "%s%s%s", base, base[0] ? "/" : "", text) >=
        PATH_MAX)
        return error_set(error, -EINVAL, "the path is too long");
    return 0;
}

/* Only the default file may be missing. */
static bool find_file(const char *named, char into[PATH_MAX])
{
    const char *config_home = getenv("XDG_CONFIG_HOME"), *home = getenv("HOME");
    struct stat status;
    if (named) {
        bool is_directory = !stat(named, &status) && S_ISDIR(status.st_mode);
        snprintf(into, PATH_MAX, "%s%s", named, is_directory ? "/" FILE_NAME : "");
        return true;
    }
    if (config_home && config_home[0] == '/')
        snprintf(into, PATH_MAX, "%s/conure/" FILE_NAME, config_home);
    else if (home && home[0] == '/')
        snprintf(into, PATH_MAX, "%s/.config/conure/" FILE_NAME, home);
    return into[0] && !lstat(into, &status);
}

static int use_path(const struct settings *settings, unsigned key, const char **ret_path,
                    struct error *error)
{
    const char *path = settings->paths[key];
    if (*ret_path || !path[0])
        return 0;
    if (access(path, R_OK) < 0)
        return error_set_errno(error, -errno, "%s: %s: cannot read %s", settings->file,
                               keys[key].name, path);
    *ret_path = path;
    return 0;
}

static int use_credentials(const struct settings *settings, struct options *options,
                           struct error *error)
{
    struct error reason = {""};
    const char *token_file = settings->paths[TOKEN_FILE];
    bool has_certificate = options->tls.certificate;
    int code = use_path(settings, CACERT, &options->tls.authorities, error);
    if (!code && !has_certificate)
        code = use_path(settings, CERT, &options->tls.certificate, error);
    if (!code && !has_certificate)
        code = use_path(settings, KEY, &options->tls.key, error);
    if (code || options->token[0] || !token_file[0])
        return code;
    if (options_read_token(options, token_file, &reason))
        return error_set(error, -EINVAL, "%s: token_file %s: %s", settings->file, token_file,
                         reason.text);
    options->token_servers = &settings->servers;
    return 0;
}

/* The clients for Python and TypeScript read the same two variables. *ret_name is the one in use. */
static int read_variables(struct options *options, const char **ret_name, struct error *error)
{
    const char *plural = getenv("CONURE_SERVERS"), *singular = environment_get("server");
    struct url_servers other = {};
    struct error reason = {""};
    if (!plural && !singular)
        return 0;
    *ret_name = plural ? "CONURE_SERVERS" : "CONURE_SERVER";
    if (url_parse_servers(plural ? plural : singular, &options->servers, &reason))
        return error_set(error, -EINVAL, "%s: %s", *ret_name, reason.text);
    if (plural && singular && url_parse_servers(singular, &other, &reason))
        return error_set(error, -EINVAL, "CONURE_SERVER: %s", reason.text);
    if (options_want_tls(options)) {
        url_prefer_https(&options->servers);
        url_prefer_https(&other);
    }
    if (!url_servers_contain(&options->servers, &other))
        return error_set(error, -EINVAL,
                         "CONURE_SERVER names a server that is not in CONURE_SERVERS: unset one of "
                         "them, or use --server");
    options->has_servers = true;
    return 0;
}

/* An address without a scheme also stands for the file's URL with https. */
static bool choose_servers(struct settings *settings, struct options *options)
{
    if (options_want_tls(options) || settings->paths[TOKEN_FILE][0] || settings->paths[CACERT][0])
        url_prefer_https(&settings->servers);
    struct url_servers with_https = options->servers;
    url_prefer_https(&with_https);
    if (!options->has_servers)
        options->servers = settings->servers;
    else if (url_servers_contain(&settings->servers, &with_https))
        options->servers = with_https;
    return url_servers_contain(&settings->servers, &options->servers);
}

/* The admin socket needs no settings, and must work when they are broken. */
int settings_apply(struct options *options, struct error *error)
{
    static struct settings settings; /* the options point into it */
    const struct config_reader reader = {keys, take, &settings, .has_single_items = true};
    const char *variable = nullptr;
    memset(&settings, 0, sizeof(settings));
    if (options->servers.socket[0])
        return 0;
    int code = options->has_servers ? 0 : read_variables(options, &variable, error);
    if (code || !find_file(options->settings, settings.file))
        return code;
    code = config_read_file(&reader, settings.file, error);
    if (code)
        return code;
    if (!settings.servers.count)
        return error_set(error, -EINVAL, "%s: the key server is missing", settings.file);
    if (choose_servers(&settings, options))
        return use_credentials(&settings, options, error);
    if (variable && options_contain(options->given, "--settings"))
        return error_set(error, -EINVAL, "%s names a server that is not in %s: unset it", variable,
                         settings.file);
    return 0;
}
