/* Several processes with one block of memory, as the launcher starts them. */
#include "httpd/http/share.h"

#include "common/process/daemon.h"
#include "common/process/inherit.h"
#include "httpd/http/route.h"

#include "tests/unit/unit.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

static const uint8_t network[16] = {[10] = 0xff, 0xff, 10, 0, 0, 5};

static void set_number(const char *name, unsigned number)
{
    char text[16];
    snprintf(text, sizeof(text), "%u", number);
    ck_assert_int_eq(setenv(name, text, 1), 0);
}

/* The test itself is the first httpd. */
static void setup(void)
{
    set_number(INHERIT_SHARED_VARIABLE, (unsigned)memfd_create("share", 0));
    set_number(DAEMON_NUMBER_VARIABLE, 1);
    share_open(SHARE_HTTPD);
    share_own()->is_accepting = 1;
    share_own()->tokens_version = 100;
}

static void add_connection(void)
{
    share_own()->figures.now.connections++;
    pool_find_client(network)->held[POOL_CONNECTIONS]++;
}

struct front {
    enum share_kind kind;
    unsigned number, connections;
    uint64_t tokens_version;
    bool is_full;
};

static void become(const struct front *front)
{
    static const char *const no_parameters[] = {NULL};
    static const struct route routes[] = {
        {"/version", ROUTE_EXACT, READ_METHODS, ACCESS_EVERYONE, no_parameters},
        {"/below/", ROUTE_BELOW, METHOD_POST, ACCESS_EVERYONE, no_parameters},
        {NULL},
    };
    set_number(DAEMON_NUMBER_VARIABLE, front->number);
    share_open(front->kind);
    share_name_routes(routes);
    for (unsigned i = 0; i < front->connections; i++)
        add_connection();
    share_own()->tokens_version = front->tokens_version;
    share_own()->figures.now.memory_bytes = 4096;
    share_own()->figures.now.watches = 5;
    share_own()->is_accepting = !front->is_full;
}

/* Starts a process that does nothing more than what `front` says, until it is killed. */
static pid_t start(const struct front *front)
{
    int fds[2];
    char byte = 0;
    ck_assert_int_eq(pipe(fds), 0);
    pid_t pid = fork();
    if (pid == 0) {
        become(front);
        if (write(fds[1], &byte, 1) == 1)
            pause();
        _exit(1);
    }
    ck_assert_int_eq(read(fds[0], &byte, 1), 1);
    close(fds[0]);
    close(fds[1]);
    return pid;
}

static void end(pid_t pid)
{
    kill(pid, SIGKILL);
    ck_assert_int_eq(waitpid(pid, NULL, 0), pid);
}

START_TEST(test_share_limits_and_tokens_are_those_of_the_node)
{
    setup();
    ck_assert(share_know_tokens_after(99));
    pid_t httpd = start(&(struct front){SHARE_HTTPD, 2, 3, 100});
    ck_assert(share_know_tokens_after(99));
    pid_t etcdd = start(&(struct front){SHARE_ETCDD, 1, 4, 99});
    ck_assert(!share_know_tokens_after(99));
    ck_assert(share_know_tokens_after(98));
    ck_assert_uint_eq(share_count_connections(), 7);
    ck_assert_uint_eq(share_count_held(pool_find_client(network), POOL_CONNECTIONS), 7);
    end(httpd);
    end(etcdd);
}
END_TEST

START_TEST(test_share_connections_are_spread_among_processes_of_one_kind)
{
    setup();
    for (unsigned i = 0; i < 200; i++)
        add_connection();
    pid_t etcdd = start(&(struct front){SHARE_ETCDD, 1, 0, 100});
    ck_assert(!share_prefers_another());
    ck_assert_uint_eq(share_surplus(), 0);
    pid_t httpd = start(&(struct front){SHARE_HTTPD, 2, 0, 100});
    ck_assert(share_prefers_another());
    ck_assert_uint_eq(share_surplus(), 100);
    end(httpd);
    end(etcdd);
}
END_TEST

START_TEST(test_share_watches_are_counted_for_each_kind)
{
    setup();
    share_own()->figures.now.watches = 1;
    pid_t etcdd = start(&(struct front){SHARE_ETCDD, 1, 0, 100});
    ck_assert_uint_eq(share_now().watches, 1);
    pid_t httpd = start(&(struct front){SHARE_HTTPD, 2, 0, 100});
    ck_assert_uint_eq(share_now().watches, 6);
    end(httpd);
    end(etcdd);
}
END_TEST

