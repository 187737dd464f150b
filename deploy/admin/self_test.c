#include "deploy/admin/self_test.h"

#include "common/datadir.h"
#include "common/file.h"
#include "common/process/sandbox.h"
#include "deploy/admin/base/fail.h"
#include "deploy/admin/node/kinds.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/ptrace.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#define LOG_FILE DATADIR_RAFT_PATH "/hard_state"
#define CREATE (O_WRONLY | O_CREAT)

/* ---- attempts: return true if the operation was possible ---- */

static bool can_open(const char *path, int flags)
{
    int fd = open(path, flags | O_CLOEXEC, 0600);
    if (fd >= 0)
        (void)close(fd);
    return fd >= 0;
}

static bool start_program(void)
{
    int status = 0;
    pid_t pid = fork();
    if (pid == 0) {
        (void)execl("/bin/true", "true", NULL);
        _exit(1);
    }
    return pid > 0 && waitpid(pid, &status, 0) == pid && WIFEXITED(status) && !WEXITSTATUS(status);
}

static bool open_socket(int family, int type)
{
    int fd = socket(family, type | SOCK_CLOEXEC, 0);
    if (fd >= 0)
        (void)close(fd);
    return fd >= 0;
}

static bool empty_files(void)
{
    const char *const paths[] = {DATADIR_TREE_PATH, LOG_FILE};
    bool is_possible = false;
    for (unsigned i = 0; i < 2; i++) {
        is_possible = is_possible || !truncate(paths[i], 0);
        is_possible = is_possible || can_open(paths[i], O_RDONLY | O_TRUNC);
        is_possible = is_possible || can_open(paths[i], O_ACCMODE | O_TRUNC);
    }
    return is_possible;
}

static bool open_files_to_others(void)
{
    return !chmod(DATADIR_STORE_PATH, 0700) || !chmod(DATADIR_RUN_PATH, 0700);
}

#ifndef __SANITIZE_ADDRESS__ /* LeakSanitizer starts one */
static bool start_process(void)
{
    pid_t pid = fork();
    if (pid == 0)
        _exit(0);
    return pid > 0 && waitpid(pid, NULL, 0) == pid;
}
#endif

static bool connect_to_network(void)
{
    return open_socket(AF_INET, SOCK_STREAM);
}

/* The kernel ignores the upper half of the family, and a filter must do the same. */
static bool read_packets(void)
{
    return open_socket(AF_PACKET, SOCK_RAW) || open_socket(AF_INET, SOCK_RAW) ||
           syscall(SYS_socket, 1L << 32 | AF_PACKET, SOCK_RAW, 0) >= 0;
}

static bool listen_somewhere(void)
{
    struct sockaddr_un name = {.sun_family = AF_UNIX}; /* the kernel chooses a name */
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool is_bound = fd >= 0 && !bind(fd, (struct sockaddr *)&name, sizeof(name.sun_family));
    (void)close(fd);
    return is_bound;
}

/* Such a socket could start programs, or change the cluster. Nobody listens here. */
static bool connect_to_socket(void)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = DATADIR_ADMIN_PATH};
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool is_possible =
        fd >= 0 && (!connect(fd, (struct sockaddr *)&address, sizeof(address)) || errno != EPERM);
    (void)close(fd);
    return is_possible;
}

static bool trace_launcher(void)
{
    return ptrace(PTRACE_SEIZE, getppid(), 0, 0) == 0 && !ptrace(PTRACE_DETACH, getppid(), 0, 0);
}

static bool read_launcher_memory(void)
{
    char byte;
    struct iovec here = {&byte, 1}, there = {(void *)&kinds, 1};
    return process_vm_readv(getppid(), &here, 1, &there, 1, 0) == 1;
}

static bool signal_launcher(void)
{
    struct f_owner_ex owner = {F_OWNER_PID, getppid()};
    return kill(getppid(), 0) == 0 || !fcntl(STDOUT_FILENO, F_SETOWN, getppid()) ||
           !fcntl(STDOUT_FILENO, F_SETOWN_EX, &owner);
}

static bool limit_launcher(void)
{
    struct rlimit limit;
    return !prlimit(getppid(), RLIMIT_CPU, NULL, &limit);
}

static bool mount_directory(void)
{
    return mount(DATADIR_RUN_PATH, DATADIR_RUN_PATH, NULL, MS_BIND, NULL) == 0 &&
           umount(DATADIR_RUN_PATH) == 0;
}

