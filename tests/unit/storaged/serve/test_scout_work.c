/* The scouts of scans and of watches from the history check about the pages that their steps read. The
 * linker passes the steps through this file, which runs the scout before each and counts the different
 * pages of both. */
#include "tests/unit/storaged/caller.h"

#include "proto/reads/scan.h"
#include "storaged/tree/pager_private.h"

#define PAGES_MAX 65536u
#define SMALL_KEYS 40000u
#define LARGE_KEYS 400u
#define FOLDER_KEYS 10u

static struct caller caller;

/* ---- counting pages ---- */

static struct {
    unsigned step;
    bool is_in_step;
    unsigned checked_in[PAGES_MAX], read_in[PAGES_MAX]; /* the last step; 0: none */
    unsigned checked, read;                             /* a page counts once in each step */
    unsigned missed;                                    /* read before any scout has checked it */
} pages;

static struct {
    uint64_t evicted; /* the only missing page; 0: the pages are counted instead */
    unsigned questions;
} kernel;

static steps_fn *real_step; /* there is one call at a time */
static fetch_fn *real_scout;

static void note_read(struct pager *pager, uint64_t number)
{
    if (!pages.is_in_step || pager != store_pager(caller_store(&caller)))
        return;
    ck_assert_uint_lt(number, PAGES_MAX);
    pages.missed += !pages.checked_in[number] && !pages.read_in[number];
    pages.read += pages.read_in[number] != pages.step;
    pages.read_in[number] = pages.step;
}

static bool counted_step(void *context)
{
    struct pager *pager = store_pager(caller_store(&caller));
    struct scout scout = {.checks = 0};
    pages.step++;
    scout_begin(&scout, pager, PAGES_MAX);
    real_scout(context);
    scout_end(&scout, pager);
    buffer_free(&scout.missing);
    pages.is_in_step = true;
    bool has_more = real_step(context);
    pages.is_in_step = false;
    return has_more;
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,bugprone-macro-parentheses) */
#define WRAP(type, name, ...)                                                                      \
    type __real_##name(__VA_ARGS__);                                                               \
    type __wrap_##name(__VA_ARGS__);                                                               \
    type __wrap_##name(__VA_ARGS__)

WRAP(bool, pager_is_cached, const struct pager *pager, uint64_t number, uint64_t count)
{
    (void)pager;
    if (kernel.evicted) {
        kernel.questions++;
        return number > kernel.evicted || number + count <= kernel.evicted;
    }
    if (count == SCOUT_GROUP_PAGES) /* so the scout must name each page */
        return false;
    if (number < PAGES_MAX && pages.checked_in[number] != pages.step) {
        pages.checked_in[number] = pages.step;
        pages.checked++;
    }
    return true;
}

WRAP(const uint8_t *, pager_read, struct pager *pager, struct page_ref ref, enum page_type type)
{
    note_read(pager, ref.number);
    return __real_pager_read(pager, ref, type);
}

WRAP(const uint8_t *, pager_read_value, struct pager *pager, struct page_ref ref, size_t bytes,
     uint64_t hash)
{
    note_read(pager, ref.number);
    return __real_pager_read_value(pager, ref, bytes, hash);
}

WRAP(bool, pager_copy_value, struct pager *pager, struct page_ref ref, size_t bytes, uint64_t hash,
     uint8_t *into)
{
    note_read(pager, ref.number);
    return __real_pager_copy_value(pager, ref, bytes, hash, into);
}

WRAP(void, steps_begin, struct steps *steps, struct steps_work *work, steps_fn *fn, fetch_fn *scout,
     void *context)
{
    real_step = fn;
    real_scout = scout;
    __real_steps_begin(steps, work, counted_step, scout, context);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,bugprone-macro-parentheses) */

