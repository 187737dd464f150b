/* To isolate a machine, the sender gets a wrong neighbour entry: its frames for that address go to
 * a hardware address that no machine has. The sender sees no error, and the other direction still
 * works. */
#include "tests/support/harness/network.h"

#include "tests/support/harness/node.h"

#include <check.h>
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

static int namespaces[NETWORK_MACHINES_MAX]; /* of the machines; 0: that of the test */

static bool write_file(const char *path, const char *text)
{
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    bool ok = fd >= 0 && write(fd, text, strlen(text)) == (ssize_t)strlen(text);
    if (fd >= 0)
        close(fd);
    return ok;
}

/* Without root: a user namespace in which this user is root. */
static bool leave_network(void)
{
    char uids[64], gids[64];
    if (unshare(CLONE_NEWNET) == 0)
        return true;
    snprintf(uids, sizeof(uids), "0 %u 1", getuid());
    snprintf(gids, sizeof(gids), "0 %u 1", getgid());
    return unshare(CLONE_NEWUSER | CLONE_NEWNET) == 0 &&
           write_file("/proc/self/setgroups", "deny") && write_file("/proc/self/uid_map", uids) &&
           write_file("/proc/self/gid_map", gids);
}

/* Runs a command on machine `number`. If it fails, prints its output to stderr and returns
 * false. */
static bool try_on(unsigned number, const char *command)
{
    char enter[64] = "", output[512];
    if (namespaces[number])
        snprintf(enter, sizeof(enter), "nsenter --net=/proc/%d/fd/%d ", getpid(),
                 namespaces[number]);
    int code =
        run_command(output, sizeof(output), "PATH=$PATH:/usr/sbin:/sbin %s%s", enter, command);
    if (code)
        fprintf(stderr, "%s: %s", command, output);
    return code == 0;
}

/* The same for a feature that a kernel may lack. */
static bool try_or_skip(unsigned number, const char *feature, const char *command)
{
    bool is_done = try_on(number, command);
    if (!is_done)
        fprintf(stderr, "skipped: this kernel has no %s\n", feature);
    return is_done;
}

bool network_ip(unsigned number, const char *format, ...)
{
    char command[256] = "ip ";
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(command + 3, sizeof(command) - 3, format, arguments);
    va_end(arguments);
    return try_on(number, command);
}

bool network_enter(void)
{
    char output[64];
    if (run_command(output, sizeof(output), "PATH=$PATH:/usr/sbin:/sbin ip -V")) {
        fprintf(stderr, "skipped: no network of its own for this test: there is no `ip`\n");
        return false;
    }
    if (!leave_network()) {
        fprintf(stderr, "skipped: no network of its own for this test: %s\n", strerror(errno));
        return false;
    }
    ck_assert(network_ip(0, "link set lo up"));
    return true;
}

bool network_name(const char *hosts)
{
    static bool is_mounted;
    char path[] = "/tmp/conure-hosts-XXXXXX";
    int fd = is_mounted ? open("/etc/hosts", O_WRONLY | O_TRUNC | O_CLOEXEC) : mkstemp(path);
    ck_assert_int_ge(fd, 0);
    ck_assert_int_eq(write(fd, hosts, strlen(hosts)), (ssize_t)strlen(hosts));
    ck_assert_int_eq(fchmod(fd, 0644), 0);
    close(fd);
    if (is_mounted)
        return true;
    is_mounted = !unshare(CLONE_NEWNS) && !mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) &&
                 !mount(path, "/etc/hosts", NULL, MS_BIND, NULL);
    if (!is_mounted)
        fprintf(stderr, "skipped: no names of its own for this test: %s\n", strerror(errno));
    ck_assert_int_eq(unlink(path), 0); /* the mount keeps the file */
    return is_mounted;
}

bool network_open(void)
{
    return network_enter() && try_or_skip(0, "bridges", "ip link add hub type bridge") &&
           network_ip(0, "addr add 10.77.0.100/24 dev hub") && network_ip(0, "link set hub up");
}

/* This process only keeps the namespace alive until there is a descriptor for it. */
static pid_t hold_namespace(void)
{
    int ready[2];
    char byte;
    ck_assert_int_eq(pipe(ready), 0);
    pid_t pid = fork();
    ck_assert_int_ge(pid, 0);
    if (pid == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (unshare(CLONE_NEWNET) < 0 || write(ready[1], "r", 1) != 1)
            _exit(1);
        for (;;)
            (void)pause();
    }
    close(ready[1]);
    ck_assert_int_eq(read(ready[0], &byte, 1), 1);
    close(ready[0]);
    return pid;
}

static int open_namespace(pid_t pid)
{
    char path[64];
    snprintf(path, sizeof(path), "/proc/%d/ns/net", pid);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ck_assert_int_gt(fd, 0);
    return fd;
}

static void format_host(unsigned number, char into[16])
{
    snprintf(into, 16, "10.77.0.%u", number ? number % 100 : 100);
}

int network_add(unsigned number, char ret_host[16])
{
    ck_assert_uint_lt(number, NETWORK_MACHINES_MAX);
    pid_t holder = hold_namespace();
    format_host(number, ret_host);
    ck_assert(network_ip(0, "link add port%u type veth peer name eth0 netns %d", number, holder));
    ck_assert(network_ip(0, "link set port%u master hub up", number));
    namespaces[number] = open_namespace(holder);
    (void)kill(holder, SIGKILL);
    (void)waitpid(holder, NULL, 0);
    ck_assert(network_ip(number, "link set lo up"));
    ck_assert(network_ip(number, "link set eth0 address 02:00:00:00:77:%02x up", number));
    ck_assert(network_ip(number, "addr add %s/24 dev eth0", ret_host));
    return namespaces[number];
}

static void set_neighbour(unsigned from, unsigned to, unsigned hardware)
{
    char host[16];
    format_host(to, host);
    ck_assert(network_ip(from, "neigh replace %s lladdr 02:00:00:00:%02x:%02x dev %s nud permanent",
                         host, hardware, to, from ? "eth0" : "hub"));
}

/* Machine 0 is the test. Its hardware address is that of the bridge, and other machines look it
 * up. */
void network_block(unsigned from, unsigned to)
{
    set_neighbour(from, to, 0xdd);
}

void network_heal(unsigned from, unsigned to)
{
    char host[16];
    if (to) {
        set_neighbour(from, to, 0x77);
    } else {
        format_host(to, host);
        ck_assert(network_ip(from, "neigh del %s dev eth0", host));
    }
}

void network_unplug(unsigned number)
{
    ck_assert(network_ip(0, "link set port%u down", number));
}

void network_plug(unsigned number)
{
    ck_assert(network_ip(0, "link set port%u up", number));
}

/* A token bucket drops every packet that is larger than the bucket. */
bool network_narrow(unsigned number)
{
    return try_or_skip(number, "traffic shaping",
                       "tc qdisc add dev eth0 root tbf rate 1gbit burst 600 latency 50ms");
}

bool network_slow_down(unsigned number)
{
    return try_or_skip(number, "traffic shaping",
                       "tc qdisc add dev eth0 root tbf rate 24mbit burst 32kb latency 200ms");
}
