/* Reads at earlier revisions, and changes that are no longer in memory, compared with a list of all
 * changes. */
#include "tests/unit/storaged/history/past_model.h"

#include "proto/reads/scan.h"
#include "tests/unit/injected_clock.h"

/* Only the number of its steps ends the call, however slow the machine is. */
static struct wire_reader call(uint16_t type, const struct buffer *body, uint16_t reply_type)
{
    clock_stop_after_ms(STEPS_CALL_MS_SOFT / 2);
    struct wire_reader reply = caller_call(&caller, type, body, reply_type);
    clock_resume();
    return reply;
}

/* ---- scans ---- */

struct wanted {
    uint64_t at;
    uint64_t time_ms; /* not 0: the scan asks for this time, which must mean the revision `at` */
    unsigned from, until; /* keys [from, until) */
    int after;            /* -1: not set */
    uint8_t flags;
    uint64_t keys_max;
};

static struct message_list list;
static struct scan_chunk_head head;
static bool has_lineage; /* asks with RECORDS_OPEN or EVENTS */

static void call_scans(uint16_t type, struct buffer *body)
{
    const struct format *format = has_lineage ? &records_chunk_format : &scan_chunk_format;
    struct wire_reader reply =
        call(type, body, has_lineage ? PROTO_RECORDS_CHUNK : PROTO_SCAN_CHUNK);
    ck_assert_int_eq(format_decode_list(&reply, format, &head, &list), 0);
    buffer_free(body);
}

static bool next_record(struct scan_record *ret_record)
{
    return has_lineage ? records_chunk_next(&list, ret_record) : scan_chunk_next(&list, ret_record);
}

static void check_lineage(const struct lineage *found, const struct lineage *expected)
{
    struct lineage none = {0};
    expected = has_lineage && expected ? expected : &none;
    REQUIRE(found->created == expected->created);
    REQUIRE(found->version == expected->version);
    REQUIRE(found->lease == expected->lease);
}

static void open_scan(const struct wanted *wanted)
{
    uint8_t start[LIMIT_KEY_BYTES_CAP], end[LIMIT_KEY_BYTES_CAP], after[LIMIT_KEY_BYTES_CAP];
    struct buffer body = {0};
    struct scan_open open = {.flags = wanted->flags,
                             .wait_ms = 50,
                             .at = wanted->time_ms ? wanted->time_ms : wanted->at,
                             .keys_max = wanted->keys_max,
                             .start = start,
                             .end = end,
                             .after = after};
    open.start_bytes = wanted->from ? key_of(wanted->from, start) : 0;
    open.end_bytes = wanted->until < keys_count ? key_of(wanted->until, end) : 0;
    open.after_bytes = wanted->after >= 0 ? key_of((unsigned)wanted->after, after) : 0;
    scan_open_encode(&body, &open);
    call_scans(wanted->time_ms ? PROTO_SCAN_OPEN_TIME
               : has_lineage   ? PROTO_RECORDS_OPEN
                               : PROTO_SCAN_OPEN,
               &body);
}

static void next_chunk(uint32_t chunk)
{
    struct buffer body = {0};
    struct scan_next next = {.scan = head.scan, .chunk = chunk};
    scan_next_encode(&body, &next);
    call_scans(has_lineage ? PROTO_RECORDS_NEXT : PROTO_SCAN_NEXT, &body);
}

/* Returns the first key from *i on, in the direction of the scan, that it must return. */
static const struct model_change *next_wanted(const struct wanted *wanted, int *i)
{
    bool is_reverse = wanted->flags & SCAN_REVERSE;
    int first = (int)wanted->from, last = (int)wanted->until - 1;
    if (wanted->after >= 0 && is_reverse && wanted->after <= last)
        last = wanted->after - 1;
    if (wanted->after >= 0 && !is_reverse && wanted->after >= first)
        first = wanted->after + 1;
    if (*i < first && !is_reverse)
        *i = first;
    if (*i > last && is_reverse)
        *i = last;
    for (; *i >= first && *i <= last; *i += is_reverse ? -1 : 1) {
        const struct model_change *record = record_at((unsigned)*i, wanted->at);
        if (record)
            return record;
    }
    return NULL;
}

