/* Does everything that needs the configuration, so that the supervisor need not know it: checks the
 * files, opens the sockets for clients, and enters and locks the data directory. */
#include "deploy/admin/start.h"

#include "common/config/cluster_key.h"
#include "common/config/members_file.h"
#include "common/config/owners.h"
#include "common/config/token_text.h"
#include "common/datadir.h"
#include "common/json_writer.h"
#include "common/logger.h"
#include "common/process/daemon.h"
#include "common/process/listen.h"
#include "deploy/admin/listener.h"
#include "deploy/admin/node/admin_limits.h"
#include "deploy/admin/node/elsewhere.h"
#include "deploy/admin/node/invocation.h"
#include "deploy/admin/node/staging.h"
#include "deploy/admin/reload.h"
#include "deploy/launch/child.h"
#include "httpd/http/capacity.h"
#include "proto/contracts/aside_file.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

/* raftd and httpd read the keys, too, but then the other daemons would already have started. And
 * raftd only logs an invalid members_file, so that its restart does not stop a running node. */
int start_check_files(const struct config *config, struct error *error)
{
    struct cluster_keys keys;
    struct member_list list;
    int code = token_text_check(config->initial_token_file, error);
    if (!code && config->cluster_key_file[0] &&
        !(code = cluster_keys_open(&keys, config->cluster_key_file, error)))
        cluster_keys_close(&keys);
    if (!code && config->members_file[0])
        code = members_file_read(config->members_file, &list, error);
    return code;
}

static int check_programs(const struct config *config, const char *directory, struct error *error)
{
    char path[PATH_MAX + 32];
    for (unsigned i = 0; i < KINDS_COUNT; i++) {
        snprintf(path, sizeof(path), "%s/%s", directory, kinds[i].program);
        if (kinds_wanted(&kinds[i], config) && access(path, X_OK) < 0)
            return error_set_errno(error, -errno, "cannot run %s", path);
    }
    return 0;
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

/* Opens the sockets for clients that are missing in `fds`, and checks whether the Raft port is free.
 * raftd opens that port itself, and waits for addresses that do not exist yet, so only a port in use
 * is an error here. */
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
static int enter_and_lock(const struct config *config, int *ret_lock_fd, struct error *error)
{
    struct error owner = {""};
    char reason[ERROR_TEXT_BYTES + 8];
    bool is_foreign = owners_check(config, config->data_dir, geteuid(), &owner) != 0;
    int code = datadir_enter(config->data_dir, error);
    if (!code)
        code = datadir_lock("launch", LAUNCH_LOCK_WAIT_MS, ret_lock_fd, error);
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
static int prepare(const struct config *config, int fds[KINDS_COUNT], int *ret_lock_fd,
                   struct error *error)
{
    char run_path[LIMIT_PATH_BYTES_MAX + 8];
    int busy = open_ports(config, fds, error);
    snprintf(run_path, sizeof(run_path), "%s/" DATADIR_RUN_PATH, config->data_dir);
    if (busy && (busy != -EADDRINUSE || access(run_path, F_OK) < 0))
        return busy;
    struct reason aside;
    elsewhere_find_aside(config, &aside); /* data_dir may be a relative path */
    int code = enter_and_lock(config, ret_lock_fd, error);
    if (!code && (code = aside_file_write(&aside)))
        return error_set_errno(error, code, "cannot write " DATADIR_ASIDE_PATH);
    if (!code && busy)
        code = open_ports_after_orphans(config, fds, error);
    return code ? code : staging_repair(error);
}

void start_describe(const struct config *config, const int fds[KINDS_COUNT], struct plan *plan)
{
    char address[LIMIT_ADDRESS_BYTES_MAX + 8];
    config_address_format(&config->http_address, address, sizeof(address));
    snprintf(plan->log_fields, sizeof(plan->log_fields), "node_id=%s http_addr=%s", config->node_id,
             address);
    struct buffer status = {};
    JSON_BEGIN(&status, JSON_ALONE, "node_id", config->node_id);
    snprintf(plan->config_path, sizeof(plan->config_path), "%s", config->file_as_named);
    plan->heartbeat_ms = config->heartbeat_interval_ms;
    for (unsigned i = 0; i < KINDS_COUNT; i++) {
        const struct kind *kind = &kinds[i];
        struct service_kind *into = &plan->kinds[i];
        *into = (struct service_kind){.count = kinds_wanted(kind, config),
                                      .stop_ms = kind->stop_ms,
                                      .slow_ms = kind->slow_ms,
                                      .listen_fd = fds[i]};
        snprintf(into->name, sizeof(into->name), "%s", kind->name);
        if (!into->count)
            snprintf(into->absence, sizeof(into->absence),
                     "this node has no %s, because %s is not set", kind->name, kind->address_key);
        if (fds[i] < 0)
            continue;
        config_address_format(kinds_address(kind, config), address, sizeof(address));
        JSON_ADD(&status, kind->address_key, address);
    }
    snprintf(plan->status_fields, sizeof(plan->status_fields), "%.*s", (int)status.length - 1,
             (const char *)status.bytes + 1);
    buffer_free(&status);
}

/* Returns only if it fails. */
static int become_supervisor(const struct plan *plan, const char *programs, char **argv,
                             struct error *error)
{
    char path[PATH_MAX + 32], number[16];
    int fd = memfd_create("conure-plan", 0);
    snprintf(number, sizeof(number), "%d", fd);
    snprintf(path, sizeof(path), "%s/conure-launch", programs);
    (void)fcntl(plan->lock_fd, F_SETFD, 0);
    for (unsigned i = 0; i < KINDS_COUNT; i++)
        (void)fcntl(plan->kinds[i].listen_fd, F_SETFD, 0);
    if (fd >= 0 && write(fd, plan, sizeof(*plan)) > 0 && !setenv(PLAN_VARIABLE, number, 1))
        execv(path, argv);
    return error_set_errno(error, -errno, "cannot run %s", path);
}

int start_run(const struct config *config, char **argv)
{
    struct plan plan = {.version = CONURE_VERSION};
    struct error error = {""};
    char programs[PATH_MAX];
    int fds[KINDS_COUNT];
    if (start_check_files(config, &error) || capacity_check(config, &error) ||
        kinds_check_memory(config, &error))
        config_exit(&(struct config_program){.name = "conure-launch"}, &error);
    daemon_begin("launch");
    /* Inherited by the daemons, so that they survive closing the terminal. The supervisor handles
     * it. */
    (void)signal(SIGHUP, SIG_IGN);
    int code = fill_standard_descriptors(&error);
    if (!code)
        code = child_find_programs(programs, &error);
    if (!code)
        code = check_programs(config, programs, &error);
    listener_inherit(config, fds);
    if (!code && (plan.directory_fd = open(".", O_PATH | O_DIRECTORY)) < 0)
        code = error_set_errno(&error, -errno, "cannot open the working directory");
    if (!code && (plan.settings_fd = reload_open(config)) < 0)
        code = error_set_errno(&error, plan.settings_fd, "cannot create a file in memory");
    if (!code)
        code = elsewhere_check(config, &error);
    if (!code)
        code = prepare(config, fds, &plan.lock_fd, &error);
    if (!code) {
        invocation_save(plan.directory_fd, argv);
        listener_store(config, fds);
        start_describe(config, fds, &plan);
        code = become_supervisor(&plan, programs, argv, &error);
    }
    return daemon_fail(code, &error);
}
