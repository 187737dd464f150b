/* What the crash programs share: arguments, the rounds, and the line that repeats a failure.
 *
 *   PROGRAM [--seed N|random] [--histories N] [--round N] [--long-every N] [--full-every N]
 *           [--mutant NAME]
 *
 * Each round records one history. The crash states of one history resemble each other, so most
 * histories are short, and get only a sample of their crashes. */
#pragma once

#include "tests/search/crash/replay.h"

#include <stdbool.h>
#include <stdint.h>

struct program {
    const char *name;
    uint64_t seed, histories, round; /* `round` is the number of the current round */
    /* Every n-th round has a long history, and every m-th gets the full replay. */
    uint64_t long_every, full_every;
    bool is_long, is_full; /* the current round */
    const char *mutant;    /* NULL: none */
    /* Checked states, moments of a crash, states from which a run continued. */
    uint64_t seen, moments, again;
};

/* Exits with 2 if an argument is invalid. */
void program_arguments(struct program *program, int argc, char **argv);
/* Runs program->histories rounds, each with its own random numbers. Stops if one fails or checks no
 * state. Returns the exit code. */
int program_run(struct program *program, bool (*round)(struct random *random));
/* Checks the crashes of a journal that follows `depth` earlier crashes. `options` are those of the
 * full replay, without a folder. Returns whether all states were valid. */
bool program_replay(struct program *program, const struct disk *disk, unsigned depth,
                    struct replay_options options);
