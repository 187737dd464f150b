/* Compares every verdict of `restore --at TIME` with the true time of each entry. A simulated cluster
 * writes a log as one of the releases does, while clocks jump, leaders change, and the node with the
 * backup restarts, lags, or joins late. Its store and its backup are real.
 *
 *   a state     is that of the time. Only if the log cannot show when the clocks were wrong may it
 *               be off by their error, and then with a warning
 *   ambiguous   only near a wrong clock, and the named range contains the state
 *   outside     only if the node was not up to date then, or near a wrong clock
 *
 * CONURE_TEST_SEED=N begins with that run. */
#include "tests/unit/storaged/archive/archive_node.h"

#include "tests/support/lib/chance.h"

#include <sys/param.h>

#define SECOND_MS ((int64_t)1000)
#define BEGIN_MS ((int64_t)1800000000000)
#define SKEW_MS 200                   /* of a synchronized clock */
#define MARGIN_MS (5 * SECOND_MS / 4) /* of every comparison with a true time */
#define LOG_MAX 2000u
#define PERIODS_MAX 64u

enum release { RELEASE_0_1, RELEASE_0_4, RELEASE_CURRENT, RELEASES };

struct period {
    int64_t from_ms, to_ms;
    int64_t hidden_ms; /* the error of clocks that the log does not expose completely */
};

struct periods {
    struct period list[PERIODS_MAX];
    unsigned count;
};

static struct world {
    struct chance chance;
    uint64_t seed;
    enum release release;
    int64_t now_ms;                            /* the true time */
    int64_t majority_ms, leader_ms, backup_ms; /* errors; the last two add to the first */
    struct {
        int64_t true_ms, stamp_ms; /* a command has no stamp */
        uint64_t term;
        bool is_saved; /* in a log file of the backup */
    } log[LOG_MAX];
    uint64_t last, term;
    int64_t stamp_ms;
    bool is_up; /* the node with the backup */
    struct periods wrong, covered;
} world;

static _Atomic uint64_t wall_ms;
static _Atomic unsigned syncs;
static unsigned verdicts[3], warned;

uint64_t __wrap_clock_wall_ms(void); /* NOLINT */

uint64_t __wrap_clock_wall_ms(void) /* NOLINT */
{
    return wall_ms;
}

static int count_sync(int fd)
{
    (void)fd;
    syncs++;
    return 0;
}

static int64_t between(int64_t low, int64_t high)
{
    return low + (int64_t)chance_below(&world.chance, (uint64_t)(high - low + 1));
}

static struct period *add_period(struct periods *periods, int64_t from_ms, int64_t to_ms)
{
    ck_assert_uint_lt(periods->count, PERIODS_MAX);
    periods->list[periods->count] = (struct period){from_ms, to_ms, 0};
    return &periods->list[periods->count++];
}

/* ---- the node with the backup ---- */

static void pass(int64_t ms)
{
    world.now_ms += ms;
    wall_ms = (uint64_t)(world.now_ms + world.majority_ms + world.backup_ms);
}

static void apply_log(void)
{
    for (uint64_t index = store_applied_index(node.store) + 1; index <= world.last; index++) {
        struct command_result ignored;
        struct buffer data = {0};
        struct command command = {
            .operation = COMMAND_PUT, .key = (const uint8_t *)"k", .key_bytes = 1};
        bool is_stamp = world.log[index].stamp_ms;
        if (is_stamp)
            wire_put_u64(&data, (uint64_t)world.log[index].stamp_ms);
        else
            command_encode(&data, &command);
        struct apply_entry entry = {.term = world.log[index].term,
                                    .kind = is_stamp ? ENTRY_CLOCK : ENTRY_COMMAND,
                                    .data = data.bytes,
                                    .data_bytes = data.length};
        ck_assert_int_eq(store_apply(node.store, &entry, &ignored), 0);
        world.log[index].is_saved = node.archive;
        if (node.archive)
            archive_add(node.archive, &entry);
        buffer_free(&data);
    }
}

static bool is_written(void)
{
    struct archive_status status;
    archive_flush(node.archive);
    archive_fill_status(node.archive, &status);
    return status.is_healthy && status.index >= store_applied_index(node.store);
}

static void follow(void)
{
    if (!world.is_up)
        return;
    apply_log();
    WAIT_UNTIL(is_written(), loop_turn(node.loop, 1));
    world.covered.list[world.covered.count - 1].to_ms = world.log[world.last].true_ms;
}

static void mark(void)
{
    unsigned before = syncs;
    archive_on_idle(node.archive);
    archive_on_idle(node.archive);
    WAIT_UNTIL(syncs != before, loop_turn(node.loop, 1));
}

