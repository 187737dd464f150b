/* The store with a faulty disk or without memory: the n-th write, sync, resize, rename or
 * allocation fails, once or from then on. A full round tries every n, and the others a sample.
 *
 * The runs of a round have the same entries and checkpoints. After the fault, the error must be
 * reported with a text; reads must still work if only disk space is missing; nothing may write to a
 * file whose sync failed; and every crash state must open to a valid commit. A failed allocation
 * must end the process with abort (buffer.h), and the files must stay valid. */
#include "common/buffer.h"
#include "tests/search/crash/disk.h"
#include "tests/search/crash/folder.h"
#include "tests/search/crash/program.h"
#include "tests/search/crash/replay.h"
#include "tests/search/crash/store_round.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/wait.h>
#include <unistd.h>

#define SAMPLED_FAULTS 2u /* for each kind of call, on average */

enum { MARK_BEGUN, MARK_DURABLE };

struct progress {
    unsigned durable, begun;
};

static struct program program = {
    .name = "crash_faults", .histories = 100, .long_every = 7, .full_every = 47};
static struct random store_random;
static struct progress *progress; /* shared with the child processes */
static uint64_t faults_seen;

ssize_t getrandom(void *bytes, size_t length, unsigned flags)
{
    (void)flags;
    for (size_t i = 0; i < length; i++)
        ((uint8_t *)bytes)[i] = (uint8_t)(random_next(&store_random) >> 56);
    return (ssize_t)length;
}

/* ---- failing allocations (linked with --wrap) ---- */

/* Number of the first one that fails; 0: none. */
static unsigned long allocations, allocation_failing;

void *__real_malloc(size_t bytes);
void *__real_calloc(size_t count, size_t bytes);
void *__real_realloc(void *old, size_t bytes);
void *__wrap_malloc(size_t bytes);
void *__wrap_calloc(size_t count, size_t bytes);
void *__wrap_realloc(void *old, size_t bytes);

static bool allocation_fails(void)
{
    return allocation_failing && ++allocations >= allocation_failing;
}

void *__wrap_malloc(size_t bytes)
{
    return allocation_fails() ? NULL : __real_malloc(bytes);
}

void *__wrap_calloc(size_t count, size_t bytes)
{
    return allocation_fails() ? NULL : __real_calloc(count, bytes);
}

void *__wrap_realloc(void *old, size_t bytes)
{
    return allocation_fails() ? NULL : __real_realloc(old, bytes);
}

/* ---- the run ---- */

/* Returns 0 or the reported error. */
static int write_checkpoint(struct round *round, struct store *store, struct disk *disk)
{
    int code = store_checkpoint_write(store);
    for (unsigned tries = 0; code == -ENOSPC && tries < 3; tries++) {
        store_set_no_space(store, true);
        if (!model_equals(&round->model, store_applied_index(store), store))
            return -ENOTRECOVERABLE; /* reads must work without disk space */
        code = store_checkpoint_write(store);
    }
    (void)disk;
    return code;
}

static int run_checkpoint(struct round *round, struct store *store, struct disk *disk)
{
    if (!store_checkpoint_begin(store))
        return 0;
    unsigned commit = model_note_commit(&round->model, store);
    progress->begun = commit;
    if (disk)
        disk_mark(disk, MARK_BEGUN, commit);
    int code = write_checkpoint(round, store, disk);
    if (code)
        return code;
    store_checkpoint_end(store);
    progress->durable = commit;
    if (disk)
        disk_mark(disk, MARK_DURABLE, commit);
    return 0;
}

static int run(struct round *round, struct disk *disk)
{
    struct store *store = NULL;
    struct error error = {""};
    int code = store_open(&store, TREE_FILE, &error);
    if (code)
        return error.text[0] ? code : -ENOTRECOVERABLE; /* the error has no text */
    unsigned checkpoints = program.is_long ? 6 : 1 + random_below(round->random, 3);
    unsigned entries_max = program.is_long ? 30 : 2u << random_below(round->random, 5);
    if (program.round % 2)
        store_use_memtable(store);
    for (unsigned i = 0; i < checkpoints && !code; i++) {
        for (unsigned entries = 1 + random_below(round->random, entries_max); entries > 0 && !code;
             entries--)
            code = model_apply_next(&round->model, store);
        if (!code)
            code = run_checkpoint(round, store, disk);
    }
    store_close(store);
    return code;
}

static void round_begin(struct round *round, uint64_t round_seed, struct random *random)
{
    *random = random_of(round_seed);
    *round = (struct round){.random = random};
    store_random = random_of(round_seed + 1);
    model_begin(&round->model, random);
    *progress = (struct progress){0};
}

/* ---- faults of the disk ---- */

static bool on_mark(void *context, uint64_t number, uint64_t value)
{
    struct round *round = context;
    if (number == MARK_BEGUN)
        round->begun = (unsigned)value;
    else
        round->durable = (unsigned)value;
    return true;
}

static bool check_state(void *context)
{
    struct round *round = context;
    struct meta meta;
    program.seen++;
    return round_check_file(round, &meta) &&
           (!meta.transaction || round_check_content(round, meta.applied_index));
}

static bool crashes_are_legal(struct round *round, const struct disk *disk)
{
    struct replay_options options = {.block_bytes = PAGE_BYTES,
                                     .exhaustive_max = 4,
                                     .samples = 3,
                                     .random = round->random,
                                     .on_mark = on_mark,
                                     .check = check_state,
                                     .context = round};
    round->durable = round->begun = 0;
    return program_replay(&program, disk, 0, options);
}

