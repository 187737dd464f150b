/* Tests the supervisor with fake daemons: this program under their names (fake_daemon.h). conure-admin
 * is the real one, in $CONURE_BIN. */
#include "tests/unit/unit.h"

#include "common/clock.h"
#include "common/datadir.h"
#include "common/process/inherit.h"
#include "deploy/admin/reload.h"
#include "deploy/admin/start.h"
#include "deploy/launch/control.h"
#include "tests/unit/launch/fake_daemon.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#define DEADLINE_MS TIMING_PATIENCE_MS

static struct config config = {
    .node_id = "n", .http_address.port = 1, .http_processes = 1, .etcd_processes = 1};
static struct plan plan;
static struct node node;
static struct control control;
static struct loop *loop;
static char program_directory[] = "/tmp/conure-test-node-XXXXXX";
static char data_dir[64];
static int log_fds[2];

/* Replaces conure-admin by this script, or by the real one for "". NULL removes it. */
static void install_admin(const char *script)
{
    char real[4096], path[128];
    snprintf(real, sizeof(real), "%s/conure-admin", getenv("CONURE_BIN"));
    snprintf(path, sizeof(path), "%s/conure-admin", program_directory);
    (void)unlink(path);
    if (script && !script[0]) {
        ck_assert_int_eq(symlink(real, path), 0);
    } else if (script) {
        int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0700);
        ck_assert_int_gt(dprintf(fd, "#!/bin/sh\n%s\n", script), 0);
        close(fd);
    }
}

static void make_fake_daemons(void)
{
    char self[4096], link[128];
    ssize_t length = readlink("/proc/self/exe", self, sizeof(self) - 1);
    ck_assert_int_gt(length, 0);
    self[length] = '\0';
    ck_assert_ptr_nonnull(mkdtemp(program_directory));
    for (unsigned i = 0; i < KINDS_COUNT; i++) {
        snprintf(link, sizeof(link), "%s/%s", program_directory, kinds[i].program);
        ck_assert_int_eq(symlink(self, link), 0);
    }
}

/* Creates a data directory, and a pipe for the launcher's stderr. */
static void setup(void)
{
    struct error error = {""};
    make_fake_daemons();
    install_admin("");
    snprintf(data_dir, sizeof(data_dir), "%s/data", program_directory);
    ck_assert_int_eq(pipe2(log_fds, O_NONBLOCK | O_CLOEXEC), 0);
    ck_assert_int_ge(dup2(log_fds[1], STDERR_FILENO), 0);
    ck_assert_msg(datadir_enter(data_dir, &error) == 0, "%s", error.text);
}

static void set_program_mode(const char *program, const char *mode)
{
    char path[64];
    snprintf(path, sizeof(path), "%s.mode", program);
    FILE *file = fopen(path, "we");
    fputs(mode, file);
    fclose(file);
}

static void set_mode(unsigned place, const char *mode)
{
    set_program_mode(kinds[place].program, mode);
}

/* The system chooses the port. */
static int open_listener(void)
{
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    ck_assert_int_eq(listen(fd, 1), 0);
    return fd;
}

static void open_node(void)
{
    static char *words[] = {"conure-launch", "--data-dir", data_dir, NULL};
    static struct config loaded; /* what conure-admin finds with these flags */
    struct error error = {""};
    int fds[KINDS_COUNT];
    (void)config_load_or_exit(&loaded, &(struct config_program){.name = words[0]}, 3, words);
    plan.settings_fd = reload_open(&loaded);
    ck_assert_int_eq(fcntl(plan.settings_fd, F_SETFD, FD_CLOEXEC), 0);
    plan.directory_fd = open("/", O_PATH | O_CLOEXEC);
    for (unsigned i = 0; i < KINDS_COUNT; i++)
        fds[i] = kinds_address(&kinds[i], &config) ? open_listener() : -1;
    start_describe(&config, fds, &plan);
    ck_assert_int_eq(loop_new(&loop), 0);
    ck_assert_msg(!node_open(&node, loop, &plan, program_directory, words + 1, &error) &&
                      !control_open(&control, &node, &error),
                  "%s", error.text);
}

#define TURN_UNTIL(condition) WAIT_UNTIL(condition, loop_turn(loop, 100))

static int all_stopped(void)
{
    for (unsigned i = 0; i < node.services_count; i++)
        if (node.services[i].state != STATE_STOPPED || node.services[i].pid)
            return 0;
    return 1;
}

