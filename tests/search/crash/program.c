#include "tests/search/crash/program.h"

#include "common/clock.h"
#include "tests/search/crash/folder.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char replay_line[256];

static void set_replay_line(const struct program *program, uint64_t histories)
{
    snprintf(replay_line, sizeof(replay_line),
             "replay: %s --seed %" PRIu64 " --histories %" PRIu64 " --round %" PRIu64
             " --long-every %" PRIu64 " --full-every %" PRIu64 "\n",
             program->name, program->seed, histories, program->round, program->long_every,
             program->full_every);
}

/* After an assertion or an invalid memory access in the tested code, prints the round. */
static void on_crash(int signal_number)
{
    char line[sizeof(replay_line) + 32];
    int length = snprintf(line, sizeof(line), "signal %d\n%s", signal_number, replay_line);
    (void)!write(2, line, (size_t)length);
    (void)signal(signal_number, SIG_DFL);
    (void)raise(signal_number);
}

/* Does not use getrandom, because crash_store replaces it with numbers that depend on the seed. */
static uint64_t seed_any(void)
{
    uint32_t seed = 0;
    if (getentropy(&seed, sizeof(seed)))
        abort();
    return seed + 1ull;
}

static uint64_t number_of(const struct program *program, const char *text)
{
    char *end;
    uint64_t number = strtoull(text, &end, 10);
    if (number && !*end)
        return number;
    fprintf(stderr, "%s: invalid value \"%s\": use a number from 1\n", program->name, text);
    exit(2);
}

void program_arguments(struct program *program, int argc, char **argv)
{
    program->seed = program->round = 1;
    for (int i = 1; i < argc; i += 2) {
        const char *name = argv[i], *value = i + 1 < argc ? argv[i + 1] : "";
        if (!strcmp(name, "--seed"))
            program->seed = strcmp(value, "random") ? number_of(program, value) : seed_any();
        else if (!strcmp(name, "--histories"))
            program->histories = number_of(program, value);
        else if (!strcmp(name, "--long-every"))
            program->long_every = number_of(program, value);
        else if (!strcmp(name, "--full-every"))
            program->full_every = number_of(program, value);
        else if (!strcmp(name, "--round"))
            program->round = number_of(program, value);
        else if (!strcmp(name, "--mutant"))
            program->mutant = value;
        else
            name = NULL;
        if (name)
            continue;
        fprintf(stderr,
                "usage: %s [--seed N|random] [--histories N] [--round N] [--long-every N] "
                "[--full-every N] [--mutant NAME]\n",
                program->name);
        exit(2);
    }
}

#define PROGRESS_SECONDS 10u

/* Prints the progress of a long run: on a terminal always in the same line, otherwise one line each
 * time. */
static void print_progress(const struct program *program, uint64_t *printed_ms)
{
    if (clock_monotonic_ms() - *printed_ms < PROGRESS_SECONDS * 1000)
        return;
    *printed_ms = clock_monotonic_ms();
    fprintf(stderr, "%s%s: round %" PRIu64 ", %" PRIu64 " crash states%s", isatty(2) ? "\r" : "",
            program->name, program->round, program->seen, isatty(2) ? "\033[K" : "\n");
}

int program_run(struct program *program, bool (*round)(struct random *random))
{
    uint64_t histories = 0, long_ones = 0, full_ones = 0;
    uint64_t printed_ms = clock_monotonic_ms();
    bool good = true;
    set_replay_line(program, program->histories);
    fputs(replay_line, stdout);
    fflush(stdout);
    (void)signal(SIGABRT, on_crash);
    (void)signal(SIGSEGV, on_crash);
    (void)signal(SIGBUS, on_crash);
    folder_begin();
    for (; good && histories < program->histories; histories++, program->round++) {
        struct random random = random_of(program->seed * 1000003 + program->round);
        uint64_t seen = program->seen;
        program->is_long = program->round % program->long_every == 0;
        program->is_full = program->round % program->full_every == 0;
        long_ones += program->is_long;
        full_ones += program->is_full;
        set_replay_line(program, 1);
        good = round(&random) && program->seen > seen;
        print_progress(program, &printed_ms);
    }
    folder_end();
    if (isatty(2))
        fprintf(stderr, "\r\033[K");
    printf("%s: %" PRIu64 " histories (%" PRIu64 " long, %" PRIu64 " fully replayed), %" PRIu64
           " crash states at %" PRIu64 " moments, %" PRIu64 " crashed again\n",
           good ? "passed" : "FAILED", histories, long_ones, full_ones, program->seen,
           program->moments, program->again);
    if (!good)
        fputs(replay_line, stdout);
    return good ? 0 : 1;
}

bool program_replay(struct program *program, const struct disk *disk, unsigned depth,
                    struct replay_options options)
{
    char folder[FOLDER_PATH_BYTES];
    struct replay_result result = {0};
    if (!program->is_full) {
        options.skipped_percent = 97;
        options.exhaustive_max = 2;
        options.samples = 1;
    }
    folder_name(folder, "replay", depth);
    folder_make(folder);
    options.folder = folder;
    replay_run(disk, &options, &result);
    folder_remove(folder);
    program->moments += result.points;
    return !result.stopped;
}
