/* Lists at earlier revisions that are read in pages, and the cache that their pages share. */
#include "tests/unit/storaged/history/past_scans.h"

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

/* The changed keys need ten times the memory of an overlay. They were written in order, or scattered. */
static void list_after_mass_change(bool is_tight)
{
    enum { KEYS = 40000, PAGE = 500 };
    uint8_t key[LIMIT_KEY_BYTES_CAP];
    caller_open(&caller);
    struct store *store = caller_store(&caller);
    struct overlays *overlays = caller_overlays(&caller);
    overlays->each_bytes_max = 512u << 10;
    if (is_tight)
        overlays->all_bytes_max = 5 * overlays->each_bytes_max;
    count_versions();
    forget_everything(KEYS);
    has_lineage = true;
    for (unsigned i = 0; i < KEYS; i++)
        (void)put(store, key, key_of(i, key), model_add(i, WATCH_PUT, 10), 10);
    for (unsigned stride = 1; stride <= 7919; stride += 7918) {
        uint64_t at = store_applied_index(store);
        for (unsigned i = 0, number = 0; i < KEYS; i++, number = (number + stride) % KEYS)
            if (i % 7 == 0)
                delete_key(number);
            else
                (void)put(store, key, key_of(number, key), model_add(number, WATCH_PUT, 20), 20);
        struct wanted page = first_page(at, PAGE);
        struct wanted reverse = {.at = at, .until = KEYS, .after = -1, .flags = SCAN_REVERSE};
        overlays->changes_read = 0;
        ck_assert(check_scan(&reverse, 0));
        ck_assert_uint_lt(overlays->changes_read, 3 * KEYS + KEYS / 4);
        overlays->changes_read = 0;
        do
            ck_assert(check_scan(&page, 0));
        while (turn_pages(&page, PAGE));
        /* The first page counts all keys, and as many of its parts are kept as fit the memory. */
        ck_assert_uint_lt(overlays->changes_read, is_tight ? 4 * KEYS : 3 * KEYS + KEYS / 4);
        ck_assert_uint_le(overlays->bytes, overlays->all_bytes_max);
        overlays_forget(overlays);
        ck_assert_uint_eq(overlays->bytes, 0);
    }
    caller_close(&caller);
}

START_TEST(test_past_pages_of_a_mass_change_take_each_change_three_times)
{
    list_after_mass_change(false);
}
END_TEST

START_TEST(test_past_pages_of_a_mass_change_stay_linear_in_little_memory)
{
    list_after_mass_change(true);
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
    for (unsigned flags = 0; flags <= SCAN_REVERSE; flags++) {
        struct wanted page = first_page(store_applied_index(caller_store(&caller)), 10);
        page.flags = (uint8_t)flags;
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

UNIT_MAIN("past_pages", test_past_pages_read_the_log_and_count_the_keys_once,
          test_past_pages_of_a_mass_change_take_each_change_three_times,
          test_past_pages_of_a_mass_change_stay_linear_in_little_memory,
          test_past_pages_of_several_revisions_take_turns, test_past_pages_outlast_their_overlay,
          test_past_lists_compete_for_the_cache)