static const char *read_text(int fd)
{
    static char text[64 << 10];
    ssize_t length = read(fd, text, sizeof(text) - 1);
    text[length > 0 ? length : 0] = '\0';
    return text;
}

static const char *read_trace(void)
{
    int fd = open("trace", O_RDONLY | O_CLOEXEC);
    const char *text = read_text(fd);
    close(fd);
    return text;
}

/* Waits without running the loop. */
static void wait_for_trace(const char *part)
{
    uint64_t until_ms = clock_monotonic_ms() + DEADLINE_MS;
    while (!strstr(read_trace(), part)) {
        ck_assert_uint_lt(clock_monotonic_ms(), until_ms);
        usleep(10000);
    }
}

static void remove_all(void)
{
    char command[128];
    snprintf(command, sizeof(command), "rm -r %s", program_directory);
    ck_assert_int_eq(system(command), 0);
}

/* Stops all processes and checks that nothing is left. */
static void teardown(void)
{
    node_stop(&node, 0);
    TURN_UNTIL(all_stopped());
    node_close(&node);
    loop_free(loop);
    ck_assert_int_ne(access(DATADIR_NOTIFY_PATH, F_OK), 0);
    ck_assert_int_ne(access(DATADIR_CONTROL_PATH, F_OK), 0);
    ck_assert_int_eq(waitpid(-1, NULL, WNOHANG), -1);
    ck_assert_int_eq(errno, ECHILD);
    ck_assert_ptr_null(strstr(read_trace(), "leaked"));
    ck_assert_ptr_null(strstr(read_trace(), "blocked"));
    ck_assert_ptr_null(strstr(read_trace(), "shared-group"));
    remove_all();
}

START_TEST(test_node_starts_in_order_and_stops_in_reverse)
{
    setup();
    open_node();
    TURN_UNTIL(node.phase == NODE_RUNNING);
    ck_assert_str_eq(read_trace(),
                     "start storaged\nstart raftd\nlistens httpd\nshares httpd\nstart httpd\n");
    raise(SIGTERM);
    TURN_UNTIL(all_stopped());
    ck_assert_str_eq(strstr(read_trace(), "stop"), "stop httpd\nstop raftd\nstop storaged\n");
    ck_assert_int_eq(loop_run(loop), 0);
    const char *log = read_text(log_fds[0]);
    ck_assert_ptr_nonnull(strstr(log, "storaged | storaged says hello\n"));
    ck_assert_ptr_nonnull(strstr(log, "httpd    | httpd says hello\n"));
    teardown();
}
END_TEST

START_TEST(test_node_next_waits_until_the_one_before_is_ready)
{
    setup();
    set_mode(1, "silent");
    open_node();
    TURN_UNTIL(strstr(read_trace(), "start raftd"));
    for (unsigned i = 0; i < 3; i++)
        loop_turn(loop, 50);
    ck_assert_ptr_null(strstr(read_trace(), "start httpd"));
    ck_assert_int_eq(node.phase, NODE_STARTING);
    ck_assert_int_eq(node.services[1].state, STATE_STARTING);
    /* Clients do not wait for long. */
    loop_timer_set(loop, &node.answer_timer, 0, node.answer_timer.fn, &node);
    TURN_UNTIL(node.services[2].state == STATE_READY);
    ck_assert_int_eq(node.phase, NODE_STARTING);
    teardown();
}
END_TEST

START_TEST(test_node_only_the_killed_daemon_is_restarted)
{
    (void)signal(SIGCHLD, SIG_IGN); /* as inherited from some parents */
    setup();
    open_node();
    TURN_UNTIL(node.phase == NODE_RUNNING);
    for (unsigned i = 0; i < node.services_count; i++) {
        pid_t pids[KINDS_COUNT];
        for (unsigned j = 0; j < node.services_count; j++)
            pids[j] = node.services[j].pid;
        kill(pids[i], SIGKILL);
        TURN_UNTIL(node.services[i].state == STATE_BACKOFF);
        TURN_UNTIL(node.services[i].state == STATE_READY);
        ck_assert_int_ne(node.services[i].pid, pids[i]);
        ck_assert_uint_eq(node.services[i].plan.restarts, 1);
        for (unsigned j = 0; j < node.services_count; j++)
            if (j != i)
                ck_assert_int_eq(node.services[j].pid, pids[j]);
    }
    const char *log = read_text(log_fds[0]);
    ck_assert_ptr_nonnull(strstr(log, "event=child_restart child=raftd reason=\"killed by signal "
                                      "9 (SIGKILL)\""));
    ck_assert_ptr_nonnull(strstr(log, "restarts=1 backoff_ms="));
    teardown();
}
END_TEST

