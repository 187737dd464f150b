/* One loop reads requests. After DIALOG_STOP, it also takes the remaining steps by itself, so they need
 * neither the command nor the terminal. A second thread sends the pulses. */
#include "deploy/admin/migration/move/standby.h"

#include "common/clock.h"
#include "common/file.h"
#include "deploy/admin/base/fail.h"
#include "deploy/admin/base/fetch.h"
#include "deploy/admin/base/findings.h"
#include "deploy/admin/base/user.h"
#include "deploy/admin/migration/move/copy.h"
#include "deploy/admin/migration/move/hooks.h"
#include "deploy/admin/migration/move/node_checks.h"
#include "deploy/admin/migration/move/reach.h"
#include "deploy/admin/migration/move/record.h"
#include "deploy/admin/migration/move/service.h"
#include "deploy/admin/node/admin_limits.h"
#include "deploy/admin/node/staging.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <sys/mman.h>
#include <unistd.h>

#define SNAPSHOT_PATH STAGING_PATH "/etcd.db"
#define FOUNDERS_PATH STAGING_PATH "/founders"

const struct config_program standby_program = {
    .name = "conure-launch standby",
    .purpose = "Keeps this member's copy during a migration from etcd. Do not run it yourself: "
               "\"conure-launch restore --follow\" starts it through --standby, and talks to it on "
               "standard input and output.",
    .has_late_flags = true,
    .shown_settings = "--data-dir",
};

static struct standby {
    const struct config *config;
    int in_fd, out_fd, directory_fd;
    pthread_mutex_t out_mutex;
    struct dialog_head request;
    struct buffer data, reply;
    struct error error;
    unsigned earlier_problems; /* found before this request */
    int late_code;             /* of a request without a reply */

    struct move_plan plan;
    struct buffer texts; /* of DIALOG_CHECK */
    struct ports etcd;
    int own_lock_fd, launch_lock_fd;
    struct source_file snapshot;
    struct copy *copy;
    enum copy_state state; /* of a seized copy */

    struct hook stop, start;
    uint64_t stop_ms; /* when the wait for --start has begun; 0: there is none */
    uint64_t gone_ms; /* when etcd's end was known; 0: it is not */
} own = {.out_mutex = PTHREAD_MUTEX_INITIALIZER,
         .etcd.wait_ms = MOVE_CONNECT_MS_MAX,
         .own_lock_fd = -1,
         .launch_lock_fd = -1,
         .snapshot.fd = -1};

/* ---- the channel ---- */

static bool transfer(int fd, void *bytes, size_t length, bool is_out)
{
    for (char *at = bytes, *end = at + length; at < end;) {
        size_t left = (size_t)(end - at);
        ssize_t done = TEMP_FAILURE_RETRY(is_out ? write(fd, at, left) : read(fd, at, left));
        if (done <= 0)
            return false;
        at += done;
    }
    return true;
}

/* A failure shows as the end of the input. */
static void say(enum dialog_kind kind, void *data, size_t length)
{
    struct dialog_head head = {DIALOG_MAGIC, (uint16_t)kind, .bytes = length};
    (void)pthread_mutex_lock(&own.out_mutex);
    if (transfer(own.out_fd, &head, sizeof(head), true) && length)
        (void)transfer(own.out_fd, data, length, true);
    (void)pthread_mutex_unlock(&own.out_mutex);
}

/* When the command is gone, the signal ends an import. Hooks are in other process groups. */
static void *pulse(void *unused)
{
    struct pollfd input = {.fd = own.in_fd, .events = POLLRDHUP};
    while (poll(&input, 1, MOVE_PULSE_MS) <= 0)
        say(DIALOG_PULSE, NULL, 0);
    (void)kill(0, SIGUSR1);
    return unused;
}

static bool receive(void)
{
    struct dialog_head *head = &own.request;
    own.data.length = 0;
    if (!transfer(own.in_fd, head, sizeof(*head), false) || head->magic != DIALOG_MAGIC ||
        head->kind >= DIALOG_DONE || head->member >= MOVE_MEMBERS_MAX || head->bytes > UINT32_MAX ||
        !transfer(own.in_fd, buffer_reserve(&own.data, head->bytes + 1), head->bytes, false))
        return false;
    own.data.length = head->bytes;
    return true;
}

/* ---- the checks ---- */

static int take_plan(void)
{
    if (own.data.length >= sizeof(own.plan))
        memcpy(&own.plan, own.data.bytes, sizeof(own.plan));
    if (own.data.length >= sizeof(own.plan) && own.plan.members_count <= MOVE_MEMBERS_MAX &&
        own.plan.founders.count <= MOVE_MEMBERS_MAX)
        return 0;
    own.plan = (struct move_plan){0};
    return error_set(&own.error, -EPROTO, "the plan is invalid");
}

