/* Power loss while raftd writes its log and hard state: every acknowledged record must survive,
 * nothing may appear that was not written, and term and vote may never go back. Owner: tests/search/crash.
 *
 * Each round records appends, truncations, compactions and hard states in segments of 24 KiB, and
 * replays them sector by sector. The real code opens each crash state and may repair it. Some of
 * these runs continue, are recorded, and crash again, up to three times. */
#define LOG_MUTANT_OWN
#include "tests/search/crash/log_mutant.h"

#include "common/buffer.h"
#include "raftd/disk/hard_state.h"
#include "raftd/disk/log_private.h"
#include "tests/search/crash/disk.h"
#include "tests/search/crash/folder.h"
#include "tests/search/crash/program.h"
#include "tests/search/crash/replay.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define DEPTH_MAX 3u
#define LEGALS_MAX 4096u
#define LINES_MAX 64u
#define DATA_BYTES_MAX (40u << 10)

/* The terms of entries 1, 2, ... A truncation begins a new line. */
struct line {
    uint64_t *terms;
    uint64_t count, capacity;
};

/* What may be found after a certain moment: the first `least` to `most` entries of a line, and a
 * hard state from `hard_least` to `hard_most`. */
struct legal {
    unsigned line;
    uint64_t least, most;
    uint64_t hard_least, hard_most;
};

struct hard {
    uint64_t compacted_index, compacted_term;
};

struct round {
    struct line lines[LINES_MAX];
    unsigned lines_count;
    struct legal legals[LEGALS_MAX];
    unsigned legals_count;
    struct hard hards[LEGALS_MAX]; /* by number, which is also the term; 0: no hard state */
    struct legal now;              /* changes during the run, and then during the replay */
    struct random *random;
    unsigned depth;
    uint64_t durable; /* the last entry that the log has acknowledged */
    uint64_t term;
    bool failed;
};

static struct program program = {
    .name = "crash_log", .histories = 500, .long_every = 97, .full_every = 59};

/* Each round chooses its own sizes and mix of steps. */
static struct mix {
    uint32_t salt;
    uint32_t small_bytes, large_one_in;         /* of the entries */
    uint32_t batch_max, kept_max;               /* entries of an append, and after a compaction */
    uint32_t saves, cuts, truncations, appends; /* weights */
    bool reuses_segments;
} mix;

/* Long histories and full replays have fewer large entries, because each takes a file. */
static void mix_choose(struct random *random)
{
    mix.salt = random_below(random, 1u << 30);
    mix.small_bytes = 40u << random_below(random, 6);
    mix.batch_max = 1u << random_below(random, 5);
    mix.large_one_in = 1u << random_below(random, 6);
    if (program.is_long || program.is_full)
        mix.large_one_in += mix.batch_max;
    mix.kept_max = 1u << random_below(random, 6);
    mix.saves = random_below(random, 3);
    mix.cuts = random_below(random, 4);
    mix.truncations = random_below(random, 4);
    mix.appends = 2 + random_below(random, 6);
    mix.reuses_segments = program.is_long || random_below(random, 4) == 0;
}

/* ---- entries by index and term ---- */

static size_t data_make(uint8_t *into, uint64_t index, uint64_t term)
{
    struct random random = random_of(index * 7919 + term + mix.salt);
    uint32_t below = random_below(&random, mix.large_one_in) ? mix.small_bytes : DATA_BYTES_MAX;
    size_t bytes = random_below(&random, below);
    for (size_t i = 0; i < bytes; i++)
        into[i] = (uint8_t)(index * 13 + term * 5 + i);
    return bytes;
}

static void line_add(struct line *line, uint64_t term)
{
    if (line->count == line->capacity) {
        line->capacity = line->capacity ? line->capacity * 2 : 256;
        line->terms = realloc(line->terms, line->capacity * sizeof(*line->terms));
        if (!line->terms)
            abort();
    }
    line->terms[line->count++] = term;
}

static struct line *line_now(struct round *round)
{
    return &round->lines[round->now.line];
}

/* Begins a new line with the first `count` entries of the current one. */
static void line_fork(struct round *round, uint64_t count)
{
    struct line *from = line_now(round);
    if (round->lines_count == LINES_MAX)
        abort();
    round->now.line = round->lines_count++;
    for (uint64_t i = 0; i < count; i++)
        line_add(line_now(round), from->terms[i]);
}