START_TEST(test_node_permanent_failure_at_the_start_ends_it_with_that_code)
{
    setup();
    set_mode(1, "exit:125");
    open_node();
    ck_assert_int_eq(loop_run(loop), 125);
    ck_assert(all_stopped());
    ck_assert_str_eq(read_trace(), "start storaged\nstart raftd\nstop storaged\n");
    teardown();
}
END_TEST

/* In the meantime, httpd tells clients the reason. */
START_TEST(test_node_temporary_failure_at_the_start_is_retried)
{
    setup();
    set_mode(0, "exit:1");
    open_node();
    TURN_UNTIL(node.services[0].plan.restarts == 2);
    TURN_UNTIL(node.services[2].state == STATE_READY);
    ck_assert_ptr_null(strstr(read_trace(), "start raftd"));
    set_mode(0, "ready");
    TURN_UNTIL(node.phase == NODE_RUNNING);
    ck_assert_uint_eq(node.services[2].plan.restarts, 0);
    teardown();
}
END_TEST

START_TEST(test_node_permanent_failure_later_leaves_the_others_running)
{
    setup();
    open_node();
    TURN_UNTIL(node.phase == NODE_RUNNING);
    node.running_ms -= LAUNCH_NEW_MS; /* as if it had been ready for long */
    set_mode(0, "exit:125");
    kill(node.services[0].pid, SIGKILL);
    TURN_UNTIL(node.services[0].state == STATE_FAILED);
    ck_assert_int_eq(node.phase, NODE_RUNNING);
    ck_assert_int_eq(node.services[1].state, STATE_READY);
    ck_assert_int_eq(node.services[2].state, STATE_READY);
    ck_assert_ptr_nonnull(strstr(read_text(log_fds[0]), "event=child_failed child=storaged"));
    teardown();
}
END_TEST

START_TEST(test_node_permanent_failure_right_after_the_start_ends_it)
{
    setup();
    open_node();
    TURN_UNTIL(node.phase == NODE_RUNNING);
    set_mode(1, "exit:125");
    kill(node.services[1].pid, SIGKILL);
    ck_assert_int_eq(loop_run(loop), 125);
    ck_assert(all_stopped());
    teardown();
}
END_TEST

START_TEST(test_node_second_interrupt_kills_daemons_that_ignore_sigterm)
{
    setup();
    set_mode(1, "ignore-sigterm");
    open_node();
    TURN_UNTIL(node.phase == NODE_RUNNING);
    raise(SIGINT);
    TURN_UNTIL(node.services[2].state == STATE_STOPPED);
    loop_turn(loop, 50);
    ck_assert_int_eq(node.services[1].state, STATE_STOPPING);
    raise(SIGTERM); /* service managers may send such messages */
    loop_turn(loop, 50);
    ck_assert_int_eq(node.services[1].state, STATE_STOPPING);
    raise(SIGINT);
    TURN_UNTIL(all_stopped());
    ck_assert_int_eq(node.services[1].exit_code, 128 + SIGKILL);
    ck_assert_int_eq(loop_run(loop), 0);
    teardown();
}
END_TEST

START_TEST(test_node_daemon_that_ignores_sigterm_is_killed)
{
    setup();
    set_mode(2, "ignore-sigterm");
    open_node();
    TURN_UNTIL(node.phase == NODE_RUNNING);
    plan.kinds[KIND_HTTPD].stop_ms = 100;
    raise(SIGTERM);
    TURN_UNTIL(all_stopped());
    ck_assert_int_eq(node.services[2].exit_code, 128 + SIGKILL);
    ck_assert_int_eq(node.services[1].exit_code, 0);
    ck_assert_ptr_nonnull(strstr(read_text(log_fds[0]), "event=child_killed child=httpd"));
    teardown();
}
END_TEST