static void open_archive(void)
{
    struct archive_options options = {.loop = node.loop,
                                      .store = node.store,
                                      .backup_dir = BACKUP,
                                      .node_id = "n",
                                      .bytes_max = 1ull << 30};
    ck_assert_int_eq(archive_new(&node.archive, &options), 0);
    WAIT_UNTIL(is_written(), loop_turn(node.loop, 1));
}

/* Without a checkpoint, it applies entries again. */
static void stop_node(bool has_checkpoint)
{
    node_close(has_checkpoint);
    node.archive = NULL;
    world.is_up = false;
}

static int64_t time_of_last_change(void)
{
    int64_t stamp_ms = 1, change_ms = 1;
    for (uint64_t index = 1; index <= world.last; index++)
        if (world.log[index].stamp_ms)
            stamp_ms = world.log[index].stamp_ms;
        else
            change_ms = stamp_ms;
    return change_ms;
}

static void start_node(bool gets_snapshot)
{
    ck_assert_int_eq(loop_new(&node.loop), 0);
    node.store = open_store();
    if (gets_snapshot) {
        apply_log();
        checkpoint(node.store);
        store_close(node.store);
        node.store = open_store();
    }
    if (gets_snapshot || !world.covered.count)
        (void)add_period(&world.covered, gets_snapshot ? world.now_ms : world.log[1].true_ms, 0);
    /* Earlier releases gave a base copy the time of its last change. */
    if (gets_snapshot && world.release != RELEASE_CURRENT)
        wall_ms = (uint64_t)time_of_last_change();
    open_archive();
    pass(0);
    world.is_up = true;
    follow();
}

/* ---- the leader ---- */

static void append(int64_t stamp_ms)
{
    ck_assert_uint_lt(++world.last, LOG_MAX);
    world.log[world.last].true_ms = world.now_ms;
    world.log[world.last].stamp_ms = stamp_ms;
    world.log[world.last].term = world.term;
}

static int64_t leader_clock(void)
{
    return world.now_ms + world.majority_ms + world.leader_ms;
}

static void stamp(void)
{
    if (world.release == RELEASE_0_1 || leader_clock() > world.stamp_ms)
        world.stamp_ms = leader_clock();
    append(world.stamp_ms);
}

static void write_keys(void)
{
    for (int64_t count = between(1, 3); count > 0; count--) {
        pass(between(3 * (int64_t)SKEW_MS, 2 * SECOND_MS));
        stamp();
        append(0);
        follow();
    }
}

static void elect(void)
{
    pass(between(3 * (int64_t)SKEW_MS, 2 * SECOND_MS));
    world.term++;
    world.leader_ms = between(-SKEW_MS, SKEW_MS);
    stamp();
    follow();
}

static void idle(void)
{
    pass(between(3 * SECOND_MS, chance_is(&world.chance, 800) ? 6 * SECOND_MS : 900 * SECOND_MS));
    if (!world.is_up || (world.release == RELEASE_CURRENT && world.backup_ms > SECOND_MS))
        return;
    mark();
    if (!world.backup_ms)
        world.covered.list[world.covered.count - 1].to_ms = world.now_ms;
}

/* ---- events ---- */

static void restart_all(void)
{
    stop_node(chance_is(&world.chance, 500));
    pass(between(0, 5 * SECOND_MS));
    start_node(false);
    elect();
}

static void lag(void)
{
    stop_node(chance_is(&world.chance, 500));
    write_keys();
    idle();
    write_keys();
    start_node(false);
}

/* While they waited for the snapshot, earlier releases called their state the latest one. */
static void fall_behind(void)
{
    if (world.release != RELEASE_CURRENT)
        world.covered.list[world.covered.count - 1].to_ms = world.log[world.last].true_ms;
    world.is_up = false;
    write_keys();
    idle();
    write_keys();
    pass(5 * SECOND_MS);
    if (world.release != RELEASE_CURRENT)
        mark();
    stop_node(true);
    start_node(true);
}

static int64_t random_error(void)
{
    return between(40 * SECOND_MS, 400 * SECOND_MS) * (chance_is(&world.chance, 500) ? 1 : -1);
}

static void have_wrong_backup_clock(void)
{
    world.backup_ms = random_error();
    write_keys();
    elect();
    idle();
    write_keys();
    world.backup_ms = 0;
    write_keys();
}