static void legal_note(struct round *round, struct disk *disk)
{
    if (round->legals_count == LEGALS_MAX)
        abort();
    round->legals[round->legals_count] = round->now;
    disk_mark(disk, 0, round->legals_count++);
}

/* ---- the log that is tested ---- */

static struct loop *loop;

void __real_log_forget_newest(struct log *log);
void __wrap_log_forget_newest(struct log *log);

/* A mutant: an empty segment stays in the list when a long record replaces its file. The other
 * caller, a truncation, has already removed the file. */
void __wrap_log_forget_newest(struct log *log)
{
    bool is_mutant = program.mutant && !strcmp(program.mutant, "keep-empty-segment");
    if (!is_mutant || access(log->newest->path, F_OK))
        __real_log_forget_newest(log);
}

static void on_durable(void *context, uint64_t index, uint64_t term)
{
    struct round *round = context;
    (void)term;
    round->durable = index;
}

static void on_failed(void *context, int code)
{
    struct round *round = context;
    fprintf(stderr, "the log failed: %s\n", strerror(-code));
    round->failed = true;
}

/* Reads the hard state and then opens the log after its compacted index, as raftd does. */
static bool open_all(struct round *round, struct log **ret_log, uint64_t *ret_hard)
{
    struct hard_state state = {0};
    struct error error = {""};
    uint64_t cut_bytes;
    int code = hard_state_load(&state, "node1", &error);
    *ret_hard = code ? 0 : state.raft.term;
    if (code == -ENOENT)
        code = 0;
    struct log_options options = {.loop = loop,
                                  .cluster_id = "crash",
                                  .previous_index = state.compacted_index,
                                  .previous_term = state.compacted_term,
                                  .on_durable = on_durable,
                                  .on_failed = on_failed,
                                  .context = round};
    if (!code)
        code = log_open(ret_log, &options, &cut_bytes, &error);
    if (code)
        fprintf(stderr, "does not open: %s\n", error.text);
    return !code;
}

struct reading {
    const struct line *line;
    uint64_t next;
};

static bool check_record(void *context, const struct record *record)
{
    static uint8_t data[DATA_BYTES_MAX];
    struct reading *reading = context;
    uint64_t term = reading->line->terms[reading->next - 1];
    size_t bytes = data_make(data, reading->next, term);
    bool good = record->index == reading->next && record->term == term &&
                record->data_bytes == bytes && !memcmp(record->data, data, bytes);
    if (!good)
        fprintf(stderr,
                "entry %" PRIu64 " of term %" PRIu64 " is entry %" PRIu64 " of term %" PRIu64
                " or holds other bytes\n",
                reading->next, term, record->index, record->term);
    reading->next += good;
    return good;
}

/* Whether the content of the log and the hard state is valid. */
static bool check_all(struct round *round, struct log *log, uint64_t hard)
{
    const struct legal *legal = &round->now;
    uint64_t first = log_first_index(log), last = log_last_index(log);
    struct reading reading = {.line = line_now(round), .next = first};
    if (hard < legal->hard_least || hard > legal->hard_most) {
        fprintf(stderr, "hard state %" PRIu64 ", legal are %" PRIu64 " to %" PRIu64 "\n", hard,
                legal->hard_least, legal->hard_most);
        return false;
    }
    if (last < legal->least || last > legal->most ||
        first > round->hards[hard].compacted_index + 1) {
        fprintf(stderr,
                "entries %" PRIu64 " to %" PRIu64 ", legal is an end of %" PRIu64 " to %" PRIu64
                "\n",
                first, last, legal->least, legal->most);
        return false;
    }
    int code = last >= first ? log_read(log, first, last, check_record, &reading) : 0;
    if (code)
        fprintf(stderr, "cannot read: %s\n", strerror(-code));
    return !code && reading.next == last + 1;
}

/* ---- a run ---- */

static void wait_durable(struct round *round, struct log *log)
{
    log_flush(log);
    while (!round->failed && round->durable < log_last_index(log)) {
        loop_turn(loop, 1000);
        log_flush(log);
    }
}

