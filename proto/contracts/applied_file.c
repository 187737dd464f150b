#include "proto/contracts/applied_file.h"

#include "common/file.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define FLAGS (O_CLOEXEC | O_NOFOLLOW)
#define ANCHOR_PATH DATADIR_RAFT_PATH "/anchor"

struct content {
    struct applied_entry applied, acknowledged;
    uint64_t cluster;  /* of `acknowledged` */
    uint64_t owner;    /* from raftd: the seed of the next checksums */
    uint64_t checksum; /* of `applied` */
};

/* A system call for each batch would slow down writes by a twentieth. But through a mapping, a full disk
 * is a signal, on a copy-on-write file system also for a block that exists. */
static volatile struct content *mapped;
static sigjmp_buf write_failed;
static struct sigaction other_action;

/* Any other fault happens again, and then goes to the handler before this one. */
static void on_bus_error(int signal_number, siginfo_t *info, void *context)
{
    (void)context;
    if ((uintptr_t)info->si_addr - (uintptr_t)mapped < sizeof(*mapped))
        siglongjmp(write_failed, 1);
    (void)sigaction(signal_number, &other_action, NULL);
}

int applied_file_map(void)
{
    const struct sigaction action = {.sa_sigaction = on_bus_error,
                                     .sa_flags = SA_SIGINFO | SA_NODEFER};
    void *map = MAP_FAILED;
    int fd = open(APPLIED_FILE_PATH, O_RDWR | O_CREAT | FLAGS, 0600);
    if (fd < 0)
        return -errno;
    if (lseek(fd, 0, SEEK_END) >= (off_t)sizeof(*mapped) || !ftruncate(fd, sizeof(*mapped)))
        map = mmap(NULL, sizeof(*mapped), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    int code = map == MAP_FAILED ? -errno : 0;
    (void)close(fd);
    if (code)
        return code;
    mapped = map;
    return sigaction(SIGBUS, &action, &other_action) ? -errno : 0;
}

/* The factor is odd, so a change of one argument always changes the result. */
static uint64_t mix(uint64_t seed, uint64_t first, uint64_t second)
{
    const uint64_t factor = 0x9e3779b97f4a7c15;
    return ((seed ^ first) * factor ^ second) * factor;
}

static uint64_t mix_file(uint64_t seed, const char *path, unsigned time_field)
{
    struct statx status = {0};
    (void)statx(AT_FDCWD, path, 0, STATX_INO | time_field, &status);
    struct statx_timestamp time = time_field == STATX_BTIME ? status.stx_btime : status.stx_ctime;
    return mix(seed, status.stx_ino, (uint64_t)time.tv_sec << 32 | time.tv_nsec);
}

/* A restored file may get the inode number of a deleted one, but not its birth time. If it is
 * overwritten in place, only its change time shows that, and only if the node never writes it. */
static uint64_t owner_of(uint64_t member)
{
    return mix_file(mix_file(member, APPLIED_FILE_PATH, STATX_BTIME), ANCHOR_PATH, STATX_CTIME);
}

/* Half of an entry is harmless, because it is no proof, and raftd compares it with its log. */
int applied_file_write(const struct applied_entry *entry)
{
    if (sigsetjmp(write_failed, 0))
        return -ENOSPC;
    uint64_t checksum = mix(mapped->owner, entry->index, entry->term);
    mapped->applied = *entry;
    mapped->checksum = checksum;
    return 0;
}

/* The process may be killed after any of these stores. The old index with the new term is true, too. */
int applied_file_write_acknowledged(uint64_t cluster, const struct applied_entry *entry)
{
    if (!mapped)
        return -EBADF;
    if (sigsetjmp(write_failed, 0))
        return -ENOSPC;
    if (mapped->cluster != cluster) {
        mapped->acknowledged.index = 0;
        mapped->cluster = cluster;
    }
    if (entry->index > mapped->acknowledged.index) {
        mapped->acknowledged.term = entry->term;
        mapped->acknowledged.index = entry->index;
    }
    return 0;
}

void applied_file_unmap(void)
{
    if (!mapped)
        return;
    (void)sigaction(SIGBUS, &other_action, NULL);
    (void)munmap((void *)(uintptr_t)mapped, sizeof(*mapped));
    mapped = NULL;
}

static struct content read_content(void)
{
    struct content content = {0};
    int fd = open(APPLIED_FILE_PATH, O_RDONLY | FLAGS);
    if (fd < 0)
        return content;
    bool has_entry = pread(fd, &content, sizeof(content), 0) >= (ssize_t)sizeof(content.applied);
    (void)close(fd);
    return has_entry ? content : (struct content){0};
}

struct applied_entry applied_file_read(void)
{
    return read_content().applied;
}

struct applied_entry applied_file_read_proven(uint64_t member)
{
    struct content content = read_content();
    uint64_t checksum = mix(owner_of(member), content.applied.index, content.applied.term);
    return content.checksum == checksum ? content.applied : (struct applied_entry){0};
}

struct applied_entry applied_file_read_acknowledged(uint64_t cluster)
{
    struct content content = read_content();
    return content.cluster == cluster ? content.acknowledged : (struct applied_entry){0};
}

static int write_at(const void *bytes, size_t length, off_t offset)
{
    int fd = open(APPLIED_FILE_PATH, O_WRONLY | FLAGS);
    if (fd < 0)
        return -errno;
    int code = pwrite(fd, bytes, length, offset) < 0 ? -errno : 0;
    (void)close(fd);
    return code;
}

int applied_file_claim(uint64_t member)
{
    int fd = open(ANCHOR_PATH, O_RDONLY | O_CREAT | FLAGS, 0600);
    if (fd < 0)
        return -errno;
    (void)close(fd);
    uint64_t owner = owner_of(member);
    return write_at(&owner, sizeof(owner), offsetof(struct content, owner));
}

int applied_file_clear(void)
{
    return write_at(&(struct applied_entry){0}, sizeof(struct applied_entry), 0);
}

int applied_file_sync(void)
{
    int fd, code = file_open("applied.sync", APPLIED_FILE_PATH, O_RDONLY | FLAGS, 0, &fd);
    if (code)
        return code;
    code = file_sync("applied.sync", fd);
    file_close(fd);
    return code ? code : file_sync_name("applied.sync", APPLIED_FILE_PATH);
}
