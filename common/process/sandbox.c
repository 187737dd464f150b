#include "common/process/sandbox.h"

#include "common/datadir.h"
#include "common/limits.h"
#include "common/logger.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <linux/capability.h>
#include <linux/landlock.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <seccomp.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* ---- what each daemon may do ---- */

#define WRITES_MAX 2u

static const struct profile {
    const char *name;
    const char *writes[WRITES_MAX]; /* directories in the data directory that it may change */
    bool uses_network;              /* otherwise it has only Unix sockets */
    bool listens;                   /* after it has entered the sandbox */
    bool connects; /* otherwise it cannot reach run/admin.sock or the sockets of other programs */
} profiles[] = {
    {.name = "storaged", .writes = {DATADIR_STORE_PATH, DATADIR_RUN_PATH}, .listens = true},
    {.name = "backup", .writes = {DATADIR_STORE_PATH}}, /* storaged/archive/writer.h */
    {.name = "raftd",
     .writes = {DATADIR_RAFT_PATH, DATADIR_RUN_PATH},
     .uses_network = true,
     .listens = true,
     .connects = true},
    {.name = "httpd",
     .connects = true}, /* its sockets for clients exist before it enters the sandbox */
    {.name = "etcdd", .connects = true},
};

/* What libraries read: time zones, random bytes if they were built without getrandom, and the
 * descriptors and limits of the process itself. */
static const char *const readable[] = {"/usr",
                                       "/lib",
                                       "/lib64",
                                       "/dev/urandom",
                                       "/etc/ld.so.cache",
                                       "/etc/localtime",
                                       "/etc/gnutls",
                                       "/etc/crypto-policies",
                                       "/proc/self",
                                       "/proc/sys",
                                       "/sys/devices/system/cpu",
                                       NULL};

/* What libraries read to find and trust other machines. These files are often links to those of a
 * program that manages the network, for example /run/NetworkManager/resolv.conf. Only raftd may read
 * them, and all of /etc, because this often contains cluster_key_file. */
const char *const sandbox_network_files[] = {"/etc/resolv.conf",
                                             "/etc/hosts",
                                             "/etc/nsswitch.conf",
                                             "/etc/host.conf",
                                             "/etc/gai.conf",
                                             "/etc/ssl/certs/ca-certificates.crt",
                                             NULL};

#define FCHMODAT2 452 /* the same number on all processors; libseccomp does not know it yet */

/* None of the daemons needs them, and each would help an attacker to leave the sandbox. */
static const int forbidden_calls[] = {
    SCMP_SYS(execve),
    SCMP_SYS(execveat),
    SCMP_SYS(process_vm_readv),
    SCMP_SYS(process_vm_writev),
    SCMP_SYS(pidfd_getfd),
    SCMP_SYS(pidfd_send_signal),
    SCMP_SYS(tkill),
    SCMP_SYS(setpriority),
    SCMP_SYS(sched_setaffinity),
    SCMP_SYS(sched_setattr),
    SCMP_SYS(sched_setparam),
    SCMP_SYS(sched_setscheduler),
    SCMP_SYS(shmat),
    /* Landlock does not restrict these three groups. */
    SCMP_SYS(truncate),
    SCMP_SYS(chmod),
    SCMP_SYS(fchmod),
    SCMP_SYS(fchmodat),
    FCHMODAT2,
    SCMP_SYS(chown),
    SCMP_SYS(fchown),
    SCMP_SYS(lchown),
    SCMP_SYS(fchownat),
    SCMP_SYS(mount),
    SCMP_SYS(open_tree),
    SCMP_SYS(move_mount),
    SCMP_SYS(fsopen),
    SCMP_SYS(umount2),
    SCMP_SYS(pivot_root),
    SCMP_SYS(chroot),
    SCMP_SYS(setns),
    SCMP_SYS(unshare),
    SCMP_SYS(bpf),
    SCMP_SYS(perf_event_open),
    SCMP_SYS(userfaultfd),
    SCMP_SYS(io_uring_setup),
    SCMP_SYS(io_uring_enter),
    SCMP_SYS(io_uring_register),
    SCMP_SYS(keyctl),
    SCMP_SYS(add_key),
    SCMP_SYS(request_key),
    SCMP_SYS(init_module),
    SCMP_SYS(finit_module),
    SCMP_SYS(delete_module),
    SCMP_SYS(kexec_load),
    SCMP_SYS(kexec_file_load),
    SCMP_SYS(reboot),
    SCMP_SYS(open_by_handle_at),
#ifndef __SANITIZE_ADDRESS__ /* LeakSanitizer traces its own process */
    SCMP_SYS(ptrace),
    SCMP_SYS(fork),
    SCMP_SYS(vfork),
#endif
};