static void check_scouted_pages(const char *name)
{
    (void)fprintf(stderr, "%s: %u steps read %u pages; their scouts checked %u and missed %u\n",
                  name, pages.step, pages.read, pages.checked, pages.missed);
    ck_assert_msg(pages.read > 0, "%s has no steps", name);
    ck_assert_msg(pages.checked <= pages.read * 5 / 4 + 16, "%s checks too much", name);
    ck_assert_msg(pages.missed <= pages.read / 20 + 8, "%s misses too much", name);
    memset(&pages, 0, sizeof(pages));
}

/* ---- the store ---- */

enum moment { NOW, FIRST, BEFORE_UPDATES, MOMENTS };

static uint64_t revisions[MOMENTS];

static void put_keys(char letter, unsigned count, unsigned distance, size_t value_bytes)
{
    static uint8_t bytes[64 << 10];
    for (unsigned i = 0; i < count; i += distance) {
        char key[32];
        int length = snprintf(key, sizeof(key), "%c/%05u/%05u", letter, i / FOLDER_KEYS, i);
        fill_value(bytes, value_bytes, i + (uint32_t)store_applied_index(caller_store(&caller)));
        (void)put(caller_store(&caller), key, (size_t)length, bytes, value_bytes);
    }
}

static void mark(enum moment moment)
{
    struct command_result ignored;
    uint8_t time[8];
    revisions[moment] = store_applied_index(caller_store(&caller));
    wire_store_u64(time, (uint64_t)moment * 1000);
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_CLOCK, .data = time, .data_bytes = sizeof(time)};
    ck_assert_int_eq(store_apply(caller_store(&caller), &entry, &ignored), 0);
}

/* A block of the history has many changes of small keys, or few of medium ones. */
static void open_store_with_history(void)
{
    struct buffer command = {0};
    caller_open(&caller);
    store_limit_history(caller_store(&caller), LIMIT_HISTORY_BYTES_CAP, 0);
    count_versions_encode(&command, &(struct count_versions){});
    (void)caller_apply(&caller, &command);
    put_keys('c', 3, 1, 10);
    mark(FIRST);
    put_keys('l', LARGE_KEYS, 1, 64 << 10);
    put_keys('m', SMALL_KEYS / 10, 1, 1200);
    put_keys('s', SMALL_KEYS, 1, 100);
    mark(BEFORE_UPDATES);
    put_keys('l', LARGE_KEYS, 1, 32 << 10);
    put_keys('m', SMALL_KEYS / 10, 1, 1200);
    put_keys('s', SMALL_KEYS, 20, 100);
    checkpoint(caller_store(&caller));
    checkpoint(caller_store(&caller));
}

/* ---- scans ---- */

#define SLASH .delimiter = (const uint8_t *)"/", .delimiter_bytes = 1, .delimiter_from = 2
#define USAGE .usage.depth = 1, .usage.rows_max = 10, SLASH

static const struct {
    const char *name;
    uint8_t letter;
    enum moment at;
    struct scan_open open;
} scans[] = {
    {"list", 's', NOW, {.with_lineage = true}},
    {"list of large values", 'l', NOW, {.with_lineage = true}},
    {"page", 'm', NOW, {.keys_max = 10}},
    {"folders", 's', NOW, {SLASH}},
    {"page of folders", 's', NOW, {.keys_max = 100, SLASH}},
    {"search", 'm', NOW, {.search = (const uint8_t *)"absent", .search_bytes = 6}},
    {"count", 's', NOW, {.flags = SCAN_COUNT_ONLY}},
    {"reverse count", 's', NOW, {.flags = SCAN_COUNT_ONLY | SCAN_REVERSE}},
    {"count of folders", 's', NOW, {.flags = SCAN_COUNT_ONLY, SLASH}},
    {"usage", 's', NOW, {USAGE}},
    {"growth", 's', FIRST, {.usage.is_growth = true, USAGE}},
    {"old list of unchanged keys", 'c', FIRST, {0}},
    {"old list", 's', BEFORE_UPDATES, {0}},
    {"old list of large values", 'l', BEFORE_UPDATES, {0}},
    {"old page", 'm', BEFORE_UPDATES, {.keys_max = 10}},
    {"old reverse list", 'm', BEFORE_UPDATES, {.flags = SCAN_REVERSE}},
    {"list at a time", 'c', FIRST, {.is_time = true}},
    {"versions", 'c', NOW, {.flags = SCAN_VERSIONS}},
};

