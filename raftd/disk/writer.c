#include "raftd/disk/writer.h"

#include "common/ballast.h"
#include "common/buffer.h"
#include "common/file.h"
#include "common/limits.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdlib.h>
#include <string.h>

/* The spare. This is not the name of a segment, so a start ignores it. */
#define SPARE_PATH "raft/next.log"
/* The spare is filled with zeros in steps, so that no batch has to wait for long. A step follows
 * each batch, so the spare is ready in time even if each has 1 MiB. */
#define FILL_STEPS 8u

struct writer {
    struct loop_wakeup wakeup;
    writer_done_fn *on_done;
    writer_spare_fn *on_spare;
    void *context;
    pthread_t thread;
    pthread_mutex_t mutex;
    sem_t work; /* wakes the thread; a semaphore needs one system call on each side */
    /* Guarded by the mutex. */
    struct writer_job job;
    int code;     /* of the job */
    bool is_busy; /* the job is running */
    bool is_done; /* the job is done, and the event loop has not seen it yet */
    enum writer_spare spare;
    bool wants_spare, has_tried_spare;
    bool must_stop;
    uint64_t recycled[WRITER_RECYCLED_MAX]; /* the first indexes of removed segments */
    unsigned recycled_count;
    /* Used only by the thread. */
    bool is_past_half;     /* more than half of the newest segment is used */
    uint64_t filled_bytes; /* of the spare */
};

/* ---- the thread ---- */

/* Makes a removed segment the spare, if there is one. Its old records do no harm (record.h). */
static bool use_recycled(struct writer *writer)
{
    uint64_t first_index;
    char path[SEGMENT_NAME_BYTES];
    if (!writer_take_recycled(writer, &first_index))
        return false;
    segment_path(path, first_index);
    return !file_rename("log.create", path, SPARE_PATH);
}

/* New blocks must not use up the disk reserve, which storaged needs for deletes. */
static int reserve(const char *path, uint64_t bytes)
{
    uint64_t free_bytes, bytes_before = 0;
    int fd;
    if (!file_open("log.create", path, O_RDONLY, 0, &fd)) {
        (void)file_size(fd, &bytes_before);
        file_close(fd);
    }
    if (bytes_before < bytes && !file_free_bytes("log.space", ".", &free_bytes) &&
        free_bytes < bytes - bytes_before + LIMIT_DISK_RESERVE_BYTES)
        return -ENOSPC;
    return segment_reserve(path, bytes);
}

static int writer_open_segment(struct writer *writer, struct writer_job *job)
{
    bool is_usual_size = job->file_bytes == SEGMENT_BYTES;
    int code = 0;
    (void)pthread_mutex_lock(&writer->mutex);
    enum writer_spare spare = writer->spare;
    writer->spare = WRITER_SPARE_UNKNOWN;
    (void)pthread_mutex_unlock(&writer->mutex);
    if (!is_usual_size)
        code = segment_prepare(SPARE_PATH, job->file_bytes);
    else if (spare != WRITER_SPARE_READY && !use_recycled(writer))
        code = spare == WRITER_SPARE_RESERVED
                   ? segment_fill(SPARE_PATH, writer->filled_bytes, SEGMENT_BYTES, true)
                   : segment_prepare(SPARE_PATH, SEGMENT_BYTES);
    if (!code && job->previous_fd >= 0)
        code = segment_clear(job->previous_fd, job->previous_end, job->previous_bytes);
    if (!code)
        code = file_open("log.create", SPARE_PATH, O_RDWR, 0, &job->fd);
    return code;
}

/* A new segment gets its name only when its header and first batch are durable. So a file with the
 * name of a segment is always valid. */
static int writer_run_job(struct writer *writer, struct writer_job *job)
{
    bool is_new = job->fd < 0;
    int code = is_new ? writer_open_segment(writer, job) : 0;
    if (!code)
        code = file_write_at("log.write", job->fd, job->bytes, job->length, job->offset);
    if (!code)
        code = file_code_of_sync(file_sync("log.sync", job->fd));
    if (!code && is_new)
        code = file_rename("log.rename", SPARE_PATH, job->path);
    if (!code && is_new)
        code = file_code_of_sync(file_sync_directory("log.rename", "raft"));
    if (code && is_new && job->fd >= 0) { /* a retry opens it again */
        file_close(job->fd);
        job->fd = -1;
    }
    return code == -EDQUOT ? -ENOSPC : code;
}

