#include "deploy/admin/from_etcd/from_etcd.h"

#include "deploy/admin/from_etcd/convert.h"
#include "deploy/admin/from_etcd/files.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static const char usage[] =
    "usage: conure-launch from-etcd [FILE...] [FLAG...] > conuredb.yaml\n\n"
    "Prints the configuration that replaces one etcd member, and lists what has no equivalent.\n"
    "FILE is etcd's configuration file, its pod manifest, its systemd unit or a file of ETCD_*\n"
    "variables. Without a file, the variables come from the environment. etcd's flags override "
    "both.\n";

static int read_file(struct settings *settings, const char *path, struct error *error)
{
    struct error reason = {""};
    int code = files_read(settings, path, &reason);
    return code ? error_set(error, code, "%s: %s", path, reason.text) : 0;
}

/* With a configuration file, etcd ignores everything else. */
static int follow_config_file(struct settings *settings, struct error *error)
{
    const char *path = settings_take(settings, "config-file", NULL);
    struct settings of_file = {0};
    if (!path)
        return 0;
    int code = read_file(&of_file, path, error);
    settings_free(settings);
    *settings = of_file;
    return code;
}

static int read_all(struct settings *settings, char **words, size_t count, struct error *error)
{
    size_t files = 0;
    int code = 0;
    while (!code && files < count && words[files][0] != '-')
        code = read_file(settings, words[files++], error);
    for (char **variable = environ; !files && *variable; variable++)
        settings_add_variable(settings, *variable);
    if (!code)
        code = settings_add_flags(settings, words + files, count - files, error);
    if (!code && !settings->count)
        return error_set(error, -EINVAL,
                         "found no setting of etcd; see conure-launch from-etcd --help");
    return code ? code : follow_config_file(settings, error);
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
    print_section(stdout, "\n# To do:\n", &conversion->to_do);
    if (fflush(stdout) || ferror(stdout))
        (void)error_set_errno(&conversion->error, -errno, "cannot write the configuration");
    else if (!isatty(STDOUT_FILENO))
        print_section(stderr, "# To do:\n", &conversion->to_do);
}

int from_etcd_run(const struct config *config, int words_count, char **words)
{
    struct settings settings = {0};
    struct conversion conversion = {.settings = &settings};
    (void)config;
    for (int i = 1; i < words_count; i++)
        if (!strcmp(words[i], "--help") || !strcmp(words[i], "-h"))
            return fputs(usage, stdout) < 0 ? EXIT_CODE_FAILURE : EXIT_CODE_OK;
    if (!read_all(&settings, words + 1, (size_t)words_count - 1, &conversion.error))
        convert_all(&conversion);
    if (!conversion.error.text[0])
        print(&conversion);
    if (conversion.error.text[0])
        fprintf(stderr, "conure-launch: %s\n", conversion.error.text);
    settings_free(&settings);
    buffer_free(&conversion.yaml);
    buffer_free(&conversion.to_do);
    buffer_free(&conversion.dropped);
    return conversion.error.text[0] ? EXIT_CODE_USAGE : EXIT_CODE_OK;
}