/* Findings are printed on stdout, which is a file in memory. */
static int reply_findings(void)
{
    uint32_t problems = findings_problems() - own.earlier_problems;
    buffer_append(&own.reply, &problems, sizeof(problems));
    off_t length = fflush(stdout) ? -1 : lseek(STDOUT_FILENO, 0, SEEK_CUR);
    if (length < 0 || pread(STDOUT_FILENO, buffer_reserve(&own.reply, (size_t)length),
                            (size_t)length, 0) != length)
        return error_set(&own.error, -EIO, "cannot collect the findings");
    own.reply.length += (size_t)length;
    (void)lseek(STDOUT_FILENO, 0, SEEK_SET);
    return 0;
}

static const char *next_text(const char *text)
{
    return text + strlen(text) + 1;
}

static int on_check(void)
{
    struct dialog_card card = {0};
    int code = take_plan();
    if (code)
        return code;
    buffer_append(&own.texts, own.data.bytes + sizeof(own.plan),
                  own.data.length - sizeof(own.plan));
    buffer_append(&own.texts, "\0\0\0\0", 5); /* each list ends */
    const struct source_member *member = &own.plan.members[own.request.member];
    own.stop = (struct hook){"--stop", (const char *)own.texts.bytes, own.directory_fd, member};
    own.start = own.stop;
    own.start.flag = "--start";
    own.start.command = next_text(own.stop.command);
    bool is_standard = service_is_standard(own.stop.command, own.start.command);
    node_checks_run(own.config, &own.plan, member, next_text(own.start.command), is_standard,
                    &own.etcd, &card);
    if (own.plan.has_standbys)
        reach_open(own.config);
    buffer_append(&own.reply, &card, sizeof(card));
    return reply_findings();
}

static int on_meet(void)
{
    int code = take_plan();
    if (!code)
        reach_check(own.config, &own.plan.founders, &own.etcd);
    return code ? code : reply_findings();
}

/* ---- the copy ---- */

static int lock_node(unsigned wait_ms)
{
    return own.launch_lock_fd >= 0
               ? 0
               : datadir_lock("launch", wait_ms, &own.launch_lock_fd, &own.error);
}

static void unlock_node(void)
{
    (void)close(own.launch_lock_fd);
    own.launch_lock_fd = -1;
}

static int on_lock(void)
{
    reach_close();
    int code = take_plan();
    if (!code && fchdir(own.directory_fd) < 0)
        code = error_set_errno(&own.error, -errno, "cannot return to the working directory");
    user_become_writer();
    code = code ? code : datadir_enter(own.config->data_dir, &own.error);
    code = code ? code : datadir_lock("standby", LAUNCH_LOCK_WAIT_MS, &own.own_lock_fd, &own.error);
    code = code ? code : lock_node(LAUNCH_LOCK_WAIT_MS);
    if (!code && staging_has_data())
        code =
            error_set(&own.error, -EEXIST, "%s contains the data of a node", own.config->data_dir);
    if (code)
        return code;
    (void)unlink(DATADIR_ADMIN_PATH); /* the command takes it for a sign of the new node */
    return record_write(&own.plan, &own.error);
}

static void close_copy(void)
{
    source_file_close(&own.snapshot);
    copy_close(own.copy);
    own.copy = NULL;
}

static int on_load(void)
{
    close_copy();
    int code = staging_begin(&own.error);
    if (!code && (code = file_replace("founders.write", FOUNDERS_PATH, &own.plan.founders,
                                      sizeof(own.plan.founders))))
        return error_set_errno(&own.error, code, "cannot write " FOUNDERS_PATH);
    return code ? code : source_file_open(&own.snapshot, SNAPSHOT_PATH, &own.error);
}

static int on_part(void)
{
    return source_file_append(&own.snapshot, buffer_bytes(&own.data), &own.error);
}

static int on_import(void)
{
    struct replica_state state = {0};
    close_copy();
    int code = copy_open(&own.copy, own.config, SNAPSHOT_PATH, FOUNDERS_PATH, &state, &own.error);
    (void)file_unlink("move.snapshot", SNAPSHOT_PATH);
    buffer_append(&own.reply, &state, sizeof(state));
    return code;
}

static int on_requests(void)
{
    if (!own.copy)
        return error_set(&own.error, -EPROTO, "there is no copy");
    return copy_deliver(own.copy, (enum replica_delivery)(own.request.kind - DIALOG_PASS),
                        buffer_bytes(&own.data), &own.reply, &own.error);
}

static int on_commit(void)
{
    close_copy();
    return staging_commit(&own.error);
}

