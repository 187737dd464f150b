#include "tests/unit/power.h"
#include "tests/unit/storaged/fixture.h"

#include "storaged/tree/pager_private.h"

#include <errno.h>
#include <sys/wait.h>
#include <xxhash.h>

#define DAMAGE_KEYS 300u
#define HUGE_PAGE_BYTES (2u << 20)

/* Small values, and one in an overflow run. */
static size_t damage_value(unsigned i)
{
    size_t bytes = i == 7 ? 9000 : 100;
    fill_value(value, bytes, i);
    return bytes;
}

static void damage_make(void)
{
    struct store *store = open_store();
    for (unsigned i = 0; i < DAMAGE_KEYS; i++) {
        size_t bytes = damage_value(i);
        (void)put(store, &i, sizeof(i), value, bytes);
        if (i == 200)
            checkpoint(store);
    }
    checkpoint(store);
    store_close(store);
}

/* Opens the file. Every key must have its value, or its value in the older commit, or be reported
 * as damaged. Returns the number of correct values. */
static unsigned damage_read(void)
{
    struct store *store = NULL;
    struct error error = {""};
    unsigned right = 0;
    if (store_open(&store, TREE_FILE, &error))
        return 0;
    bool older = store_applied_index(store) != DAMAGE_KEYS;
    for (unsigned i = 0; i < DAMAGE_KEYS; i++) {
        struct tree_record record;
        int code = store_get(store, (struct bytes){(uint8_t *)&i, sizeof(i)}, &record);
        ck_assert_msg(code == 0 || code == -EBADMSG || older, "key %u: %d", i, code);
        if (code)
            continue;
        size_t bytes = damage_value(i);
        ck_assert_uint_eq(record.value.length, bytes);
        ck_assert_mem_eq(record.value.bytes, value, bytes);
        right++;
    }
    store_close(store);
    return right;
}

/* Changes several bytes in every used page. */
START_TEST(test_pager_damaged_byte_is_never_returned_as_data)
{
    size_t length;
    unsigned damaged_some = 0;
    enter_folder();
    damage_make();
    uint8_t *bytes = read_file(&length);
    ck_assert_uint_eq(damage_read(), DAMAGE_KEYS);
    size_t used = wire_load_u64(bytes + 64) * PAGE_BYTES;
    int fd = open(TREE_FILE, O_WRONLY);
    for (size_t at = 0; at < used; at += 211) {
        uint8_t flipped = bytes[at] ^ 0x40;
        ck_assert_int_eq(pwrite(fd, &flipped, 1, (off_t)at), 1);
        damaged_some += damage_read() < DAMAGE_KEYS;
        ck_assert_int_eq(pwrite(fd, bytes + at, 1, (off_t)at), 1);
    }
    ck_assert_uint_gt(damaged_some, 30);
    close(fd);
    free(bytes);
    leave_folder();
}
END_TEST

static void tear_newest_meta(void)
{
    size_t length;
    uint8_t *bytes = read_file(&length);
    uint64_t first = wire_load_u64(bytes + 16), second = wire_load_u64(bytes + PAGE_BYTES + 16);
    size_t newest = first > second ? 0 : PAGE_BYTES;
    memset(bytes + newest + 512, 0xff, 512);
    bytes[newest + 100] ^= 1;
    write_file(bytes, length);
    free(bytes);
}

START_TEST(test_pager_torn_newest_meta_uses_the_previous_one)
{
    enter_folder();
    damage_make();
    tear_newest_meta();
    struct store *store = open_store();
    ck_assert_uint_eq(store_applied_index(store), 201);
    for (unsigned i = 0; i < 500; i++) /* the file can be written to again */
        (void)put(store, &i, sizeof(i), "x", 1);
    checkpoint(store);
    store_close(store);
    check_clean();
    leave_folder();
}
END_TEST

/* Writes a checkpoint with one more entry. Only the next `syncs` syncs succeed. */
static int write_with_syncs(struct store *store, unsigned syncs)
{
    power.syncs_left = syncs;
    (void)put(store, "key", 3, "x", 1);
    ck_assert(store_checkpoint_begin(store));
    int code = store_checkpoint_write(store);
    if (!code)
        store_checkpoint_end(store);
    return code;
}

