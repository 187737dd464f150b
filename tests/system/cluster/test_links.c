/* Links to files that a sandbox hides. On many machines, /etc/resolv.conf and /etc/hosts are links to
 * files of the program that manages the network, which may replace the files, the links, or itself. A
 * node must resolve the same names as its machine.
 *
 * The cases about names have a network, an /etc and a /run of their own, with a DNS server that knows all
 * names. The second node can only join if it resolves the name of the first. */
#include "tests/unit/unit.h"

#include "tests/support/harness/network.h"
#include "tests/support/harness/node.h"

#include <arpa/inet.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#define DNS_HEADER_BYTES 12
#define READY_MS_MAX 60000 /* the machine may be busy */
/* Not 127.0.0.1, which the C library asks if it cannot read resolv.conf. */
#define DNS_SERVER "127.0.0.53"
#define WORKING "printf 'nameserver " DNS_SERVER "\\n'"
#define BROKEN "printf 'nameserver 127.0.0.9\\noptions timeout:1 attempts:1\\n'"

static void shell(const char *command)
{
    char output[1024];
    int code = run_command(output, sizeof(output), "%s", command);
    ck_assert_msg(code == 0, "%s: %s", command, output);
}

/* ---- the machine ---- */

/* Answers a question for an IPv4 address with 127.0.0.1, and all others with "no such record". */
static size_t answer_question(unsigned char *message, size_t length)
{
    static const unsigned char address[] = {0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, 1};
    size_t end = DNS_HEADER_BYTES;
    while (end < length && message[end])
        end += message[end] + 1u;
    end += 5; /* the end of the name, type and class */
    if (end > length)
        return 0;
    bool is_ipv4 = message[end - 3] == 1;
    message[2] = 0x81; /* an answer; recursion was desired */
    message[3] = 0x80; /* recursion is available; no error */
    memset(message + 6, 0, 6);
    message[7] = is_ipv4;
    memcpy(message + end, address, is_ipv4 ? sizeof(address) : 0);
    return end + (is_ipv4 ? sizeof(address) : 0);
}

static void start_dns_server(void)
{
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(53), .sin_addr.s_addr = inet_addr(DNS_SERVER)};
    unsigned char message[1024];
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(bind(fd, (struct sockaddr *)&address, sizeof(address)), 0);
    pid_t pid = fork();
    ck_assert_int_ge(pid, 0);
    if (pid) {
        close(fd);
        return;
    }
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    for (;;) {
        struct sockaddr_in client;
        socklen_t bytes = sizeof(client);
        ssize_t length =
            recvfrom(fd, message, sizeof(message) / 2, 0, (struct sockaddr *)&client, &bytes);
        size_t answer = length > 0 ? answer_question(message, (size_t)length) : 0;
        if (answer)
            (void)sendto(fd, message, answer, 0, (struct sockaddr *)&client, bytes);
    }
}

/* False if this system does not allow it. */
static bool enter_machine(void)
{
    if (!network_enter())
        return false;
    ck_assert_int_eq(unshare(CLONE_NEWNS), 0);
    shell(
        "mount --make-rprivate / && mount -t tmpfs tmpfs /mnt && mkdir /mnt/etc && "
        "cp -r /etc/passwd /etc/group /etc/ld.so.cache /etc/alternatives /mnt/etc && "
        "mount --bind /mnt/etc /etc && mount -t tmpfs tmpfs /run && "
        "echo 'hosts: files dns' > /etc/nsswitch.conf && echo '127.0.0.1 localhost' > /etc/hosts");
    start_dns_server();
    return true;
}

/* ---- two nodes ---- */

static struct node first, second;

/* The second node knows only the name of the first. */
static void start_nodes(const char *name)
{
    char more[128];
    snprintf(more, sizeof(more), "http_hosts: [%s]\n", name);
    node_new(&first, more);
    node_start(&first);
    snprintf(more, sizeof(more), "seeds: [http://%s:%u]\n", name, first.http_port);
    node_new_with(&second, &(struct node_options){.id = "node2", .more = more});
    node_launch(&second);
}

static void expect_no_name(void)
{
    NODE_WAIT(&second, node_daemon_pid(&second, "httpd") > 0, READY_MS_MAX);
    NODE_WAIT(&second, node_log_count(&second, "event=ready", "httpd", NULL), READY_MS_MAX);
    ck_assert(!node_is_ready(&second));
}

static void end_nodes(void)
{
    node_free(&second);
    node_free(&first);
}

