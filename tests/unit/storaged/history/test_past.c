/* Reads at earlier revisions, and changes that are no longer in memory, compared with a list of all
 * changes. */
#include "tests/unit/storaged/history/past_scans.h"

static void check_key(unsigned number, uint64_t at)
{
    uint8_t start[LIMIT_KEY_BYTES_CAP], end[LIMIT_KEY_BYTES_CAP + 1] = {0};
    struct scan_open open = {.flags = SCAN_SHORT, .at = at, .start = start, .end = end};
    const struct model_change *expected = record_at(number, at);
    struct buffer body = {0};
    struct scan_record record;
    open.start_bytes = key_of(number, start);
    memcpy(end, start, open.start_bytes);
    open.end_bytes = open.start_bytes + 1;
    open.with_lineage = has_lineage;
    scan_open_encode(&body, &open);
    call_scans(PROTO_SCAN_OPEN, &body);
    ck_assert_uint_eq(head.status, PROTO_STATUS_OK);
    ck_assert_uint_eq(head.scan, 0);
    ck_assert_uint_eq(head.keys, expected != NULL);
    if (!expected)
        return;
    ck_assert(next_record(&record));
    ck_assert_uint_eq(record.revision, expected->revision);
    check_lineage(&record.lineage, &expected->lineage);
    assert_value(expected, record.value, record.value_bytes);
}

/* ---- watches ---- */

static struct watch_head watch_head;

static void send_watch(const struct watch *watch)
{
    struct buffer body = {0};
    struct watch sent = *watch;
    sent.with_lineage = sent.hides_compacted = has_lineage;
    watch_encode(&body, &sent);
    struct wire_reader reply = call(PROTO_WATCH, &body, PROTO_WATCH_OK);
    ck_assert_int_eq(watch_ok_decode(&reply, &watch_head, &list), 0);
    buffer_free(&body);
}

static bool is_watched(const struct watch *watch, int i)
{
    uint8_t key[LIMIT_KEY_BYTES_CAP];
    return watch_accepts(watch, key, key_of(changes[i].key, key));
}

/* Returns the next change from `i` on that passes the filter, or changes_count. */
static int next_watched(const struct watch *watch, int i)
{
    while (i < changes_count && !is_watched(watch, i))
        i++;
    return i;
}

static void check_replaced(const struct watch *watch, const struct model_change *expected,
                           const struct watch_change *change)
{
    const struct model_change *before = expected->before >= 0 ? &changes[expected->before] : NULL;
    bool existed = before && before->kind == WATCH_PUT;
    bool has_revision = existed && (watch->with_replaced || has_lineage);
    REQUIRE(change->replaced_revision == (has_revision ? before->revision : 0));
    struct lineage lineage = change->replaced_lineage;
    if (existed && watch->with_replaced && !has_lineage) { /* it then has only the lease */
        REQUIRE(lineage.lease == before->lineage.lease);
        lineage.lease = 0;
    }
    check_lineage(&lineage, existed ? &before->lineage : NULL);
    if (existed && watch->with_replaced)
        assert_value(before, change->replaced_value, change->replaced_value_bytes);
    else
        REQUIRE(change->replaced_value_bytes == 0);
}

/* Compares the changes of a reply, from change `i` on, and returns the next one. */
static int check_changes(const struct watch *watch, int i)
{
    uint8_t key[LIMIT_KEY_BYTES_CAP];
    struct watch_change change;
    while (watch_ok_next(&list, &change)) {
        i = next_watched(watch, i);
        REQUIRE(i < changes_count);
        const struct model_change *expected = &changes[i];
        int next = next_watched(watch, i + 1);
        bool is_last = next == changes_count || changes[next].revision != expected->revision;
        REQUIRE(change.index == expected->revision);
        REQUIRE(change.ordinal == (is_last ? 0 : expected->ordinal));
        REQUIRE(change.kind == expected->kind);
        REQUIRE(change.time_ms == expected->time_ms);
        REQUIRE(change.key_bytes == key_of(expected->key, key));
        REQUIRE(!memcmp(change.key, key, change.key_bytes));
        assert_value(expected, change.value, change.value_bytes);
        check_lineage(&change.lineage, &expected->lineage);
        check_replaced(watch, expected, &change);
        i++;
    }
    return i;
}

