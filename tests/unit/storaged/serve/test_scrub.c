#include "tests/unit/storaged/harness.h"

#include "proto/status/scrub.h"

#define PAGES_MAX 8192u
#define RUN_PAGES 9u /* of the longest value here: a block of the memtable */

/* ---- a disk that notes what is read, and can fail ---- */

static struct file_layer layer;
static bool was_read[PAGES_MAX], refuses_direct;
static uint64_t pages_read, bad_page = UINT64_MAX;

static long read_at(int fd, void *bytes, size_t length, uint64_t offset)
{
    bool is_direct = fcntl(fd, F_GETFL) & O_DIRECT;
    if (is_direct && refuses_direct)
        return -EINVAL;
    for (uint64_t at = offset / PAGE_BYTES; at < (offset + length) / PAGE_BYTES; at++) {
        if (at == bad_page)
            return -EIO;
        was_read[at % PAGES_MAX] = true;
        pages_read++;
    }
    return file_layer_system.read_at(fd, bytes, length, offset);
}

static void put_keys(struct store *store, uint32_t first, uint32_t count)
{
    for (uint32_t i = first; i < first + count; i++) {
        uint32_t key = htobe32(i);
        fill_value(value, 9000, i);
        (void)put(store, &key, sizeof(key), value, i % 20 ? 500 : 9000);
    }
}

/* It has branches, large values, history, system records and free pages, and takes several steps. */
static struct store *open_filled(void)
{
    enter_folder();
    layer = file_layer_system;
    layer.read_at = read_at;
    file_layer = &layer;
    struct store *store = open_store();
    put_keys(store, 0, 2000);
    checkpoint(store);
    put_keys(store, 500, 300);
    checkpoint(store);
    return store;
}

static struct scrub_position position;

static int scrub_all(struct store *store)
{
    int code;
    position = (struct scrub_position){.has_begun = false};
    do {
        pages_read = 0;
        code = scrub_step(store_pager(store), true, &position);
        if (code >= 0) /* a damaged header may claim a longer run */
            ck_assert_uint_le(pages_read, SCRUB_STEP_PAGES + 10);
    } while (code == SCRUB_HAS_MORE);
    return code;
}

static void exchange_page(uint64_t number, uint8_t page[PAGE_BYTES])
{
    uint8_t old[PAGE_BYTES];
    int fd = open(TREE_FILE, O_RDWR);
    ck_assert_int_eq(pread(fd, old, PAGE_BYTES, (off_t)(number * PAGE_BYTES)), PAGE_BYTES);
    ck_assert_int_eq(pwrite(fd, page, PAGE_BYTES, (off_t)(number * PAGE_BYTES)), PAGE_BYTES);
    ck_assert_int_eq(close(fd), 0);
    memcpy(page, old, PAGE_BYTES);
}

START_TEST(test_scrub_reads_exactly_the_pages_in_use)
{
    struct store *store = open_filled();
    const struct freemap *map = pager_freemap(store_pager(store));
    ck_assert_uint_gt(freemap_used(map), SCRUB_STEP_PAGES + 100);
    ck_assert_uint_gt(map->unused_count, 0);
    ck_assert_uint_le(map->pages, PAGES_MAX);
    for (unsigned round = 0; round < 2; round++) {
        refuses_direct = round;
        memset(was_read, 0, sizeof(was_read));
        ck_assert_int_eq(scrub_all(store), 0);
        for (uint64_t at = 0; at < map->pages; at++)
            ck_assert_msg(was_read[at] != freemap_is_unused(map, at), "page %u", (unsigned)at);
    }
    store_close(store);
    leave_folder();
}
END_TEST

/* A flipped bit, zeros, another page, and an error of the disk take turns. */
START_TEST(test_scrub_finds_damage_in_every_page)
{
    struct store *store = open_filled();
    const struct freemap *map = pager_freemap(store_pager(store));
    size_t bytes;
    uint8_t *file = read_file(&bytes);
    refuses_direct = true; /* which is much faster */
    for (uint64_t at = 0; at < map->pages; at++) {
        uint8_t page[PAGE_BYTES] = {0};
        unsigned kind = (unsigned)(at + at / 4) % 4;
        if (kind != 1)
            memcpy(page, file + (kind == 2 ? !at : at) * PAGE_BYTES, PAGE_BYTES);
        page[at % 200] ^= kind == 0;
        bad_page = kind == 3 ? at : UINT64_MAX;
        exchange_page(at, page);
        bool is_used = !freemap_is_unused(map, at);
        ck_assert_msg(scrub_all(store) == (is_used ? -EBADMSG : 0), "page %u", (unsigned)at);
        ck_assert(!is_used || at - position.damaged_page < RUN_PAGES);
        exchange_page(at, page);
    }
    free(file);
    store_close(store);
    leave_folder();
}
END_TEST