static void check_entries_after_damage_make(unsigned entries)
{
    struct store *store = open_store();
    ck_assert_uint_eq(store_applied_index(store), DAMAGE_KEYS + entries);
    store_close(store);
    check_clean();
}

/* A process has ended because the last sync of a commit failed. The next one finds the meta page,
 * but only in the memory of the kernel, and must not call the commit durable. It writes the page
 * again before its own first commit, which has two more syncs. Then the power fails. */
START_TEST(test_pager_commit_whose_sync_failed_is_written_again)
{
    static const unsigned entries_left[] = {0, 1, 1, 2}; /* by the syncs of the second process */
    for (unsigned syncs = 0; syncs < 4; syncs++) {
        enter_folder();
        damage_make();
        struct store *store = open_store();
        power_begin(TREE_FILE, 0);
        ck_assert_int_eq(write_with_syncs(store, 2), -EIO);
        store_close(store);
        store = open_store();
        ck_assert_uint_eq(store_applied_index(store), DAMAGE_KEYS + 1);
        ck_assert_uint_le(store_durable_index(store), DAMAGE_KEYS);
        ck_assert_int_eq(write_with_syncs(store, syncs), syncs < 3 ? -EIO : 0);
        ck_assert_uint_le(store_durable_index(store), DAMAGE_KEYS + entries_left[syncs]);
        store_close(store);
        power_fail(TREE_FILE);
        check_entries_after_damage_make(entries_left[syncs]);
        if (syncs == 3) { /* the other meta page is the one that was written again */
            tear_newest_meta();
            check_entries_after_damage_make(1);
        }
        leave_folder();
    }
}
END_TEST

/* The newest meta page is intact, but the page it refers to is not. If that is the root, the commit
 * before is used; if it is the free map, the map is derived from the tree. */
static void damage_referenced_page(size_t pointer, uint64_t index_expected)
{
    size_t length;
    enter_folder();
    damage_make();
    uint8_t *bytes = read_file(&length);
    size_t newest =
        wire_load_u64(bytes + 16) > wire_load_u64(bytes + PAGE_BYTES + 16) ? 0 : PAGE_BYTES;
    size_t at = wire_load_u64(bytes + newest + pointer) * PAGE_BYTES + 100;
    bytes[at] ^= 1;
    write_file(bytes, length);
    struct store *store = open_store();
    ck_assert_uint_eq(store_applied_index(store), index_expected);
    ck_assert_str_eq(store_damage(store), "");
    for (unsigned round = 0; round < 3; round++) {
        for (unsigned k = 0; k < 300; k++)
            (void)put(store, &k, sizeof(k), "x", 1);
        checkpoint(store);
        check_clean(); /* no page is lost or used twice */
    }
    store_close(store);
    free(bytes);
    leave_folder();
}

START_TEST(test_pager_damaged_root_uses_the_previous_commit)
{
    damage_referenced_page(48, 201);
}
END_TEST

START_TEST(test_pager_damaged_free_map_is_derived_from_the_tree)
{
    damage_referenced_page(112, DAMAGE_KEYS);
}
END_TEST

START_TEST(test_pager_both_metas_damaged_or_newer_version_is_refused_untouched)
{
    size_t length, length_after;
    struct store *store = NULL;
    struct error error = {""};
    enter_folder();
    damage_make();
    uint8_t *bytes = read_file(&length);
    bytes[48] ^= 1;
    bytes[PAGE_BYTES + 48] ^= 1;
    write_file(bytes, length);
    ck_assert_int_eq(store_open(&store, TREE_FILE, &error), -EBADMSG);
    ck_assert_str_eq(error.text, TREE_FILE " is damaged: neither of its meta pages is valid");
    uint8_t *after = read_file(&length_after);
    ck_assert_uint_eq(length, length_after);
    ck_assert_mem_eq(bytes, after, length);
    free(after);
    bytes[48] ^= 1;
    wire_store_u32(bytes + 40, PAGE_FORMAT_VERSION + 1);
    page_seal(bytes, 1);
    write_file(bytes, length);
    ck_assert_int_eq(store_open(&store, TREE_FILE, &error), -EPROTO);
    ck_assert_str_eq(error.text,
                     TREE_FILE " has format version 6, but this program supports only 1 to 5");
    write_file((const uint8_t *)"short", 5);
    ck_assert_int_eq(store_open(&store, TREE_FILE, &error), -EBADMSG);
    ck_assert_str_eq(error.text, TREE_FILE " is damaged: its length of 5 bytes is not valid");
    free(bytes);
    leave_folder();
}
END_TEST