/* Receives all changes from `from` on while entries are applied. Returns false if they are not
 * available any more. */
static bool check_watch(struct watch *watch, unsigned entries_between)
{
    int i = 0;
    while (i < changes_count && changes[i].revision < watch->from)
        i++;
    while (watch->from <= store_applied_index(caller_store(&caller))) {
        send_watch(watch);
        if (watch_head.status == PROTO_STATUS_GAP) {
            ck_assert_uint_lt(watch->from, watch_head.oldest);
            return false;
        }
        ck_assert_uint_eq(watch_head.status, PROTO_STATUS_OK);
        ck_assert(watch_head.next > watch->from || watch_head.next_skip > watch->skip);
        i = check_changes(watch, i);
        watch->from = watch_head.next;
        watch->skip = watch_head.next_skip;
        apply_random(entries_between);
        entries_between -= entries_between > 0;
    }
    ck_assert_int_eq(next_watched(watch, i), changes_count);
    return true;
}

/* As after a restart: earlier changes are only in the change log. */
static void forget_memory(void)
{
    struct store *store = caller_store(&caller);
    history_reset((struct history *)(uintptr_t)store_history(store), store_applied_index(store));
}

static bool check_random_watch(uint64_t oldest)
{
    uint8_t key[LIMIT_KEY_BYTES_CAP], end[LIMIT_KEY_BYTES_CAP];
    uint64_t applied = store_applied_index(caller_store(&caller));
    struct watch watch = {.from = oldest + random_next() % (applied - oldest + 1),
                          .filter = random_next() % 2 ? WATCH_KEY : WATCH_PREFIX,
                          .with_replaced = random_next() % 2,
                          .key = key};
    watch.key_bytes = key_of((unsigned)(random_next() % keys_count), key);
    watch.bytes_soft = watch.filter == WATCH_KEY ? 1 : 8u << 10;
    if (watch.filter == WATCH_PREFIX)
        watch.key_bytes = random_next() % 4; /* 3 bytes: 256 keys */
    has_lineage = random_next() % 2;
    if (has_lineage && random_next() % 2) {
        watch.filter = WATCH_RANGE;
        watch.end = end;
        watch.end_bytes =
            random_next() % 3 ? key_of((unsigned)(random_next() % keys_count), end) : 0;
    }
    if (random_next() % 2)
        forget_memory();
    return check_watch(&watch, random_next() % 2 ? 3 : 0);
}

/* ---- tests ---- */

START_TEST(test_past_is_like_the_model)
{
    random_state = 21;
    caller_open(&caller);
    count_versions();
    forget_everything(600);
    apply_random(6000);
    for (unsigned i = 0; i < 80; i++) {
        struct wanted wanted = random_scan(1);
        ck_assert(check_scan(&wanted, 20));
        check_key((unsigned)(random_next() % keys_count), wanted.at);
    }
    for (unsigned i = 0; i < 20; i++)
        ck_assert(check_random_watch(1));
    caller_close(&caller);
}
END_TEST

