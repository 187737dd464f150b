#include "storaged/new_cluster.h"

#include "common/clock.h"
#include "common/config/moment.h"
#include "common/datadir.h"
#include "common/progress.h"
#include "proto/contracts/differs_file.h"
#include "storaged/archive/tool.h"
#include "storaged/offline/follow.h"
#include "storaged/offline/later_entries.h"
#include "storaged/offline/replay.h"
#include "storaged/offline/restore.h"
#include "storaged/offline/tools.h"
#include "storaged/salvage/salvage.h"
#include "storaged/store/store.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LINE_BYTES 160u
/* A new cluster keeps a time that is so far ahead: the clock of a new machine may be in the wrong time
 * zone, and the error ends by itself. */
#define AHEAD_MS_MAX ((uint64_t)24 * 3600 * 1000)

static int fail(const char *what, int code, const struct error *error)
{
    fprintf(stderr, "conure-storaged: %s%s%s\n", what, what[0] ? ": " : "", error->text);
    return code < 0 ? error_exit_code(code) : EXIT_CODE_FAILURE;
}

static int enter(const struct config *config, struct error *error)
{
    int lock_fd; /* closed when the process ends */
    int code = datadir_enter(config->data_dir, error);
    if (!code)
        code = datadir_lock("storaged", LIMIT_LOCK_WAIT_MS, &lock_fd, error);
    if (!code)
        code = datadir_make(DATADIR_STORE_PATH, error);
    return code ? code
                : datadir_lock_directory(".", "storaged", LIMIT_LOCK_WAIT_MS, &lock_fd, error);
}

/* ---- creating the store ---- */

static bool is_directory(const char *path)
{
    struct stat status;
    return stat(path, &status) == 0 && S_ISDIR(status.st_mode);
}

/* The notes are for the operator, and the line is for conure-launch. */
static void describe(const struct restored *restored, char line[LINE_BYTES])
{
    char time[MOMENT_BYTES];
    progress_end();
    fprintf(stderr, "%s", restored->notes);
    moment_format(restored->time_ms, time);
    int length = snprintf(line, LINE_BYTES, "index=%llu term=%llu keys=%llu",
                          (unsigned long long)restored->index, (unsigned long long)restored->term,
                          (unsigned long long)restored->keys);
    if (restored->time_ms)
        snprintf(line + length, LINE_BYTES - (size_t)length, " time=%s", time);
    else if (restored->longest_key_bytes)
        snprintf(line + length, LINE_BYTES - (size_t)length, " longest_key=%zu",
                 restored->longest_key_bytes);
}

/* Creates the store and the line about it. */
static int create_store(const char *source, const char *at, bool is_forced, char line[LINE_BYTES],
                        struct error *error)
{
    struct restored restored = {0};
    int code;
    if (is_directory(source))
        code = archive_tool_restore(source, at, is_forced, DATADIR_TREE_PATH, &restored, error);
    else if (at)
        code = error_set(error, -EINVAL, "--at needs the directory of a continuous backup");
    else if (!(code = differs_file_check(source, is_forced, error)))
        code = restore_file(source, DATADIR_TREE_PATH, &restored, error);
    if (!code)
        code = later_entries_check(source, restored.index, error);
    describe(&restored, line);
    return code;
}

/* The source is a conure.db that another program truncates, or its disk has failed. */
static void on_source_lost(const char *line)
{
    progress_end();
    fprintf(stderr, "conure-storaged: %s\n", line);
    _exit(EXIT_CODE_FAILURE);
}

int new_cluster_restore(const struct config *config, const char *source, const char *at,
                        bool is_forced)
{
    char line[LINE_BYTES];
    struct error error = {""};
    char *path = realpath(source, NULL); /* the data directory becomes the working directory */
    int code = path ? 0 : error_set(&error, -errno, "%s", strerror(errno));
    if (code)
        return fail(source, code, &error);
    code = enter(config, &error);
    if (code)
        return fail("", code, &error);
    pager_guard_maps(on_source_lost);
    code = create_store(path, at, is_forced, line, &error);
    const char *subject = at || is_directory(path) ? "" : source; /* otherwise, the line names it */
    free(path);
    if (code)
        return fail(subject, code, &error);
    printf("%s\n", line);
    return fflush(stdout) ? EXIT_CODE_FAILURE : EXIT_CODE_OK;
}

static int conclude(const char *source, int code, const struct restored *restored,
                    const struct error *error)
{
    char line[LINE_BYTES];
    describe(restored, line);
    if (code)
        return fail(source, code, error);
    printf("%s\n", line);
    return fflush(stdout) ? EXIT_CODE_FAILURE : EXIT_CODE_OK;
}