static void check_records(const struct wanted *wanted, int *i, uint64_t *keys)
{
    uint8_t key[LIMIT_KEY_BYTES_CAP];
    struct scan_record record;
    while (next_record(&record)) {
        const struct model_change *expected = next_wanted(wanted, i);
        REQUIRE(expected);
        REQUIRE(record.key_bytes == key_of(expected->key, key));
        REQUIRE(!memcmp(record.key, key, record.key_bytes));
        REQUIRE(record.revision == expected->revision);
        check_lineage(&record.lineage, &expected->lineage);
        if (wanted->flags & SCAN_KEYS_ONLY)
            REQUIRE(record.value_bytes == 0);
        else
            assert_value(expected, record.value, record.value_bytes);
        *i += wanted->flags & SCAN_REVERSE ? -1 : 1;
        ++*keys;
    }
}

/* If only the number of keys is returned, the last record is the last key within the limit. */
static void check_count(const struct wanted *wanted, int i)
{
    uint8_t key[LIMIT_KEY_BYTES_CAP];
    struct scan_record record;
    const struct model_change *last = NULL;
    uint64_t keys = 0;
    while (keys < head.keys && (last = next_wanted(wanted, &i))) {
        i += wanted->flags & SCAN_REVERSE ? -1 : 1;
        keys++;
    }
    ck_assert_uint_eq(keys, head.keys);
    ck_assert_int_eq(next_record(&record), head.more);
    if (head.more) {
        ck_assert_uint_eq(record.key_bytes, key_of(last->key, key));
        ck_assert_mem_eq(record.key, key, record.key_bytes);
    }
    ck_assert_int_eq(next_wanted(wanted, &i) != NULL, head.more);
}

static unsigned all_chunks;
static void (*between_chunks)(void); /* may run other scans */

/* Reads a complete scan while entries are applied between the chunks. Returns false if the revision
 * is not available any more. */
static bool check_scan(const struct wanted *wanted, unsigned entries_between)
{
    int first = wanted->flags & SCAN_REVERSE ? (int)keys_count : 0, i = first;
    uint64_t keys = 0;
    unsigned chunks = 1;
    open_scan(wanted);
    for (;; chunks++) {
        if (head.status == PROTO_STATUS_GAP) {
            ck_assert_uint_eq(head.oldest, oldest_revision());
            ck_assert_uint_lt(wanted->at, head.oldest);
            return false;
        }
        ck_assert_uint_eq(head.status, PROTO_STATUS_OK);
        ck_assert_uint_eq(head.index, wanted->at);
        if (!(wanted->flags & SCAN_COUNT_ONLY))
            check_records(wanted, &i, &keys);
        if (!head.scan)
            break;
        struct scan_chunk_head own = head;
        apply_random(entries_between);
        if (between_chunks)
            between_chunks();
        head = own;
        next_chunk(chunks);
    }
    if (wanted->flags & SCAN_COUNT_ONLY) {
        check_count(wanted, first);
    } else {
        ck_assert_int_eq(next_wanted(wanted, &i) != NULL, head.more);
        ck_assert(!head.more || keys == wanted->keys_max);
        for (; wanted->flags & SCAN_COUNT_ALL && next_wanted(wanted, &i); keys++)
            i += wanted->flags & SCAN_REVERSE ? -1 : 1;
        ck_assert_uint_eq(head.keys, keys);
    }
    ck_assert_uint_eq(views_open(store_pager(caller_store(&caller))), 0);
    all_chunks += chunks;
    return true;
}

static struct wanted random_scan(uint64_t oldest)
{
    uint64_t applied = store_applied_index(caller_store(&caller));
    struct wanted wanted = {.at = oldest + random_next() % (applied - oldest + 1),
                            .until = keys_count,
                            .after = -1,
                            .flags = (uint8_t)(random_next() % SCAN_SHORT),
                            .keys_max = random_next() % 3 ? 0 : 1 + random_next() % 300};
    if (random_next() % 2) {
        wanted.from = (unsigned)(random_next() % keys_count);
        wanted.until = wanted.from + (unsigned)(random_next() % (keys_count - wanted.from + 1));
    }
    if (random_next() % 3 == 0)
        wanted.after = (int)(random_next() % keys_count);
    has_lineage = random_next() % 2;
    if (has_lineage && !(wanted.flags & SCAN_COUNT_ONLY) && random_next() % 2)
        wanted.flags |= SCAN_COUNT_ALL;
    return wanted;
}

