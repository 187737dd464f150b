/* The thread that writes and syncs the log.
 *
 * It writes one batch at a time. Meanwhile, the event loop collects the entries of the next batch,
 * so one sync makes many entries durable (group commit).
 *
 * Between batches, the thread prepares the spare: the file of the next segment. Then a new segment
 * needs only a rename, and its space is allocated before the disk is full. */
#pragma once

#include "common/loop.h"
#include "raftd/disk/segment.h"

struct writer;

/* How many segments that the log does not need any more are kept for the next spares. A checkpoint
 * makes several unnecessary at once: 128 MiB is what a large store changes in between. */
#define WRITER_RECYCLED_MAX 8u

/* The bytes must not change until the job is done. */
struct writer_job {
    int fd; /* -1: create a file of `file_bytes` and name it `path` */
    char path[SEGMENT_NAME_BYTES];
    uint64_t file_bytes;
    const uint8_t *bytes;
    size_t length;
    uint64_t offset;
    /* For a new file: the segment before it. What follows its last record becomes zeros. -1: none */
    int previous_fd;
    uint64_t previous_end, previous_bytes;
};

/* `fd` is that of the job, or of the file that was created for it. */
typedef void writer_done_fn(void *context, int code, int fd);

enum writer_spare {
    WRITER_SPARE_UNKNOWN,  /* there has been no attempt to prepare it yet */
    WRITER_SPARE_RESERVED, /* its blocks are allocated */
    WRITER_SPARE_READY,    /* and written: with zeros, or by its use as a segment */
    WRITER_SPARE_NO_SPACE, /* the disk had no space for it */
    WRITER_SPARE_FAILED,   /* with EIO (invariant 7) */
};
/* Called from the event loop after each attempt to prepare the spare. */
typedef void writer_spare_fn(void *context, enum writer_spare spare);

int writer_new(struct writer **ret_writer, struct loop *loop, writer_done_fn *on_done,
               writer_spare_fn *on_spare, void *context);
/* Prepares the spare as soon as the thread is idle. */
void writer_prepare_spare(struct writer *writer);
/* Keeps the file of a removed segment for a spare. false: there are already `max` of them, which is
 * at most WRITER_RECYCLED_MAX. */
bool writer_recycle(struct writer *writer, uint64_t first_index, unsigned max);
/* Takes one back, the oldest first. false: there is none. */
bool writer_take_recycled(struct writer *writer, uint64_t *ret_first_index);
/* Must not be called while a job is running. */
void writer_start(struct writer *writer, const struct writer_job *job);
/* Waits until the running job is done, and calls on_done for it. */
void writer_wait(struct writer *writer);
/* Waits for the running job without calling on_done. */
void writer_free(struct writer *writer);