/* Watches with the same filter take turns. They share lookaheads, which shrink while they are used. */
START_TEST(test_past_watches_compete_for_lookaheads)
{
    enum { WATCHES = 12 };
    static const uint8_t prefix[3] = {0};
    struct watch watches[WATCHES];
    int next[WATCHES] = {0};
    random_state = 29;
    caller_open(&caller);
    struct lookaheads *lookaheads = old_changes_lookaheads(caller.harness.storaged.old_changes);
    lookaheads->each_bytes_max = 128u << 10;
    lookaheads->all_bytes_max = 192u << 10;
    count_versions();
    forget_everything(1500);
    apply_random(4000);
    for (unsigned i = 0; i < WATCHES; i++) {
        watches[i] = (struct watch){.from = 1 + random_next() % 1000,
                                    .filter = WATCH_PREFIX,
                                    .with_replaced = i % 3 == 0,
                                    .bytes_soft = 16u << 10,
                                    .key = prefix,
                                    .key_bytes = i % 2 * sizeof(prefix)};
        while (changes[next[i]].revision < watches[i].from)
            next[i]++;
    }
    for (unsigned turn = 0, ended = 0; ended < WATCHES; turn++) {
        unsigned i = turn % WATCHES;
        apply_random(turn < 300);
        forget_memory();
        has_lineage = random_next() % 2;
        send_watch(&watches[i]);
        ck_assert_uint_eq(watch_head.status, PROTO_STATUS_OK);
        ck_assert_uint_le(lookaheads->bytes, lookaheads->all_bytes_max);
        next[i] = check_changes(&watches[i], next[i]);
        watches[i].from = watch_head.next;
        watches[i].skip = watch_head.next_skip;
        ended = next_watched(&watches[i], next[i]) == changes_count ? ended + 1 : 0;
        ck_assert_uint_lt(turn, 100000);
    }
    ck_assert_uint_gt(lookaheads->bytes, 0);
    caller_close(&caller);
}
END_TEST

/* The revision before the first change that follows the last one at or before the time. */
static uint64_t revision_of(uint64_t time_ms)
{
    uint64_t applied = store_applied_index(caller_store(&caller)), last = 0;
    if (time_ms >= store_clock_ms(caller_store(&caller)))
        return applied;
    for (int i = 0; i < changes_count; i++)
        if (changes[i].time_ms && changes[i].time_ms <= time_ms)
            last = changes[i].revision;
    for (int i = 0; last && i < changes_count; i++)
        if (changes[i].revision > last)
            return changes[i].revision - 1;
    return applied;
}

static void set_clock(uint64_t time_ms)
{
    struct command_result ignored;
    uint8_t time[8];
    wire_store_u64(time, time_ms);
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_CLOCK, .data = time, .data_bytes = sizeof(time)};
    ck_assert_int_eq(store_apply(caller_store(&caller), &entry, &ignored), 0);
}

/* Some times are less than those before, as in the history of an earlier release. */
START_TEST(test_past_of_a_time_ends_with_the_last_change_until_then)
{
    random_state = 24;
    caller_open(&caller);
    forget_everything(600);
    for (unsigned i = 1; i <= 300; i++) {
        for (unsigned writes = (unsigned)(random_next() % 30); writes > 0; writes--)
            put_random((unsigned)(random_next() % keys_count));
        set_clock(i * 1000 - (i % 10 ? 0 : 5000));
    }
    for (unsigned i = 0; i < 100; i++) {
        struct wanted wanted = random_scan(1);
        has_lineage = false;
        wanted.flags &= SCAN_SHORT - 1;
        wanted.time_ms = 3000 + random_next() % 299000;
        wanted.at = revision_of(wanted.time_ms);
        ck_assert(check_scan(&wanted, 0));
    }
    store_limit_history(caller_store(&caller), 100000, 0);
    for (unsigned i = 0; i < 3000; i++)
        put_random((unsigned)(random_next() % keys_count));
    struct wanted wanted = {.until = keys_count, .after = -1, .time_ms = 2000};
    open_scan(&wanted);
    ck_assert_uint_eq(head.status, PROTO_STATUS_GAP);
    ck_assert_uint_eq(head.oldest, oldest_revision());
    wanted.time_ms = clock_wall_ms() + 3600 * 1000;
    open_scan(&wanted);
    ck_assert_uint_eq(head.status, PROTO_STATUS_BAD_REQUEST);
    caller_close(&caller);
}
END_TEST

