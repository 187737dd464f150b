/* The expected content of a store at any index: the history of every key and of the commits. Owner:
 * tests/search/crash.
 *
 * A value is described by its seed and length, a key by its number. */
#pragma once

#include "storaged/store/store.h"
#include "tests/search/crash/random.h"

#include <stdbool.h>

#define MODEL_KEYS_MAX 512u
#define MODEL_COMMITS_MAX 512u

struct model_change {
    uint64_t index;
    unsigned key;
    bool deleted;
    uint32_t seed;
    uint32_t bytes;
};

/* Everything that one checkpoint makes durable together (invariant 5). */
struct model_commit {
    uint64_t index;
    uint64_t keys;
    uint8_t hash[16];
    uint64_t configuration_index; /* index of the entry that set it; 0: there is none */
};

struct model {
    uint64_t seed;          /* determines the entries */
    unsigned keys_count;    /* number of different keys */
    unsigned key_bytes_max; /* length of the longest key */
    uint32_t value_bytes_max;
    /* So many entries that are mostly puts, then as many that are mostly deletes; 0: a constant
     * mix. */
    uint32_t wave;
    struct model_change *changes;
    size_t changes_count, changes_capacity;
    uint64_t configuration_index;
    struct model_commit commits[MODEL_COMMITS_MAX]; /* 0: the empty store */
    unsigned commits_count;
};

/* Chooses the kind of keys and values: few short ones, many long ones, or large values. */
void model_begin(struct model *model, struct random *random);
void model_free(struct model *model);
/* Creates a model with the content of this one at the commit, which is its last commit. */
void model_branch(const struct model *model, unsigned commit, struct model *ret_branch);
/* Removes everything after the last commit, because the store was opened again. */
void model_roll_back(struct model *model);

/* Applies the next entry (put, delete, no-op or configuration) to the store and to the model. The
 * entries depend only on the seed, so that the same ones follow after a crash, as they do from the
 * log. Returns the error of the store. */
int model_apply_next(struct model *model, struct store *store);
/* Records that a checkpoint has begun and returns its number. */
unsigned model_note_commit(struct model *model, struct store *store);

/* Whether the store contains exactly the expected data and history at `index`. Prints the
 * difference. */
bool model_equals(const struct model *model, uint64_t index, struct store *store);
/* Writes the configuration of this index and returns its length. */
size_t model_configuration(uint64_t index, uint8_t bytes[LIMIT_CONFIGURATION_BYTES_MAX]);