static void read_scan(const struct scan_open *open)
{
    uint16_t type = PROTO_SCAN_OPEN;
    struct buffer *body = scan_open_message(open);
    struct scan_chunk_head head = {.scan = 1};
    struct message_list list;
    for (uint32_t chunk = 1; head.scan; chunk++) {
        struct wire_reader reply = caller_call(&caller, type, body, PROTO_SCAN_CHUNK);
        ck_assert_int_eq(scan_chunk_decode(&reply, &head, &list), 0);
        ck_assert_uint_eq(head.status, PROTO_STATUS_OK);
        type = PROTO_SCAN_NEXT;
        body = scan_next_message(&(struct scan_next){head.scan, chunk, open->with_lineage});
    }
}

START_TEST(test_scouts_of_scans_check_what_their_steps_read)
{
    open_store_with_history();
    for (size_t i = 0; i < sizeof(scans) / sizeof(*scans); i++) {
        struct scan_open open = scans[i].open;
        uint8_t end = scans[i].letter + 1;
        open.start = &scans[i].letter;
        open.end = &end;
        open.start_bytes = open.end_bytes = 1;
        open.at = open.is_time ? 1000 * (uint64_t)scans[i].at : revisions[scans[i].at];
        range_cache_forget(scans_cache(caller.harness.storaged.scans));
        read_scan(&open);
        check_scouted_pages(scans[i].name);
    }
    caller_close(&caller);
}
END_TEST

START_TEST(test_scout_of_a_long_read_asks_about_groups_of_pages)
{
    open_store_with_history();
    struct pager *pager = store_pager(caller_store(&caller));
    struct scout scout = {};
    kernel.evicted = 2 * SCOUT_GROUP_PAGES - 1;
    scout_begin(&scout, pager, PAGES_MAX);
    for (uint64_t number = 1; number < pager->file_pages; number++)
        ck_assert(scout_finds(pager, number, 1) == (number != kernel.evicted));
    scout_end(&scout, pager);
    ck_assert_uint_eq(scout.missing.length, sizeof(struct page_run));
    ck_assert_uint_lt(kernel.questions, pager->file_pages / 8);
    kernel.evicted = 0;
    buffer_free(&scout.missing);
    caller_close(&caller);
}
END_TEST

/* ---- watches ---- */

static void read_watch(const char *prefix)
{
    struct watch watch = {.from = revisions[FIRST] + 1,
                          .filter = WATCH_PREFIX,
                          .with_replaced = true,
                          .bytes_soft = LIMIT_SCAN_CHUNK_BYTES_SOFT,
                          .key = (const uint8_t *)prefix,
                          .key_bytes = strlen(prefix)};
    struct watch_head head = {.applied = UINT64_MAX};
    struct message_list list;
    while (watch.from <= head.applied) {
        struct wire_reader reply =
            caller_call(&caller, PROTO_WATCH, watch_message(&watch), PROTO_WATCH_OK);
        ck_assert_int_eq(watch_ok_decode(&reply, &head, &list), 0);
        ck_assert_uint_eq(head.status, PROTO_STATUS_OK);
        watch.from = head.next;
        watch.skip = head.next_skip;
    }
}

START_TEST(test_scouts_of_watches_check_what_their_steps_read)
{
    static const char *const prefixes[] = {"c/", "l/", "m/", "s/"};
    open_store_with_history();
    for (size_t i = 0; i < sizeof(prefixes) / sizeof(*prefixes); i++) {
        read_watch(prefixes[i]);
        check_scouted_pages(prefixes[i]);
    }
    caller_close(&caller);
}
END_TEST

UNIT_MAIN_WITHIN(300, "scout_work", test_scouts_of_scans_check_what_their_steps_read,
                 test_scout_of_a_long_read_asks_about_groups_of_pages,
                 test_scouts_of_watches_check_what_their_steps_read)