/* The C library uses older calls instead, whose arguments a filter can check. */
static const int missing_calls[] = {SCMP_SYS(clone3), SCMP_SYS(openat2)};

/* Signals for other processes. The first argument is the receiver. */
static const int signal_calls[] = {SCMP_SYS(kill), SCMP_SYS(tgkill), SCMP_SYS(rt_sigqueueinfo),
                                   SCMP_SYS(rt_tgsigqueueinfo)};

/* The kernel ignores the upper half of an argument of this size. */
#define INT_BITS 0xffffffffu
#define HAS(argument, mask, value)                                                                 \
    {                                                                                              \
        argument, SCMP_CMP_MASKED_EQ, mask, value                                                  \
    }

/* Calls that are forbidden only with certain arguments. */
static const struct {
    int call;
    struct scmp_arg_cmp argument;
} forbidden_uses[] = {
    /* These modes empty a file without a permission of Landlock to write it. */
    {SCMP_SYS(open), HAS(1, O_ACCMODE | O_TRUNC, O_RDONLY | O_TRUNC)},
    {SCMP_SYS(openat), HAS(2, O_ACCMODE | O_TRUNC, O_RDONLY | O_TRUNC)},
    {SCMP_SYS(open), HAS(1, O_ACCMODE, O_ACCMODE)},
    {SCMP_SYS(openat), HAS(2, O_ACCMODE, O_ACCMODE)},
    /* The kernel can send any signal to the owner of a descriptor. */
    {SCMP_SYS(fcntl), HAS(1, INT_BITS, F_SETOWN)},
    {SCMP_SYS(fcntl), HAS(1, INT_BITS, F_SETOWN_EX)},
    {SCMP_SYS(ioctl), HAS(1, INT_BITS, FIOSETOWN)},
    {SCMP_SYS(ioctl), HAS(1, INT_BITS, SIOCSPGRP)},
    {SCMP_SYS(ioctl), HAS(1, INT_BITS, TIOCSTI)},
    /* The limits of another process. The limit of processor time can end it. */
    {SCMP_SYS(prlimit64), {0, SCMP_CMP_NE, 0, 0}},
#ifndef __SANITIZE_ADDRESS__
    /* A new process would survive the daemon, and could not be recognized as a part of it. */
    {SCMP_SYS(clone), HAS(0, CLONE_THREAD, 0)},
#endif
};

/* ---- files: Landlock ---- */

#define READ (LANDLOCK_ACCESS_FS_READ_FILE | LANDLOCK_ACCESS_FS_READ_DIR)
#define WRITE                                                                                      \
    (LANDLOCK_ACCESS_FS_WRITE_FILE | LANDLOCK_ACCESS_FS_REMOVE_FILE |                              \
     LANDLOCK_ACCESS_FS_MAKE_REG | LANDLOCK_ACCESS_FS_MAKE_SOCK)
#define ALL_OF_FIRST_VERSION (LANDLOCK_ACCESS_FS_MAKE_SYM * 2 - 1)
#define LINKS_MAX 40u /* the kernel does not follow more, either */
#define ON_FILES (LANDLOCK_ACCESS_FS_READ_FILE | LANDLOCK_ACCESS_FS_WRITE_FILE)

/* A path that the daemon cannot reach without a sandbox needs no permission. */
static int ignore_unreachable(int code)
{
    return code == -ENOENT || code == -ENOTDIR || code == -EACCES || code == -ELOOP ? 0 : code;
}

static int allow(int rules_fd, const char *path, uint64_t access)
{
    struct landlock_path_beneath_attr beneath = {.allowed_access = access};
    struct stat status;
    beneath.parent_fd = open(path, O_PATH | O_CLOEXEC);
    if (beneath.parent_fd < 0)
        return ignore_unreachable(-errno);
    int code = fstat(beneath.parent_fd, &status) < 0 ? -errno : 0;
    if (!code && !S_ISDIR(status.st_mode))
        beneath.allowed_access &= ON_FILES;
    if (!code &&
        syscall(__NR_landlock_add_rule, rules_fd, LANDLOCK_RULE_PATH_BENEATH, &beneath, 0) < 0)
        code = -errno;
    (void)close(beneath.parent_fd);
    return code;
}

/* A file that an operator replaces is a new file, so the permission belongs to its directory, unless
 * this contains the data. */
static int allow_file_at(int rules_fd, const char *path)
{
    char directory[LIMIT_PATH_BYTES_MAX], data[LIMIT_PATH_BYTES_MAX], real[LIMIT_PATH_BYTES_MAX];
    if (strlen(path) >= sizeof(directory) || !getcwd(data, sizeof(data)))
        return -ENAMETOOLONG;
    strcpy(directory, path);
    const char *parent = dirname(directory);
    if (!realpath(parent, real))
        return ignore_unreachable(-errno);
    size_t length = strlen(real);
    bool has_data = !strncmp(data, real, length) &&
                    (data[length] == '/' || data[length] == '\0' || length == 1);
    return allow(rules_fd, has_data ? path : real, READ);
}

