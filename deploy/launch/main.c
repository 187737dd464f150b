/* conure-launch either passes a command to conure-admin (command.h), or starts a node: it opens
 * the sockets for clients, enters and locks the data directory, and runs the event loop. */
#include "common/clock.h"
#include "common/config/cluster_key.h"
#include "common/config/config.h"
#include "common/config/environment.h"
#include "common/config/members_file.h"
#include "common/config/owners.h"
#include "common/config/token_text.h"
#include "common/datadir.h"
#include "common/logger.h"
#include "common/loop.h"
#include "common/process/daemon.h"
#include "common/process/listen.h"
#include "deploy/launch/command.h"
#include "deploy/launch/kinds.h"
#include "deploy/launch/launch_limits.h"
#include "deploy/launch/listener.h"
#include "deploy/launch/node.h"
#include "deploy/launch/staging.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/limits.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

/* raftd and httpd read the files, too, but then the other daemons would already have started. */
static void check_keys(const struct config *config)
{
    struct cluster_keys keys;
    struct error error = {""};
    if (token_text_check(config->initial_token_file, &error))
        config_exit(&launch_program, &error);
    if (!config->cluster_key_file[0])
        return;
    if (cluster_keys_open(&keys, config->cluster_key_file, &error))
        config_exit(&launch_program, &error);
    cluster_keys_close(&keys);
}

/* raftd only logs an invalid file, so that its restart does not stop a running node. */
static void check_members_file(const struct config *config)
{
    struct member_list list;
    struct error error = {""};
    if (config->members_file[0] && members_file_read(config->members_file, &list, &error))
        config_exit(&launch_program, &error);
}

/* Ensures that the descriptors 0 to 2 are open, so that no socket gets one of these numbers. */
static int fill_standard_descriptors(struct error *error)
{
    int fd;
    do {
        fd = open("/dev/null", O_RDWR | O_CLOEXEC);
    } while (fd >= 0 && fd <= STDERR_FILENO && fcntl(fd, F_SETFD, 0) == 0);
    if (fd < 0)
        return error_set_errno(error, -errno, "cannot open /dev/null");
    (void)close(fd);
    return 0;
}

/* Opens the sockets for clients that are missing in `fds`, and checks whether the Raft port is free. raftd opens that port itself, and waits for addresses that do not exist yet, so only a port in
 * use is an error here. */
static int open_ports(const struct config *config, int fds[KINDS_COUNT], struct error *error)
{
    int raft_fd = -1;
    int code = listener_open(config, fds, error);
    if (!code && listen_open(&config->raft_address, "raft", &raft_fd, error) == -EADDRINUSE)
        code = -EADDRINUSE;
    if (raft_fd >= 0)
        (void)close(raft_fd);
    return code;
}

/* There may have been more daemons of this kind than the configuration wants now. */
static int await_orphans(const char *kind, struct error *error)
{
    int code = 0;
    for (unsigned number = 1; number <= LIMIT_FRONTS_MAX && !code; number++) {
        char name[32];
        int lock_fd;
        datadir_lock_name(kind, number, name);
        if (!datadir_lock_owner(name))
            continue;
        code = datadir_lock(name, LIMIT_LOCK_WAIT_MS, &lock_fd, error);
        if (!code)
            (void)close(lock_fd);
    }
    return code;
}

/* A port is in use, possibly by daemons whose launcher was killed. These daemons are exiting and
 * release their locks at the end, so this function waits for the locks and tries again. */
static int open_ports_after_orphans(const struct config *config, int fds[KINDS_COUNT],
                                    struct error *error)
{
    int code = 0;
    for (unsigned kind = KIND_RAFTD; kind < KINDS_COUNT && !code; kind++)
        code = await_orphans(kinds[kind].name, error);
    if (code)
        return code;
    for (unsigned waited_ms = 0; waited_ms <= LAUNCH_BIND_RETRY_MS; waited_ms += 10) {
        code = open_ports(config, fds, error);
        if (code != -EADDRINUSE)
            break;
        (void)usleep(10000);
    }
    return code;
}

/* A file of another user explains why this fails, or why a daemon will. */
static int enter_and_lock(const struct config *config, struct error *error)
{
    struct error owner = {""};
    char reason[ERROR_TEXT_BYTES + 8];
    int lock_fd;
    bool is_foreign = owners_check(config, config->data_dir, geteuid(), &owner) != 0;
    int code = datadir_enter(config->data_dir, error);
    if (!code)
        code = datadir_lock("launch", LAUNCH_LOCK_WAIT_MS, &lock_fd, error);
    if (is_foreign && (code == -EACCES || code == -EPERM)) {
        struct error failure = *error;
        return error_set(error, code, "%s; %s", failure.text, owner.text);
    }
    if (is_foreign)
        logger_warning("wrong_owner", "reason=%s",
                       logger_quoted(reason, sizeof(reason), owner.text));
    return code;
}

/* Opens the ports before the data directory, so that no directory is created if a port is in
 * use. */
static int prepare(const struct config *config, int fds[KINDS_COUNT], struct error *error)
{
    char run_path[LIMIT_PATH_BYTES_MAX + 8];
    int busy = open_ports(config, fds, error);
    snprintf(run_path, sizeof(run_path), "%s/" DATADIR_RUN_PATH, config->data_dir);
    if (busy && (busy != -EADDRINUSE || access(run_path, F_OK) < 0))
        return busy;
    int code = enter_and_lock(config, error);
    if (!code && busy)
        code = open_ports_after_orphans(config, fds, error);
    return code ? code : staging_repair(error);
}

static int run(const struct node_plan *plan, struct error *error)
{
    static struct node node;
    struct loop *loop;
    int code = loop_new(&loop);
    if (code)
        return error_set_errno(error, code, "cannot set up the event loop");
    code = node_open(&node, loop, plan, error);
    if (code)
        return code;
    int exit_code = loop_run(loop);
    node_close(&node);
    loop_free(loop);
    if (exit_code == EXIT_CODE_OK)
        logger_info("stopped", "uptime_ms=%llu",
                    (unsigned long long)(clock_monotonic_ms() - node.begun_ms));
    return exit_code;
}

int main(int argc, char **argv)
{
    static struct config config;
    static char program_directory[PATH_MAX];
    struct error error = {""};
    struct node_plan plan = {.config = &config, .program_directory = program_directory};
    environment_warn(launch_program.name, stderr);
    if (command_find(&launch_program, argc, argv) < argc)
        return command_execute(argv);
    (void)config_load_or_exit(&config, &launch_program, argc, argv);
    check_keys(&config);
    check_members_file(&config);
    daemon_begin("launch");
    /* Inherited by the daemons, so that they survive closing the terminal. The launcher itself reads
     * its configuration again (reload.h). */
    (void)signal(SIGHUP, SIG_IGN);
    plan.flags = argv + 1;
    plan.flags_count = (unsigned)argc - 1;
    int code = fill_standard_descriptors(&error);
    if (!code)
        code = kinds_find_programs(program_directory, &config, &error);
    plan.directory_fd = open(".", O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (!code && plan.directory_fd < 0)
        code = error_set_errno(&error, -errno, "cannot open the working directory");
    listener_inherit(&config, plan.listen_fds);
    if (!code)
        code = prepare(&config, plan.listen_fds, &error);
    if (!code) {
        listener_store(&config, plan.listen_fds);
        code = run(&plan, &error);
    }
    return code < 0 ? daemon_fail(code, &error) : code;
}
