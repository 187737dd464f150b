#include "tests/search/cluster/machine/disk.h"

#include "common/buffer.h"
#include "tests/search/cluster/machine/process.h"
#include "tests/support/lib/chance.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define SECTOR_BYTES 512u
#define PATH_BYTES 96u
#define FDS_MAX 16384u

/* A write or a change of the length, with the bytes and the length from before. */
struct undo {
    uint64_t number, offset, bytes, file_bytes;
    bool is_resize;
    LIST_ENTRY(undo) link;
    uint8_t content[];
};

struct file {
    ino_t inode;
    int fd; /* stays open, so no other file gets the inode */
    uint64_t changes, synced;
    LIST_HEAD(, undo) undos; /* the newest first */
    LIST_ENTRY(file) link;
};

/* A creation, a removal or a rename. `kept` is a link to the earlier file of the path, if there was one. */
struct renaming {
    uint64_t number;
    ino_t directory;
    struct {
        char path[PATH_BYTES], kept[PATH_BYTES];
    } names[2];
    LIST_ENTRY(renaming) link;
};

static struct {
    struct file *file; /* NULL for a directory */
    const struct process *owner;
    char path[PATH_BYTES]; /* when it was opened */
} opened[FDS_MAX];
static uint64_t renamings_count;

static struct disk *own_disk(void)
{
    return &running_process()->machine->disk;
}

static struct stat status_of(int fd)
{
    struct stat status;
    REQUIRE(!fstat(fd, &status), "%s uses a closed file", running_process()->name);
    return status;
}

static void spring_traps(const char *verb, const char *path)
{
    bool must_pause = false;
    for (struct trap *trap = LIST_FIRST(&own_disk()->traps); trap; trap = LIST_NEXT(trap, link)) {
        char step[2 * PATH_BYTES];
        snprintf(step, sizeof(step), "%s %s", verb, path);
        if (fnmatch(trap->pattern, step, 0))
            continue;
        trace(running_process()->name, "is at: %s", step);
        must_pause = trap->is_sprung = true;
        wake(trap);
    }
    if (must_pause)
        pause_us(100);
}

/* ---- names ---- */

static void note_renaming(const char *path, const char *other_path)
{
    struct disk *disk = own_disk();
    struct renaming *renaming = memory_new_zeroed(1, sizeof(*renaming));
    const char *paths[] = {path, other_path};
    char directory[PATH_BYTES];
    struct stat status;
    renaming->number = ++renamings_count;
    snprintf(directory, sizeof(directory), "%s", path);
    renaming->directory = stat(dirname(directory), &status) ? 0 : status.st_ino;
    disk->free_bytes += stat(path, &status) ? 0 : (uint64_t)status.st_size;
    for (unsigned i = 0; i < COUNT(paths) && paths[i]; i++) {
        char *kept = renaming->names[i].kept;
        snprintf(renaming->names[i].path, PATH_BYTES, "%s", paths[i]);
        snprintf(kept, PATH_BYTES, "%s.%lu.%u", disk->folder, renamings_count, i);
        if (link(paths[i], kept))
            kept[0] = '\0';
    }
    LIST_INSERT_HEAD(&disk->renamings, renaming, link);
}

static void end_renaming(struct renaming *renaming, bool is_undone)
{
    for (unsigned i = 0; i < COUNT(renaming->names); i++) {
        if (is_undone && rename(renaming->names[i].kept, renaming->names[i].path))
            (void)unlink(renaming->names[i].path);
        (void)unlink(renaming->names[i].kept);
    }
    LIST_REMOVE(renaming, link);
    free(renaming);
}

static int disk_rename(const char *from, const char *to)
{
    if (access(from, F_OK))
        return -errno;
    note_renaming(to, from);
    int code = rename(from, to) ? -errno : 0;
    spring_traps("rename", to);
    return code;
}

static int disk_unlink(const char *path)
{
    if (access(path, F_OK))
        return -errno;
    note_renaming(path, NULL);
    int code = unlink(path) ? -errno : 0;
    spring_traps("unlink", path);
    return code;
}

/* ---- contents ---- */