/* The blocks of the next segment are allocated while the newest is nearly empty. So when the disk
 * becomes full, almost a whole segment is left for entries that may use the reserve. The blocks are
 * filled with zeros when the newest segment is half full. */
static void writer_request_spare(struct writer *writer, const struct writer_job *job)
{
    writer->is_past_half = job->offset + job->length > SEGMENT_BYTES / 2;
    if (writer->spare == WRITER_SPARE_UNKNOWN ||
        (writer->spare == WRITER_SPARE_RESERVED && writer->is_past_half))
        writer->wants_spare = true;
}

/* Wakes the event loop. Releases the mutex meanwhile, because the loop needs it. */
static void writer_notify(struct writer *writer)
{
    (void)pthread_mutex_unlock(&writer->mutex);
    loop_wakeup_send(&writer->wakeup);
    (void)pthread_mutex_lock(&writer->mutex);
}

/* This function and the next are called with the mutex locked, and release it while they write. */
static void writer_write(struct writer *writer)
{
    struct writer_job job = writer->job;
    (void)pthread_mutex_unlock(&writer->mutex);
    int code = writer_run_job(writer, &job);
    while (code == -ENOSPC && ballast_release())
        code = writer_run_job(writer, &job);
    (void)pthread_mutex_lock(&writer->mutex);
    writer->code = code;
    writer->job.fd = job.fd;
    writer->is_busy = false;
    writer->is_done = true;
    if (!code)
        writer_request_spare(writer, &job);
    writer_notify(writer);
}

/* The next step of filling the spare. */
static int fill_more(struct writer *writer)
{
    uint64_t begin = writer->filled_bytes;
    writer->filled_bytes += SEGMENT_BYTES / FILL_STEPS;
    return segment_fill(SPARE_PATH, begin, writer->filled_bytes, false);
}
_Static_assert(SEGMENT_BYTES % FILL_STEPS == 0, "the last step ends with the file");

static void writer_make_spare(struct writer *writer)
{
    writer->wants_spare = false;
    if (writer->spare == WRITER_SPARE_READY)
        return;
    bool is_reserved = writer->spare == WRITER_SPARE_RESERVED;
    /* The blocks may be those of a snapshot, so filling them could use up the disk. */
    bool must_fill = writer->is_past_half && !ballast_is_released();
    (void)pthread_mutex_unlock(&writer->mutex);
    int code = 0;
    if (use_recycled(writer)) {
        writer->filled_bytes = SEGMENT_BYTES;
    } else if (!is_reserved) {
        writer->filled_bytes = 0;
        code = reserve(SPARE_PATH, SEGMENT_BYTES);
    } else if (must_fill) {
        code = fill_more(writer);
    }
    bool is_filled = writer->filled_bytes == SEGMENT_BYTES;
    (void)pthread_mutex_lock(&writer->mutex);
    if (code)
        writer->spare = code == -EIO ? WRITER_SPARE_FAILED : WRITER_SPARE_NO_SPACE;
    else
        writer->spare = is_filled ? WRITER_SPARE_READY : WRITER_SPARE_RESERVED;
    writer->wants_spare = writer->wants_spare || (!code && !is_filled && must_fill);
    writer->has_tried_spare = true;
    writer_notify(writer);
}

/* Allocating the blocks of the spare comes first, because the disk may become full. Filling them
 * can wait. */
static bool is_spare_next(const struct writer *writer)
{
    bool is_urgent = writer->spare != WRITER_SPARE_RESERVED && !writer->has_tried_spare;
    return writer->wants_spare && !writer->must_stop && (is_urgent || !writer->is_busy);
}

static void writer_await_work(struct writer *writer)
{
    (void)pthread_mutex_unlock(&writer->mutex);
    (void)sem_wait(&writer->work); /* if a signal interrupts it, the thread looks for work, too */
    (void)pthread_mutex_lock(&writer->mutex);
}

