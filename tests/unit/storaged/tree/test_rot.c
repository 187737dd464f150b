/* Pages that go bad while the store is open, and pages whose write was lost. */
#include "tests/unit/storaged/fixture.h"

#include "storaged/etcd/export.h"
#include "storaged/store/system.h"
#include "storaged/store/view_chunks.h"

#include <errno.h>

#define KEYS 300u
#define LARGE_BYTES 9000u

static struct bytes key_of(unsigned i)
{
    static char key[16];
    return (struct bytes){(uint8_t *)key, (size_t)snprintf(key, sizeof(key), "key%06u", i)};
}

static struct bytes value_of(unsigned i, unsigned round)
{
    size_t bytes = i % 100 == 7 ? LARGE_BYTES : 100;
    fill_value(value, bytes, i);
    snprintf((char *)value, 32, "<%u in round %u>", i, round);
    return (struct bytes){value, bytes};
}

static void put_round(struct store *store, unsigned round)
{
    for (unsigned i = 0; i < KEYS; i++) {
        struct bytes key = key_of(i), bytes = value_of(i, round);
        (void)put(store, key.bytes, key.length, bytes.bytes, bytes.length);
    }
    checkpoint(store);
}

static struct store *filled_store(void)
{
    without_memtable();
    enter_folder();
    struct store *store = open_store_without_history();
    put_round(store, 0);
    return store;
}

/* Returns whether the key could be read. Its value is never wrong. */
static bool has_value(struct store *store, unsigned i, unsigned round)
{
    struct tree_record record;
    int code = store_get(store, key_of(i), &record);
    ck_assert(code ? code == -EBADMSG && store_damage(store)[0]
                   : !bytes_compare(record.value, value_of(i, round)));
    return !code;
}

static void overwrite(size_t offset, const uint8_t *bytes, size_t length)
{
    int fd = open(TREE_FILE, O_WRONLY);
    ck_assert_int_eq(pwrite(fd, bytes, length, (off_t)offset), (ssize_t)length);
    close(fd);
}

/* Flips a bit of the text. With `reseals`, its leaf gets a valid checksum. */
static void flip(const char *text, bool reseals)
{
    size_t length;
    uint8_t *file = read_file(&length), *found = memmem(file, length, text, strlen(text));
    ck_assert_ptr_nonnull(found);
    size_t offset = (size_t)(found - file) / PAGE_BYTES * PAGE_BYTES;
    found[1] ^= 1;
    if (reseals)
        page_seal(file + offset, 1);
    overwrite(offset, file + offset, PAGE_BYTES);
    free(file);
}

static void close_and_leave(struct store *store)
{
    store_close(store);
    leave_folder();
}

/* ---- damage while the store is open ---- */

START_TEST(test_rot_value_in_use_stays_and_is_verified_again_later)
{
    static const char *const texts[] = {[6] = "<6 in", [7] = "<7 in"};
    for (unsigned i = 6; i <= 7; i++) {
        struct store *store = filled_store();
        struct tree_record record;
        pager_expire_verified(store_pager(store), 1);
        ck_assert_int_eq(store_get(store, key_of(i), &record), 0);
        flip(texts[i], false);
        ck_assert(!bytes_compare(record.value, value_of(i, 0)));
        pager_expire_verified(store_pager(store), PAGER_VERIFIED_MS);
        ck_assert(has_value(store, i, 0));
        pager_expire_verified(store_pager(store), 1 + PAGER_VERIFIED_MS);
        ck_assert(!has_value(store, i, 0));
        close_and_leave(store);
    }
}
END_TEST

START_TEST(test_rot_leaf_is_copied_only_as_it_was_verified)
{
    struct store *store = filled_store();
    ck_assert(has_value(store, 6, 0));
    flip("<6 in", false);
    (void)put(store, key_of(5).bytes, key_of(5).length, "x", 1);
    checkpoint(store);
    store_close(store);
    check_clean();
    store = open_store();
    ck_assert(has_value(store, 6, 0));
    close_and_leave(store);
}
END_TEST