/* The format must not change: this small tree has exactly these bytes, except for the random store
 * id. */
START_TEST(test_pager_format_golden)
{
    size_t length;
    enter_folder();
    (void)unsetenv("CONURE_PLAIN_RUNS");
    struct store *store = open_store_without_history();
    (void)put(store, "a", 1, "one", 3);
    (void)put(store, "b", 1, "two", 3);
    checkpoint(store);
    struct store_status status;
    store_fill_status(store, &status);
    store_close(store);
    uint8_t *bytes = read_file(&length);
    memset(bytes + 128, 0, 16);
    ck_assert_uint_eq(wire_load_u64(bytes + 16),
                      2); /* transaction 2 on page 0, with its root on page 3 */
    ck_assert_uint_eq(wire_load_u64(bytes + 48), 3);
    const uint8_t *leaf = bytes + 3 * PAGE_BYTES;
    uint32_t leaf_checksum = crc32c(0, leaf, PAGE_BYTES),
             meta_checksum = crc32c(0, bytes + 8, PAGE_BYTES - 8);
    ck_assert_mem_eq(leaf + PAGE_BYTES - 16, "\1\0\3\0\1\0\0\0\0\0\0\0aone", 16);
    ck_assert_msg(leaf_checksum == 0xc966b163u, "leaf 0x%08x", leaf_checksum);
    ck_assert_msg(meta_checksum == 0xf5ef53dcu, "meta 0x%08x", meta_checksum);
    free(bytes);
    leave_folder();
}
END_TEST

/* ---- plain runs ---- */

#define SIZES 6u
static const uint32_t sizes[SIZES] = {2100, 4064, 4065, 4096, 4097, 20000};

static void put_sizes(struct store *store, char name)
{
    for (unsigned i = 0; i < SIZES; i++) {
        char key[2] = {name, (char)('0' + i)};
        fill_value(value, sizes[i], i);
        (void)put(store, key, 2, value, sizes[i]);
    }
}

static void check_sizes(struct store *store, char name)
{
    for (unsigned i = 0; i < SIZES; i++) {
        uint8_t key[2] = {(uint8_t)name, (uint8_t)('0' + i)};
        struct tree_record record;
        fill_value(value, sizes[i], i);
        ck_assert_int_eq(store_get(store, (struct bytes){key, 2}, &record), 0);
        ck_assert_uint_eq(record.value.length, sizes[i]);
        ck_assert_mem_eq(record.value.bytes, value, sizes[i]);
    }
}

static uint32_t format_version(void)
{
    size_t length;
    uint8_t *bytes = read_file(&length);
    size_t newest =
        wire_load_u64(bytes + 16) > wire_load_u64(bytes + PAGE_BYTES + 16) ? 0 : PAGE_BYTES;
    uint32_t version = wire_load_u32(bytes + newest + 40);
    free(bytes);
    return version;
}

/* How many more pages the file uses after the values were stored. */
static uint64_t pages_of_sizes(struct store *store, char name)
{
    uint64_t before = freemap_used(pager_freemap(store_pager(store)));
    put_sizes(store, name);
    return freemap_used(pager_freemap(store_pager(store))) - before;
}