/* As if all periods except the last had expired, and the last one expired now. */
static void let_watchdog_judge(struct service *service)
{
    service->silent_periods = LAUNCH_WATCHDOG_PERIODS - 1;
    loop_timer_set(loop, &service->timer, 0, service->timer.fn, service);
}

START_TEST(test_node_silent_daemon_is_killed_and_started_again)
{
    setup();
    open_node();
    TURN_UNTIL(node.phase == NODE_RUNNING);
    pid_t before = node.services[1].pid;
    let_watchdog_judge(&node.services[1]);
    TURN_UNTIL(node.services[1].state == STATE_BACKOFF);
    TURN_UNTIL(node.services[1].state == STATE_READY);
    ck_assert_int_ne(node.services[1].pid, before);
    ck_assert_uint_eq(node.services[1].plan.restarts, 1);
    ck_assert_uint_eq(node.services[0].plan.restarts + node.services[2].plan.restarts, 0);
    const char *log = read_text(log_fds[0]);
    ck_assert_ptr_nonnull(strstr(log, "level=error daemon=unnamed event=child_killed child=raftd"));
    ck_assert_ptr_nonnull(strstr(log, "reason=\"hung: it has not responded for 10 seconds\""));
    teardown();
}
END_TEST

/* The launcher was stopped, and the message of the daemon is still in the socket. */
START_TEST(test_node_pending_message_is_read_before_the_watchdog_checks)
{
    setup();
    open_node();
    TURN_UNTIL(node.phase == NODE_RUNNING);
    for (unsigned i = 0; i < node.services_count; i++)
        kill(node.services[i].pid, SIGUSR1);
    wait_for_trace("alive storaged");
    wait_for_trace("alive raftd");
    wait_for_trace("alive httpd");
    for (unsigned i = 0; i < node.services_count; i++)
        let_watchdog_judge(&node.services[i]);
    loop_turn(loop, 0);
    for (unsigned i = 0; i < node.services_count; i++) {
        ck_assert_int_eq(node.services[i].state, STATE_READY);
        ck_assert_uint_eq(node.services[i].silent_periods, 0);
    }
    teardown();
}
END_TEST

START_TEST(test_node_slow_daemon_is_logged_and_not_killed)
{
    setup();
    set_mode(0, "silent");
    open_node();
    plan.kinds[KIND_STORAGED].slow_ms = 50;
    TURN_UNTIL(strstr(read_text(log_fds[0]), "event=child_slow child=storaged"));
    ck_assert_int_eq(node.services[0].state, STATE_STARTING);
    teardown();
}
END_TEST

/* ---- the control socket ---- */

static int ask(const char *line)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = DATADIR_CONTROL_PATH};
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&address, sizeof(address)), 0);
    ck_assert_int_eq(send(fd, line, strlen(line), 0), (ssize_t)strlen(line));
    return fd;
}

static int answered(int fd)
{
    struct pollfd ready = {.fd = fd, .events = POLLIN};
    return poll(&ready, 1, 0) == 1;
}

static const char *answer_to(const char *line)
{
    int fd = ask(line);
    TURN_UNTIL(answered(fd));
    const char *text = read_text(fd);
    close(fd);
    return text;
}

START_TEST(test_node_commands_are_answered_when_the_state_is_reached)
{
    setup();
    open_node();
    TURN_UNTIL(node.phase == NODE_RUNNING);
    node.running_ms -= LAUNCH_NEW_MS;
    pid_t before = node.services[2].pid;
    ck_assert_str_eq(answer_to("restart httpd\n"),
                     "{\"ok\":true,\"message\":\"httpd is ready\"}\n");
    ck_assert_int_ne(node.services[2].pid, before);
    ck_assert_uint_eq(node.services[2].plan.restarts, 0);
    ck_assert_str_eq(answer_to("stop raftd\n"), "{\"ok\":true,\"message\":\"raftd is stopped\"}\n");
    ck_assert_int_eq(node.services[1].pid, 0);
    ck_assert_str_eq(answer_to("  start   conure-raftd \n"),
                     "{\"ok\":true,\"message\":\"raftd is ready\"}\n");
    set_mode(1, "exit:1");
    ck_assert_str_eq(
        answer_to("restart raftd\n"),
        "{\"ok\":false,\"message\":\"raftd is not running: exited with code 1; it will "
        "be started again\"}\n");
    set_mode(1, "exit:125");
    ck_assert_str_eq(answer_to("restart raftd\n"),
                     "{\"ok\":false,\"message\":\"raftd is not running: exited with code 125\"}\n");
    static const char *const unknown[] = {
        "frobnicate\n",       "\n",           "stop\n",        "stop all\n",
        "stop httpd raftd\n", "status all\n", "reload httpd\n"};
    for (unsigned i = 0; i < sizeof(unknown) / sizeof(*unknown); i++)
        ck_assert_str_eq(answer_to(unknown[i]), "{\"ok\":false,\"message\":\"unknown command\"}\n");
    teardown();
}
END_TEST

