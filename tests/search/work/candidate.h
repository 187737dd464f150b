/* A command as a few genes, each of which is one of a few choices. */
#pragma once

#include "common/buffer.h"
#include "tests/search/work/world.h"
#include "tests/support/lib/chance.h"

#define CANDIDATE_GENES 11u

struct candidate {
    uint8_t genes[CANDIDATE_GENES];
};

/* What a front end knows about its command (struct write in httpd/backend/writes/writes.h). */
struct declared {
    uint32_t steps;
    bool is_open_ended;
    /* Work that no command declares. */
    bool chooses_id;   /* of a lease */
    bool frees_values; /* large ones */
};

struct candidate candidate_random(struct chance *chance);
struct candidate candidate_mutate(struct candidate candidate, struct chance *chance);
/* Appends the command with all wrappers except the work limit. */
struct declared candidate_encode(const struct candidate *candidate, const struct world *world,
                                 struct buffer *into);
/* The text is valid until the next call. */
const char *candidate_describe(const struct candidate *candidate);
/* The inverse of candidate_describe. Returns false for any other text. */
bool candidate_parse(const char *text, struct candidate *ret);