static void *writer_thread(void *context)
{
    struct writer *writer = context;
    (void)pthread_mutex_lock(&writer->mutex);
    while (!writer->must_stop || writer->is_busy) {
        if (is_spare_next(writer))
            writer_make_spare(writer);
        else if (writer->is_busy)
            writer_write(writer);
        else
            writer_await_work(writer);
    }
    (void)pthread_mutex_unlock(&writer->mutex);
    return NULL;
}

/* ---- the event loop ---- */

static void writer_collect(void *context)
{
    struct writer *writer = context;
    (void)pthread_mutex_lock(&writer->mutex);
    bool is_done = writer->is_done, has_tried_spare = writer->has_tried_spare;
    int code = writer->code, fd = writer->job.fd;
    enum writer_spare spare = writer->spare;
    writer->is_done = writer->has_tried_spare = false;
    (void)pthread_mutex_unlock(&writer->mutex);
    if (has_tried_spare)
        writer->on_spare(writer->context, spare);
    if (is_done)
        writer->on_done(writer->context, code, fd);
}

static bool writer_is_busy(struct writer *writer)
{
    (void)pthread_mutex_lock(&writer->mutex);
    bool is_busy = writer->is_busy;
    (void)pthread_mutex_unlock(&writer->mutex);
    return is_busy;
}

void writer_wait(struct writer *writer)
{
    while (writer_is_busy(writer))
        loop_wakeup_wait(&writer->wakeup);
    writer_collect(writer);
}

void writer_start(struct writer *writer, const struct writer_job *job)
{
    (void)pthread_mutex_lock(&writer->mutex);
    writer->job = *job;
    writer->is_busy = true;
    (void)pthread_mutex_unlock(&writer->mutex);
    (void)sem_post(&writer->work);
}

void writer_prepare_spare(struct writer *writer)
{
    (void)pthread_mutex_lock(&writer->mutex);
    writer->wants_spare = true;
    (void)pthread_mutex_unlock(&writer->mutex);
    (void)sem_post(&writer->work);
}

bool writer_recycle(struct writer *writer, uint64_t first_index, unsigned max)
{
    (void)pthread_mutex_lock(&writer->mutex);
    bool has_space = writer->recycled_count < max;
    if (has_space)
        writer->recycled[writer->recycled_count++] = first_index;
    (void)pthread_mutex_unlock(&writer->mutex);
    return has_space;
}

bool writer_take_recycled(struct writer *writer, uint64_t *ret_first_index)
{
    (void)pthread_mutex_lock(&writer->mutex);
    bool is_found = writer->recycled_count > 0;
    if (is_found) {
        *ret_first_index = writer->recycled[0];
        writer->recycled_count--;
        memmove(writer->recycled, writer->recycled + 1,
                writer->recycled_count * sizeof(*writer->recycled));
    }
    (void)pthread_mutex_unlock(&writer->mutex);
    return is_found;
}

int writer_new(struct writer **ret_writer, struct loop *loop, writer_done_fn *on_done,
               writer_spare_fn *on_spare, void *context)
{
    struct writer *writer = memory_new_zeroed(1, sizeof(*writer));
    writer->on_done = on_done;
    writer->on_spare = on_spare;
    writer->context = context;
    (void)pthread_mutex_init(&writer->mutex, NULL);
    (void)sem_init(&writer->work, 0, 0);
    int code = loop_wakeup_init(&writer->wakeup, loop, writer_collect, writer);
    if (!code && (code = -pthread_create(&writer->thread, NULL, writer_thread, writer)))
        loop_wakeup_free(&writer->wakeup);
    if (code) {
        free(writer);
        return code;
    }
    *ret_writer = writer;
    return 0;
}

void writer_free(struct writer *writer)
{
    (void)pthread_mutex_lock(&writer->mutex);
    writer->must_stop = true;
    (void)pthread_mutex_unlock(&writer->mutex);
    (void)sem_post(&writer->work);
    (void)pthread_join(writer->thread, NULL);
    loop_wakeup_free(&writer->wakeup);
    (void)sem_destroy(&writer->work);
    (void)pthread_mutex_destroy(&writer->mutex);
    free(writer);
}
