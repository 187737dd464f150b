/* Records everything that changes files in a journal. Owner: tests/search/crash.
 *
 * Between disk_begin and disk_end, every call of common/file.h changes the real files in the
 * working directory and is added to the journal, in the order of the calls. The test can add marks.
 * All threads may make calls. replay.h decides what is durable.
 *
 * The journal identifies files by a number, because names can change. */
#pragma once

#include "common/file.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define DISK_NAME_BYTES 64u
#define DISK_FILES_MAX 1024u
#define DISK_FDS_MAX 1024

enum disk_event_kind {
    DISK_CREATE,     /* `name` now refers to `file` */
    DISK_WRITE,      /* bytes at `offset` of `file` */
    DISK_RESIZE,     /* `file` has the length `offset` */
    DISK_SYNC,       /* `file` */
    DISK_RENAME,     /* `name` becomes `name_to`, which now refers to `file` */
    DISK_UNLINK,     /* `name` */
    DISK_SYNC_NAMES, /* the directory `name`; "": the working directory */
    DISK_MARK,       /* from the test: number `offset` with the value `length` */
};

struct disk_event {
    enum disk_event_kind kind;
    unsigned file;
    uint64_t offset;
    size_t length;
    uint8_t *bytes;
    char name[DISK_NAME_BYTES], name_to[DISK_NAME_BYTES];
};

/* A durable file that existed when the journal began. */
struct disk_base {
    char name[DISK_NAME_BYTES];
    uint8_t *bytes;
    size_t length;
};

/* Calls that can be made to fail. The first one has the number 1. */
enum disk_call { DISK_CALL_WRITE, DISK_CALL_SYNC, DISK_CALL_RESIZE, DISK_CALL_NAME, DISK_CALLS };

struct disk_fault {
    enum disk_call call;
    unsigned long nth; /* 0: none */
    bool sticky;       /* all later calls fail, too */
    int code;          /* a negative errno */
    bool half;         /* a failing write still writes its first half */
};

struct disk {
    struct disk_event *events;
    size_t events_count, events_capacity;
    /* Files with a number below bases_count existed at the beginning. */
    struct disk_base bases[DISK_FILES_MAX];
    unsigned bases_count, files_count;
    struct disk_fault fault;
    unsigned long calls[DISK_CALLS];
    unsigned long failed;            /* number of calls that were made to fail */
    unsigned long after_failed_sync; /* writes and syncs of a file after its sync has failed */
};

/* Begins with the files in the working directory and in raft/. `fault` may be NULL. There can be
 * only one journal at a time. */
struct disk *disk_begin(const struct disk_fault *fault);
/* File calls are no longer recorded. The journal exists until disk_free. */
void disk_end(struct disk *disk);
void disk_free(struct disk *disk);
void disk_mark(struct disk *disk, uint64_t number, uint64_t value);
