/* Many clients that each send one request to the same node at the same time. They get different keys, and list
 * different prefixes of several chunks, so a response that reaches the wrong client is a wrong response. */
#pragma once

#include "tests/search/cluster/nodes.h"

struct crowd {
    struct node *node;
    bool only_reads;
    unsigned etcd_percent; /* of its clients */
    bool may_read_on;      /* until then, most lists wait for their readers */
    unsigned count;        /* of clients that have not finished */
};

/* Writes the keys that crowds read. Once, before the faults. */
void crowd_prepare(void);
/* Starts further clients. */
void crowd_grow(struct crowd *crowd);
/* Lets the slow readers continue, and returns when all clients have checked their responses. */
void crowd_await_end(struct crowd *crowd);
