/* What a request is about and where its time goes, for the log line of a slow one (backend/status/slow.h).
 * A request is in one phase at a time. The times are those of the event loop, so no clock is read. */
#pragma once

#include "common/buffer.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#define TRACE_KEY_BYTES_MAX 128u /* longer keys are truncated */

enum trace_phase {
    TRACE_RECEIVE, /* until the handler has it */
    TRACE_QUORUM,  /* a read waits until the leader is confirmed */
    TRACE_WRITE,   /* until the result of its command */
    TRACE_READ,    /* it waits for storaged */
    TRACE_READER,  /* the client has not taken the bytes that are ready for it */
    TRACE_OTHER,   /* in the front end */
    TRACE_PHASES
};

struct trace {
    uint64_t began_ms, since_ms; /* of the request, and of its phase */
    uint64_t written_ms;         /* when TRACE_WRITE last ended */
    uint64_t response_bytes;
    uint32_t spent_ms[TRACE_PHASES];
    enum trace_phase phase;
    uint32_t keys_count; /* keys and ranges that it names */
    bool is_working;     /* request.waits_long is set, but not for an intended wait */
    bool is_download;    /* a backup, which is paced and expected to take long */
    /* The first of these keys or ranges. */
    bool is_range, is_cut;
    struct trace_key {
        uint8_t length, bytes[TRACE_KEY_BYTES_MAX];
    } key, end;
};

static inline void trace_begin(struct trace *trace, uint64_t now_ms)
{
    memset(trace, 0, offsetof(struct trace, key));
    trace->began_ms = trace->since_ms = now_ms;
}

static inline void trace_enter(struct trace *trace, enum trace_phase phase, uint64_t now_ms)
{
    trace->spent_ms[trace->phase] += (uint32_t)(now_ms - trace->since_ms);
    if (trace->phase == TRACE_WRITE)
        trace->written_ms = now_ms;
    trace->since_ms = now_ms;
    trace->phase = phase;
}

static inline void trace_copy_key(struct trace_key *into, struct bytes key)
{
    into->length = (uint8_t)(key.length < TRACE_KEY_BYTES_MAX ? key.length : TRACE_KEY_BYTES_MAX);
    if (key.length)
        memcpy(into->bytes, key.bytes, into->length);
}

/* `end` is NULL for a single key. */
static inline void trace_add_keys(struct trace *trace, struct bytes key, const struct bytes *end)
{
    if (trace->keys_count++)
        return;
    trace_copy_key(&trace->key, key);
    trace->is_range = end != NULL;
    trace->is_cut = key.length > TRACE_KEY_BYTES_MAX || (end && end->length > TRACE_KEY_BYTES_MAX);
    if (end)
        trace_copy_key(&trace->end, *end);
}