/* Reads a single key like GET /kv/K?at=R. */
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
    scan_open_encode(&body, &open);
    call_scans(has_lineage ? PROTO_RECORDS_OPEN : PROTO_SCAN_OPEN, &body);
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
    (has_lineage ? events_encode : watch_encode)(&body, watch);
    struct wire_reader reply = call(has_lineage ? PROTO_EVENTS : PROTO_WATCH, &body,
                                    has_lineage ? PROTO_EVENTS_OK : PROTO_WATCH_OK);
    ck_assert_int_eq(has_lineage ? events_ok_decode(&reply, &watch_head, &list)
                                 : watch_ok_decode(&reply, &watch_head, &list),
                     0);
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
    check_lineage(&change->replaced_lineage, existed ? &before->lineage : NULL);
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
    while (has_lineage ? events_ok_next(&list, &change) : watch_ok_next(&list, &change)) {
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
        ck_assert_uint_gt(caller_overlays(&caller)->changes_read - before, 4 * keys_count);
        ck_assert_uint_le(caller_overlays(&caller)->bytes, caller_overlays(&caller)->all_bytes_max);
    }
    caller_close(&caller);
}
END_TEST

/* ---- lists in pages ---- */

/* Skips keys of the revision, as if other nodes had served them. false: the list has ended. */
static bool turn_pages(struct wanted *page, uint64_t keys)
{
    int i = 0;
    for (; keys > 0 && next_wanted(page, &i); keys--)
        page->after = i;
    return next_wanted(page, &i) != NULL;
}

static struct wanted first_page(uint64_t at, uint64_t keys_max)
{
    return (struct wanted){
        .at = at, .until = keys_count, .after = -1, .flags = SCAN_COUNT_ALL, .keys_max = keys_max};
}

/* Each page counts all keys that follow it, which would take dozens of chunks. */
START_TEST(test_past_pages_read_the_log_and_count_the_keys_once)
{
    enum { PAGE = 500, LATER = 20000, BETWEEN = 20 };
    uint8_t key[LIMIT_KEY_BYTES_CAP];
    random_state = 25;
    caller_open(&caller);
    count_versions();
    forget_everything(40000);
    has_lineage = true;
    for (unsigned i = 0; i < keys_count; i++)
        (void)put(caller_store(&caller), key, key_of(i, key), model_add(i, WATCH_PUT, 10), 10);
    for (unsigned nodes = 1; nodes <= 3; nodes += 2) {
        struct wanted page = first_page(store_applied_index(caller_store(&caller)), PAGE);
        uint64_t read_before = caller_overlays(&caller)->changes_read;
        int changes_before = changes_count;
        unsigned pages = 0;
        apply_random(LATER / nodes / nodes);
        ck_assert(check_scan(&page, 0));
        ck_assert_uint_gt(all_chunks, 10);
        for (all_chunks = 0; turn_pages(&page, nodes * PAGE); pages++) {
            apply_random(BETWEEN);
            ck_assert(check_scan(&page, 0));
        }
        ck_assert_uint_le(all_chunks, (1 + nodes) * pages);
        ck_assert_uint_le(caller_overlays(&caller)->changes_read - read_before,
                          (unsigned)(changes_count - changes_before));
    }
    caller_close(&caller);
}
END_TEST

/* Together, they want more memory than the cache has. Each still reads the log only once for many
 * pages. */
