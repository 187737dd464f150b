#include "deploy/admin/migration/from_etcd/from_etcd.h"

#include "common/config/usage.h"
#include "common/text.h"
#include "deploy/admin/migration/from_etcd/convert.h"
#include "deploy/admin/migration/from_etcd/files.h"
#include "deploy/admin/migration/from_etcd/membership.h"
#include "deploy/admin/migration/from_etcd/running.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static const char usage[] =
    "usage: conure-launch from-etcd [--pid PID | FILE...] [FLAG...] > conuredb.yaml\n"
    "Prints the configuration of the node that replaces one etcd member, and lists what remains "
    "to do. By default, it reads the etcd that runs on this machine, and asks it for the members "
    "of its cluster.\n\n"
    "FILE is etcd's configuration file, its pod manifest, its systemd unit or a file of ETCD_* "
    "variables. A FLAG of etcd overrides the process and the files. Without --pid or a file, the "
    "command converts only these flags and the ETCD_* variables of the environment, if there are "
    "any.\n\n"
    "flags:\n"
    "  --pid PID               \tthe process of etcd, if there are several\n"
    "  --endpoints URLS        \twhere etcd responds (default: its client URLs)\n"
    "  --cacert FILE           \tetcd's CA (default: ETCDCTL_CACERT, or the member's file)\n"
    "  --cert FILE             \ta client certificate (default: ETCDCTL_CERT, or the member's "
    "file)\n"
    "  --key FILE              \tits private key (default: ETCDCTL_KEY, or the member's file)\n"
    "  --user NAME[:PASSWORD]  \ta user, if etcd requires one (default: ETCDCTL_USER)\n";

/* With a configuration file, etcd ignores everything else. */
static int follow_config_file(struct settings *settings, struct error *error)
{
    const char *path = settings_get(settings, "config-file");
    return path ? files_read_configuration(settings, path, error) : 0;
}

static int read_running(struct conversion *conversion, struct settings *flags)
{
    struct error *error = &conversion->error;
    struct etcd_credentials credentials = {.cacert = settings_get(flags, "cacert"),
                                           .cert = settings_get(flags, "cert"),
                                           .key = settings_get(flags, "key"),
                                           .user = settings_get(flags, "user")};
    const char *text = settings_has(flags, "pid") ? settings_take(flags, "pid", "") : NULL;
    uint64_t number = 0;
    if (text && (!text_read_number(text, strlen(text), &number) || number > INT_MAX))
        return error_set(error, -EINVAL, "--pid: invalid value \"%s\": use the id of one process",
                         text);
    int pid = (int)number, code = text ? 0 : running_find(&pid, error);
    conversion->is_running = true;
    settings_free(conversion->settings);
    if (!code)
        code = running_read(pid, conversion->settings, error);
    if (!code)
        code = membership_read(conversion, pid, settings_get(flags, "endpoints"), &credentials);
    if (!code)
        running_resolve_paths(pid, conversion->settings);
    etcd_credentials_free(&credentials);
    return code;
}

/* Marks the flags that are not etcd's as taken. Returns the name of one, or NULL. */
static const char *take_own_flags(struct settings *flags)
{
    static const char *const names[] = {"user", "key", "cert", "cacert", "endpoints", "pid"};
    const char *found = NULL;
    for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++)
        if (settings_has(flags, names[i])) {
            (void)settings_take(flags, names[i], NULL);
            found = names[i];
        }
    return found;
}

static int read_all(struct conversion *conversion, struct settings *flags, char **words,
                    size_t count)
{
    struct settings *settings = conversion->settings;
    struct error *error = &conversion->error;
    size_t files = 0;
    while (files < count && words[files][0] != '-')
        files++;
    int code = settings_add_flags(flags, words + files, count - files, error);
    const char *own = take_own_flags(flags), *config_file = settings_get(flags, "config-file");
    if (!code && own && (files || config_file))
        return error_set(error, -EINVAL, "--%s is for a running member: pass no file with it", own);
    if (!code && config_file)
        return files_read_configuration(settings, config_file, error);
    if (!code && !own)
        code = files_read(settings, words, files, error);
    if (code)
        return code;
    if (files && !settings_are_of_etcd(settings) && !settings_are_of_etcd(flags))
        return error_set(error, -EINVAL, "%s: found no setting of etcd: " SETTINGS_OTHER_WAY,
                         words[0]);
    code = own || (!count && !settings_are_of_etcd(settings)) ? read_running(conversion, flags)
                                                              : follow_config_file(settings, error);
    for (size_t i = 0; i < flags->count; i++)
        if (!flags->list[i].is_taken)
            settings_set(settings, flags->list[i].name, flags->list[i].value);
    return code;
}

static void print_section(FILE *stream, const char *title, const struct buffer *lines)
{
    if (lines->length)
        fprintf(stream, "%s%.*s", title, (int)lines->length, (const char *)lines->bytes);
}

static void print(struct conversion *conversion)
{
    print_section(stdout, "", &conversion->yaml);
    print_section(stdout, "\n# Not needed:\n", &conversion->dropped);
    print_section(stdout, "\n# To do:\n", &conversion->settings->to_do);
    if (fflush(stdout) || ferror(stdout))
        (void)error_set_errno(&conversion->error, -errno, "cannot write the configuration");
    else if (!isatty(STDOUT_FILENO))
        print_section(stderr, "# To do:\n", &conversion->settings->to_do);
}

int from_etcd_run(const struct config *config, int words_count, char **words)
{
    struct settings settings = {0}, flags = {0};
    struct conversion conversion = {.settings = &settings};
    (void)config;
    for (int i = 1; i < words_count; i++)
        if (!strcmp(words[i], "--help") || !strcmp(words[i], "-h"))
            return usage_print(usage);
    if (!read_all(&conversion, &flags, words + 1, (size_t)words_count - 1))
        convert_all(&conversion);
    if (!conversion.error.text[0])
        print(&conversion);
    if (conversion.error.text[0])
        fprintf(stderr, "conure-launch: %s\n", conversion.error.text);
    settings_free(&settings);
    settings_free(&flags);
    buffer_free(&conversion.yaml);
    buffer_free(&conversion.client_urls);
    buffer_free(&conversion.dropped);
    return conversion.error.text[0] ? EXIT_CODE_USAGE : EXIT_CODE_OK;
}
