/* Functions that the crash programs share: arguments, rounds until enough states were checked, and
 * the line that reproduces a failure. Owner: tests/search/crash. */
#pragma once

#include "tests/search/crash/random.h"

#include <stdbool.h>
#include <stdint.h>

struct program {
    const char *name;
    uint64_t seed, states, round; /* `round` is the number of the current round */
    const char *mutant;           /* NULL: none */
    /* Checked states, moments of a crash, states from which a run continued. */
    uint64_t seen, moments, again;
};

/* Exits with 2 if an argument is invalid. */
void program_arguments(struct program *program, int argc, char **argv);
/* Runs rounds, each with its own random numbers, until program->states were checked or a round
 * fails. Returns the exit code. */
int program_run(struct program *program, bool (*round)(struct random *random));