START_TEST(test_past_pages_of_several_revisions_take_turns)
{
    enum { LISTS = 7, PAGE = 20, PAGES = 100 };
    struct wanted pages[LISTS];
    random_state = 28;
    caller_open(&caller);
    caller_shrink_overlays(&caller);
    caller_overlays(&caller)->each_bytes_max = caller_overlays(&caller)->all_bytes_max = 600u << 10;
    count_versions();
    forget_everything(PAGE * PAGES);
    has_lineage = true;
    for (unsigned i = 0; i < 2 * keys_count; i++)
        put_random(i % keys_count);
    for (unsigned i = 0; i < LISTS; i++) {
        pages[i] = first_page(keys_count + 1 + i, PAGE);
        pages[i].flags = 0;
    }
    for (unsigned i = 0; i < LISTS * PAGES; i++) {
        ck_assert(check_scan(&pages[i % LISTS], 0));
        (void)turn_pages(&pages[i % LISTS], PAGE);
    }
    ck_assert_uint_lt(caller_overlays(&caller)->changes_read, LISTS * PAGES / 4 * keys_count);
    caller_close(&caller);
}
END_TEST

/* The first page leaves an overlay for the whole range, which the later changes then shrink. */
START_TEST(test_past_pages_outlast_their_overlay)
{
    random_state = 27;
    caller_open(&caller);
    caller_shrink_overlays(&caller);
    count_versions();
    forget_everything(3000);
    apply_random(4000);
    has_lineage = true;
    for (uint8_t flags = 0; flags <= SCAN_REVERSE; flags++) {
        struct wanted page = first_page(store_applied_index(caller_store(&caller)), 10);
        page.flags = flags;
        ck_assert(check_scan(&page, 0));
        for (unsigned i = 0; i < 1000; i++)
            put_random(3 * i);
        page.after = flags ? 200 : 2800;
        ck_assert(check_scan(&page, 0));
    }
    caller_close(&caller);
}
END_TEST

static uint64_t shared_revisions[4];

static void check_other_scan(void)
{
    struct wanted wanted = random_scan(1);
    wanted.at = shared_revisions[random_next() % 4];
    between_chunks = NULL;
    ck_assert(check_scan(&wanted, 0));
    between_chunks = check_other_scan;
    has_lineage = true;
}

/* More lists than the cache has counts and overlays for. Many show the same revision, so they take over
 * the counts of others, and shrink overlays that others are reading. */
START_TEST(test_past_lists_compete_for_the_cache)
{
    static struct wanted pages[2 * COUNTS_MAX];
    enum { LISTS = sizeof(pages) / sizeof(*pages) };
    const struct range_cache *cache;
    unsigned most_counts = 0;
    random_state = 26;
    caller_open(&caller);
    caller_shrink_overlays(&caller);
    cache = scans_cache(caller.harness.storaged.scans);
    count_versions();
    forget_everything(2500);
    for (unsigned i = 0; i < 4; i++) {
        apply_random(i ? 700 : 4000);
        shared_revisions[i] = store_applied_index(caller_store(&caller));
    }
    for (unsigned i = 0; i < LISTS; i++) {
        pages[i] = first_page(shared_revisions[i % 4] - (i % 3 ? i : 0), 1 + random_next() % 100);
        pages[i].until -= i % 5 ? 0 : 100;
    }
    between_chunks = check_other_scan;
    has_lineage = true;
    for (unsigned i = 0; i < 3 * LISTS / 2; i++) {
        struct wanted *page = &pages[i < LISTS ? i : LISTS - 1 - random_next() % 40];
        ck_assert(check_scan(page, 1));
        (void)turn_pages(page, page->keys_max * (1 + random_next() % 3));
        ck_assert_uint_le(cache->overlays.bytes, cache->overlays.all_bytes_max);
        most_counts = cache->counts.count > most_counts ? cache->counts.count : most_counts;
    }
    between_chunks = NULL;
    ck_assert_uint_eq(most_counts, COUNTS_MAX);
    for (unsigned i = 0; i <= OVERLAYS_UNUSED_MAX; i++) {
        struct wanted small = {.at = shared_revisions[0] - i, .until = 5, .after = -1};
        ck_assert(check_scan(&small, 0));
    }
    ck_assert_uint_eq(cache->overlays.unused_count, OVERLAYS_UNUSED_MAX);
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
          test_past_pages_of_several_revisions_take_turns, test_past_pages_outlast_their_overlay,
          test_past_pages_read_the_log_and_count_the_keys_once,
          test_past_lists_compete_for_the_cache, test_past_ends_if_the_store_is_replaced)
