/* Reads single keys, and obtains the read index for other linearizable reads, such as scans.
 *
 *   linearizable: new --READ_INDEX--> asked --> confirmed --READ at that index--> answered
 *   local:        new --READ at the last index that the node has acknowledged--> answered
 *
 * One READ_INDEX is valid for all reads that arrived before it was sent. A read that fails is
 * answered with an error (httpd.answer_status); it can be repeated without risk. */
#pragma once

#include "httpd/backend/front_state.h"
#include "httpd/http/request.h"
#include "proto/reads/read.h"

/* What a request reads: request.read. It is either a key, or something else that must be read at an
 * index. */
struct read {
    bool is_local;      /* the node's own data, whatever the leader has */
    bool is_for_leader; /* on a follower, it fails with NOT_LEADER instead of being read */
    const uint8_t *key;
    size_t key_bytes;
    uint64_t at; /* the revision of the key; 0: the current state */
    /* Answers with the record of the key, whose status is OK or NOT_FOUND. `applied_index` is that
     * of the state in which it was found. */
    void (*answer)(struct request *request, const struct read_record *record,
                   uint64_t applied_index);
    /* If it is not NULL, the key is not read. The request must be answered from the state at this
     * index or a later one (0: any). The function moves it to another list or slot, or answers it.
     * If `is_local`, it also sets its timeout. */
    void (*on_index)(struct request *request, uint64_t index);
    /* With `at`: only a scan can read the key. The rules are those of `on_index`. */
    void (*scan_instead)(struct request *request, uint64_t index);
};

struct reads;

struct reads *reads_new(struct front *front);
void reads_free(struct reads *reads);
/* The request has its `read`. */
void reads_add(struct reads *reads, struct request *request);
/* Calls `on_index` with the result of the next READ_INDEX. Only one caller may wait at a time. */
typedef void reads_index_fn(struct front *front, unsigned status, uint64_t index);
void reads_ask_index(struct reads *reads, reads_index_fn *on_index);
/* Sends the reads that have arrived, as far as raftd and storaged accept them. */
void reads_at_turn_end(struct reads *reads);
