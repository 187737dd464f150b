/* Many clients at once that record every request and its answer: puts, gets, deletes and swaps
 * (If-Match, If-None-Match) on a few keys. Every value is unique. A request with an unknown outcome
 * (504, a connection that breaks after something was sent, or a timeout) is recorded as open: it
 * may take effect at any later time, or never. Answers with 3xx, 4xx and 503 must mean that nothing
 * was changed.
 *
 * Clients move on to new keys all the time. This keeps the history of each key short enough for the
 * search in tests/support/lib/operations.h. */
#pragma once

#include "tests/support/harness/cluster.h"

#include <stdbool.h>
#include <stdint.h>

#define CLIENTS_MAX 32u

struct clients_options {
    unsigned count;         /* 0: 16 */
    unsigned keys;          /* used at the same time; 0: 8 */
    unsigned key_ms;        /* until all of them are replaced; 0: 2000 */
    unsigned pace_us;       /* between two requests of a client; 0: 4000 */
    unsigned timeout_ms;    /* of a request (six times as much for every fourth client); 0: 1500 */
    unsigned value_pad_max; /* bytes after the value's number; 0: 200 */
    unsigned nodes;         /* how many of the nodes get requests; 0: all */
    bool only_leader; /* use the node that answered last, as real clients do; else a random one */
    uint64_t seed;
};

struct clients;

struct clients *clients_start(const struct cluster *cluster, const struct clients_options *options);
/* Stops the clients. */
void clients_stop(struct clients *clients);
/* Call after clients_stop, with a healthy cluster: reads each key once more, to find out which of
 * the last writes took effect. */
void clients_read_all(struct clients *clients);
/* Call after clients_read_all. Fails the test if an answer contradicts the API, if a value has two
 * revisions, or if the history of a key is not linearizable, and prints this history. Prints how
 * many requests there were. */
void clients_check(struct clients *clients);
void clients_free(struct clients *clients);

/* The time in nanoseconds, on the clock of the history. */
uint64_t clients_now_ns(void);
/* The number of writes that were sent after this moment and are acknowledged by now. Fails the test
 * at once if an answer contradicts the API. */
unsigned clients_writes_since(struct clients *clients, uint64_t since_ns);
/* The longest time in ms without an acknowledged write between two moments. */
unsigned clients_longest_gap_ms(struct clients *clients, uint64_t from_ns, uint64_t to_ns);
/* The latency in ms of which this share (such as 0.99) of the writes between two moments stayed
 * below. `ret_count` gets the number of writes. */
double clients_write_ms(struct clients *clients, uint64_t from_ns, uint64_t to_ns, double share,
                        unsigned *ret_count);
