/* Access to files. storaged's tree and raftd's log use the disk only through these functions.
 *
 * All functions retry after EINTR and after partial transfers, and return 0 or a negative errno.
 * Tests can replace `file_layer`, for example to record all writes and syncs. `point` names the
 * fault point of a call (common/fault.h), for example "log.sync".
 *
 * After a failed sync or EIO the caller must end the process and never retry (invariant 7). */
#pragma once

#include <errno.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

struct file_layer {
    int (*open)(const char *path, int flags,
                unsigned mode); /* returns the descriptor or a negative errno */
    int (*close)(int fd);
    long (*read_at)(int fd, void *bytes, size_t length,
                    uint64_t offset); /* returns the number of bytes or a negative errno */
    long (*write_at)(int fd, const struct iovec *parts, int parts_count, uint64_t offset);
    int (*sync)(int fd);                                                   /* fdatasync */
    int (*flush)(int fd, uint64_t offset, uint64_t bytes, unsigned flags); /* sync_file_range */
    int (*sync_full)(int fd);                                              /* fsync */
    int (*resize)(int fd, uint64_t bytes);
    int (*allocate)(int fd, uint64_t offset, uint64_t bytes); /* posix_fallocate */
    int (*rename)(const char *from, const char *to);
    int (*unlink)(const char *path);
};

/* Tests may change it before threads start. */
extern const struct file_layer *file_layer;
extern const struct file_layer file_layer_system;
/* If set, it is called after each sync, in the thread that has waited for it. */
extern void (*_Atomic file_on_synced)(void);

int file_open(const char *point, const char *path, int flags, unsigned mode, int *ret_fd);
void file_close(int fd);
/* Reads exactly `length` bytes. -ENODATA if the file ends before that. */
int file_read_at(const char *point, int fd, void *bytes, size_t length, uint64_t offset);
/* The same two functions for reading from the disk, without using or changing the page cache. Where
 * the file system does not allow this, they read as usual. */
int file_open_direct(const char *point, const char *path, int *ret_fd);
int file_read_direct(const char *point, int fd, void *bytes, size_t length, uint64_t offset);
/* Whether this error of opening, reading or checking a file says that its content is lost. */
bool file_is_damaged(int code);
int file_write_at(const char *point, int fd, const void *bytes, size_t length, uint64_t offset);
/* Writes at most 1024 parts. May change `parts`. */
int file_write_parts_at(const char *point, int fd, struct iovec *parts, int parts_count,
                        uint64_t offset);
int file_sync(const char *point, int fd);
/* What a failed sync means for a caller that writes again when a full disk has space: -EIO, even if
 * the disk was full. Nobody knows what is on the disk then, so it must not try again. */
int file_code_of_sync(int code);

/* Whether the error says that the disk is full, or the quota is used up. */
static inline bool file_lacks_space(int code)
{
    return code == -ENOSPC || code == -EDQUOT;
}
/* Writes data to the disk early, so that the next sync of this file is short, and a sync of another
 * file on the same disk (the log) does not wait for a lot of data. Must be called after each write,
 * with ascending offsets and a struct that is zero-initialised. Whenever FILE_WRITEBACK_BYTES have
 * accumulated, they are sent to the disk; at most FILE_WRITEBACK_CHUNKS chunks are being written at
 * the same time.
 *
 * Data is durable only after a sync. Errors must be handled like those of a sync, which may not
 * report them again.
 *
 * The chunks are small because a kernel without preemption occupies the processor while it sends
 * one, which delays threads whose sync has completed. */
#define FILE_WRITEBACK_BYTES (32u << 10)
/* With more chunks, the log waits longer; with fewer, a disk with high latency is idle. */
#define FILE_WRITEBACK_CHUNKS 4u
struct file_writeback {
    uint64_t begin, end, bytes; /* the chunk that accumulates */
    struct {
        uint64_t begin, end;
    } sent[FILE_WRITEBACK_CHUNKS - 1]; /* chunks that are being written; empty: none */
    unsigned oldest;                   /* index of the oldest of them */
    /* Only one call learns of a failed write. With this, it is not file_writeback. */
    bool never_waits;
};
int file_writeback(const char *point, int fd, struct file_writeback *writeback, uint64_t offset,
                   uint64_t bytes);
int file_resize(const char *point, int fd, uint64_t bytes);
int file_allocate(const char *point, int fd, uint64_t offset, uint64_t bytes);
int file_rename(const char *point, const char *from, const char *to);
int file_unlink(const char *point, const char *path);
/* Syncs a directory, which makes created, renamed and deleted names durable. */
int file_sync_directory(const char *point, const char *path);
/* Syncs the directory that contains the file `path`. */
int file_sync_name(const char *point, const char *path);
int file_size(int fd, uint64_t *ret_bytes);
/* Returns the space that this process may use on the file system of `path`. */
int file_free_bytes(const char *point, const char *path, uint64_t *ret_bytes);

/* Replaces the content of `path` atomically and durably: writes `path`.new, syncs it, renames it
 * and syncs its directory. After a crash, the file has the old or the new
 * content. */
int file_replace(const char *point, const char *path, const void *bytes, size_t length);
/* Reads a complete file. -EFBIG if it has more than `bytes_max`. */
int file_read_whole(const char *point, const char *path, void *into, size_t bytes_max,
                    size_t *ret_length);

/* Neither follows a symbolic link at `path`, nor uses `file_layer`. A missing tree counts as removed. */
bool file_is_present(const char *path);
int file_remove_tree(const char *path);
