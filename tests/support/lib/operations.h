/* Checks whether a history of requests and answers is linearizable, that is, whether one order of
 * effects explains all answers. Each key is an independent register (Herlihy and Wing 1990). The
 * search is that of Wing and Gong, with Lowe's cache of visited states. The simulator and the
 * integration tests use it.
 *
 * A register contains a value; 0 represents an absent key, so a delete is a put of 0. A swap is a
 * conditional write (If-Match): it takes effect only if the register contains `expected`. */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

enum operation_kind { OPERATION_PUT = 1, OPERATION_GET, OPERATION_SWAP };
enum operation_outcome {
    OPERATION_OPEN, /* no answer: it may take effect at any time after its call, or never */
    OPERATION_DONE,
    OPERATION_REFUSED, /* certainly without effect */
    OPERATION_MISSED,  /* of a swap: the register contained another value than expected */
};

struct operation {
    enum operation_kind kind;
    enum operation_outcome outcome;
    uint32_t key;
    uint64_t value;    /* written: unique in the history, except for 0; read: 0 is absent */
    uint64_t expected; /* of a swap */
    uint64_t called_at, answered_at;
};

struct operations {
    struct operation *operations;
    uint32_t count, capacity;
};

/* Returns the number of the operation. */
uint32_t operations_call(struct operations *history, enum operation_kind kind, uint32_t key,
                         uint64_t value, uint64_t now);
uint32_t operations_call_swap(struct operations *history, uint32_t key, uint64_t expected,
                              uint64_t value, uint64_t now);
/* `value` is the result of a get. */
void operations_answer(struct operations *history, uint32_t number, enum operation_outcome outcome,
                       uint64_t value, uint64_t now);
void operations_free(struct operations *history);

/* A history that is not linearizable. */
struct operations_finding {
    uint32_t key;
    uint32_t operation; /* the search explained all answers before this operation's answer */
};

/* Checks the keys from 0 to keys - 1. False, with the first history that is not linearizable. */
bool operations_are_linearizable(const struct operations *history, uint32_t keys,
                                 struct operations_finding *ret_finding);

/* Prints the operations of the key in the order of their calls, one per line. `note` (may be NULL)
 * adds more to each line. Times are relative and divided by `unit`. */
void operations_print(const struct operations *history, const struct operations_finding *finding,
                      uint64_t unit, void (*note)(void *context, uint32_t operation, FILE *file),
                      void *context, FILE *file);