START_TEST(test_share_figures_and_routes_of_each_kind)
{
    struct share_figures figures;
    setup();
    share_own()->figures.now.memory_bytes = 1;
    pid_t first = start(&(struct front){SHARE_ETCDD, 1, 2, 100}),
          second = start(&(struct front){SHARE_ETCDD, 2, 3, 100});
    share_total(SHARE_ETCDD, &figures);
    ck_assert_uint_eq(figures.now.memory_bytes, 8192);
    ck_assert_uint_eq(figures.now.connections, 5);
    share_total(SHARE_HTTPD, &figures);
    ck_assert_uint_eq(figures.now.memory_bytes, 1);
    share_total(SHARE_ALL, &figures);
    ck_assert_uint_eq(figures.now.memory_bytes, 8193);
    ck_assert_str_eq(share_route_at(SHARE_ETCDD, 0)->path, "/version");
    ck_assert_uint_eq(share_route_at(SHARE_ETCDD, 0)->method, METHOD_GET);
    ck_assert_str_eq(share_route_at(SHARE_ETCDD, 1)->path, "/below/{key}");
    ck_assert_str_eq(share_route_at(SHARE_ETCDD, 2)->path, "");
    ck_assert_str_eq(share_route_at(SHARE_HTTPD, 0)->path, "");
    end(first);
    end(second);
}
END_TEST

START_TEST(test_share_leaves_the_memory_of_a_newer_release)
{
    const off_t bytes = 64 << 20;
    struct stat status;
    int fd = memfd_create("share", 0);
    ck_assert_int_eq(ftruncate(fd, bytes), 0);
    set_number(INHERIT_SHARED_VARIABLE, (unsigned)fd);
    share_open(SHARE_HTTPD);
    ck_assert_int_eq(fstat(fd, &status), 0);
    ck_assert_int_eq(status.st_size, bytes);
}
END_TEST

/* It could not do this itself, and will perhaps not be started again. */
START_TEST(test_share_forgets_a_process_that_was_killed)
{
    setup();
    pid_t killed = start(&(struct front){SHARE_ETCDD, 1, 2, 1}),
          running = start(&(struct front){SHARE_ETCDD, 2, 3, 100});
    ck_assert(!share_know_tokens_after(99));
    share_forget_ended();
    ck_assert(!share_know_tokens_after(99));
    end(killed);
    share_forget_ended();
    ck_assert(share_know_tokens_after(99));
    ck_assert_uint_eq(share_count_connections(), 3);
    ck_assert(share_is_up(SHARE_ETCDD));
    end(running);
    share_forget_ended();
    ck_assert_uint_eq(share_count_held(pool_find_client(network), POOL_CONNECTIONS), 0);
    ck_assert(!share_is_up(SHARE_ETCDD));
    ck_assert(share_is_up(SHARE_HTTPD));
    killed = start(&(struct front){SHARE_ETCDD, 1, 1, 100}); /* it can use its part again */
    share_forget_ended();
    ck_assert_uint_eq(share_count_connections(), 1);
    end(killed);
}
END_TEST

/* A process that is full or stops still serves the connections that it has. */
START_TEST(test_share_waits_for_the_tokens_of_a_process_that_does_not_accept)
{
    setup();
    pid_t idle = start(&(struct front){SHARE_ETCDD, 1, 0, 1, .is_full = true});
    ck_assert(share_know_tokens_after(99));
    pid_t busy = start(&(struct front){SHARE_ETCDD, 2, 3, 1, .is_full = true});
    ck_assert(!share_know_tokens_after(99));
    end(busy);
    share_forget_ended();
    ck_assert(share_know_tokens_after(99));
    end(idle);
}
END_TEST

UNIT_MAIN("http/share", test_share_limits_and_tokens_are_those_of_the_node,
          test_share_connections_are_spread_among_processes_of_one_kind,
          test_share_watches_are_counted_for_each_kind, test_share_figures_and_routes_of_each_kind,
          test_share_leaves_the_memory_of_a_newer_release,
          test_share_forgets_a_process_that_was_killed,
          test_share_waits_for_the_tokens_of_a_process_that_does_not_accept)