/* Takes the space for a file that will have `new_bytes`, and keeps the `bytes` that will change. */
static int note_change(int fd, uint64_t new_bytes, uint64_t offset, uint64_t bytes, bool is_resize)
{
    struct disk *disk = own_disk();
    struct file *file = opened[fd].file;
    uint64_t file_bytes = (uint64_t)status_of(fd).st_size;
    if (disk->is_dead || new_bytes > file_bytes + disk->free_bytes)
        return disk->is_dead ? -EIO : -ENOSPC;
    disk->free_bytes += file_bytes - new_bytes;
    struct undo *undo = memory_new_zeroed(1, sizeof(*undo) + bytes);
    *undo = (struct undo){++file->changes, offset, bytes, file_bytes, is_resize};
    REQUIRE(pread(file->fd, undo->content, bytes, (off_t)offset) >= 0, "cannot read a file");
    LIST_INSERT_HEAD(&file->undos, undo, link);
    return 0;
}

static long disk_write_at(int fd, const struct iovec *parts, int parts_count, uint64_t offset)
{
    uint64_t bytes = 0;
    pause_us(random_below(100));
    for (int i = 0; i < parts_count; i++)
        bytes += parts[i].iov_len;
    uint64_t new_bytes = MAX((uint64_t)status_of(fd).st_size, offset + bytes);
    int code = note_change(fd, new_bytes, offset, bytes, false);
    if (!code)
        REQUIRE(pwritev(fd, parts, parts_count, (off_t)offset) == (long)bytes, "/dev/shm is full");
    return code ? code : (long)bytes;
}

static int disk_resize(int fd, uint64_t bytes)
{
    uint64_t old_bytes = (uint64_t)status_of(fd).st_size;
    int code = note_change(fd, bytes, bytes, old_bytes - MIN(bytes, old_bytes), true);
    return code || !ftruncate(fd, (off_t)bytes) ? code : -errno;
}

static int disk_allocate(int fd, uint64_t offset, uint64_t bytes)
{
    return disk_resize(fd, MAX((uint64_t)status_of(fd).st_size, offset + bytes));
}

static long disk_read_at(int fd, void *bytes, size_t length, uint64_t offset)
{
    if (own_disk()->read_faults)
        return -EIO;
    ssize_t count = pread(fd, bytes, length, (off_t)offset);
    return count < 0 ? -errno : count;
}

static void forget_undos(struct file *file, uint64_t last)
{
    for (struct undo *undo = LIST_FIRST(&file->undos), *next; undo; undo = next) {
        next = LIST_NEXT(undo, link);
        if (undo->number <= last) {
            LIST_REMOVE(undo, link);
            free(undo);
        }
    }
    file->synced = MAX(file->synced, last);
}

/* Covers only what had changed when it began. */
static int disk_sync(int fd)
{
    struct disk *disk = own_disk();
    struct file *file = opened[fd].file;
    uint64_t last = file ? file->changes : renamings_count;
    spring_traps("sync", opened[fd].path);
    pause_us(disk->sync_us - random_below(disk->sync_us / 2) +
             (running_process()->daemon == STORAGED ? disk->store_delay_us : 0));
    while (disk->is_hung)
        wait_on(disk, NEVER);
    if (disk->is_dead)
        return -EIO;
    if (file)
        forget_undos(file, last);
    for (struct renaming *each = LIST_FIRST(&disk->renamings), *next; each && !file; each = next) {
        next = LIST_NEXT(each, link);
        if (each->number <= last && each->directory == status_of(fd).st_ino)
            end_renaming(each, false);
    }
    return 0;
}

static int disk_flush(int fd, uint64_t offset, uint64_t bytes, unsigned flags)
{
    return 0; /* it promises nothing */
}

/* ---- descriptors ---- */

