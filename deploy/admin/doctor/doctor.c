#include "deploy/admin/doctor/doctor.h"

#include "common/buffer.h"
#include "common/datadir.h"
#include "deploy/admin/base/findings.h"
#include "deploy/admin/base/user.h"

#include <curl/curl.h>
#include <dirent.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

const struct config_program doctor_program = {
    .name = "conure-launch doctor",
    .purpose = "Checks the configuration, this machine, the node and the other members, and says "
               "how to solve each\nproblem. Exits with 1 if there is one.",
    .has_late_flags = true,
    .finds_node = true,
};

static void print(const struct doctor *doctor, char mark, const char *format, va_list arguments)
{
    printf("[%c] %-12s ", mark, doctor->check_name);
    (void)vprintf(format, arguments);
}

const char *finding_word(const char *text)
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-:";
    static struct buffer word;
    if (!text[strspn(text, plain)])
        return text;
    word.length = 0;
    buffer_append(&word, "'", 1);
    for (; *text; text++)
        buffer_append(&word, *text == '\'' ? "'\\''" : text, *text == '\'' ? 4 : 1);
    buffer_append(&word, "'", sizeof("'"));
    return (const char *)word.bytes;
}

void finding_ok(const struct doctor *doctor, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    print(doctor, '+', format, arguments);
    va_end(arguments);
    printf("\n");
}

void finding_problem(struct doctor *doctor, const char *section, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    print(doctor, '-', format, arguments);
    va_end(arguments);
    printf(THEN "See deploy/docs/%s in the manual.\n", section);
    doctor->problems++;
}

/* Whether the working directory contains files, but none of a node. */
static bool is_foreign(void)
{
    static const char *const own[] = {DATADIR_RUN_PATH,  DATADIR_STORE_PATH,     DATADIR_RAFT_PATH,
                                      DATADIR_TREE_NAME, DATADIR_RESTORING_PATH, "lost+found"};
    const struct dirent *entry;
    bool has_own = false, has_other = false;
    DIR *directory = opendir(".");
    while (directory && (entry = readdir(directory))) {
        bool is_own = false;
        for (size_t i = 0; i < sizeof(own) / sizeof(*own); i++)
            is_own = is_own || !strcmp(entry->d_name, own[i]);
        has_own = has_own || is_own;
        has_other = has_other || (!is_own && entry->d_name[0] != '.');
    }
    if (directory)
        (void)closedir(directory);
    return has_other && !has_own;
}

/* Changes into the directory in which the data directory will be created. */
static int enter_parent(const char *data_dir, struct error *error)
{
    char path[LIMIT_PATH_BYTES_MAX];
    snprintf(path, sizeof(path), "%s", data_dir);
    while (chdir(path) < 0) {
        char *end = strrchr(path, '/');
        if (errno != ENOENT)
            return error_set_errno(error, -errno, "cannot use data directory %s", data_dir);
        if (!end)
            return 0; /* the working directory */
        end[end == path] = '\0';
    }
    return 0;
}

/* A node creates its directory, but if --data-dir is the only setting, it is more likely mistyped than new. */
static int enter(struct doctor *doctor, struct error *error)
{
    const struct config *config = doctor->config;
    int code = datadir_visit(config->data_dir, error);
    doctor->has_directory = !code;
    doctor->is_new =
        code || (access(DATADIR_RUN_PATH, F_OK) < 0 && access(DATADIR_STORE_PATH, F_OK) < 0);
    doctor->is_running = !doctor->is_new && datadir_lock_owner("launch");
    if (code == -ENOENT && config->naming == NAMED_BY_FLAG && settings_are_defaults(config))
        return error_set(
            error, code,
            "cannot use data directory %s: %s. To check a node before its first start, "
            "give this command all of its flags",
            config->data_dir, strerror(ENOENT));
    if (code == -ENOENT)
        return enter_parent(config->data_dir, error);
    if (!code && is_foreign())
        return error_set(error, -EINVAL,
                         "%s is not the data directory of a node: it has other files",
                         config->data_dir);
    return code;
}

int doctor_run(const struct config *config, int words_count, char **words)
{
    static const struct {
        const char *name;
        void (*run)(struct doctor *doctor);
    } checks[] = {
        {"settings", check_settings}, {"data_dir", check_directory},
        {"store", check_store},       {"disk", check_disk},
        {"ports", check_ports},       {"memory", check_machine},
        {"key", check_keys},          {"certificate", check_certificate},
        {"names", check_names},       {"node", check_node},
        {"clients", check_clients},   {"members", check_members},
    };
    struct doctor doctor = {.config = config};
    struct error error = {""};
    (void)words_count, (void)words;
    (void)curl_global_init(CURL_GLOBAL_DEFAULT);
    if (enter(&doctor, &error)) {
        fprintf(stderr, "%s: %s\n", doctor_program.name, error.text);
        return EXIT_CODE_FAILURE;
    }
    user_find(&doctor);
    for (size_t i = 0; i < sizeof(checks) / sizeof(*checks); i++) {
        doctor.check_name = checks[i].name;
        checks[i].run(&doctor);
        (void)fflush(stdout);
    }
    return doctor.problems ? EXIT_CODE_FAILURE : EXIT_CODE_OK;
}