/* The target of the link is in a directory that the sandbox does not know. */
START_TEST(test_links_to_files_of_a_manager)
{
    if (!enter_machine())
        return;
    shell("mkdir -p /run/NetworkManager /run/manager && cd /run/manager && " WORKING
          " > resolv.conf && ln -s ../manager/resolv.conf /run/NetworkManager/resolv.conf && "
          "ln -sf ../run/NetworkManager/resolv.conf /etc/resolv.conf");
    start_nodes("first.example");
    NODE_WAIT(&second, node_is_ready(&second), READY_MS_MAX);
    ck_assert_uint_eq(node_log_count(&second, "event=restarting", NULL, NULL), 0);
    end_nodes();
}
END_TEST

START_TEST(test_links_to_a_hosts_file_elsewhere)
{
    if (!enter_machine())
        return;
    shell("mkdir /run/image && echo '127.0.0.1 localhost first' > /run/image/hosts && "
          "ln -sf /run/image/hosts /etc/hosts");
    start_nodes("first");
    NODE_WAIT(&second, node_is_ready(&second), READY_MS_MAX);
    end_nodes();
}
END_TEST

/* A running daemon may read the new file, because the directory is the same. */
START_TEST(test_links_survive_that_the_file_is_replaced)
{
    if (!enter_machine())
        return;
    shell("mkdir /run/NetworkManager && " BROKEN " > /run/NetworkManager/resolv.conf && "
          "ln -sf /run/NetworkManager/resolv.conf /etc/resolv.conf");
    start_nodes("first.example");
    expect_no_name();
    shell("cd /run/NetworkManager && " WORKING " > new && mv new resolv.conf");
    NODE_WAIT(&second, node_is_ready(&second), READY_MS_MAX);
    ck_assert_uint_eq(node_log_count(&second, "event=restarting", NULL, NULL), 0);
    end_nodes();
}
END_TEST

/* The network comes up late, or another program begins to manage it. */
START_TEST(test_links_that_change_later_restart_raftd)
{
    if (!enter_machine())
        return;
    shell("ln -sf /run/NetworkManager/resolv.conf /etc/resolv.conf");
    start_nodes("first.example");
    expect_no_name();
    shell("mkdir /run/NetworkManager && " BROKEN " > /run/NetworkManager/resolv.conf");
    NODE_WAIT(&second, node_log_count(&second, "event=restarting", "/etc/resolv.conf", NULL) == 1,
              READY_MS_MAX);
    NODE_WAIT(&second, node_log_count(&second, "event=child_ready", "child=raftd", NULL) == 2,
              READY_MS_MAX);
    ck_assert(!node_is_ready(&second));
    shell("mkdir /mnt/wsl && " WORKING " > /mnt/wsl/resolv.conf && "
          "ln -s /mnt/wsl/resolv.conf /etc/new && mv /etc/new /etc/resolv.conf");
    NODE_WAIT(&second, node_is_ready(&second), READY_MS_MAX);
    ck_assert_uint_eq(node_log_count(&second, "event=restarting", NULL, NULL), 2);
    end_nodes();
}
END_TEST

/* Each round asks for two types of address, and ends long before the C library gives up. */
START_TEST(test_links_to_a_silent_name_server_do_not_block_raftd)
{
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(53), .sin_addr.s_addr = inet_addr("127.0.0.9")};
    char query[512];
    unsigned queries = 0;
    if (!enter_machine())
        return;
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    ck_assert_int_eq(bind(fd, (struct sockaddr *)&address, sizeof(address)), 0);
    shell("printf 'nameserver 127.0.0.9\\noptions timeout:30\\n' > /etc/resolv.conf");
    start_nodes("first.example");
    NODE_WAIT(&second, (queries += recv(fd, query, sizeof(query), 0) > 0) >= 6, READY_MS_MAX);
    ck_assert_uint_eq(node_log_count(&second, "event=child_killed", NULL, NULL), 0);
    close(fd);
    end_nodes();
}
END_TEST

/* The node keeps its keys, and its log says why. The new file is invalid at first, because otherwise
 * the launcher may restart raftd before raftd has tried to read it. */