/* If the path is a link, replaces it with what the link refers to. */
static bool follow_link(char path[PATH_MAX])
{
    char target[PATH_MAX];
    ssize_t length = readlink(path, target, sizeof(target));
    const char *name = strrchr(path, '/');
    size_t kept = length > 0 && target[0] != '/' && name ? (size_t)(name + 1 - path) : 0;
    if (length <= 0 || kept + (size_t)length >= PATH_MAX)
        return false;
    memcpy(path + kept, target, (size_t)length);
    path[kept + (size_t)length] = '\0';
    return true;
}

/* The path can be a link to a file in another directory, which can be a link, too. Each of them can be
 * replaced, and the last file need not exist yet. */
static int allow_file(int rules_fd, const char *path)
{
    char at[PATH_MAX];
    int code = 0;
    snprintf(at, sizeof(at), "%s", path);
    for (unsigned links = 0; links <= LINKS_MAX && !code; links++) {
        code = allow_file_at(rules_fd, at);
        if (!follow_link(at))
            break;
    }
    return code;
}

static int allow_files(int rules_fd, const char *const *paths)
{
    int code = 0;
    for (; paths && *paths && !code; paths++)
        code = (*paths)[0] ? allow_file(rules_fd, *paths) : 0;
    return code;
}

static int allow_reading(int rules_fd, const char *const *paths)
{
    int code = 0;
    for (; *paths && !code; paths++)
        code = allow(rules_fd, *paths, READ);
    return code;
}

static int allow_all(int rules_fd, const struct profile *profile, const char *const *files,
                     const char *writable)
{
    /* A rule belongs to an inode, and /proc creates new ones after the kernel has dropped its cache of
     * names. A descriptor that is never closed prevents that. */
    (void)open("/proc/self", O_PATH | O_CLOEXEC);
    (void)open("/proc/sys", O_PATH | O_CLOEXEC);
    int code = allow_reading(rules_fd, readable);
    if (!code && profile->uses_network)
        code = allow(rules_fd, "/etc", READ);
    if (!code && profile->uses_network)
        code = allow_files(rules_fd, sandbox_network_files);
    if (!code)
        code = allow(rules_fd, "/dev/null", READ | LANDLOCK_ACCESS_FS_WRITE_FILE);
    for (unsigned i = 0; i < WRITES_MAX && profile->writes[i] && !code; i++)
        code = allow(rules_fd, profile->writes[i], READ | WRITE);
    if (!code && profile->writes[0]) /* to sync the directory after a new name */
        code = allow(rules_fd, ".", LANDLOCK_ACCESS_FS_READ_DIR);
    if (!code && writable && writable[0])
        code = allow(rules_fd, writable, READ | WRITE | LANDLOCK_ACCESS_FS_MAKE_DIR);
    return code ? code : allow_files(rules_fd, files);
}

/* Returns -ENOSYS or -EOPNOTSUPP if the kernel has no Landlock. */
static int restrict_files(const struct profile *profile, const char *const *files,
                          const char *writable)
{
    struct landlock_ruleset_attr attributes = {.handled_access_fs = ALL_OF_FIRST_VERSION};
    int rules_fd = (int)syscall(__NR_landlock_create_ruleset, &attributes, sizeof(attributes), 0);
    if (rules_fd < 0)
        return errno == EPERM ? -ENOSYS : -errno; /* EPERM: a container does not allow Landlock */
    int code = allow_all(rules_fd, profile, files, writable);
    if (!code && syscall(__NR_landlock_restrict_self, rules_fd, 0) < 0)
        code = -errno;
    (void)close(rules_fd);
    return code;
}

/* Landlock does not restrict access(). */
bool sandbox_hides(const char *path)
{
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    bool is_refused = fd < 0 && errno == EACCES;
    if (fd >= 0)
        (void)close(fd);
    return is_refused && access(path, R_OK) == 0;
}

const char *sandbox_hidden_file(void)
{
    const char *const *path = sandbox_network_files;
    while (*path && !sandbox_hides(*path))
        path++;
    return *path;
}

/* ---- system calls: seccomp ---- */

#define REFUSE SCMP_ACT_ERRNO(EPERM)

/* A call that this processor does not have cannot be made either. */
static int refuse(scmp_filter_ctx filter, int call, unsigned count, struct scmp_arg_cmp argument)
{
    int code = seccomp_rule_add(filter, REFUSE, call, count, argument);
    return code == -EDOM ? 0 : code;
}