/* The frames have held a longer value before, which was never committed. */
START_TEST(test_pager_plain_runs_end_with_zeros)
{
    size_t length;
    enter_folder();
    struct store *store = open_store_without_history();
    require_version(store, 6);
    for (unsigned i = 0; i < SIZES; i++) {
        size_t bytes = (size_t)page_plain_run_of_bytes(sizes[i]) * PAGE_BYTES;
        (void)put(store, "secret", 6, memset(value, '#', bytes), bytes);
        (void)put(store, "secret", 6, "", 0);
        (void)put(store, &i, sizeof(i), memset(value, 'v', sizes[i]), sizes[i]);
    }
    checkpoint(store);
    uint8_t *file = read_file(&length);
    ck_assert(memmem(file, length, value, sizes[SIZES - 1]));
    ck_assert(!memmem(file, length, "########", 8));
    free(file);
    store_close(store);
    leave_folder();
}
END_TEST

START_TEST(test_pager_verifies_no_value_beyond_a_batch)
{
    struct memtable_load loads[8];
    enter_folder();
    struct store *store = open_store_without_history();
    for (unsigned i = 0; i < 8; i++) {
        loads[i].key = (struct bytes){(const uint8_t *)&"abcdefgh"[i], 1};
        (void)put(store, loads[i].key.bytes, 1, value, 20000);
    }
    checkpoint(store);
    pager_release_verified(store_pager(store), 0);
    store_get_many(store, loads, 8, 30000);
    for (unsigned i = 0; i < 8; i++)
        ck_assert_int_eq(loads[i].code, i < 2 ? 0 : -EAGAIN);
    ck_assert_uint_eq(pager_verified_pages(store_pager(store)), 1 + 2 * 5);
    store_close(store);
    leave_folder();
}
END_TEST

/* A file must be readable on a processor with other instructions. */
START_TEST(test_pager_value_hash_is_xxh3_on_every_processor)
{
    fill_value(value, 20000, 1);
    for (size_t length = 0; length < 19000; length += 7) {
        struct bytes bytes = {value + length % 64, length};
        ck_assert(record_value_hash(bytes) == XXH3_64bits(bytes.bytes, length));
    }
}
END_TEST

/* The release before can read the file until all members need this one. From then on, large values
 * have no header. What was stored before remains as it is, and the state hash does not tell them
 * apart. */
START_TEST(test_pager_plain_runs_begin_when_all_members_need_this_release)
{
    uint8_t hashes[2][16];
    (void)unsetenv("CONURE_PLAIN_RUNS");
    for (unsigned is_plain = 0; is_plain < 2; is_plain++) {
        enter_folder();
        struct store *store = open_store_without_history();
        put_sizes(store, 'a');
        require_version(store, is_plain ? 6 : 5);
        ck_assert_uint_eq(pages_of_sizes(store, 'b'),
                          is_plain ? 1 + 1 + 1 + 1 + 2 + 5 : 1 + 1 + 2 + 2 + 2 + 5);
        checkpoint(store);
        ck_assert_uint_eq(format_version(), 1 + is_plain);
        check_clean();
        check_sizes(store, 'a');
        check_sizes(store, 'b');
        store_close(store);
        store = open_store_without_history();
        check_sizes(store, 'a');
        check_sizes(store, 'b');
        put_sizes(store, 'c');
        ck_assert(pager_has_plain_runs(store_pager(store)) == is_plain);
        checkpoint(store);
        check_clean();
        check_sizes(store, 'c');
        struct store_status status;
        store_fill_status(store, &status);
        memcpy(hashes[is_plain], status.state_hash, 16);
        store_close(store);
        leave_folder();
    }
    ck_assert_mem_eq(hashes[0], hashes[1], 16);
}
END_TEST

START_TEST(test_pager_directory_or_fifo_in_the_way_is_refused)
{
    struct store *store = NULL;
    struct error error = {""};
    enter_folder();
    ck_assert_int_eq(mkdir(TREE_FILE, 0700), 0);
    ck_assert_int_eq(store_open(&store, TREE_FILE, &error), -EBADMSG);
    ck_assert_str_eq(error.text, TREE_FILE " is a directory, not a file");
    ck_assert_int_eq(rmdir(TREE_FILE), 0);
    ck_assert_int_eq(mkfifo(TREE_FILE, 0600), 0);
    ck_assert_int_eq(store_open(&store, TREE_FILE, &error), -EBADMSG);
    ck_assert_str_eq(error.text, TREE_FILE " is a device, pipe or socket, not a file");
    leave_folder();
}
END_TEST