int new_cluster_salvage(const struct config *config, const char *source, bool is_forced)
{
    struct error error = {""};
    struct restored restored = {0};
    int code = enter(config, &error);
    if (!code)
        code = differs_file_check(source, is_forced, &error);
    if (!code)
        code = salvage_store(config, source, stdin, &restored, &error);
    return conclude(source, code, &restored, &error);
}

int new_cluster_check_import(const char *source)
{
    struct error error = {""};
    struct restored restored = {0};
    return conclude(source, restore_try(source, &restored, &error), &restored, &error);
}

int new_cluster_follow(const struct config *config)
{
    struct error error = {""};
    struct store *store = NULL;
    int code = enter(config, &error);
    if (!code)
        code = store_open(&store, DATADIR_TREE_PATH, &error);
    if (code)
        return fail("", code, &error);
    pager_guard_maps(on_source_lost);
    code = follow_etcd(store, stdin, stdout);
    store_close(store);
    return code ? EXIT_CODE_FAILURE : EXIT_CODE_OK;
}

static void ignore_finding(void *context, const char *line)
{
    (void)context, (void)line;
}

int new_cluster_survey(const struct config *config)
{
    struct error error = {""};
    struct pager *pager;
    struct meta meta;
    int code = enter(config, &error);
    if (!code)
        code = pager_open(&pager, DATADIR_TREE_PATH, true, &meta, &error);
    if (code)
        return fail("", code, &error);
    pager_close(pager);
    pager_guard_maps(on_source_lost);
    bool is_damaged =
        tools_check(DATADIR_TREE_PATH, ignore_finding, tools_count_pages, NULL, &error) != 0;
    progress_end();
    printf("index=%llu term=%llu keys=%llu damaged=%d\n", (unsigned long long)meta.applied_index,
           (unsigned long long)meta.applied_term, (unsigned long long)meta.keys, is_damaged);
    return fflush(stdout) ? EXIT_CODE_FAILURE : EXIT_CODE_OK;
}

/* ---- beginning the cluster ---- */

/* Either clock may be the wrong one, so the operator is told what was assumed. */
static int choose_clock(struct store *store, struct error *error)
{
    uint64_t now_ms = clock_wall_ms(), last_ms = store_clock_ms(store);
    char now[MOMENT_BYTES], last[MOMENT_BYTES];
    if (last_ms <= now_ms + CLOCK_SKEW_MS_MAX)
        return 0;
    bool keeps = last_ms <= now_ms + AHEAD_MS_MAX || now_ms < CLOCK_WALL_MS_MIN;
    moment_format(now_ms, now);
    moment_format(last_ms, last);
    fprintf(stderr,
            "Warning: the last change is dated %s, but this machine's clock shows %s.\n%s\n", last,
            now,
            keeps ? "New changes get the later time. Correct the clock, or if it is right, run "
                    "conure-repl reset-clock after the start."
                  : "New changes follow this clock. If it is wrong, correct it before you start "
                    "the node.");
    int code = keeps ? 0 : store_forget_clock(store);
    return code ? error_set(error, code, "%s", store_damage(store)) : 0;
}

int new_cluster_begin(const struct config *config, const char *position)
{
    struct error error = {""};
    struct store *store = NULL;
    unsigned long long index, term;
    int end = 0;
    if (sscanf(position, "%llu:%llu%n", &index, &term, &end) != 2 || position[end] || !term) {
        (void)error_set(&error, -EINVAL, "--begin-cluster: use INDEX:TERM, two positive numbers");
        return fail("", -EINVAL, &error);
    }
    int code = enter(config, &error);
    if (!code)
        code = store_open(&store, DATADIR_TREE_PATH, &error);
    if (!code) {
        store_configure_history(store, config);
        code = replay_entries(store, stdin, &error);
        progress_end();
    }
    if (!code && index <= store_applied_index(store))
        code =
            error_set(&error, -EINVAL, "--begin-cluster: the store has already applied index %llu",
                      (unsigned long long)store_applied_index(store));
    if (!code) {
        store_begin_cluster(store, index, term);
        code = choose_clock(store, &error);
    }
    if (!code)
        code = restore_commit(store, &error);
    if (!code)
        printf("keys=%llu\n", (unsigned long long)store_keys(store));
    store_close(store);
    return code ? fail("", code, &error) : EXIT_CODE_OK;
}