START_TEST(test_rot_leaf_that_this_process_wrote_gets_no_new_checksum)
{
    struct store *store = filled_store();
    struct buffer bytes = {0};
    struct command_result result;
    flip("<6 in", false);
    command_encode(&bytes, &(struct command){.operation = COMMAND_DELETE,
                                             .key = key_of(5).bytes,
                                             .key_bytes = key_of(5).length});
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = bytes.bytes, .data_bytes = bytes.length};
    ck_assert_int_eq(store_apply(store, &entry, &result), -EBADMSG);
    ck_assert(!store_checkpoint_begin(store));
    buffer_free(&bytes);
    close_and_leave(store);
}
END_TEST

/* ---- streams ---- */

static int read_snapshot(struct store *store, const struct view *view)
{
    struct view_chunks chunks = view_chunks_of(view);
    struct buffer chunk = {0};
    int code = 0;
    (void)store;
    while (!code) {
        snapshot_chunk_begin(&chunk, NULL);
        code = view_chunks_read(&chunks, PAGE_BYTES, KEYS, &chunk);
    }
    buffer_free(&chunk);
    return code;
}

static int read_export(struct store *store, const struct view *view)
{
    struct exporter *exporter = NULL;
    struct buffer file = {0};
    int code = export_begin(&exporter, store, view, ".");
    while (!code)
        code = export_step(exporter, &file);
    export_free(exporter);
    buffer_free(&file);
    return code;
}

static void check_stream(int (*stream)(struct store *, const struct view *), const char *text,
                         bool reseals)
{
    struct store *store = filled_store();
    struct view *view;
    ck_assert_int_eq(system_put(store, bytes_of_text("z"), 1, bytes_of_text("<system>")), 0);
    (void)put(store, "last", 4, "x", 1);
    checkpoint(store);
    ck_assert_int_eq(store_view(store, UINT64_MAX, &view), 0);
    ck_assert_int_gt(stream(store, view), 0);
    flip(text, reseals);
    pager_expire_verified(store_pager(store), 0);
    ck_assert_int_eq(stream(store, view), -EBADMSG);
    ck_assert_ptr_nonnull(strstr(store_damage(store), reseals ? "state hash" : "does not match"));
    view_close(view);
    close_and_leave(store);
}

START_TEST(test_rot_ends_no_stream_successfully)
{
    for (unsigned is_export = 0; is_export < 2; is_export++) {
        check_stream(is_export ? read_export : read_snapshot, "<6 in", false);
        check_stream(is_export ? read_export : read_snapshot, "<7 in", false);
        check_stream(is_export ? read_export : read_snapshot, "<6 in", true);
        check_stream(is_export ? read_export : read_snapshot, "<system>", true);
    }
}
END_TEST

/* ---- lost writes ---- */

#define LAST_ROUND 6u /* its pages replace intact ones of an earlier round */

static unsigned count_values(struct store *store, unsigned round)
{
    unsigned count = 0;
    for (unsigned i = 0; i < KEYS; i++)
        count += has_value(store, i, round);
    return count;
}

/* The open store needs neither its meta pages nor its free map. The next start uses the commit before
 * if the meta page or the root is missing, and derives a free map. */
static void check_lost_page(struct store *store, uint64_t number, const uint8_t *written)
{
    static uint64_t now_ms;
    enum page_type type = number < PAGE_METAS              ? PAGE_META
                          : page_number(written) == number ? page_type(written)
                                                           : PAGE_OVERFLOW;
    bool has_records = type != PAGE_META && type != PAGE_FREE_MAP;
    pager_expire_verified(store_pager(store), now_ms += PAGER_VERIFIED_MS);
    ck_assert_int_eq(count_values(store, LAST_ROUND) < KEYS, has_records);
    struct store *next = open_store_without_history();
    bool is_older = type == PAGE_META || type == PAGE_BRANCH;
    ck_assert_uint_eq(store_applied_index(next), (uint64_t)(LAST_ROUND + 1 - is_older) * KEYS);
    ck_assert_int_eq(count_values(next, LAST_ROUND - is_older) < KEYS, has_records && !is_older);
    store_close(next);
}