static bool fault_is_reported(const struct disk_fault *fault, int code)
{
    bool passed_over = !fault->sticky && fault->code == -ENOSPC && fault->call != DISK_CALL_SYNC;
    if (code == -ENOTRECOVERABLE)
        return false;
    /* A failed truncation need not be reported, because the file just stays longer. */
    return code == fault->code || (code == 0 && (passed_over || fault->call == DISK_CALL_RESIZE)) ||
           (fault->call == DISK_CALL_SYNC && code == -EIO);
}

/* Sets *ret_calls to the number of calls of the kind that the fault concerns. */
static bool disk_fault_try(uint64_t round_seed, const struct disk_fault *fault,
                           unsigned long *ret_calls)
{
    struct random random;
    struct round round;
    char live[FOLDER_PATH_BYTES], here[FOLDER_PATH_BYTES];
    round_begin(&round, round_seed, &random);
    folder_name(live, "live", 0);
    folder_make(live);
    folder_enter(live, here);
    struct disk *disk = disk_begin(fault);
    int code = run(&round, disk);
    disk_end(disk);
    *ret_calls = disk->calls[fault->call];
    bool good = disk->failed ? fault_is_reported(fault, code) : code == 0;
    if (!good)
        fprintf(stderr, "the run says %s\n", strerror(-code));
    if (disk->after_failed_sync) {
        fprintf(stderr, "a file was used %lu times after its sync failed\n",
                disk->after_failed_sync);
        good = false;
    }
    good = good && crashes_are_legal(&round, disk);
    disk_free(disk);
    folder_leave(here);
    folder_remove(live);
    model_free(&round.model);
    if (!good)
        fprintf(stderr, "  call %d, the %lu-th%s, %s%s\n", (int)fault->call, fault->nth,
                fault->sticky ? " and all later" : "", strerror(-fault->code),
                fault->half ? ", half written" : "");
    faults_seen += fault->nth > 0;
    return good;
}

/* Bit 0 of the variant makes the fault last, bit 1 selects the error, and bit 2 halves a write. */
static struct disk_fault fault_of(enum disk_call call, unsigned long nth, unsigned variant)
{
    return (struct disk_fault){.call = call,
                               .nth = nth,
                               .sticky = variant & 1,
                               .code = variant & 2 ? -ENOSPC : -EIO,
                               .half = variant & 4};
}

/* A first run without a fault counts the calls. */
static bool disk_faults(uint64_t round_seed, enum disk_call call, struct random *random)
{
    unsigned long calls, ignored;
    bool good = disk_fault_try(round_seed, &(struct disk_fault){.call = call}, &calls);
    uint32_t variants = call == DISK_CALL_WRITE ? 8 : 4, faults = (uint32_t)calls * variants;
    for (uint32_t i = 0; good && i < faults; i++) {
        struct disk_fault fault = fault_of(call, 1 + i / variants, i % variants);
        if (program.is_full || random_below(random, faults) < SAMPLED_FAULTS)
            good = disk_fault_try(round_seed, &fault, &ignored);
    }
    return good;
}

/* ---- faults of the memory ---- */

/* The allocation fails in a child process, which must leave valid files. */
static bool allocation_fault_try(struct round *whole, uint64_t round_seed, unsigned long nth,
                                 bool *ret_hit)
{
    char live[FOLDER_PATH_BYTES], here[FOLDER_PATH_BYTES];
    struct meta meta = {0};
    int status = 0;
    folder_name(live, "live", 0);
    folder_make(live);
    folder_enter(live, here);
    *progress = (struct progress){0};
    pid_t child = fork();
    if (child == 0) {
        struct random random;
        struct round round;
        (void)signal(SIGABRT, SIG_DFL);
        round_begin(&round, round_seed, &random);
        allocation_failing = nth;
        int code = run(&round, NULL);
        _exit(code ? 1 : 0);
    }
    bool good = child > 0 && waitpid(child, &status, 0) == child;
    *ret_hit = !(WIFEXITED(status) && WEXITSTATUS(status) == 0);
    if (WIFSIGNALED(status) && WTERMSIG(status) != SIGABRT) {
        fprintf(stderr, "ended by signal %d\n", WTERMSIG(status));
        good = false;
    }
    whole->durable = progress->durable;
    whole->begun = progress->begun;
    good = good && round_check_file(whole, &meta) &&
           (!meta.transaction || round_check_content(whole, meta.applied_index));
    if (!good)
        fprintf(stderr, "  allocation %lu fails, and all later\n", nth);
    folder_leave(here);
    folder_remove(live);
    faults_seen++;
    return good;
}

/* A full round tries every allocation while the file is opened, then fewer and fewer. */
static bool allocation_faults(uint64_t round_seed)
{
    struct random random;
    struct round whole;
    char live[FOLDER_PATH_BYTES], here[FOLDER_PATH_BYTES];
    round_begin(&whole, round_seed, &random);
    folder_name(live, "live", 0);
    folder_make(live);
    folder_enter(live, here);
    bool good = run(&whole, NULL) == 0;
    folder_leave(here);
    folder_remove(live);
    bool hit = good;
    for (uint32_t nth = 0; good && hit;) {
        nth += 1 + (program.is_full ? nth / 200 : random_below(&random, 64 + 4 * nth));
        good = allocation_fault_try(&whole, round_seed, nth, &hit);
    }
    model_free(&whole.model);
    return good;
}

static bool round_new(struct random *random)
{
    uint64_t round_seed = random_next(random);
    for (enum disk_call call = 0; call < DISK_CALLS; call++)
        if (!disk_faults(round_seed, call, random))
            return false;
    return allocation_faults(round_seed);
}

int main(int argc, char **argv)
{
    program_arguments(&program, argc, argv);
    progress =
        mmap(NULL, sizeof(*progress), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (progress == MAP_FAILED)
        return 1;
    int code = program_run(&program, round_new);
    if (!code)
        printf("%" PRIu64 " faults\n", faults_seen);
    return code;
}