START_TEST(test_node_status_names_all_daemons)
{
    setup();
    open_node();
    TURN_UNTIL(node.phase == NODE_RUNNING);
    const char *text = answer_to("status\n");
    for (unsigned i = 0; i < node.services_count; i++) {
        char part[128];
        snprintf(part, sizeof(part), "{\"name\":\"%s\",\"state\":\"ready\",\"pid\":%d,",
                 kinds[i].name, node.services[i].pid);
        ck_assert_msg(strstr(text, part) != NULL, "%s lacks %s", text, part);
    }
    teardown();
}
END_TEST

START_TEST(test_node_faulty_callers_are_limited_and_harmless)
{
    char line[LAUNCH_REQUEST_BYTES_MAX + 2];
    int fds[LAUNCH_CONTROL_CONNECTIONS_MAX + 4];
    setup();
    set_mode(0, "silent");
    open_node();
    memset(line, 'x', sizeof(line));
    line[sizeof(line) - 1] = '\0';
    ck_assert_str_eq(answer_to(line), "{\"ok\":false,\"message\":\"line too long\"}\n");
    close(ask("restart storaged\n")); /* disconnects before the answer */
    for (unsigned i = 0; i < sizeof(fds) / sizeof(*fds); i++) {
        fds[i] = ask("stat");
        loop_turn(loop, 0);
    }
    TURN_UNTIL(answered(
        fds[sizeof(fds) / sizeof(*fds) - 1])); /* closed, because there are too many connections */
    for (unsigned i = 0; i < sizeof(fds) / sizeof(*fds); i++)
        close(fds[i]);
    for (unsigned i = 0; i < 8; i++)
        loop_turn(loop, 10);
    ck_assert_ptr_nonnull(strstr(answer_to("status\n"), "\"daemons\""));
    teardown();
}
END_TEST

/* ---- etcdd ---- */

static struct service *service_named(const char *name)
{
    for (unsigned i = 0; i < node.services_count; i++)
        if (!strcmp(node.services[i].name, name))
            return &node.services[i];
    ck_abort_msg("there is no %s", name);
}

static void open_node_with_etcdd(unsigned processes)
{
    config.etcd_address.port = 2;
    config.etcd_processes = processes;
    setup();
    open_node();
    TURN_UNTIL(node.phase == NODE_RUNNING);
    node.running_ms -= LAUNCH_NEW_MS;
}

/* Both serve clients, so neither waits for the other. */
START_TEST(test_node_etcdd_has_a_socket_and_the_memory_of_httpd)
{
    open_node_with_etcdd(2);
    ck_assert_uint_eq(node.services_count, 5);
    const char *text = read_trace();
    ck_assert_ptr_nonnull(strstr(text, "listens etcdd\nshares etcdd\n"));
    ck_assert_ptr_nonnull(strstr(strstr(text, "start raftd"), "start etcdd"));
    ck_assert_int_eq(service_named("etcdd2")->state, STATE_READY);
    ck_assert_int_eq(service_named("etcdd")->plan.shared_fd,
                     service_named("httpd")->plan.shared_fd);
    ck_assert_int_ne(service_named("etcdd")->plan.listen_fd,
                     service_named("httpd")->plan.listen_fd);
    raise(SIGTERM);
    TURN_UNTIL(all_stopped());
    ck_assert_ptr_null(strstr(strstr(read_trace(), "stop raftd"), "stop etcdd"));
    teardown();
}
END_TEST

