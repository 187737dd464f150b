/* Searches for commands that break invariant 24 (README.md). Each candidate is applied in a child
 * process, so all begin with the same store. */
#include "common/crc32c.h"
#include "common/datadir.h"
#include "proto/commands/envelope.h"
#include "proto/commands/work.h"
#include "proto/message.h"
#include "storaged/store/eval.h"
#include "storaged/tree/pager.h"
#include "tests/search/work/candidate.h"
#include "tests/search/work/meter.h"

#include <assert.h>
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

/* The bounds, in blocks (meter.h). */
#define STEP_BLOCKS 4000u
#define ENTRY_BLOCKS 2000000000u
#define SILENT_BLOCKS 20000000u
/* Two kinds of work are not declared, and have bounds of their own: skipping an id that a client has
 * chosen, and freeing a page of a large value. */
#define CHOSEN_ID_BLOCKS 10u
#define FREED_PAGE_BLOCKS 100u
/* The search for free pages, from one checkpoint to the next: for each page of the file, and for each
 * page that is taken. */
#define SEARCHED_PAGE_BLOCKS 1u
#define TAKEN_PAGE_BLOCKS 100u

enum measure { PER_STEP, TOTAL, SILENT, MEASURES_COUNT };

static const struct {
    const char *text;
    uint64_t bound;
} measures[MEASURES_COUNT] = {
    [PER_STEP] = {"blocks for each step that the leader counts", STEP_BLOCKS},
    [TOTAL] = {"blocks in one entry", ENTRY_BLOCKS},
    [SILENT] = {"blocks without a report of progress", SILENT_BLOCKS},
};

struct score {
    uint64_t values[MEASURES_COUNT];
    struct candidate candidate;
};

static struct {
    uint64_t seed, candidates, mutations, long_keys;
    bool has_no_limits, is_verbose;
} options = {.seed = 1, .candidates = 24, .long_keys = 8192};

static struct world world;
static struct score *measured; /* shared with the child */

/* ---- the work of a checkpoint ---- */

/* After a checkpoint, the search for free pages crosses the file once, for all commands together. It is
 * completed here, because otherwise each candidate would repeat it. Returns whether it kept its bound. */
static bool take_free_pages(void)
{
    struct pager *pager = store_pager(world.store);
    uint64_t pages = pager_pages(pager), blocks = 0, bound = pages * SEARCHED_PAGE_BLOCKS;
    for (; pager_pages(pager) == pages; bound += TAKEN_PAGE_BLOCKS) {
        struct page_ref ref;
        assert(!store_reserve(world.store, PAGE_BYTES, 1));
        meter_start(UINT64_MAX, NULL);
        (void)pager_make(pager, PAGE_LEAF, 1, &ref);
        blocks += meter_stop().blocks;
    }
    printf("%s: %llu blocks to take the free pages; the bound is %llu\n",
           blocks > bound ? "FAULT" : "ok", (unsigned long long)blocks, (unsigned long long)bound);
    return blocks <= bound;
}

/* ---- one candidate ---- */

static void note(struct meter meter, uint64_t steps, uint64_t free_blocks)
{
    uint64_t values[] = {[PER_STEP] = (meter.blocks - MIN(meter.blocks, free_blocks)) / steps,
                         [TOTAL] = meter.blocks,
                         [SILENT] = meter.silent_blocks};
    for (enum measure i = 0; i < MEASURES_COUNT; i++)
        measured->values[i] = MAX(measured->values[i], values[i]);
}

static void on_exceeded(void)
{
    note(meter_stop(), WORK_MAX, 0);
    _exit(0);
}

/* Returns the status. The leader counts the steps as in raftd/replication/backlog.c. */
static unsigned attempt(const struct buffer *command, uint32_t limit, uint64_t free_blocks)
{
    struct buffer bytes = {0};
    struct command_result result;
    if (limit)
        envelope_encode(&bytes, &(struct envelope){.work_limit = limit});
    buffer_append(&bytes, command->bytes, command->length);
    assert(!store_reserve(world.store, bytes.length, 1));
    meter_start(ENTRY_BLOCKS, on_exceeded);
    assert(!store_apply(
        world.store, &(struct apply_entry){1, ENTRY_COMMAND, bytes.bytes, bytes.length}, &result));
    note(meter_stop(), (limit ? limit : WORK_PLAIN) + command->length / WORK_COPIED_BYTES,
         free_blocks);
    buffer_free(&bytes);
    assert(result.status != PROTO_STATUS_BAD_REQUEST && result.status != PROTO_STATUS_NO_TOKEN);
    return result.status;
}

/* As a busy front end, which begins with the lowest limit. */
static void apply(const struct candidate *candidate)
{
    struct buffer command = {0};
    struct declared declared = candidate_encode(candidate, &world, &command);
    uint64_t pages = world_keys(GROUP_LARGE_VALUES) * (LIMIT_VALUE_BYTES_CAP / PAGE_BYTES);
    uint64_t free_blocks = (declared.chooses_id ? WORLD_CHOSEN_IDS * CHOSEN_ID_BLOCKS : 0) +
                           (declared.frees_values ? pages * FREED_PAGE_BLOCKS : 0);
    uint32_t limit = declared.steps + (declared.is_open_ended ? 64 : 0);
    if (options.has_no_limits || limit <= WORK_PLAIN)
        limit = 0;
    while (attempt(&command, limit, free_blocks) == PROTO_STATUS_AGAIN && limit < WORK_MAX) {
        assert(declared.is_open_ended);
        limit = MIN(16 * limit, WORK_MAX);
    }
}

