#include "common/bus/bus_slots.h"

#include "common/bus/bus_handoff.h"
#include "common/entropy.h"
#include "common/limits.h"
#include "common/memory_limit.h"

#include <assert.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/asan_interface.h>
#else
#define ASAN_POISON_MEMORY_REGION(at, bytes) ((void)(at), (void)(bytes))
#define ASAN_UNPOISON_MEMORY_REGION(at, bytes) ((void)(at), (void)(bytes))
#endif

#define HEADER_BYTES 64u /* the generation, in a cache line of its own */
#define MESSAGE_BYTES_MAX 16u

/* ---- what both sides have ---- */

/* With AddressSanitizer, a body is accessible only while a handler or a callback may use it. */
struct slots {
    struct bus_stream *stream;
    uint64_t epoch;
    int handoff_fd;
    uint8_t *memory; /* NULL: there are no slots, and `count` is 0 */
    uint8_t count;
    uint32_t slot_bytes;
};

static uint8_t *header_of(const struct slots *slots, unsigned slot)
{
    assert(slot < slots->count);
    return slots->memory + (size_t)slot * slots->slot_bytes;
}

static uint8_t *open_body(const struct slots *slots, unsigned slot, size_t bytes)
{
    ASAN_UNPOISON_MEMORY_REGION(header_of(slots, slot) + HEADER_BYTES, bytes);
    return header_of(slots, slot) + HEADER_BYTES;
}

static void close_body(const struct slots *slots, unsigned slot, size_t bytes)
{
    ASAN_POISON_MEMORY_REGION(header_of(slots, slot) + HEADER_BYTES, bytes);
}

static bool slots_map(struct slots *slots, int fd, int protection, uint8_t count,
                      uint32_t slot_bytes)
{
    assert(!slots->memory);
    void *memory = mmap(NULL, (size_t)count * slot_bytes, protection, MAP_SHARED, fd, 0);
    if (memory == MAP_FAILED)
        return false;
    slots->memory = memory;
    slots->count = count;
    slots->slot_bytes = slot_bytes;
    for (unsigned slot = 0; slot < count; slot++)
        close_body(slots, slot, slot_bytes - HEADER_BYTES);
    return true;
}

static void slots_unmap(struct slots *slots)
{
    size_t bytes = (size_t)slots->count * slots->slot_bytes;
    ASAN_UNPOISON_MEMORY_REGION(slots->memory, bytes);
    if (slots->memory)
        (void)munmap(slots->memory, bytes);
    slots->memory = NULL;
    slots->count = 0;
}

static void slots_close(struct slots *slots)
{
    slots_unmap(slots);
    (void)close(slots->handoff_fd);
}

static void slots_send(const struct slots *slots, uint16_t type, uint64_t correlation,
                       const struct buffer *message)
{
    struct frame frame = {.type = type,
                          .correlation = correlation,
                          .epoch = slots->epoch,
                          .body = message->bytes,
                          .body_bytes = (uint32_t)message->length,
                          .is_local = true};
    bus_stream_send(slots->stream, &frame, NULL);
}

#define NEW_MESSAGE                                                                                \
    {                                                                                              \
        .bytes = (uint8_t[MESSAGE_BYTES_MAX]){0}, .capacity = MESSAGE_BYTES_MAX                    \
    }

/* ---- the server's side ---- */

struct slot_writer {
    struct slots slots;
    struct slot_pool *pool;
    uint64_t generation; /* the last one that was sent */
    uint64_t read;       /* from the last SLOTS_READ */
    uint64_t generations[LIMIT_BUS_SLOTS_MAX];
    unsigned lent;
    bool was_used; /* a slot, since the timer was set */
    struct loop_timer
        timer; /* set while there are slots, and for a while after they were refused */
};

struct slot_writer *slot_writer_new(struct slot_pool *pool, struct bus_stream *stream,
                                    int handoff_fd)
{
    struct slot_writer *writer = memory_new(sizeof(*writer));
    *writer = (struct slot_writer){.slots = {stream, pool->epoch, handoff_fd},
                                   .pool = pool,
                                   .generation = entropy_counter_start()};
    pool->writers_count++;
    return writer;
}

void slot_writer_free(struct slot_writer *writer)
{
    if (!writer)
        return;
    loop_timer_cancel(writer->pool->loop, &writer->timer);
    writer->pool->writers_count--;
    writer->pool->slots_count -= writer->slots.count;
    slots_close(&writer->slots);
    free(writer);
}