START_TEST(test_links_to_another_key_file_need_a_restart)
{
    struct node node;
    char output[1024], more[128];
    node_new(&node, NULL);
    snprintf(more, sizeof(more), "cluster_key_file: %s/key\n", node.folder);
    node_configure(&node, more);
    int code = run_command(output, sizeof(output),
                           "cd %s && mkdir old new && cp keys/key old && cp keys/key new && "
                           "echo invalid > new/key && ln -s old/key key",
                           node.folder);
    ck_assert_msg(code == 0, "%s", output);
    node_start(&node);
    code = run_command(output, sizeof(output), "cd %s && ln -s new/key k && mv k key", node.folder);
    ck_assert_msg(code == 0, "%s", output);
    NODE_WAIT(&node, node_log_count(&node, "event=cluster_keys_invalid", "sandbox", NULL),
              READY_MS_MAX);
    NODE_WAIT(&node, node_log_count(&node, "event=file_not_applied", "child=raftd", NULL),
              READY_MS_MAX);
    ck_assert_uint_eq(node_log_count(&node, "event=cluster_keys_invalid", NULL, NULL), 1);
    ck_assert_uint_eq(node_log_count(&node, "event=restarting", NULL, NULL), 0);
    code = run_command(output, sizeof(output), "cd %s && cp old/key new/k && mv new/k new/key",
                       node.folder);
    ck_assert_msg(code == 0, "%s", output);
    NODE_WAIT(&node, node_log_count(&node, "event=child_ready", "child=raftd", NULL) == 2,
              READY_MS_MAX);
    NODE_WAIT(&node, node_is_ready(&node), READY_MS_MAX);
    ck_assert_uint_eq(node_log_count(&node, "event=restarting", "child=raftd", NULL), 1);
    node_free(&node);
}
END_TEST

/* The node was started by systemd with ProtectHome, which hides the hosts file from it, but not from
 * doctor. */
START_TEST(test_links_that_only_the_node_cannot_follow)
{
    char output[8192], more[256];
    if (!enter_machine())
        return;
    shell("mount -t tmpfs tmpfs /home && echo '127.0.0.1 localhost second' > /home/hosts && "
          "ln -sf /home/hosts /etc/hosts && ln -sf /dev/null /etc/resolv.conf");
    node_new(&first, NULL);
    node_start(&first);
    ck_assert_int_eq(node_launch_command(&first, "doctor", output, sizeof(output)), 0);
    node_new_with(&second, &(struct node_options){.id = "node2"});
    snprintf(more, sizeof(more), "raft_advertise_addr: second:%u\nseeds: [%s]\n", second.raft_port,
             first.url);
    node_configure(&second, more);
    node_start(&second);
    node_stop(&first);
    ck_assert_int_eq(unshare(CLONE_NEWNS), 0);
    shell("mount -t tmpfs -o mode=0 tmpfs /home");
    node_launch(&first);
    NODE_WAIT(&first, node_log_count(&first, "event=member_unreachable", "second", NULL), 30000);
    ck_assert_int_eq(unshare(CLONE_NEWNS), 0); /* going back with setns would leave a chroot */
    shell("umount /home");
    ck_assert_int_eq(node_launch_command(&first, "doctor", output, sizeof(output)), 1);
    ck_assert_msg(strstr(output, "the node cannot read /etc/hosts") &&
                      strstr(output, "this node may not find the address of second:") &&
                      !strstr(output, "cluster_key_file differs"),
                  "%s", output);
    end_nodes();
}
END_TEST

/* systemd covers /home in the same way for a service with ProtectHome. */
START_TEST(test_links_to_a_hidden_home_are_explained)
{
    static const char *const flags[] = {"--data-dir /home/alice/data", "--data-dir /mnt/link",
                                        "--cluster-key-file /home/alice/key"};
    char output[1024];
    if (!enter_machine())
        return;
    shell("mkdir -m 0 /mnt/empty && mount --bind /mnt/empty /home && "
          "mount -o remount,bind,ro /home && ln -s /home/alice/data /mnt/link");
    for (unsigned i = 0; i < sizeof(flags) / sizeof(*flags); i++) {
        int code = run_command(output, sizeof(output), "timeout 20 %s %s", binary("conure-launch"),
                               flags[i]);
        ck_assert_msg(code && strstr(output, "systemd protects /home from this service "
                                             "(ProtectHome)"),
                      "%s: exit %d: %s", flags[i], code, output);
    }
}
END_TEST

UNIT_MAIN("links", test_links_to_files_of_a_manager, test_links_to_a_hosts_file_elsewhere,
          test_links_survive_that_the_file_is_replaced, test_links_that_change_later_restart_raftd,
          test_links_to_a_silent_name_server_do_not_block_raftd,
          test_links_to_another_key_file_need_a_restart,
          test_links_that_only_the_node_cannot_follow, test_links_to_a_hidden_home_are_explained)