START_TEST(test_rot_lost_write_never_returns_the_old_value)
{
    struct store *store = filled_store();
    size_t old_length, length;
    unsigned lost = 0, intact = 0;
    for (unsigned round = 1; round < LAST_ROUND; round++)
        put_round(store, round);
    uint8_t *old = read_file(&old_length);
    put_round(store, LAST_ROUND);
    uint8_t *written = read_file(&length);
    ck_assert_uint_eq(length, old_length);
    for (size_t at = 0; at < length; at += PAGE_BYTES) {
        if (!memcmp(old + at, written + at, PAGE_BYTES))
            continue;
        lost++;
        intact += page_is_sealed(old + at, 1);
        overwrite(at, old + at, PAGE_BYTES);
        check_lost_page(store, at / PAGE_BYTES, written + at);
        overwrite(at, written + at, PAGE_BYTES);
    }
    ck_assert_msg(lost > 12 && intact > 5, "%u pages, %u intact", lost, intact);
    free(old);
    free(written);
    close_and_leave(store);
}
END_TEST

/* ---- memory ---- */

#define LEAF_VALUES_MAX (PAGE_BYTES / OVERFLOW_REFERENCE_BYTES)

static int check_memory(void *pager, const struct tree_record *record)
{
    (void)record;
    ck_assert_uint_le(pager_verified_pages(pager), PAGER_VERIFIED_PAGES_SOFT + LEAF_VALUES_MAX);
    return 0;
}

START_TEST(test_rot_long_walks_release_their_pages)
{
    struct store *store = filled_store();
    struct pager *pager = store_pager(store);
    for (unsigned i = 0; i < 2 * PAGER_VERIFIED_PAGES_SOFT; i++)
        (void)put(store, key_of(i).bytes, key_of(i).length, value, 3000);
    checkpoint(store);
    struct view *view = store_borrow_view(store);
    ck_assert_int_eq(cursor_walk(view, TREE_KEYS, check_memory, pager), 0);
    view_close(view);
    pager_expire_verified(pager, 0);
    uint8_t *bits = memory_new_zeroed(1, freemap_bytes(pager_pages(pager)));
    ck_assert_int_eq(tree_mark(&store_trees(store)[TREE_KEYS], bits), 0);
    (void)check_memory(pager, NULL);
    free(bits);
    close_and_leave(store);
}
END_TEST

static uint64_t count_between(struct store *store, uint32_t from, uint32_t until)
{
    struct tree_position at = position_in(&store_trees(store)[TREE_KEYS]);
    uint32_t ends[] = {htobe32(from), htobe32(until)};
    uint64_t count = 0;
    at.only_counts = true;
    int code = position_seek(&at, (struct bytes){(uint8_t *)&ends[0], 4}, CURSOR_AT_OR_AFTER);
    while (!code)
        code = position_count(&at, (struct bytes){(uint8_t *)&ends[1], 4}, 1000, &count);
    ck_assert_int_eq(code, CURSOR_END);
    return count;
}

/* Later rounds reuse the page numbers for leaves with other records. */
START_TEST(test_rot_counts_read_few_leaves_and_stay_exact)
{
    enum { COUNT = 4000 };
    static bool exists[COUNT];
    without_memtable();
    enter_folder();
    struct store *store = open_store_without_history();
    for (uint64_t round = 1; round <= 12; round++) {
        for (uint32_t i = 0; i < COUNT; i++) {
            uint32_t key = htobe32(i);
            exists[i] = random_next() % 3;
            (void)(exists[i] ? put(store, &key, 4, value, 500) : del(store, &key, 4));
        }
        for (unsigned i = 0; i < 100; i++) {
            uint32_t from = (uint32_t)(random_next() % COUNT), expected = 0;
            uint32_t until = (uint32_t)(random_next() % COUNT);
            for (uint32_t at = from; at < until; at++)
                expected += exists[at];
            ck_assert_uint_eq(count_between(store, from, until), expected);
            if (i == 50)
                checkpoint(store);
        }
        pager_expire_verified(store_pager(store), round * PAGER_VERIFIED_MS);
        (void)count_between(store, 0, COUNT);
        ck_assert_uint_lt(pager_verified_pages(store_pager(store)), 40);
    }
    close_and_leave(store);
}
END_TEST

UNIT_MAIN("rot", test_rot_counts_read_few_leaves_and_stay_exact,
          test_rot_value_in_use_stays_and_is_verified_again_later,
          test_rot_leaf_is_copied_only_as_it_was_verified,
          test_rot_leaf_that_this_process_wrote_gets_no_new_checksum,
          test_rot_ends_no_stream_successfully, test_rot_lost_write_never_returns_the_old_value,
          test_rot_long_walks_release_their_pages)