static void writer_announce(struct slot_writer *writer)
{
    struct buffer message = NEW_MESSAGE;
    wire_put_u64(&message, writer->generation);
    wire_put_u8(&message, writer->slots.count);
    wire_put_u32(&message, writer->slots.slot_bytes);
    slots_send(&writer->slots, FRAME_TYPE_SLOTS, 0, &message);
}

static void writer_watch_use(struct slot_writer *writer);

/* The seal against writes also forbids to free single pages, so the whole memory is given up. The client
 * keeps its own mapping until it has read all replies that precede the announcement. */
static void writer_on_period_end(void *context)
{
    struct slot_writer *writer = context;
    if (writer->was_used) {
        writer_watch_use(writer);
    } else if (writer->slots.memory) {
        writer->pool->slots_count -= writer->slots.count;
        slots_unmap(&writer->slots);
        writer_announce(writer);
    }
}

static void writer_watch_use(struct slot_writer *writer)
{
    writer->was_used = false;
    loop_timer_set(writer->pool->loop, &writer->timer,
                   loop_now_ms(writer->pool->loop) + LIMIT_BUS_SLOTS_IDLE_MS, writer_on_period_end,
                   writer);
}

/* Above `ulimit -f`, which also applies to this memory, the kernel would end the process with a signal. */
static bool resize(int fd, size_t bytes)
{
    struct rlimit limit;
    return !getrlimit(RLIMIT_FSIZE, &limit) && bytes <= limit.rlim_cur &&
           !ftruncate(fd, (off_t)bytes);
}

/* After the seals, only the server's existing mapping can change the memory. */
static bool writer_share(struct slot_writer *writer, int fd, uint8_t count)
{
    struct slots *slots = &writer->slots;
    if (!resize(fd, (size_t)count * LIMIT_BUS_SLOT_BYTES) ||
        !slots_map(slots, fd, PROT_READ | PROT_WRITE, count, LIMIT_BUS_SLOT_BYTES) ||
        fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_FUTURE_WRITE | F_SEAL_SEAL))
        return false;
    writer->generation++;
    for (unsigned slot = 0; slot < count; slot++)
        writer->generations[slot] = writer->generation;
    wire_store_u64(header_of(slots, 0), writer->generation);
    return bus_handoff_send(slots->handoff_fd, fd);
}

/* An even share of the node's slots, unless others took more while there were fewer clients. */
static uint8_t pool_share(const struct slot_pool *pool)
{
    uint64_t total = memory_limit_bytes() / LIMIT_BUS_MEMORY_BYTES_PER_SLOT;
    assert(pool->slots_count <= total);
    uint64_t share = MIN(total / pool->writers_count, total - pool->slots_count);
    return share < LIMIT_BUS_SLOTS_MIN ? 0 : (uint8_t)MIN(share, LIMIT_BUS_SLOTS_MAX);
}

static void writer_offer(struct slot_writer *writer)
{
    uint8_t count = pool_share(writer->pool);
    int fd = count ? memfd_create("conure-replies", MFD_CLOEXEC | MFD_ALLOW_SEALING) : -1;
    writer_watch_use(writer);
    if (fd < 0)
        return;
    if (writer_share(writer, fd, count))
        writer_announce(writer);
    else
        slots_unmap(&writer->slots);
    writer->pool->slots_count += writer->slots.count;
    (void)close(fd);
}

static bool writer_owns(const struct slot_writer *writer, unsigned slot)
{
    return writer->generations[slot] <= writer->read;
}

/* The first free slot is the most likely to be cached, and the later ones stay untouched. */
bool slot_writer_lend(struct slot_writer *writer, struct buffer *ret_buffer)
{
    const struct slots *slots = &writer->slots;
    unsigned slot = 0;
    while (slot < slots->count && !writer_owns(writer, slot))
        slot++;
    if (slot == slots->count)
        return false;
    size_t capacity = slots->slot_bytes - HEADER_BYTES;
    writer->lent = slot;
    wire_store_u64(header_of(slots, slot), writer->generation + 1);
    *ret_buffer = (struct buffer){
        .bytes = open_body(slots, slot, capacity), .capacity = capacity, .is_borrowed = true};
    return true;
}

static void writer_send_slot(struct slot_writer *writer, const struct frame *frame)
{
    struct buffer message = NEW_MESSAGE;
    assert(frame->body == header_of(&writer->slots, writer->lent) + HEADER_BYTES);
    assert(writer_owns(writer, writer->lent));
    writer->generations[writer->lent] = ++writer->generation;
    writer->was_used = true;
    wire_put_u64(&message, writer->generation);
    wire_put_u8(&message, (uint8_t)writer->lent);
    wire_put_u16(&message, frame->type);
    wire_put_u32(&message, frame->body_bytes);
    slots_send(&writer->slots, FRAME_TYPE_IN_SLOT, frame->correlation, &message);
}

