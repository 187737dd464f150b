#include "common/file.h"

#include "common/fault.h"
#include "common/overwrite.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* The system calls, with a negative errno as result. */

static int errno_or(long result)
{
    return result < 0 ? -errno : 0;
}

static int system_open(const char *path, int flags, unsigned mode)
{
    int fd = open(path, flags | O_CLOEXEC, (mode_t)mode);
    return fd < 0 ? -errno : fd;
}

static int system_close(int fd)
{
    return errno_or(close(fd));
}

static long system_read_at(int fd, void *bytes, size_t length, uint64_t offset)
{
    ssize_t result = pread(fd, bytes, length, (off_t)offset);
    return result < 0 ? -errno : result;
}

static long system_write_at(int fd, const struct iovec *parts, int parts_count, uint64_t offset)
{
    long written = overwrite_at(fd, parts, parts_count, offset);
    if (written)
        return written;
    ssize_t result = pwritev(fd, parts, parts_count, (off_t)offset);
    return result < 0 ? -errno : result;
}

static int system_sync(int fd)
{
    return errno_or(fdatasync(fd));
}

/* Some file systems do not support this call. Only errors of the disk matter. */
static int system_flush(int fd, uint64_t offset, uint64_t bytes, unsigned flags)
{
    int code = errno_or(sync_file_range(fd, (off_t)offset, (off_t)bytes, flags));
    return code == -EIO || file_lacks_space(code) ? code : 0;
}

static int system_sync_full(int fd)
{
    return errno_or(fsync(fd));
}

static int system_resize(int fd, uint64_t bytes)
{
    return errno_or(ftruncate(fd, (off_t)bytes));
}

static int system_allocate(int fd, uint64_t offset, uint64_t bytes)
{
    return -posix_fallocate(fd, (off_t)offset, (off_t)bytes);
}

static int system_rename(const char *from, const char *to)
{
    return errno_or(rename(from, to));
}

static int system_unlink(const char *path)
{
    return errno_or(unlink(path));
}

const struct file_layer file_layer_system = {
    .open = system_open,
    .close = system_close,
    .read_at = system_read_at,
    .write_at = system_write_at,
    .sync = system_sync,
    .flush = system_flush,
    .sync_full = system_sync_full,
    .resize = system_resize,
    .allocate = system_allocate,
    .rename = system_rename,
    .unlink = system_unlink,
};

const struct file_layer *file_layer = &file_layer_system;

/* Checks the fault point and repeats the call while it is interrupted. */
#define FILE_CALL(point, call)                                                                     \
    ({                                                                                             \
        int code_ = fault_check(point);                                                            \
        while (!code_ && (code_ = (call)) == -EINTR)                                               \
            code_ = 0;                                                                             \
        code_;                                                                                     \
    })

int file_open(const char *point, const char *path, int flags, unsigned mode, int *ret_fd)
{
    int fd = FILE_CALL(point, file_layer->open(path, flags, mode));
    if (fd < 0)
        return fd;
    *ret_fd = fd;
    return 0;
}

void file_close(int fd)
{
    (void)file_layer->close(fd);
}

int file_read_at(const char *point, int fd, void *bytes, size_t length, uint64_t offset)
{
    int code = fault_check(point);
    if (code)
        return code;
    uint8_t *at = bytes;
    while (length > 0) {
        long part = file_layer->read_at(fd, at, length, offset);
        if (part == -EINTR)
            continue;
        if (part < 0)
            return (int)part;
        if (part == 0)
            return -ENODATA;
        at += part;
        offset += (uint64_t)part;
        length -= (size_t)part;
    }
    return 0;
}

/* Many file systems refuse the flag; some accept it, and refuse the read. */
int file_open_direct(const char *point, const char *path, int *ret_fd)
{
    int code = file_open(point, path, O_RDONLY, 0, ret_fd);
    if (!code)
        (void)fcntl(*ret_fd, F_SETFL, O_DIRECT);
    return code;
}

/* Memory, offset and length must be aligned. A piece is short, so that a sync does not wait long. */
#define DIRECT_BLOCK_BYTES 4096u
#define DIRECT_PIECE_BYTES (64u << 10)