/* The disk has kept the earlier, valid content of a page. */
START_TEST(test_scrub_finds_lost_writes)
{
    struct store *store = open_filled();
    const struct freemap *map = pager_freemap(store_pager(store));
    size_t bytes, old_bytes;
    unsigned lost = 0;
    uint8_t *old = read_file(&old_bytes);
    for (unsigned round = 0; round < 4; round++) {
        put_keys(store, 100 * round, 100);
        checkpoint(store);
    }
    uint8_t *file = read_file(&bytes);
    refuses_direct = true;
    for (uint64_t at = 0; at < map->pages && at < old_bytes / PAGE_BYTES; at++) {
        uint8_t *page = old + at * PAGE_BYTES;
        if (freemap_is_unused(map, at) || !memcmp(page, file + at * PAGE_BYTES, PAGE_BYTES))
            continue;
        lost += page_is_sealed(page, 1);
        exchange_page(at, page);
        ck_assert_int_eq(scrub_all(store), -EBADMSG);
        exchange_page(at, page);
    }
    ck_assert_uint_gt(lost, PAGE_METAS);
    uint64_t root = store_trees(store)[TREE_KEYS].root.number;
    uint8_t *page = file + root * PAGE_BYTES; /* even if only its transaction shows it */
    wire_store_u64(page + 16, page_transaction(page) - 1);
    page_seal(page, 1);
    exchange_page(root, page);
    ck_assert_int_eq(scrub_all(store), -EBADMSG);
    exchange_page(root, page);
    ck_assert_int_eq(unlink(TREE_FILE), 0); /* all further writes are lost */
    ck_assert_int_eq(scrub_all(store), -EBADMSG);
    int fd = open(TREE_FILE, O_WRONLY | O_CREAT, 0600);
    ck_assert_int_eq(write(fd, file, bytes), (ssize_t)bytes);
    ck_assert_int_eq(close(fd), 0);
    ck_assert_int_eq(scrub_all(store), -EBADMSG);
    free(old);
    free(file);
    store_close(store);
    leave_folder();
}
END_TEST

/* Between two steps, more pages are appended than a step reads, and the old ones are used again. */
START_TEST(test_scrub_ends_while_commits_go_on)
{
    struct store *store = open_filled();
    uint32_t steps = 0;
    int code;
    while ((code = scrub_step(store_pager(store), true, &position)) == SCRUB_HAS_MORE) {
        ck_assert_uint_lt(++steps, 20);
        for (uint32_t round = 0; round < 3; round++) {
            put_keys(store, 3000 * steps + 1000 * round, 1000);
            put_keys(store, 0, 300);
            while (store_compact_step(store, 64))
                continue;
            checkpoint(store);
        }
    }
    ck_assert_int_eq(code, 0);
    ck_assert_uint_gt(steps, 0);
    ck_assert_uint_eq(views_open(store_pager(store)), 0);
    store_close(store);
    leave_folder();
}
END_TEST

/* ---- over the bus ---- */

static struct harness harness;

static uint8_t call_step(uint64_t id)
{
    struct buffer body = {0};
    struct answer answer;
    struct scrub_report found;
    scrub_step_encode(&body, id);
    harness_request(&harness, PROTO_SCRUB_STEP, &body, &answer);
    struct wire_reader reader = answer_body(&answer, PROTO_SCRUB_STEPPED);
    ck_assert_int_eq(scrub_report_decode(&reader, &found), 0);
    answer_free(&answer);
    return found.state;
}

static uint8_t call_steps(uint64_t id)
{
    uint8_t state;
    while ((state = call_step(id)) == SCRUB_RUNNING)
        continue;
    return state;
}

START_TEST(test_scrub_reports_how_far_it_is)
{
    unsigned percent = 0;
    store_close(open_filled());
    harness_open(&harness);
    while (call_step(1) == SCRUB_RUNNING) {
        ck_assert_uint_gt(harness_status(&harness).scrub_percent, percent);
        percent = harness_status(&harness).scrub_percent;
    }
    ck_assert(percent >= 50 && percent < 100);
    ck_assert_uint_eq(harness_status(&harness).scrub_percent, 0);
    harness_close(&harness);
    leave_folder();
}
END_TEST

/* The meta pages come first, so their damage is found only if the scrub begins again. */
START_TEST(test_scrub_begins_again_with_another_id_or_store)
{
    uint8_t page[PAGE_BYTES] = {1};
    store_close(open_filled());
    harness_open(&harness);
    struct capture *capture = capture_new(&harness);
    harness_install(&harness, capture);
    for (uint64_t id = 1; id < 5; id += 2) {
        ck_assert_uint_eq(call_step(id), SCRUB_RUNNING);
        exchange_page(0, page);
        ck_assert_uint_eq(call_steps(id), SCRUB_CLEAN);
        exchange_page(0, page);
        ck_assert_uint_eq(call_step(id + 1), SCRUB_RUNNING);
        if (id == 1)
            harness_install(&harness, capture);
        exchange_page(0, page);
        ck_assert_uint_eq(call_step(id == 1 ? id + 1 : id + 2), SCRUB_DAMAGED);
        ck_assert_uint_eq(harness_status(&harness).health, PROTO_STATUS_DAMAGED);
        exchange_page(0, page);
        harness_install(&harness, capture);
    }
    capture_free(capture);
    harness_close(&harness);
    leave_folder();
}
END_TEST

static unsigned syncs_left;

static int sync_until_meta(int fd)
{
    return syncs_left-- ? file_layer_system.sync(fd) : -EIO;
}

/* A step may already wait in the worker, and run before the process exits. */
START_TEST(test_scrub_takes_no_failed_checkpoint_for_damage)
{
    struct store *store = open_filled();
    put_keys(store, 0, 1);
    ck_assert(store_checkpoint_begin(store));
    syncs_left = 1;
    layer.sync = sync_until_meta;
    ck_assert_int_eq(store_checkpoint_write(store), -EIO);
    ck_assert_int_eq(scrub_all(store), 0);
    store_close(store);
    leave_folder();
}
END_TEST

UNIT_MAIN("scrub", test_scrub_takes_no_failed_checkpoint_for_damage,
          test_scrub_reads_exactly_the_pages_in_use, test_scrub_finds_damage_in_every_page,
          test_scrub_finds_lost_writes, test_scrub_ends_while_commits_go_on,
          test_scrub_reports_how_far_it_is, test_scrub_begins_again_with_another_id_or_store)