/* ---- stopping and starting ---- */

static int on_progress(void)
{
    struct dialog_progress progress = {.is_stopping = hook_is_running(&own.stop),
                                       .has_seen_end = own.gone_ms != 0,
                                       .is_starting = hook_is_running(&own.start) ||
                                                      (own.gone_ms && !own.start.has_begun)};
    progress.has_stop_failed = own.stop.has_failed;
    progress.has_start_failed = own.start.has_failed;
    buffer_append(&own.reply, &progress, sizeof(progress));
    return 0;
}

static int on_stop(void)
{
    hook_begin(&own.stop);
    own.stop_ms = clock_monotonic_ms();
    return on_progress();
}

static void halt(void)
{
    hook_kill(&own.stop);
    own.stop_ms = 0;
}

static int on_halt(void)
{
    if (!own.gone_ms)
        halt();
    return on_progress();
}

/* A faster member may already have given etcd's addresses to its node. It has then seen etcd's end. */
static bool is_etcd_gone(void)
{
    const struct founders *founders = &own.plan.founders;
    bool is_gone = !ports_probe(&own.etcd, NULL, NULL);
    for (uint32_t i = 0; !is_gone && i < founders->count; i++) {
        struct fetch_call call = {
            .url = founders->list[i].http_url, .path = "/livez", .wait_ms = MOVE_CONNECT_MS_MAX};
        struct fetched answer = fetch(own.config, call);
        is_gone = fetched_is_node(&answer);
        fetched_free(&answer);
    }
    return is_gone;
}

static void start_node(void)
{
    if (hook_is_running(&own.stop) || own.stop.has_failed)
        (void)fail(EXIT_CODE_FAILURE,
                   "%s: etcd is gone, but --stop has %s. Make sure that nothing starts etcd again: "
                   "it would refuse writes, but serve old data",
                   own.config->node_id, own.stop.pid ? "not ended" : "failed");
    own.stop_ms = 0;
    unlock_node();
    hook_begin(&own.start);
}

static void await_etcd(void)
{
    if (!own.gone_ms && is_etcd_gone())
        own.gone_ms = clock_monotonic_ms();
    uint64_t now_ms = clock_monotonic_ms();
    if (!own.gone_ms && now_ms - own.stop_ms >= MOVE_STOP_MS_MAX + MOVE_GONE_MS_MAX)
        halt();
    if (own.gone_ms &&
        (!hook_is_running(&own.stop) || now_ms - own.gone_ms >= MOVE_STOP_AFTER_GONE_MS_MAX))
        start_node();
}

static int on_gone(void)
{
    if (!own.gone_ms)
        own.gone_ms = own.stop_ms = clock_monotonic_ms();
    return on_progress();
}

static int on_ready(void)
{
    user_find(own.config, true, false, false);
    struct fetched answer = fetch(own.config, (struct fetch_call){.path = "/readyz"});
    fetched_free(&answer);
    (void)hook_is_running(&own.start);
    return answer.status == 200
               ? 0
               : error_set(&own.error, -EAGAIN,
                           "it does not serve (%.300s): start it, and read its log", answer.reason);
}

/* ---- the way back ---- */

/* The standby of a command that was killed may still be there. It gets the time to start its node. If
 * systemd has tried to start the node, the directory belongs to the node's user. */
static int succeed(void)
{
    int code = datadir_visit(own.config->data_dir, &own.error);
    uint64_t end_ms = clock_monotonic_ms() + MOVE_SUCCESSION_MS;
    pid_t predecessor = 0;
    while (!code && (predecessor = datadir_lock_owner("standby")) && clock_monotonic_ms() < end_ms)
        (void)usleep(MOVE_POLL_MS * 1000);
    if (predecessor > 0)
        (void)kill(predecessor, SIGKILL);
    code = code ? code : user_become_owner(".", &own.error);
    return code ? code
                : datadir_lock("standby", predecessor ? LAUNCH_LOCK_WAIT_MS : MOVE_SUCCESSION_MS,
                               &own.own_lock_fd, &own.error);
}

static int reply_state(void)
{
    buffer_append(&own.reply, &(uint8_t){(uint8_t)own.state}, 1);
    return 0;
}

static int on_examine(void)
{
    int code = take_plan();
    if (!code && own.own_lock_fd < 0)
        code = succeed();
    code = code ? code : lock_node(0);
    own.state = !code ? record_examine(own.config, own.plan.fence_id)
                : code == -EBUSY && own.own_lock_fd >= 0 ? COPY_RUNNING
                                                         : COPY_UNKNOWN;
    if (own.request.kind == DIALOG_EXAMINE)
        unlock_node();
    return code && code != -ENOENT && own.state == COPY_UNKNOWN ? code : reply_state();
}

