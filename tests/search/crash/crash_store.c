/* Power loss while the store is written: every crash state of a random run must open, be intact,
 * and contain the last acknowledged commit or the one that was being written. Owner: tests/search/crash.
 *
 * Each round records a random run of puts, deletes, large values, configurations, checkpoints and
 * restarts (disk.h) and replays it (replay.h). Some states continue, are recorded, and crash again,
 * up to three times. */
#include "common/buffer.h"
#include "tests/search/crash/disk.h"
#include "tests/search/crash/folder.h"
#include "tests/search/crash/model.h"
#include "tests/search/crash/program.h"
#include "tests/search/crash/replay.h"
#include "tests/search/crash/store_round.h"
#ifdef CRASH_MUTANTS
#define MUTANT_OWN
#include "tests/search/crash/mutant.h"
#endif

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#define DEPTH_MAX 3u

enum { MARK_BEGUN, MARK_DURABLE };

static struct program program = {
    .name = "crash_store", .histories = 300, .long_every = 23, .full_every = 29};
static struct random store_random;

/* Each round chooses its own mix. The model chooses the sizes. */
static struct mix {
    uint32_t entries_max, many_one_in; /* most checkpoints have only a few entries */
    uint32_t restart_one_in;
} mix;

/* The random numbers of the store (store id, skipped transactions) depend on the seed, too. */
ssize_t getrandom(void *bytes, size_t length, unsigned flags)
{
    (void)flags;
    for (size_t i = 0; i < length; i++)
        ((uint8_t *)bytes)[i] = (uint8_t)(random_next(&store_random) >> 56);
    return (ssize_t)length;
}

/* ---- checking a crash state ---- */

static bool round_run(struct round *round, unsigned checkpoints);

/* Continues from this state, records the run, and replays its crashes. */
static bool check_deeper(const struct round *round, uint64_t index)
{
    struct round next = {.depth = round->depth + 1, .random = round->random};
    char live[FOLDER_PATH_BYTES], here[FOLDER_PATH_BYTES];
    const struct model_commit *commit = round_commit(round, index);
    model_branch(&round->model, (unsigned)(commit - round->model.commits), &next.model);
    folder_name(live, "live", next.depth);
    folder_copy_here(live);
    folder_enter(live, here);
    bool good = round_run(&next, 1 + random_below(round->random, 3));
    folder_leave(here);
    folder_remove(live);
    model_free(&next.model);
    program.again++;
    if (!good)
        fprintf(stderr, "  that was after crash %u\n", round->depth + 1);
    return good;
}

static bool round_check(void *context)
{
    struct round *round = context;
    struct meta meta;
    program.seen++;
    if (!round_check_file(round, &meta))
        return false;
    if (meta.transaction && random_below(round->random, 8) == 0 &&
        !round_check_fallback(round, &meta))
        return false;
    if (access(TREE_FILE, F_OK) == 0 && random_below(round->random, 16) == 0 &&
        !round_check_content(round, meta.applied_index))
        return false;
    unsigned rarity = round->depth == 0 ? 512 : 64;
    if (round->depth < DEPTH_MAX - 1 && random_below(round->random, rarity) == 0)
        return check_deeper(round, meta.applied_index);
    return true;
}

static bool round_on_mark(void *context, uint64_t number, uint64_t value)
{
    struct round *round = context;
    if (number == MARK_BEGUN)
        round->begun = (unsigned)value;
    else
        round->durable = (unsigned)value;
    return number == MARK_DURABLE;
}

/* ---- a recorded run ---- */

static struct store *must_open(struct round *round)
{
    struct store *store = NULL;
    struct error error = {""};
    if (store_open(&store, TREE_FILE, &error)) {
        fprintf(stderr, "cannot open: %s\n", error.text);
        return NULL;
    }
    if (program.round % 2) /* as large stores do */
        store_use_memtable(store);
    if (!model_equals(&round->model, store_applied_index(store), store)) {
        store_close(store);
        return NULL;
    }
    return store;
}

static bool apply_some(struct round *round, struct store *store)
{
    uint32_t below = round->model.wave                              ? 80
                     : random_below(round->random, mix.many_one_in) ? 4
                                                                    : mix.entries_max;
    unsigned count = 1 + random_below(round->random, below);
    for (unsigned i = 0; i < count; i++) {
        if (model_apply_next(&round->model, store)) {
            fprintf(stderr, "cannot apply: %s\n", store_damage(store));
            return false;
        }
        if (program.round % 3 == 0 && random_below(round->random, count) == 0)
            (void)pager_spill(store_pager(store)); /* as a large delete does */
    }
    return true;
}

/* The process is killed at one of its next writes or syncs. */
static void kill_soon(const struct round *round, struct disk *disk)
{
    enum disk_call call = random_below(round->random, 2) ? DISK_CALL_WRITE : DISK_CALL_SYNC;
    disk->fault = (struct disk_fault){.call = call,
                                      .nth = disk->calls[call] + 1 + random_below(round->random, 4),
                                      .sticky = true,
                                      .code = -EIO,
                                      .half = true};
}