static int refuse_sockets(scmp_filter_ctx filter, const struct profile *profile)
{
    int code = 0;
    if (!profile->uses_network)
        code = refuse(filter, SCMP_SYS(socket), 1, SCMP_A0(SCMP_CMP_NE, AF_UNIX));
    else
        for (int family = AF_UNIX; family < AF_MAX && !code; family++)
            if (family != AF_UNIX && family != AF_INET && family != AF_INET6 &&
                family != AF_NETLINK) /* getaddrinfo asks for the addresses of the machine */
                code = refuse(filter, SCMP_SYS(socket), 1,
                              SCMP_A0(SCMP_CMP_MASKED_EQ, INT_BITS, (unsigned)family));
    if (!code && !profile->listens)
        code = refuse(filter, SCMP_SYS(bind), 0, SCMP_A0(SCMP_CMP_EQ, 0));
    if (!code && !profile->connects)
        code = refuse(filter, SCMP_SYS(connect), 0, SCMP_A0(SCMP_CMP_EQ, 0));
    return code;
}

static int fill_filter(scmp_filter_ctx filter, const struct profile *profile)
{
    int code = refuse_sockets(filter, profile);
    for (unsigned i = 0; i < sizeof(forbidden_calls) / sizeof(*forbidden_calls) && !code; i++)
        code = refuse(filter, forbidden_calls[i], 0, SCMP_A0(SCMP_CMP_EQ, 0));
    for (unsigned i = 0; i < sizeof(signal_calls) / sizeof(*signal_calls) && !code; i++)
        code = refuse(filter, signal_calls[i], 1, SCMP_A0(SCMP_CMP_NE, (scmp_datum_t)getpid()));
    for (unsigned i = 0; i < sizeof(forbidden_uses) / sizeof(*forbidden_uses) && !code; i++)
        code = refuse(filter, forbidden_uses[i].call, 1, forbidden_uses[i].argument);
    for (unsigned i = 0; i < sizeof(missing_calls) / sizeof(*missing_calls) && !code; i++)
        code = seccomp_rule_add(filter, SCMP_ACT_ERRNO(ENOSYS), missing_calls[i], 0);
    return code;
}

/* A kernel that has filters tries to read this one. */
static bool has_filters(void)
{
    return prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, NULL, 0, 0) < 0 && errno == EFAULT;
}

/* Returns -ENOSYS if the kernel has no filters. libseccomp has one code for all errors of the kernel. */
static int restrict_calls(const struct profile *profile)
{
    scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ALLOW);
    if (!filter)
        return -ENOMEM;
    int code = fill_filter(filter, profile);
    if (!code)
        code = seccomp_load(filter);
    seccomp_release(filter);
    return code && !has_filters() ? -ENOSYS : code;
}

/* ---- rights of root ---- */

/* A daemon that root has started keeps only the rights to use files of other users and, for its port, low
 * numbers. Among others, it loses those to read network packets and to change the machine. */
static int drop_capabilities(void)
{
    static const uint32_t kept =
        1u << CAP_DAC_OVERRIDE | 1u << CAP_DAC_READ_SEARCH | 1u << CAP_NET_BIND_SERVICE;
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct own[_LINUX_CAPABILITY_U32S_3];
    if (syscall(SYS_capget, &header, own) < 0)
        return -errno;
    own[0].effective &= kept;
    own[0].permitted &= kept;
    own[0].inheritable = 0;
    memset(&own[1], 0, sizeof(own[1]));
    return syscall(SYS_capset, &header, own) < 0 ? -errno : 0;
}

/* ---- entering ---- */

static const struct profile *find_profile(const char *name)
{
    for (unsigned i = 0; i < sizeof(profiles) / sizeof(*profiles); i++)
        if (!strcmp(profiles[i].name, name))
            return &profiles[i];
    return NULL;
}

static bool is_unsupported(int code)
{
    return code == -ENOSYS || code == -EOPNOTSUPP || code == -EINVAL;
}

int sandbox_enter(const char *name, const char *const *files, const char *writable,
                  struct error *error)
{
    const struct profile *profile = find_profile(name);
    if (!profile)
        return error_set(error, -EINVAL, "there is no sandbox for %s", name);
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0)
        return error_set_errno(error, -errno, "cannot enter the sandbox");
    int code = drop_capabilities();
    if (code)
        return error_set_errno(error, code, "cannot give up the rights of root");
    code = restrict_files(profile, files, writable);
    if (is_unsupported(code))
        logger_warning("sandbox_incomplete", "missing=landlock reason=\"%s\"", strerror(-code));
    else if (code)
        return error_set_errno(error, code, "cannot restrict the access to files");
    code = restrict_calls(profile);
    if (code == -ENOSYS)
        logger_warning("sandbox_incomplete", "missing=seccomp reason=\"%s\"", strerror(-code));
    else if (code)
        return error_set_errno(error, code, "cannot restrict the system calls");
    return 0;
}