static void run_append(struct round *round, struct log *log, struct disk *disk, unsigned count)
{
    static uint8_t data[DATA_BYTES_MAX];
    for (unsigned i = 0; i < count; i++) {
        line_add(line_now(round), round->term);
        log_append(log, round->term, ENTRY_COMMAND, data,
                   data_make(data, log_last_index(log) + 1, round->term));
    }
    round->now.most = log_last_index(log);
    legal_note(round, disk);
    wait_durable(round, log);
    round->now.least = round->durable;
    legal_note(round, disk);
}

static bool run_save(struct round *round, struct disk *disk, struct hard hard)
{
    uint64_t number = round->now.hard_most + 1;
    struct hard_state state = {.identity = {.number = 1, .node_id = "node1"},
                               .raft = {.term = number, .vote = number % 3},
                               .compacted_index = hard.compacted_index,
                               .compacted_term = hard.compacted_term};
    round->hards[number] = hard;
    round->now.hard_most = number;
    legal_note(round, disk);
    int code = hard_state_save(&state);
    round->now.hard_least = number;
    legal_note(round, disk);
    return !code;
}

static bool run_cut(struct round *round, struct log *log, struct disk *disk, uint64_t keep)
{
    uint64_t term = 0;
    uint64_t place =
        log_compactable_index(log, round->durable > keep ? round->durable - keep : 0, &term);
    log_release(log, round->durable);
    if (!place || place <= round->hards[round->now.hard_most].compacted_index)
        return true;
    bool is_delayed = !random_below(round->random, 4); /* the log can change during the save */
    return run_save(round, disk, (struct hard){place, term}) &&
           (is_delayed || !log_compact(log, place));
}

static bool run_truncate(struct round *round, struct log *log, struct disk *disk)
{
    uint64_t first = log_first_index(log), last = log_last_index(log);
    uint64_t cut = round->hards[round->now.hard_most].compacted_index;
    uint64_t floor = first > cut + 1 ? first : cut + 1;
    if (last < floor || round->lines_count >= LINES_MAX - 1)
        return true;
    uint32_t reach = random_below(round->random, 4) ? 10 : 200;
    uint64_t back = random_below(round->random, reach);
    uint64_t index = last - floor < back ? floor : last - back;
    uint64_t before = index > 1 ? line_now(round)->terms[index - 2] : 0;
    round->now.least = index - 1;
    legal_note(round, disk);
    if (log_truncate(log, index, before))
        return false;
    line_fork(round, index - 1);
    round->term++;
    round->durable = round->now.most = index - 1;
    legal_note(round, disk);
    return true;
}

static bool run_step(struct round *round, struct log *log, struct disk *disk)
{
    uint32_t step =
        random_below(round->random, mix.saves + mix.cuts + mix.truncations + mix.appends);
    if (step < mix.saves)
        return run_save(round, disk, round->hards[round->now.hard_most]);
    if (step < mix.saves + mix.cuts)
        return run_cut(round, log, disk, random_below(round->random, mix.kept_max));
    if (step < mix.saves + mix.cuts + mix.truncations)
        return run_truncate(round, log, disk);
    round->term += random_below(round->random, 8) == 0;
    run_append(round, log, disk, 1 + random_below(round->random, mix.batch_max));
    return !round->failed;
}

/* Each entry takes a segment of its own. Its term decides its size. */
static void run_large(struct round *round, struct log *log, struct disk *disk, size_t kibibytes)
{
    static uint8_t data[DATA_BYTES_MAX];
    for (unsigned i = 0; i < 3; i++) {
        while (data_make(data, log_last_index(log) + 1, round->term) >> 10 != kibibytes)
            round->term++;
        run_append(round, log, disk, 1);
    }
}

/* Uses segments again and fills them less than before, so that old records follow the new ones.
 * Random steps rarely do this. */
static bool run_reuse(struct round *round, struct log *log, struct disk *disk)
{
    run_large(round, log, disk, 15);
    if (!run_cut(round, log, disk, 0))
        return false;
    run_large(round, log, disk, 13);
    return !round->failed;
}

/* ---- replaying ---- */

static bool on_mark(void *context, uint64_t number, uint64_t value)
{
    struct round *round = context;
    (void)number;
    round->now = round->legals[value];
    return true;
}

static bool round_check(void *context);