/* The process is killed while it opens or creates the file. */
static void kill_while_opening(const struct round *round, struct disk *disk)
{
    struct store *store = NULL;
    struct error error;
    kill_soon(round, disk);
    if (!store_open(&store, TREE_FILE, &error))
        store_close(store);
}

/* Opens the file after a start or restart. The process may have been killed in the last commit, which
 * then exists or not. What the store calls durable must survive every crash from now on. */
static struct store *open_again(struct round *round, struct disk *disk)
{
    struct model *model = &round->model;
    disk->fault = (struct disk_fault){.nth = 0};
    struct store *store = must_open(round);
    if (store && store_applied_index(store) < model->commits[model->commits_count - 1].index)
        model->commits_count--;
    unsigned last = model->commits_count - 1;
    if (store && store_applied_index(store) != model->commits[last].index) {
        fprintf(stderr, "a restart has lost a commit\n");
        store_close(store);
        return NULL;
    }
    if (store && store_durable_index(store) == model->commits[last].index)
        disk_mark(disk, MARK_DURABLE, last);
    model_roll_back(model);
    return store;
}

/* Entries that arrive while a checkpoint is being written belong to the next one. */
static bool checkpoint(struct round *round, struct store *store, struct disk *disk)
{
    if (!store_checkpoint_begin(store))
        return true;
    unsigned commit = model_note_commit(&round->model, store);
    if (random_below(round->random, 3) == 0 && !apply_some(round, store))
        return false;
    disk_mark(disk, MARK_BEGUN, commit);
    int code = store_checkpoint_write(store);
    if (code == disk->fault.code && disk->fault.nth)
        return true; /* killed */
    if (code) {
        fprintf(stderr, "cannot write: %s\n", strerror(-code));
        return false;
    }
    store_checkpoint_end(store);
    disk_mark(disk, MARK_DURABLE, commit);
    return true;
}

static bool round_record(struct round *round, unsigned checkpoints, struct disk *disk)
{
    if (random_below(round->random, 4) == 0)
        kill_while_opening(round, disk);
    struct store *store = open_again(round, disk);
    bool good = store;
    for (unsigned i = 0; i < checkpoints && good; i++) {
        bool ends = random_below(round->random, mix.restart_one_in) == 0;
        if (ends && random_below(round->random, 2))
            kill_soon(round, disk);
        good = apply_some(round, store) && checkpoint(round, store, disk);
        if (good && ends) {
            store_close(store);
            store = open_again(round, disk);
            good = store;
        }
    }
    store_close(store);
    return good;
}

/* Continues with the files in the working directory. */
static bool round_run(struct round *round, unsigned checkpoints)
{
    round->base = round->model.commits_count - 1;
    struct disk *disk = disk_begin(NULL);
    bool good = round_record(round, checkpoints, disk);
    disk_end(disk);
    struct replay_options options = {.block_bytes = PAGE_BYTES,
                                     .exhaustive_max = round->depth ? 6 : round->exhaustive_max,
                                     .samples = round->depth        ? 4
                                                : round->model.wave ? 6
                                                                    : 24,
                                     .tear = true,
                                     .random = round->random,
                                     .on_mark = round_on_mark,
                                     .check = round_check,
                                     .context = round};
    round->durable = round->begun = round->base;
    good = good && program_replay(&program, disk, round->depth, options);
    disk_free(disk);
    return good;
}

static bool round_new(struct random *random)
{
    struct round round = {.random = random};
    char live[FOLDER_PATH_BYTES], here[FOLDER_PATH_BYTES];
    store_random = random_of(random_next(random));
    /* 12 choices have 4096 combinations at each moment */
    round.exhaustive_max = program.round % 4 ? 8 : 12;
    mix.entries_max = 20u << random_below(random, 3);
    mix.many_one_in = 1u << random_below(random, 4);
    mix.restart_one_in = 2u << random_below(random, 4);
    unsigned checkpoints =
        program.is_long ? 10 + random_below(random, 60) : 1 + random_below(random, 8);
    model_begin(&round.model, random);
    folder_name(live, "live", 0);
    folder_make(live);
    folder_enter(live, here);
    bool good = round_run(&round, checkpoints);
    folder_leave(here);
    folder_remove(live);
    model_free(&round.model);
    return good;
}

int main(int argc, char **argv)
{
    program_arguments(&program, argc, argv);
#ifdef CRASH_MUTANTS
    if (program.mutant && !mutant_choose(program.mutant))
        return fprintf(stderr, "crash_store: no mutant %s\n", program.mutant), 2;
#else
    if (program.mutant)
        return fprintf(stderr, "crash_store: no mutants in this build\n"), 2;
#endif
    return program_run(&program, round_new);
}