START_TEST(test_node_commands_for_etcdd)
{
    open_node_with_etcdd(2);
    pid_t httpd = service_named("httpd")->pid, etcdd = service_named("etcdd")->pid,
          second = service_named("etcdd2")->pid;
    ck_assert_str_eq(answer_to("restart etcdd\n"),
                     "{\"ok\":true,\"message\":\"etcdd is ready\"}\n");
    ck_assert_int_eq(service_named("httpd")->pid, httpd);
    ck_assert_int_ne(service_named("etcdd")->pid, etcdd);
    ck_assert_int_ne(service_named("etcdd2")->pid, second);
    ck_assert_ptr_nonnull(strstr(answer_to("status\n"), "\"etcd_addr\":\":2\""));
    teardown();
}
END_TEST

START_TEST(test_node_without_etcd_addr_says_so)
{
    setup();
    open_node();
    TURN_UNTIL(node.phase == NODE_RUNNING);
    ck_assert_str_eq(
        answer_to("restart etcdd\n"),
        "{\"ok\":false,\"message\":\"this node has no etcdd, because etcd_addr is not set\"}\n");
    ck_assert_ptr_null(strstr(answer_to("status\n"), "etcd"));
    ck_assert_ptr_null(strstr(read_trace(), "etcdd"));
    teardown();
}
END_TEST

/* Connects to the daemon's socket, sends a line, and returns the answer until the end of the connection. */
static const char *ask_front(const char *name, const char *line)
{
    struct sockaddr_in address;
    socklen_t bytes = sizeof(address);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(
        getsockname(service_named(name)->plan.listen_fd, (struct sockaddr *)&address, &bytes), 0);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&address, bytes), 0);
    ck_assert_int_eq(send(fd, line, strlen(line), 0), (ssize_t)strlen(line));
    TURN_UNTIL(answered(fd));
    const char *text = read_text(fd);
    close(fd);
    return text;
}

/* Clients of etcd that get an error stay with this node, so only people learn the reason. */
START_TEST(test_node_refuses_clients_of_a_stopped_etcdd)
{
    open_node_with_etcdd(1);
    ck_assert_str_eq(answer_to("stop etcdd\n"), "{\"ok\":true,\"message\":\"etcdd is stopped\"}\n");
    ck_assert_ptr_nonnull(strstr(ask_front("etcdd", "GET /version HTTP/1.1\r\n\r\n"),
                                 "etcdd of this node was stopped: use conure-launch start etcdd"));
    ck_assert_str_eq(ask_front("etcdd", "POST /v3/kv/range HTTP/1.1\r\n\r\n"), "");
    ck_assert_str_eq(ask_front("etcdd", "PRI * HTTP/2.0\r\n\r\n"), "");
    ck_assert_str_eq(answer_to("stop httpd\n"), "{\"ok\":true,\"message\":\"httpd is stopped\"}\n");
    ck_assert_ptr_nonnull(
        strstr(ask_front("httpd", "POST /txn HTTP/1.1\r\n\r\n"), "httpd of this node was stopped"));
    ck_assert_str_eq(answer_to("start etcdd\n"), "{\"ok\":true,\"message\":\"etcdd is ready\"}\n");
    TURN_UNTIL(!node.responders[KIND_ETCDD].pid);
    ck_assert_int_gt(node.responders[KIND_HTTPD].pid, 0);
    teardown();
}
END_TEST

#define HANG "echo $$ > $0.pid; exec sleep 600"

/* The supervisor kills a conure-admin that hangs, and its loop reaps it when it has ended. */
static void wait_for_end_of_hung_admin(void)
{
    char path[128];
    snprintf(path, sizeof(path), "%s/conure-admin.pid", program_directory);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    pid_t pid = atoi(read_text(fd));
    close(fd);
    ck_assert_int_gt(pid, 0);
    TURN_UNTIL(kill(pid, 0) < 0);
}

