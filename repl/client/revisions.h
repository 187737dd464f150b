/* A set of revisions, which people write as in "14,17-20". */
#pragma once

#include "common/buffer.h"

/* Zero-initialised it is empty. The owner frees `ranges`. */
struct revisions {
    struct buffer ranges; /* ascending */
};

/* The revision must be greater than all others. */
void revisions_add(struct revisions *revisions, uint64_t revision);
bool revisions_contain(const struct revisions *revisions, uint64_t revision);
/* These return 0 for an empty set. */
uint64_t revisions_first(const struct revisions *revisions);
uint64_t revisions_last(const struct revisions *revisions);

/* Adds to an empty set. False if the text is not an ascending list of revisions and ranges. */
bool revisions_parse(struct revisions *revisions, const char *text);
void revisions_append(const struct revisions *revisions, struct buffer *into);