static bool replay(struct round *round, const struct disk *disk)
{
    bool is_thorough = program.is_long && !round->depth;
    struct replay_options options = {.block_bytes = REPLAY_SECTOR_BYTES,
                                     .exhaustive_max = is_thorough ? 8 : 4,
                                     .samples = round->depth ? 2 : 6,
                                     .random = round->random,
                                     .on_mark = on_mark,
                                     .check = round_check,
                                     .context = round};
    return program_replay(&program, disk, round->depth, options);
}

static void round_free(struct round *round)
{
    for (unsigned i = 0; i < round->lines_count; i++)
        free(round->lines[i].terms);
    free(round);
}

/* Opens the files in the working directory, checks them, and continues for some steps. Then replays
 * the crashes of these steps. */
static bool run_and_crash(struct round *round, unsigned steps)
{
    struct disk *disk = disk_begin(NULL);
    struct log *log = NULL;
    uint64_t hard = 0;
    legal_note(round, disk);
    bool good = open_all(round, &log, &hard);
    if (good) {
        good = check_all(round, log, hard);
        round->now.least = round->now.most = round->durable = log_last_index(log);
        round->now.hard_least = round->now.hard_most = hard;
        line_fork(round, round->durable);
        round->term = (round->durable ? line_now(round)->terms[round->durable - 1] : 0) + 1;
        legal_note(round, disk);
    }
    if (good && !round->depth && mix.reuses_segments)
        good = run_reuse(round, log, disk);
    for (unsigned i = 0; i < steps && good; i++)
        good = run_step(round, log, disk);
    log_close(log);
    disk_end(disk);
    if (good) {
        round->now = round->legals[0];
        good = replay(round, disk);
    }
    disk_free(disk);
    return good;
}

static struct round *round_branch(const struct round *round)
{
    struct round *branch = memory_new_zeroed(1, sizeof(*branch));
    const struct line *line = &round->lines[round->now.line];
    branch->random = round->random;
    branch->depth = round->depth + 1;
    branch->now = round->now;
    branch->now.line = 0;
    branch->lines_count = 1;
    for (uint64_t i = 0; i < line->count; i++)
        line_add(&branch->lines[0], line->terms[i]);
    memcpy(branch->hards, round->hards, (round->now.hard_most + 1) * sizeof(*round->hards));
    return branch;
}

/* Works with a copy, because opening the files may repair them. */
static bool round_check(void *context)
{
    struct round *round = context;
    char live[FOLDER_PATH_BYTES], here[FOLDER_PATH_BYTES];
    program.seen++;
    bool deeper =
        round->depth < DEPTH_MAX - 1 && random_below(round->random, round->depth ? 40 : 150) == 0;
    folder_name(live, "live", round->depth + 1);
    folder_copy_here(live);
    folder_enter(live, here);
    bool good;
    if (deeper) {
        struct round *branch = round_branch(round);
        good = run_and_crash(branch, 1 + random_below(round->random, 4));
        round_free(branch);
        program.again++;
    } else {
        struct log *log = NULL;
        uint64_t hard;
        good = open_all(round, &log, &hard) && check_all(round, log, hard);
        log_close(log);
    }
    folder_leave(here);
    folder_remove(live);
    if (!good && deeper)
        fprintf(stderr, "  that was after crash %u\n", round->depth + 1);
    return good;
}

static bool round_new(struct random *random)
{
    struct round *round = memory_new_zeroed(1, sizeof(*round));
    char live[FOLDER_PATH_BYTES], here[FOLDER_PATH_BYTES];
    round->random = random;
    round->lines_count = 1;
    folder_name(live, "live", 0);
    folder_make(live);
    folder_enter(live, here);
    mix_choose(random);
    /* Half of the logs begin with an empty segment, as they do after a snapshot. */
    if (random_below(random, 2) && log_create_file((const uint8_t[16]){"crash"}, 0, 0))
        abort();
    unsigned steps = program.is_long ? 20 + random_below(random, 100)
                                     : 2u << random_below(random, program.is_full ? 2 : 4);
    bool good = run_and_crash(round, steps);
    folder_leave(here);
    folder_remove(live);
    round_free(round);
    return good;
}

int main(int argc, char **argv)
{
    program_arguments(&program, argc, argv);
    log_mutant_point = program.mutant;
    if (loop_new(&loop))
        return 1;
    int code = program_run(&program, round_new);
    loop_free(loop);
    return code;
}