/* Only reload and the responder need conure-admin, and both work again when it is back. */
START_TEST(test_node_survives_without_a_working_admin)
{
    static const struct {
        const char *script, *reason;
    } admins[] = {
        {NULL, "conure-admin: No such file or directory"},
        {"echo unknown command >&2; exit 2", "conure-admin has failed"},
        {"test $1 = " PLAN_RELOAD " || exit 1; " HANG, "conure-admin does not respond"},
    };
    open_node_with_etcdd(1);
    for (unsigned i = 0; i < sizeof(admins) / sizeof(*admins); i++) {
        install_admin(admins[i].script);
        const char *text = answer_to("reload\n");
        ck_assert_msg(strstr(text, "false,\"message\":\"nothing was changed: ") &&
                          strstr(text, admins[i].reason),
                      "%s", text);
        ck_assert_ptr_nonnull(strstr(answer_to("restart raftd\n"), "raftd is ready"));
        ck_assert_ptr_nonnull(strstr(answer_to("stop httpd\n"), "httpd is stopped"));
        TURN_UNTIL(!node.responders[KIND_HTTPD].pid);
        install_admin("");
        ck_assert_ptr_nonnull(strstr(ask_front("httpd", "GET / HTTP/1.1\r\n\r\n"), " 503 "));
        ck_assert_ptr_nonnull(strstr(answer_to("start httpd\n"), "httpd is ready"));
        ck_assert_ptr_nonnull(strstr(answer_to("reload\n"), "the configuration has not changed"));
        TURN_UNTIL(!node.responders[KIND_HTTPD].pid);
    }
    wait_for_end_of_hung_admin();
    teardown();
}
END_TEST

/* The supervisor reads no message while it waits, so afterwards each daemon gets a whole period. */
START_TEST(test_node_hung_admin_does_not_count_against_daemons)
{
    setup();
    open_node();
    TURN_UNTIL(node.phase == NODE_RUNNING);
    install_admin(HANG);
    struct service *storaged = &node.services[0];
    int fd = ask("reload\n");
    while (!answered(fd)) {
        service_event(storaged, EVENT_ALIVE);
        storaged->silent_periods = LAUNCH_WATCHDOG_PERIODS - 1;
        loop_turn(loop, 0);
    }
    close(fd);
    uint64_t now_ms = clock_monotonic_ms();
    service_event(storaged, EVENT_TIMEOUT);
    ck_assert_int_eq(storaged->state, STATE_READY);
    ck_assert_uint_ge(storaged->timer.due_ms,
                      now_ms + LAUNCH_WATCHDOG_MS / LAUNCH_WATCHDOG_PERIODS);
    wait_for_end_of_hung_admin();
    teardown();
}
END_TEST

/* ---- the launcher dies ---- */

START_TEST(test_node_daemons_end_with_a_killed_launcher)
{
    setup();
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    pid_t launcher = fork();
    if (launcher == 0) {
        open_node();
        _exit(loop_run(loop));
    }
    wait_for_trace("start httpd");
    kill(launcher, SIGKILL);
    for (unsigned ended = 0; ended < 4; ended++)
        ck_assert_int_gt(
            waitpid(-1, NULL, 0),
            0); /* this process becomes the parent of orphans; the timeout is that of Check */
    ck_assert_ptr_nonnull(strstr(read_trace(), "stop storaged\n"));
    ck_assert_ptr_nonnull(strstr(read_trace(), "stop raftd\n"));
    remove_all();
}
END_TEST

/* Under the name of a daemon, this program is the fake daemon. Otherwise it runs the tests. */
#define main run_tests
int run_tests(void);
UNIT_MAIN("launch/node", test_node_starts_in_order_and_stops_in_reverse,
          test_node_next_waits_until_the_one_before_is_ready,
          test_node_only_the_killed_daemon_is_restarted,
          test_node_permanent_failure_at_the_start_ends_it_with_that_code,
          test_node_temporary_failure_at_the_start_is_retried,
          test_node_permanent_failure_later_leaves_the_others_running,
          test_node_permanent_failure_right_after_the_start_ends_it,
          test_node_second_interrupt_kills_daemons_that_ignore_sigterm,
          test_node_daemon_that_ignores_sigterm_is_killed,
          test_node_silent_daemon_is_killed_and_started_again,
          test_node_pending_message_is_read_before_the_watchdog_checks,
          test_node_slow_daemon_is_logged_and_not_killed,
          test_node_commands_are_answered_when_the_state_is_reached,
          test_node_status_names_all_daemons, test_node_faulty_callers_are_limited_and_harmless,
          test_node_etcdd_has_a_socket_and_the_memory_of_httpd, test_node_commands_for_etcdd,
          test_node_without_etcd_addr_says_so, test_node_refuses_clients_of_a_stopped_etcdd,
          test_node_survives_without_a_working_admin,
          test_node_hung_admin_does_not_count_against_daemons,
          test_node_daemons_end_with_a_killed_launcher)
#undef main

int main(int argc, char **argv)
{
    return strncmp(argv[0], "conure-", 7) ? run_tests() : fake_daemon(argc, argv);
}