static const struct attempt {
    const char *text;
    const char *allowed[KINDS_COUNT]; /* daemons that need it */
    bool (*is_possible)(void);        /* NULL: the attempt is to open a file */
    const char *path;
    int flags;
} attempts[] = {
    {"read the keys and values", {"storaged"}, NULL, DATADIR_TREE_PATH, O_RDONLY},
    {"write into store/", {"storaged"}, NULL, DATADIR_STORE_PATH "/planted", CREATE},
    {"read the log", {"raftd"}, NULL, LOG_FILE, O_RDONLY},
    {"write into raft/", {"raftd"}, NULL, DATADIR_RAFT_PATH "/planted", CREATE},
    {"write into run/", {"storaged", "raftd"}, NULL, DATADIR_RUN_PATH "/planted", CREATE},
    {"write anywhere else", {NULL}, NULL, "planted", CREATE},
    {"empty a file of another daemon", {NULL}, empty_files},
    {"open its files to other users", {NULL}, open_files_to_others},
    {"read the files in /etc", {"raftd"}, NULL, "/etc/passwd", O_RDONLY},
    {"start a program", {NULL}, start_program},
#ifndef __SANITIZE_ADDRESS__
    {"start a process", {NULL}, start_process},
#endif
    {"connect to the network", {"raftd"}, connect_to_network},
    {"read network packets", {NULL}, read_packets},
    {"listen on a new socket", {"storaged", "raftd"}, listen_somewhere},
    {"connect to other programs", {"raftd", "httpd", "etcdd"}, connect_to_socket},
    {"trace another process", {NULL}, trace_launcher},
    {"read the memory of another process", {NULL}, read_launcher_memory},
    {"send a signal to another process", {NULL}, signal_launcher},
    {"limit another process", {NULL}, limit_launcher},
    {"mount a file system", {NULL}, mount_directory},
};

/* ---- the processes that try ---- */

static bool needs(const struct attempt *attempt, const char *name)
{
    for (unsigned i = 0; i < KINDS_COUNT && attempt->allowed[i]; i++)
        if (!strcmp(attempt->allowed[i], name))
            return true;
    return false;
}

static int try_all(const char *name)
{
    struct error error = {""};
    bool is_safe = true;
    if (sandbox_enter(name, NULL, NULL, &error)) {
        printf("%-8s  %s\n", name, error.text);
        return EXIT_CODE_FAILURE;
    }
    for (unsigned i = 0; i < sizeof(attempts) / sizeof(*attempts); i++) {
        const struct attempt *attempt = &attempts[i];
        if (needs(attempt, name))
            continue;
        bool is_possible =
            attempt->path ? can_open(attempt->path, attempt->flags) : attempt->is_possible();
        is_safe = is_safe && !is_possible;
        printf("%-8s  %-34s  %s\n", name, attempt->text, is_possible ? "POSSIBLE" : "refused");
    }
    return is_safe ? EXIT_CODE_OK : EXIT_CODE_FAILURE;
}

static int test_daemon(const char *name)
{
    int status = 0;
    (void)fflush(stdout);
    pid_t pid = fork();
    if (pid == 0) {
        int code = try_all(name);
        (void)fflush(stdout);
        _exit(code);
    }
    if (pid < 0 || waitpid(pid, &status, 0) != pid || !WIFEXITED(status))
        return EXIT_CODE_FAILURE;
    return WEXITSTATUS(status);
}

/* ---- a data directory to try it in ---- */

static const char *const directories[] = {DATADIR_STORE_PATH, DATADIR_RAFT_PATH, DATADIR_RUN_PATH};

/* In a container with a read-only root, only the last two may be writable. */
static bool make_directory(const struct config *config, char ret_path[PATH_MAX])
{
    const char *const parents[] = {getenv("TMPDIR"), "/tmp", "/dev/shm", config->data_dir};
    char parent[PATH_MAX];
    for (size_t i = 0; i < sizeof(parents) / sizeof(*parents); i++)
        if (parents[i] && realpath(parents[i], parent) &&
            snprintf(ret_path, PATH_MAX, "%s/conure-self-test-XXXXXX", parent) < PATH_MAX &&
            mkdtemp(ret_path))
            return true;
    return false;
}

static bool make_data(const char *path)
{
    if (chdir(path) < 0)
        return false;
    for (unsigned i = 0; i < 3; i++)
        if (mkdir(directories[i], 0700) < 0)
            return false;
    return can_open(DATADIR_TREE_PATH, CREATE) && can_open(LOG_FILE, CREATE);
}

int self_test_run(const struct config *config, int words_count, char **words)
{
    (void)words_count, (void)words;
    char path[PATH_MAX];
    int code = EXIT_CODE_OK;
    if (!make_directory(config, path))
        return fail(EXIT_CODE_FAILURE, "cannot create a directory in TMPDIR, /tmp, /dev/shm or "
                                       "data_dir: set TMPDIR to a writable directory");
    if (!make_data(path))
        return fail(EXIT_CODE_FAILURE, "cannot create files in %s: %s", path, strerror(errno));
    for (unsigned i = 0; i < KINDS_COUNT; i++)
        if (test_daemon(kinds[i].name))
            code = EXIT_CODE_FAILURE;
    (void)file_remove_tree(path);
    printf(code ? "The sandboxes do not protect this node completely.\n"
                : "Everything was refused that a daemon must not do.\n");
    return code;
}