static int lost_pipe[2];

static void on_lost(const char *line)
{
    ssize_t written = write(lost_pipe[1], line, strlen(line));
    _exit(written < 0 ? 1 : 42);
}

/* Another program truncates the file of an open store. The process ends at the first page that
 * cannot be read and reports its number. */
START_TEST(test_pager_truncated_file_of_an_open_store_is_reported)
{
    char line[256] = "";
    int status;
    enter_folder();
    damage_make();
    ck_assert_int_eq(pipe(lost_pipe), 0);
    pid_t child = fork();
    if (child == 0) {
        pager_guard_maps(on_lost);
        struct store *store = open_store();
        struct tree_record record;
        if (truncate(TREE_FILE, 2 * PAGE_BYTES))
            _exit(1);
        for (unsigned i = 0; i < DAMAGE_KEYS; i++)
            (void)store_get(store, (struct bytes){(uint8_t *)&i, sizeof(i)}, &record);
        _exit(2);
    }
    ck_assert_int_eq(waitpid(child, &status, 0), child);
    ck_assert_msg(WIFEXITED(status) && WEXITSTATUS(status) == 42, "status 0x%x", status);
    ck_assert_int_gt(read(lost_pipe[0], line, sizeof(line) - 1), 0);
    ck_assert_msg(!strncmp(line, "page ", 5), "%s", line);
    ck_assert_msg(strstr(line, " of " TREE_FILE ": it cannot be read: the file was truncated") !=
                      NULL,
                  "%s", line);
    leave_folder();
}
END_TEST

static void check_large_file(unsigned keys, size_t value_bytes, bool has_huge_pages)
{
    enter_folder();
    struct store *store = open_store_without_history();
    for (unsigned i = 0; i < keys; i++) {
        ck_assert_int_eq(store_reserve(store, value_bytes, 1), 0);
        fill_value(value, value_bytes, i);
        (void)put(store, &i, sizeof(i), value, value_bytes);
        if (i % (keys / 4) == keys / 4 - 1)
            checkpoint(store);
    }
    store_close(store);
    struct stat status;
    ck_assert_int_eq(stat(TREE_FILE, &status), 0);
    ck_assert_uint_gt((size_t)status.st_size, keys * value_bytes);
    ck_assert_int_eq(status.st_size % HUGE_PAGE_BYTES, 0);
    store = open_store();
    ck_assert(store_pager(store)->has_huge_pages == has_huge_pages);
    for (unsigned i = 0; i < keys; i++) {
        struct tree_record record;
        ck_assert_int_eq(store_get(store, (struct bytes){(uint8_t *)&i, sizeof(i)}, &record), 0);
        fill_value(value, value_bytes, i);
        ck_assert_mem_eq(record.value.bytes, value, value_bytes);
    }
    store_close(store);
    leave_folder();
}

/* Linux can map it with huge pages only if they are complete. */
START_TEST(test_pager_large_file_consists_of_huge_pages)
{
    check_large_file(20000, 1900, true);
}
END_TEST

START_TEST(test_pager_large_values_need_no_huge_pages)
{
    check_large_file(1000, 40000, false);
}
END_TEST

UNIT_MAIN("pager", test_pager_damaged_byte_is_never_returned_as_data,
          test_pager_torn_newest_meta_uses_the_previous_one,
          test_pager_commit_whose_sync_failed_is_written_again,
          test_pager_damaged_root_uses_the_previous_commit,
          test_pager_damaged_free_map_is_derived_from_the_tree,
          test_pager_both_metas_damaged_or_newer_version_is_refused_untouched,
          test_pager_format_golden, test_pager_plain_runs_begin_when_all_members_need_this_release,
          test_pager_plain_runs_end_with_zeros, test_pager_verifies_no_value_beyond_a_batch,
          test_pager_value_hash_is_xxh3_on_every_processor,
          test_pager_directory_or_fifo_in_the_way_is_refused,
          test_pager_truncated_file_of_an_open_store_is_reported,
          test_pager_large_file_consists_of_huge_pages, test_pager_large_values_need_no_huge_pages)