int file_read_direct(const char *point, int fd, void *bytes, size_t length, uint64_t offset)
{
    _Alignas(DIRECT_BLOCK_BYTES) uint8_t piece[DIRECT_PIECE_BYTES];
    int code = fault_check(point);
    for (size_t done = 0; !code && done < length;) {
        size_t skip = (offset + done) % DIRECT_BLOCK_BYTES;
        size_t wanted = MIN(roundup(skip + length - done, DIRECT_BLOCK_BYTES), sizeof(piece));
        long got = file_layer->read_at(fd, piece, wanted, offset + done - skip);
        if (got == -EINVAL && fcntl(fd, F_SETFL, 0) == 0)
            got = file_layer->read_at(fd, piece, wanted, offset + done - skip);
        if (got == -EINTR)
            continue;
        if (got <= (long)skip)
            return got < 0 ? (int)got : -ENODATA;
        size_t part = MIN((size_t)got - skip, length - done);
        memcpy((uint8_t *)bytes + done, piece + skip, part);
        done += part;
    }
    return code;
}

bool file_is_damaged(int code)
{
    static const int damage[] = {
        EBADMSG, EPROTO,  EFBIG, /* a wrong checksum, version or length */
        ENOENT,  ENODATA,        /* the file is missing or truncated */
        EIO,     EILSEQ,         /* the device fails, or its own checksum */
        EUCLEAN, EBADE,          /* the file system is corrupt */
    };
    for (unsigned i = 0; i < sizeof(damage) / sizeof(*damage); i++)
        if (code == -damage[i])
            return true;
    return false;
}

int file_write_at(const char *point, int fd, const void *bytes, size_t length, uint64_t offset)
{
    struct iovec part = {.iov_base = (void *)(uintptr_t)bytes, .iov_len = length};
    return file_write_parts_at(point, fd, &part, 1, offset);
}

/* Advances the list by `done` written bytes. Returns the number of completely written parts. */
static int parts_advance(struct iovec *parts, int parts_count, size_t done)
{
    int first = 0;
    while (first < parts_count && done >= parts[first].iov_len)
        done -= parts[first++].iov_len;
    if (first < parts_count) {
        parts[first].iov_base = (uint8_t *)parts[first].iov_base + done;
        parts[first].iov_len -= done;
    }
    return first;
}

int file_write_parts_at(const char *point, int fd, struct iovec *parts, int parts_count,
                        uint64_t offset)
{
    assert(parts_count <= 1024);
    int code = fault_check(point);
    if (code)
        return code;
    int first = parts_advance(parts, parts_count, 0);
    while (first < parts_count) {
        long written = file_layer->write_at(fd, parts + first, parts_count - first, offset);
        if (written == -EINTR)
            continue;
        if (written < 0)
            return (int)written;
        if (written == 0)
            return -EIO;
        offset += (uint64_t)written;
        first += parts_advance(parts + first, parts_count - first, (size_t)written);
    }
    return 0;
}

void (*_Atomic file_on_synced)(void);

static int synced(int code)
{
    void (*on_synced)(void) = file_on_synced;
    if (on_synced)
        on_synced();
    return code;
}

int file_sync(const char *point, int fd)
{
    int code = fault_check(point);
    return code ? code : synced(file_layer->sync(fd));
}

int file_code_of_sync(int code)
{
    return code ? -EIO : 0;
}

static int writeback_push(int fd, struct file_writeback *writeback)
{
    uint64_t first = writeback->sent[writeback->oldest].begin,
             last = writeback->sent[writeback->oldest].end;
    int code = file_layer->flush(fd, writeback->begin, writeback->end - writeback->begin,
                                 SYNC_FILE_RANGE_WRITE);
    if (!code && last > first && !writeback->never_waits)
        code = file_layer->flush(fd, first, last - first, SYNC_FILE_RANGE_WAIT_BEFORE);
    writeback->sent[writeback->oldest].begin = writeback->begin;
    writeback->sent[writeback->oldest].end = writeback->end;
    writeback->oldest = (writeback->oldest + 1) % (FILE_WRITEBACK_CHUNKS - 1);
    writeback->bytes = 0;
    return code;
}