void slot_writer_send(struct slot_writer *writer, const struct frame *frame, struct buffer *body)
{
    bool is_large = frame->body_bytes >= LIMIT_BUS_SLOT_BODY_BYTES_MIN;
    if (body->is_borrowed && is_large)
        writer_send_slot(writer, frame);
    else
        bus_stream_send(writer->slots.stream, frame, body->is_borrowed ? NULL : body);
    if (body->is_borrowed)
        close_body(&writer->slots, writer->lent, body->capacity);
    if (is_large && !loop_timer_is_set(&writer->timer))
        writer_offer(writer);
}

bool slot_writer_on_read(struct slot_writer *writer, struct wire_reader body)
{
    uint64_t generation = wire_get_u64(&body);
    if (!wire_finished(&body) || generation < writer->read || generation > writer->generation)
        return false;
    writer->read = generation;
    return true;
}

/* ---- the client's side ---- */

struct slot_reader {
    struct slots slots;
    uint64_t read;     /* the last generation that it has finished with */
    uint64_t reported; /* in SLOTS_READ */
};

struct slot_reader *slot_reader_new(struct bus_stream *stream, uint64_t epoch, const char *path)
{
    int handoff_fd = bus_handoff_connect(path);
    if (handoff_fd < 0)
        return NULL;
    struct slot_reader *reader = memory_new(sizeof(*reader));
    *reader = (struct slot_reader){.slots = {stream, epoch, handoff_fd}};
    return reader;
}

void slot_reader_free(struct slot_reader *reader)
{
    if (reader)
        slots_close(&reader->slots);
    free(reader);
}

static bool has_generation(const struct slots *slots, unsigned slot, uint64_t generation)
{
    return slot < slots->count && wire_load_u64(header_of(slots, slot)) == generation;
}

/* Reading beyond the end of the memory would end the process with a signal. */
static bool has_size(int fd, size_t bytes)
{
    struct stat status;
    return !fstat(fd, &status) && (uint64_t)status.st_size == bytes;
}

static bool reader_on_slots(struct slot_reader *reader, struct wire_reader body)
{
    struct slots *slots = &reader->slots;
    uint64_t generation = wire_get_u64(&body);
    uint8_t count = wire_get_u8(&body);
    uint32_t slot_bytes = wire_get_u32(&body);
    if (!wire_finished(&body) || slot_bytes < HEADER_BYTES)
        return false;
    slots_unmap(slots);
    int fd = count ? bus_handoff_receive(slots->handoff_fd) : -1;
    if (fd < 0)
        return true;
    if (has_size(fd, (size_t)count * slot_bytes) &&
        slots_map(slots, fd, PROT_READ, count, slot_bytes) && has_generation(slots, 0, generation))
        reader->read = generation;
    else
        slots_unmap(slots);
    (void)close(fd);
    return true;
}

bool slot_reader_on_frame(struct slot_reader *reader, const struct frame *frame,
                          slot_deliver_fn *deliver, void *context)
{
    const struct slots *slots = &reader->slots;
    struct wire_reader body = wire_reader_of(frame->body, frame->body_bytes);
    struct frame reply = *frame;
    if (frame->type == FRAME_TYPE_SLOTS)
        return reader_on_slots(reader, body);
    uint64_t generation = wire_get_u64(&body);
    unsigned slot = wire_get_u8(&body);
    reply.type = wire_get_u16(&body);
    reply.body_bytes = wire_get_u32(&body);
    if (!wire_finished(&body) || generation != reader->read + 1 ||
        !has_generation(slots, slot, generation) ||
        reply.body_bytes > slots->slot_bytes - HEADER_BYTES)
        return false;
    reply.body = open_body(slots, slot, reply.body_bytes);
    deliver(context, &reply);
    close_body(slots, slot, reply.body_bytes);
    reader->read = generation; /* not earlier, because `deliver` may make the next call */
    return true;
}

void slot_reader_report(struct slot_reader *reader)
{
    struct buffer message = NEW_MESSAGE;
    if (reader->reported == reader->read)
        return;
    reader->reported = reader->read;
    wire_put_u64(&message, reader->read);
    slots_send(&reader->slots, FRAME_TYPE_SLOTS_READ, 0, &message);
}