static int disk_open(const char *path, int flags, unsigned mode)
{
    struct disk *disk = own_disk();
    if (flags & O_CREAT && access(path, F_OK))
        note_renaming(path, NULL);
    int fd = open(path, flags & ~O_TRUNC, mode);
    if (fd < 0)
        return -errno;
    REQUIRE(fd < (int)FDS_MAX, "too many open files");
    struct stat status = status_of(fd);
    struct file *file = LIST_FIRST(&disk->files);
    while (file && file->inode != status.st_ino)
        file = LIST_NEXT(file, link);
    if (!file && S_ISREG(status.st_mode)) {
        file = memory_new(sizeof(*file));
        *file = (struct file){.inode = status.st_ino, .fd = open(path, O_RDWR)};
        LIST_INSERT_HEAD(&disk->files, file, link);
    }
    opened[fd].file = file;
    snprintf(opened[fd].path, PATH_BYTES, "%s", path);
    opened[fd].owner = running_process();
    if (flags & O_TRUNC)
        (void)disk_resize(fd, 0); /* on a dead disk, the writes fail, too */
    return fd;
}

static int disk_close(int fd)
{
    opened[fd].owner = NULL;
    return close(fd) ? -errno : 0;
}

const struct file_layer disk_layer = {
    .open = disk_open,
    .close = disk_close,
    .read_at = disk_read_at,
    .write_at = disk_write_at,
    .sync = disk_sync,
    .flush = disk_flush,
    .sync_full = disk_sync,
    .resize = disk_resize,
    .allocate = disk_allocate,
    .rename = disk_rename,
    .unlink = disk_unlink,
};

REPLACE(int, statvfs64, const char *path, struct statvfs *ret_status)
{
    *ret_status =
        (struct statvfs){.f_bsize = 4096, .f_frsize = 4096, .f_blocks = DISK_BYTES / 4096};
    ret_status->f_bfree = ret_status->f_bavail = own_disk()->free_bytes / 4096;
    return 0;
}

void disk_forget(const struct process *process)
{
    for (int fd = 0; fd < (int)FDS_MAX; fd++)
        if (opened[fd].owner == process)
            (void)disk_close(fd);
}

/* ---- faults ---- */

void disk_format(struct disk *disk, const char *parent)
{
    static unsigned count;
    snprintf(disk->folder, sizeof(disk->folder), "%s/%u", parent, count++);
    REQUIRE(!mkdir(disk->folder, 0700), "cannot create %s", disk->folder);
    disk->folder_fd = open(disk->folder, O_RDONLY);
    LIST_INIT(&disk->files);
    LIST_INIT(&disk->renamings);
}

/* Whether the change is later than the last one that has reached this place of the disk. */
static bool is_lost(const struct file *file, const struct undo *undo, uint64_t salt, uint64_t place)
{
    struct chance chance = {salt + place};
    return undo->number > chance_between(&chance, file->synced, file->changes);
}

static void undo_changes(struct file *file, bool loses_all)
{
    uint64_t salt = random_below(UINT64_MAX);
    off_t file_bytes = status_of(file->fd).st_size;
    for (struct undo *undo = LIST_FIRST(&file->undos); undo; undo = LIST_NEXT(undo, link)) {
        bool is_length_lost = loses_all || is_lost(file, undo, salt, 0);
        file_bytes = is_length_lost ? (off_t)undo->file_bytes : file_bytes;
        for (uint64_t done = 0, bytes; done < undo->bytes; done += bytes) {
            uint64_t at = undo->offset + done;
            bytes = MIN(undo->bytes - done, SECTOR_BYTES - at % SECTOR_BYTES);
            if (undo->is_resize ? is_length_lost
                                : loses_all || is_lost(file, undo, salt, 1 + at / SECTOR_BYTES))
                REQUIRE(pwrite(file->fd, undo->content + done, bytes, (off_t)at) > 0, "no undo");
        }
    }
    REQUIRE(!ftruncate(file->fd, file_bytes), "cannot undo a change of the length");
    forget_undos(file, file->changes);
}

void disk_lose_power(struct disk *disk)
{
    bool loses_all = one_in(3), is_undone = true;
    for (struct file *file = LIST_FIRST(&disk->files); file; file = LIST_NEXT(file, link))
        undo_changes(file, loses_all);
    for (struct renaming *each = LIST_FIRST(&disk->renamings), *next; each; each = next) {
        next = LIST_NEXT(each, link);
        is_undone = is_undone && (loses_all || !one_in(3));
        end_renaming(each, is_undone);
    }
}
