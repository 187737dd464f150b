/* A log in a folder of its own, whose entries have contents that depend on their index. */
#pragma once

#include "tests/unit/unit.h"

#include "common/clock.h"
#include "raftd/disk/log.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FIRST_SEGMENT "raft/00000000000000000001.log"

static char folder[] = "/tmp/conure-test-log-XXXXXX";
static struct loop *loop;
static struct log *log_open_now;
static uint64_t durable, torn_bytes, applied_index;
static int failure, failure_wanted;
static struct error error;

static inline void enter_folder(void)
{
    ck_assert_ptr_nonnull(mkdtemp(folder));
    ck_assert_int_eq(chdir(folder), 0);
    ck_assert_int_eq(mkdir("raft", 0700), 0);
    ck_assert_int_eq(loop_new(&loop), 0);
}

static inline void leave_folder(void)
{
    char command[128];
    loop_free(loop);
    ck_assert_int_eq(chdir("/"), 0);
    snprintf(command, sizeof(command), "rm -rf %s", folder);
    ck_assert_int_eq(system(command), 0);
}

static inline void on_durable(void *context, uint64_t index, uint64_t term)
{
    (void)context;
    (void)term;
    durable = index;
}

static inline void on_failed(void *context, int code)
{
    (void)context;
    failure = code;
    if (code != failure_wanted)
        ck_abort_msg("the log failed: %s", strerror(-code));
}

static inline int open_log(uint64_t previous_index, uint64_t previous_term)
{
    struct log_options options = {.loop = loop,
                                  .cluster_id = "test",
                                  .previous_index = previous_index,
                                  .previous_term = previous_term,
                                  .applied_index = applied_index,
                                  .on_durable = on_durable,
                                  .on_failed = on_failed};
    error.text[0] = '\0';
    torn_bytes = 0;
    int code = log_open(&log_open_now, &options, &torn_bytes, &error);
    if (!code)
        durable = log_last_index(log_open_now);
    return code;
}

static inline void fill(uint8_t *data, size_t bytes, uint64_t index)
{
    for (size_t i = 0; i < bytes; i++)
        data[i] = (uint8_t)(index * 13 + i);
}

static uint8_t data[RECORD_DATA_BYTES_MAX];

static inline void append(uint64_t term, size_t bytes)
{
    fill(data, bytes, log_last_index(log_open_now) + 1);
    log_append(log_open_now, term, ENTRY_COMMAND, data, bytes);
}

static inline void sync_all(void)
{
    uint64_t until_ms = clock_monotonic_ms() + TIMING_PATIENCE_MS;
    log_flush(log_open_now);
    while (durable < log_last_index(log_open_now) && clock_monotonic_ms() < until_ms) {
        loop_turn(loop, 100);
        log_flush(log_open_now);
    }
    ck_assert_uint_eq(durable, log_last_index(log_open_now));
}

struct expect {
    uint64_t next;
    size_t bytes;
};

static inline bool on_record(void *context, const struct record *record)
{
    struct expect *expect = context;
    ck_assert_uint_eq(record->index, expect->next++);
    if (expect->bytes)
        ck_assert_uint_eq(record->data_bytes, expect->bytes);
    fill(data, record->data_bytes, record->index);
    if (record->data_bytes)
        ck_assert_mem_eq(record->data, data, record->data_bytes);
    return true;
}

static inline void check_entries(uint64_t first, uint64_t last, size_t bytes)
{
    struct expect expect = {first, bytes};
    if (first > last)
        return;
    ck_assert_int_eq(log_read(log_open_now, first, last, on_record, &expect), 0);
    ck_assert_uint_eq(expect.next, last + 1);
}