/* An idle leader of an earlier release does not notice that the clocks were set back. */
static void set_clocks(int64_t error_ms)
{
    bool is_back = error_ms < world.majority_ms;
    world.majority_ms = error_ms;
    pass(0);
    if (chance_is(&world.chance, 400)) {
        world.is_up ? restart_all() : elect();
    } else if (is_back && world.release == RELEASE_CURRENT) {
        pass(between(100, 2 * SECOND_MS));
        stamp();
        follow();
    } else if (is_back) {
        write_keys();
    }
}

/* Until the clocks have reached the time in the log. The current release records that, too. */
static void outlast(int64_t stamp_ms)
{
    while (leader_clock() < stamp_ms + 2 * SECOND_MS) {
        pass(between(0, stamp_ms + 3 * SECOND_MS - leader_clock()));
        if (chance_is(&world.chance, 500))
            write_keys();
    }
    pass(2 * SECOND_MS);
    if (world.release != RELEASE_CURRENT)
        write_keys();
    stamp();
    follow();
}

/* A slow clock casts doubt on all entries that are later than what it shows. */
static int64_t last_entry_before(int64_t time_ms)
{
    uint64_t index = world.last;
    while (index && (world.log[index].true_ms > time_ms || !world.log[index].is_saved))
        index--;
    return world.log[index].true_ms;
}

enum witness { SEES_ALL, LAGS, JOINS };

static void have_wrong_clocks_with(enum witness witness)
{
    int64_t error_ms = random_error(), size_ms = llabs(error_ms);
    bool is_long = chance_is(&world.chance, 200);
    if (witness == JOINS && world.release != RELEASE_CURRENT)
        error_ms = size_ms; /* their backups have no trace of a slow clock before the base copy */
    write_keys();
    struct period *wrong =
        add_period(&world.wrong, last_entry_before(world.now_ms + MIN(error_ms, 0) - MARGIN_MS), 0);
    wrong->hidden_ms = is_long || witness != SEES_ALL ? size_ms : 0;
    if (witness == LAGS)
        stop_node(true);
    set_clocks(error_ms);
    write_keys();
    for (int64_t end_ms = world.now_ms + 3 * size_ms; is_long && world.now_ms < end_ms;) {
        pass(size_ms / 4);
        write_keys();
    }
    int64_t greatest_ms = MAX(world.stamp_ms, world.now_ms);
    set_clocks(0);
    if (witness == JOINS)
        start_node(true);
    if (witness == JOINS || chance_is(&world.chance, 500))
        write_keys();
    outlast(greatest_ms);
    wrong->to_ms = world.now_ms;
    if (witness == LAGS)
        start_node(false);
}

static void have_wrong_clocks(void)
{
    have_wrong_clocks_with(chance_is(&world.chance, 200) ? LAGS : SEES_ALL);
}

static void begin_backup(void)
{
    int64_t way = between(0, 3);
    if (way == 0)
        start_node(false);
    elect();
    write_keys();
    idle();
    if (way == 3)
        have_wrong_clocks_with(JOINS);
    else if (way)
        start_node(way == 2);
    if (way == 0)
        world.covered.list[0].from_ms = BEGIN_MS;
}

/* The cluster goes on after the node has failed, perhaps while it was catching up. */
static void end_backup(void)
{
    bool is_behind = chance_is(&world.chance, 300);
    if (is_behind) {
        stop_node(true);
        write_keys();
        uint64_t received = world.last;
        idle();
        write_keys();
        uint64_t last = world.last;
        world.last = received;
        start_node(false);
        world.last = last;
    } else if (world.release == RELEASE_CURRENT && chance_is(&world.chance, 300)) {
        write_keys();
        world.backup_ms = random_error();
        write_keys();
        idle();
    }
    stop_node(true);
    write_keys();
    idle();
    write_keys();
}

static void run_cluster(void)
{
    static void (*const events[])(void) = {write_keys,
                                           write_keys,
                                           idle,
                                           idle,
                                           elect,
                                           restart_all,
                                           lag,
                                           fall_behind,
                                           have_wrong_backup_clock,
                                           have_wrong_clocks};
    begin_backup();
    for (int64_t count = between(3, 14); count > 0; count--)
        events[chance_below(&world.chance, sizeof(events) / sizeof(*events))]();
    end_backup();
}

/* ---- the model ---- */

/* When the state of this index began, and when it ended. */
static int64_t state_from_ms(uint64_t index)
{
    while (index && world.log[index].stamp_ms)
        index--;
    return world.log[index].true_ms;
}

static int64_t state_until_ms(uint64_t index)
{
    while (++index <= world.last)
        if (!world.log[index].stamp_ms)
            return world.log[index].true_ms;
    return INT64_MAX;
}