/* The oldest changes are deleted all the time, also while they are being read. */
START_TEST(test_past_ends_where_the_history_begins)
{
    unsigned scans = 0, watches = 0;
    random_state = 22;
    caller_open(&caller);
    count_versions();
    store_limit_history(caller_store(&caller), 300000, 0);
    forget_everything(600);
    apply_random(4000);
    for (unsigned i = 0; i < 60; i++) {
        uint64_t oldest = oldest_revision();
        struct wanted wanted = random_scan(i % 2 ? oldest : oldest / 2);
        scans += check_scan(&wanted, 200);
        watches += check_random_watch(i % 2 ? oldest : oldest / 2);
    }
    ck_assert_uint_gt(oldest_revision(), 1000);
    ck_assert_uint_gt(scans, 30);
    ck_assert_uint_gt(watches, 30);
    caller_close(&caller);
}
END_TEST

/* More keys were changed than a range keeps in memory. */
START_TEST(test_past_of_many_keys_is_read_in_windows)
{
    static const uint8_t flags[] = {0, SCAN_REVERSE, SCAN_COUNT_ONLY,
                                    SCAN_KEYS_ONLY | SCAN_REVERSE};
    uint8_t key[LIMIT_KEY_BYTES_CAP];
    caller_open(&caller);
    caller_shrink_overlays(&caller);
    forget_everything(20000);
    for (unsigned i = 0; i < keys_count; i += 2)
        (void)put(caller_store(&caller), key, key_of(i, key), model_add(i, WATCH_PUT, 10), 10);
    uint64_t at = store_applied_index(caller_store(&caller));
    for (unsigned i = 0; i < keys_count; i += 1 + i % 3)
        if (i % 7 == 0)
            delete_key(i);
        else
            (void)put(caller_store(&caller), key, key_of(i, key), model_add(i, WATCH_PUT, 20), 20);
    for (unsigned i = 0; i < sizeof(flags); i++) {
        struct wanted wanted = {.at = at - i, .until = keys_count, .after = -1, .flags = flags[i]};
        uint64_t before = caller_overlays(&caller)->changes_read;
        ck_assert(check_scan(&wanted, 0));
        ck_assert_uint_gt(caller_overlays(&caller)->changes_read - before, 2 * keys_count);
        ck_assert_uint_le(caller_overlays(&caller)->bytes, caller_overlays(&caller)->all_bytes_max);
    }
    caller_close(&caller);
}
END_TEST

/* The new data may be that of another cluster, whose revisions have another meaning. */
START_TEST(test_past_ends_if_the_store_is_replaced)
{
    struct wanted wanted = {.after = -1};
    random_state = 23;
    caller_open(&caller);
    forget_everything(6000);
    apply_random(9000);
    struct capture *capture = capture_new(&caller.harness);
    wanted.until = keys_count;
    wanted.at = store_applied_index(caller_store(&caller)) - 100;
    open_scan(&wanted);
    ck_assert_uint_ne(head.scan, 0);
    harness_install(&caller.harness, capture);
    next_chunk(1);
    ck_assert_uint_eq(head.status, PROTO_STATUS_TIMEOUT);
    wanted.flags = SCAN_KEYS_ONLY;
    uint64_t read_before = caller_overlays(&caller)->changes_read;
    ck_assert(check_scan(&wanted, 0)); /* the history belongs to the snapshot */
    ck_assert_uint_eq(caller_overlays(&caller)->changes_read, 2 * read_before);
    capture_free(capture);
    caller_close(&caller);
}
END_TEST

UNIT_MAIN("past", test_past_is_like_the_model, test_past_watches_compete_for_lookaheads,
          test_past_of_a_time_ends_with_the_last_change_until_then,
          test_past_ends_where_the_history_begins, test_past_of_many_keys_is_read_in_windows,
          test_past_ends_if_the_store_is_replaced)