/* --start may have enabled a service. At the next boot, its node would take etcd's ports. */
static int bar_node(void)
{
    int code =
        hook_has_run("--start") ? file_replace("undone.write", DATADIR_UNDONE_PATH, "", 0) : 0;
    return code ? error_set_errno(&own.error, code, "cannot create " DATADIR_UNDONE_PATH) : 0;
}

static int on_discard(void)
{
    if (own.state != COPY_UNUSED || own.launch_lock_fd < 0)
        return reply_state();
    int code = bar_node();
    code = code ? code : staging_revoke(&own.error);
    own.state = code ? COPY_UNKNOWN : COPY_NONE;
    return code ? code : reply_state();
}

/* ---- the loop ---- */

static void serve_request(void)
{
    static int (*const handlers[DIALOG_DONE])(void) = {
        [DIALOG_CHECK] = on_check,       [DIALOG_MEET] = on_meet,
        [DIALOG_LOCK] = on_lock,         [DIALOG_LOAD] = on_load,
        [DIALOG_PART] = on_part,         [DIALOG_IMPORT] = on_import,
        [DIALOG_PASS] = on_requests,     [DIALOG_CALL] = on_requests,
        [DIALOG_FINISH] = on_requests,   [DIALOG_COMMIT] = on_commit,
        [DIALOG_PRESENCE] = on_progress, [DIALOG_STOP] = on_stop,
        [DIALOG_PROGRESS] = on_progress, [DIALOG_HALT] = on_halt,
        [DIALOG_GONE] = on_gone,         [DIALOG_READY] = on_ready,
        [DIALOG_EXAMINE] = on_examine,   [DIALOG_SEIZE] = on_examine,
        [DIALOG_DISCARD] = on_discard};
    enum dialog_kind kind = own.request.kind;
    own.reply.length = 0;
    own.earlier_problems = findings_problems();
    if ((kind >= DIALOG_LOAD && kind <= DIALOG_COMMIT) || kind >= DIALOG_EXAMINE)
        user_become_writer(); /* the hooks keep the rights of root */
    int code = own.late_code ? own.late_code : handlers[kind]();
    user_return();
    own.late_code = dialog_has_reply(kind) ? 0 : code;
    if (dialog_has_reply(kind) && code)
        say(DIALOG_FAILED, own.error.text, strlen(own.error.text));
    else if (dialog_has_reply(kind))
        say(DIALOG_DONE, own.reply.bytes, own.reply.length);
}

static void ignore_signal(int number)
{
    (void)number; /* unlike SIG_IGN, a handler is not inherited */
}

int standby_serve(const struct config *config, int in_fd, int out_fd)
{
    static const int ignored[] = {SIGHUP, SIGPIPE, SIGUSR1};
    char greeting[] = DIALOG_GREETING;
    pthread_t thread;
    own.config = config;
    own.in_fd = in_fd;
    own.out_fd = out_fd;
    own.directory_fd = open(".", O_PATH | O_CLOEXEC);
    for (size_t i = 0; i < sizeof(ignored) / sizeof(*ignored); i++)
        (void)sigaction(ignored[i],
                        &(struct sigaction){.sa_handler = ignore_signal, .sa_flags = SA_RESTART},
                        NULL);
    (void)setpgid(0, 0);
    if (getpgrp() != getpid() || dup2(memfd_create("findings", MFD_CLOEXEC), STDOUT_FILENO) < 0 ||
        !transfer(out_fd, greeting, strlen(greeting), true) ||
        pthread_create(&thread, NULL, pulse, NULL))
        return fail(EXIT_CODE_FAILURE, "the standby of %s cannot begin", config->node_id);
    for (struct pollfd input = {.fd = in_fd, .events = POLLIN}; input.fd >= 0 || own.stop_ms;) {
        bool has_input = poll(&input, 1, own.stop_ms ? (int)MOVE_POLL_MS : -1) > 0;
        if (has_input && receive())
            serve_request();
        else if (has_input)
            input.fd = -1;
        if (own.stop_ms)
            await_etcd();
    }
    reach_close();
    close_copy();
    user_become_writer();
    if (own.launch_lock_fd >= 0)
        staging_abandon();
    user_return();
    return EXIT_CODE_OK;
}

int standby_run(const struct config *config, int words_count, char **words)
{
    (void)words_count, (void)words;
    if (isatty(STDIN_FILENO) || isatty(STDOUT_FILENO))
        return fail(EXIT_CODE_USAGE, "standby: this is for --standby of conure-launch restore "
                                     "--follow, and cannot use a terminal, as with ssh -t");
    return standby_serve(config, STDIN_FILENO, fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 3));
}