static const struct period *find_period(const struct periods *periods, int64_t time_ms,
                                        int64_t margin_ms)
{
    const struct period *found = NULL;
    for (const struct period *at = periods->list; at < periods->list + periods->count; at++)
        if (time_ms >= at->from_ms - margin_ms && time_ms <= at->to_ms + margin_ms &&
            (!found || at->hidden_ms > found->hidden_ms))
            found = at;
    return found;
}

static bool contains(uint64_t earliest, uint64_t latest, int64_t time_ms, int64_t margin_ms)
{
    return state_from_ms(earliest) <= time_ms + margin_ms &&
           state_until_ms(latest) >= time_ms - margin_ms;
}

static const char *check_verdict(int64_t time_ms, int code, const struct timeline *result)
{
    const struct period *wrong = find_period(&world.wrong, time_ms, MARGIN_MS);
    bool is_covered = find_period(&world.covered, time_ms, -MARGIN_MS);
    int64_t margin_ms = MARGIN_MS + (wrong ? wrong->hidden_ms : 0);
    if (code == ARCHIVE_OUTSIDE)
        return is_covered && !(wrong && wrong->hidden_ms) ? "outside, but covered" : NULL;
    if (code && !wrong)
        return "ambiguous, but no clock was wrong";
    if (code)
        return !is_covered || contains(result->earliest, result->latest, time_ms, margin_ms)
                   ? NULL
                   : "ambiguous, but the state is not in the range";
    if (contains(result->latest, result->latest, time_ms, MARGIN_MS))
        return NULL;
    warned++;
    return result->set_back_ms && contains(result->latest, result->latest, time_ms, margin_ms)
               ? NULL
               : "the state of another time";
}

static void print_log(void)
{
    for (uint64_t index = 1; index <= world.last; index++)
        if (world.log[index].stamp_ms)
            printf("%llu: term %llu, at %lld with the time %lld\n", (unsigned long long)index,
                   (unsigned long long)world.log[index].term,
                   (long long)(world.log[index].true_ms - BEGIN_MS),
                   (long long)(world.log[index].stamp_ms - BEGIN_MS));
    (void)fflush(stdout);
}

static void check_at(int64_t time_ms)
{
    struct timeline result;
    struct error error = {""};
    int code = archive_find_time(backup_folder(), (uint64_t)time_ms, &result, &error);
    ck_assert_msg(code >= 0 || code == -ERANGE, "%s", error.text);
    verdicts[code == -ERANGE ? 2 : code]++;
    const char *fault = check_verdict(time_ms, code, &result);
    if (fault)
        print_log();
    ck_assert_msg(!fault, "CONURE_TEST_SEED=%llu, release %d, at %lld: %s (%llu to %llu)",
                  (unsigned long long)world.seed, (int)world.release,
                  (long long)(time_ms - BEGIN_MS), fault, (unsigned long long)result.earliest,
                  (unsigned long long)result.latest);
}

static void run_seed(uint64_t seed)
{
    world = (struct world){
        .chance = {seed}, .seed = seed, .release = seed % RELEASES, .now_ms = BEGIN_MS};
    pass(0);
    enter_folder();
    ck_assert_int_eq(mkdir(BACKUP, 0700), 0);
    run_cluster();
    for (unsigned i = 0; i < 40; i++) {
        uint64_t index = chance_between(&world.chance, 1, world.last);
        int64_t near_ms = between(-3 * SECOND_MS, 3 * SECOND_MS);
        check_at(world.log[index].true_ms + near_ms);
        check_at(MAX(world.log[index].stamp_ms, BEGIN_MS) + near_ms);
        check_at(between(BEGIN_MS - 10 * SECOND_MS, world.now_ms + 10 * SECOND_MS));
    }
    leave_folder();
}

START_TEST(test_archive_verdicts_match_the_true_times)
{
    static struct file_layer layer;
    const char *chosen = getenv("CONURE_TEST_SEED");
    bool is_nightly = getenv("CONURE_NIGHTLY");
    uint64_t first = chosen ? strtoull(chosen, NULL, 10) : timing_now_us(CLOCK_REALTIME);
    layer = file_layer_system;
    layer.sync = layer.sync_full = count_sync;
    file_layer = &layer;
    (void)fprintf(stderr, "CONURE_TEST_SEED=%llu\n", (unsigned long long)first);
    for (uint64_t seed = first; seed < first + (is_nightly ? 1500 : 120); seed++)
        run_seed(seed);
    printf("%u states (%u of another time, with a warning), %u outside, %u ambiguous\n",
           verdicts[0], warned, verdicts[1], verdicts[2]);
    ck_assert(verdicts[0] && verdicts[1] && verdicts[2]);
}
END_TEST

UNIT_MAIN("archive_model", test_archive_verdicts_match_the_true_times)
