/* Counts the load of each client and each prefix, in periods of BUSY_PERIOD_MS. report/busiest.h shows
 * the last complete one.
 *
 * The tables have a fixed size, however many keys and clients there are: when all rows are used, a new
 * one replaces the one with the least work (the space-saving algorithm of Metwally, Agrawal and
 * El Abbadi). So a row with more than its even share of the work is never missing. Prefixes have a
 * table for each depth, and a key counts in all of them. */
#pragma once

#include "common/buffer.h"

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>

#define BUSY_PERIOD_MS 5000u
#define BUSY_DEPTHS 6u
#define BUSY_PREFIXES_MAX 32u /* of one depth */
#define BUSY_PREFIX_BYTES_MAX 64u
#define BUSY_CLIENTS_MAX 64u
#define BUSY_NAME_BYTES_MAX 80u
/* So many bytes are one unit of work, as are an operation and a key that a range passes over. */
#define BUSY_UNIT_BYTES 1024u
/* Cheap loads are sampled: the limit below which they are rises by a unit after every so many loads of
 * a period, up to BUSY_SAMPLED_UNITS_MAX. */
#define BUSY_SAMPLE_STEP 256u
#define BUSY_SAMPLED_UNITS_MAX 32u

struct busy_load {
    uint64_t reads, writes, keys, bytes;
};

struct busy_row {
    uint64_t rank; /* includes the work of the row that it has replaced */
    struct busy_load load;
    uint32_t hash; /* of the text */
    uint8_t length;
    /* A prefix, or the address and then the name of a client. */
    uint8_t text[sizeof(struct in6_addr) + BUSY_NAME_BYTES_MAX];
};

/* The majority vote of Boyer and Moore: a prefix with most of the work ends up as the candidate. */
struct busy_vote {
    uint64_t lead;
    uint8_t length;
    uint8_t prefix[BUSY_PREFIX_BYTES_MAX];
};

/* Where the work of a client goes. */
struct busy_targets {
    uint64_t work; /* that had keys */
    struct busy_vote votes[BUSY_DEPTHS];
};

struct busy_period {
    uint64_t
        number; /* the time, divided by BUSY_PERIOD_MS; so all processes have the same periods */
    uint64_t loads;
    unsigned prefixes_count[BUSY_DEPTHS], clients_count;
    struct busy_row prefixes[BUSY_DEPTHS][BUSY_PREFIXES_MAX], clients[BUSY_CLIENTS_MAX];
    struct busy_targets targets[BUSY_CLIENTS_MAX];
};

/* Zero-initialised. */
struct busy {
    struct busy_period periods[2]; /* the current one and the one before, in turns */
    uint64_t random;
};

/* In units of 1/BUSY_UNIT_BYTES. */
static inline uint64_t busy_work(const struct busy_load *load)
{
    return (load->reads + load->writes + load->keys) * BUSY_UNIT_BYTES + load->bytes;
}

/* Returns the period in which to count the load, which then also stands for those that were left out.
 * NULL: it is left out. */
struct busy_period *busy_sample(struct busy *busy, struct busy_load *load, uint64_t now_ms);
/* A prefix ends with such a byte, as in app/jobs/ or cache:user:. */
static inline bool busy_is_separator(uint8_t byte)
{
    return byte == '/' || byte == ':';
}

/* `key` is NULL if the load has none. Only its first BUSY_PREFIX_BYTES_MAX + 1 bytes matter. */
void busy_count(struct busy_period *period, const struct in6_addr *address, struct bytes name,
                const struct bytes *key, const struct busy_load *load);
/* Adds the last complete period to `total`. `busy` may belong to another process. */
void busy_merge(struct busy_period *total, const struct busy *busy, uint64_t now_ms);