int file_writeback(const char *point, int fd, struct file_writeback *writeback, uint64_t offset,
                   uint64_t bytes)
{
    int code = fault_check(point);
    if (code)
        return code;
    if (writeback->bytes == 0)
        writeback->begin = offset;
    writeback->end = offset + bytes;
    writeback->bytes += bytes;
    return writeback->bytes >= FILE_WRITEBACK_BYTES ? writeback_push(fd, writeback) : 0;
}

int file_resize(const char *point, int fd, uint64_t bytes)
{
    return FILE_CALL(point, file_layer->resize(fd, bytes));
}

int file_allocate(const char *point, int fd, uint64_t offset, uint64_t bytes)
{
    return FILE_CALL(point, file_layer->allocate(fd, offset, bytes));
}

static int free_bytes(const char *path, uint64_t *ret_bytes)
{
    struct statvfs status;
    if (statvfs(path, &status) < 0)
        return -errno;
    *ret_bytes = (uint64_t)status.f_bavail * status.f_frsize;
    return 0;
}

int file_free_bytes(const char *point, const char *path, uint64_t *ret_bytes)
{
    return FILE_CALL(point, free_bytes(path, ret_bytes));
}

int file_rename(const char *point, const char *from, const char *to)
{
    return FILE_CALL(point, file_layer->rename(from, to));
}

int file_unlink(const char *point, const char *path)
{
    return FILE_CALL(point, file_layer->unlink(path));
}

int file_sync_directory(const char *point, const char *path)
{
    int fd;
    int code = file_open(point, path, O_RDONLY | O_DIRECTORY, 0, &fd);
    if (code)
        return code;
    code = synced(file_layer->sync_full(fd));
    file_close(fd);
    return code;
}

int file_sync_name(const char *point, const char *path)
{
    char directory[4096];
    const char *slash = strrchr(path, '/');
    if (!slash)
        return file_sync_directory(point, ".");
    size_t length = slash == path ? 1 : (size_t)(slash - path);
    if (length >= sizeof(directory))
        return -ENAMETOOLONG;
    memcpy(directory, path, length);
    directory[length] = '\0';
    return file_sync_directory(point, directory);
}

int file_size(int fd, uint64_t *ret_bytes)
{
    struct stat status;
    if (fstat(fd, &status) < 0)
        return -errno;
    *ret_bytes = (uint64_t)status.st_size;
    return 0;
}

static int file_write_new(const char *point, const char *path, const void *bytes, size_t length)
{
    int fd;
    int code = file_open(point, path, O_WRONLY | O_CREAT | O_TRUNC, 0600, &fd);
    if (code)
        return code;
    code = file_write_at(point, fd, bytes, length, 0);
    if (!code)
        code = file_code_of_sync(file_sync(point, fd));
    file_close(fd);
    return code;
}

int file_replace(const char *point, const char *path, const void *bytes, size_t length)
{
    char new_path[4096];
    int written = snprintf(new_path, sizeof(new_path), "%s.new", path);
    if (written < 0 || (size_t)written >= sizeof(new_path))
        return -ENAMETOOLONG;
    int code = file_write_new(point, new_path, bytes, length);
    if (!code)
        code = file_rename(point, new_path, path);
    if (!code)
        code = file_code_of_sync(file_sync_name(point, path));
    return code;
}

int file_read_whole(const char *point, const char *path, void *into, size_t bytes_max,
                    size_t *ret_length)
{
    int fd;
    int code = file_open(point, path, O_RDONLY, 0, &fd);
    if (code)
        return code;
    uint64_t bytes = 0;
    code = file_size(fd, &bytes);
    if (!code && bytes > bytes_max)
        code = -EFBIG;
    if (!code)
        code = file_read_at(point, fd, into, (size_t)bytes, 0);
    file_close(fd);
    if (!code)
        *ret_length = (size_t)bytes;
    return code;
}

bool file_is_present(const char *path)
{
    struct stat status;
    return lstat(path, &status) == 0;
}

static int remove_one(const char *path, const struct stat *status, int kind, struct FTW *place)
{
    (void)status, (void)kind, (void)place;
    return remove(path);
}

int file_remove_tree(const char *path)
{
    if (!file_is_present(path))
        return 0;
    return nftw(path, remove_one, 8 /* open directories */, FTW_DEPTH | FTW_PHYS) ? -errno : 0;
}