static struct score score_of(struct candidate candidate)
{
    int status;
    *measured = (struct score){.candidate = candidate};
    fflush(stdout);
    pid_t pid = fork();
    if (!pid) {
        apply(&candidate);
        _exit(0);
    }
    if (waitpid(pid, &status, 0) != pid || status) {
        printf("crashed: %s\n", candidate_describe(&candidate));
        exit(2);
    }
    if (options.is_verbose)
        printf("%8llu %11llu %11llu  %s\n", (unsigned long long)measured->values[PER_STEP],
               (unsigned long long)measured->values[TOTAL],
               (unsigned long long)measured->values[SILENT], candidate_describe(&candidate));
    return *measured;
}

/* ---- the search ---- */

/* Many genes do not matter for a kind of command, so different candidates often are the same command. */
static bool is_new(const struct candidate *candidate, uint32_t *hashes, uint64_t count)
{
    struct buffer command = {0};
    (void)candidate_encode(candidate, &world, &command);
    hashes[count] = crc32c(0, command.bytes, command.length);
    buffer_free(&command);
    for (uint64_t i = 0; i < count; i++)
        if (hashes[i] == hashes[count])
            return false;
    return true;
}

static struct score worst[MEASURES_COUNT];

static void try_candidate(struct candidate candidate)
{
    struct score score = score_of(candidate);
    for (enum measure each = 0; each < MEASURES_COUNT; each++)
        if (score.values[each] >= worst[each].values[each])
            worst[each] = score;
}

static void try_described(const char *text)
{
    struct candidate candidate;
    if (!candidate_parse(text, &candidate)) {
        printf("this is no candidate: %s\n", text);
        exit(2);
    }
    try_candidate(candidate);
}

/* The first candidates are random. Most of the last ones are mutations of the worst so far. */
static void search(struct chance *chance)
{
    uint32_t *hashes = memory_new_zeroed(options.candidates + 1, sizeof(*hashes));
    for (uint64_t i = 0; i < options.candidates; i++) {
        struct candidate candidate;
        do {
            bool is_random = i + options.mutations < options.candidates || chance_is(chance, 200);
            candidate = is_random ? candidate_random(chance)
                                  : candidate_mutate(worst[i % MEASURES_COUNT].candidate, chance);
        } while (!is_new(&candidate, hashes, i));
        try_candidate(candidate);
    }
    free(hashes);
    printf("%llu histories, each with another command\n", (unsigned long long)options.candidates);
}

/* Returns how many bounds were exceeded. */
static unsigned report(void)
{
    unsigned exceeded = 0;
    for (enum measure each = 0; each < MEASURES_COUNT; each++) {
        bool is_above = worst[each].values[each] > measures[each].bound;
        exceeded += is_above;
        printf("%s: %llu %s; the bound is %llu\n    %s\n", is_above ? "FAULT" : "ok",
               (unsigned long long)worst[each].values[each], measures[each].text,
               (unsigned long long)measures[each].bound,
               candidate_describe(&worst[each].candidate));
    }
    return exceeded;
}

static void parse(int argc, char **argv)
{
    static const struct option names[] = {{"seed", required_argument, NULL, 's'},
                                          {"candidates", required_argument, NULL, 'c'},
                                          {"long-keys", required_argument, NULL, 'k'},
                                          {"no-limits", no_argument, NULL, 'n'},
                                          {"verbose", no_argument, NULL, 'v'},
                                          {"mutations", required_argument, NULL, 'm'},
                                          {0}};
    for (int name; (name = getopt_long(argc, argv, "", names, NULL)) != -1;) {
        if (name == '?')
            exit(2);
        uint64_t *number = name == 's'   ? &options.seed
                           : name == 'c' ? &options.candidates
                           : name == 'm' ? &options.mutations
                                         : &options.long_keys;
        if (optarg)
            *number = strtoull(optarg, NULL, 10);
        options.has_no_limits = options.has_no_limits || name == 'n';
        options.is_verbose = options.is_verbose || name == 'v';
    }
}

static bool is_connected(void *context, uint64_t front)
{
    (void)context;
    return front != 0;
}

/* The file has no name during the search, so nothing remains after a crash. */
int main(int argc, char **argv)
{
    char folder[] = "/tmp/conure-work-XXXXXX";
    parse(argc, argv);
    struct chance chance = {options.seed};
    static struct eval_readers readers = {.has_proposer = true, .is_connected = is_connected};
    assert(mkdtemp(folder) && !chdir(folder) && !mkdir(DATADIR_STORE_PATH, 0700));
    world_create(&world, options.seed % 2, (uint32_t)options.long_keys);
    assert(!unlink(DATADIR_TREE_PATH) && !rmdir(DATADIR_STORE_PATH) && !rmdir(folder));
    readers.views = result_views_new();
    eval_set_readers(world.store, &readers);
    store_on_progress(world.store, meter_on_progress, NULL);
    measured =
        mmap(NULL, sizeof(*measured), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    assert(measured != MAP_FAILED);
    if (!take_free_pages())
        return 1;
    if (optind == argc)
        search(&chance);
    for (int i = optind; i < argc; i++)
        try_described(argv[i]);
    return report() ? 1 : 0;
}
