/* Lists with folders and searches, compared with what a loop over all keys finds. */
#include "tests/unit/storaged/caller.h"

#include "proto/reads/scan.h"

/* The keys are all texts of up to 7 of these bytes, in order. */
#define KEY_BYTES_MAX 7u
#define KEYS_MAX 3279u
static const uint8_t alphabet[] = {'/', 'a', 0xff};

static struct caller caller;
static struct bytes keys[KEYS_MAX];
static uint8_t key_bytes[KEYS_MAX][KEY_BYTES_MAX];

/* The revisions of all keys at one moment; 0: the key does not exist. */
struct moment {
    uint64_t revision;
    uint64_t keys[KEYS_MAX];
};
static struct moment moments[4];

struct wanted {
    const struct moment *moment;
    bool is_current;
    uint8_t flags;
    uint64_t keys_max;
    struct bytes start, end, after, delimiter;
    const char *search;
    size_t delimiter_from;
};

static unsigned add_keys(const uint8_t *begin, size_t length, unsigned count)
{
    for (unsigned i = 0; i < sizeof(alphabet) && length < KEY_BYTES_MAX; i++) {
        if (length)
            memcpy(key_bytes[count], begin, length);
        key_bytes[count][length] = alphabet[i];
        keys[count] = (struct bytes){key_bytes[count], length + 1};
        count = add_keys(key_bytes[count], length + 1, count + 1);
    }
    return count;
}

/* Each key always has the same value. Some are too large for a page of the tree. */
static size_t fill_value_of(unsigned i)
{
    static const uint8_t needle[] = {'N', 'e', 'e', 'd', 'l', 'e'};
    size_t length = i % 50 == 0 ? 5000 : i % 20;
    memset(value, '.', length);
    if (i % 10 == 0 && length > sizeof(needle))
        memcpy(value + length - sizeof(needle), needle, sizeof(needle));
    return length;
}

/* ---- what is expected ---- */

static bool contains(const uint8_t *bytes, size_t length, const char *text)
{
    size_t text_bytes = strlen(text);
    for (size_t at = 0; at + text_bytes <= length; at++)
        if (!strncasecmp((const char *)bytes + at, text, text_bytes))
            return true;
    return false;
}

static bool is_found(const struct wanted *wanted, unsigned i)
{
    return !wanted->search || contains(keys[i].bytes, keys[i].length, wanted->search) ||
           contains(value, fill_value_of(i), wanted->search);
}

static size_t folder_of(const struct wanted *wanted, struct bytes key)
{
    for (size_t at = wanted->delimiter_from; at + wanted->delimiter.length <= key.length; at++)
        if (wanted->delimiter.length &&
            !memcmp(key.bytes + at, wanted->delimiter.bytes, wanted->delimiter.length))
            return at + wanted->delimiter.length;
    return 0;
}

static bool begins_with(struct bytes key, struct bytes with)
{
    return key.length >= with.length && !memcmp(key.bytes, with.bytes, with.length);
}

static bool is_wanted(const struct wanted *wanted, unsigned i)
{
    struct bytes key = keys[i], after = wanted->after;
    if (!wanted->moment->keys[i] || node_compare(key, wanted->start) < 0 ||
        (wanted->end.length && node_compare(key, wanted->end) >= 0) || !is_found(wanted, i))
        return false;
    if (!after.length)
        return true;
    if (wanted->flags & SCAN_REVERSE)
        return node_compare(key, after) < 0;
    bool was_folder = folder_of(wanted, after) == after.length;
    return node_compare(key, after) > 0 && !(was_folder && begins_with(key, after));
}

struct line {
    struct bytes key;
    uint64_t revision; /* 0: a folder */
};
static struct line lines[KEYS_MAX];

static unsigned find_lines(const struct wanted *wanted)
{
    unsigned count = 0;
    for (unsigned k = 0; k < KEYS_MAX; k++) {
        unsigned i = wanted->flags & SCAN_REVERSE ? KEYS_MAX - 1 - k : k;
        if (!is_wanted(wanted, i))
            continue;
        size_t folder_bytes = folder_of(wanted, keys[i]);
        struct line *last = count ? &lines[count - 1] : NULL;
        if (folder_bytes && last && !last->revision && last->key.length == folder_bytes &&
            begins_with(keys[i], last->key))
            continue;
        lines[count++] =
            (struct line){{keys[i].bytes, folder_bytes ? folder_bytes : keys[i].length},
                          folder_bytes ? 0 : wanted->moment->keys[i]};
    }
    return count;
}

/* ---- what storaged answers ---- */

static struct message_list list;

static struct scan_chunk_head call(uint16_t type, struct buffer *body)
{
    struct scan_chunk_head head;
    struct wire_reader reply = caller_call(&caller, type, body, PROTO_SCAN_CHUNK);
    ck_assert_int_eq(scan_chunk_decode(&reply, &head, &list), 0);
    buffer_free(body);
    ck_assert_uint_eq(head.status, PROTO_STATUS_OK);
    return head;
}

static struct scan_chunk_head open_list(const struct wanted *wanted)
{
    struct buffer body = {0};
    struct scan_open open = {.flags = wanted->flags,
                             .keys_max = wanted->keys_max,
                             .at = wanted->is_current ? 0 : wanted->moment->revision,
                             .start = wanted->start.bytes,
                             .start_bytes = wanted->start.length,
                             .end = wanted->end.bytes,
                             .end_bytes = wanted->end.length,
                             .after = wanted->after.bytes,
                             .after_bytes = wanted->after.length,
                             .delimiter = wanted->delimiter.bytes,
                             .delimiter_bytes = wanted->delimiter.length,
                             .delimiter_from = (uint16_t)wanted->delimiter_from,
                             .search = (const uint8_t *)wanted->search,
                             .search_bytes = wanted->search ? strlen(wanted->search) : 0};
    scan_open_encode(&body, &open);
    return call(PROTO_SCAN_OPEN, &body);
}

static struct scan_chunk_head next_chunk(uint64_t scan, uint32_t chunk)
{
    struct buffer body = {0};
    scan_next_encode(&body, &(struct scan_next){.scan = scan, .chunk = chunk});
    return call(PROTO_SCAN_NEXT, &body);
}

static void check_line(const struct line *line, const struct scan_record *record)
{
    ck_assert_uint_eq(record->key_bytes, line->key.length);
    ck_assert_mem_eq(record->key, line->key.bytes, line->key.length);
    ck_assert_uint_eq(record->revision, line->revision);
}

/* Returns the number of lines in the answer. */
static uint64_t check_list(const struct wanted *wanted)
{
    unsigned all = find_lines(wanted), count = 0;
    uint64_t expected = wanted->keys_max && wanted->keys_max < all ? wanted->keys_max : all;
    struct scan_chunk_head head = open_list(wanted);
    struct scan_record record;
    for (uint32_t chunk = 1;; chunk++) {
        if (wanted->flags & SCAN_COUNT_ONLY && expected)
            count = (unsigned)expected - 1; /* only the last line, if others follow */
        for (; scan_chunk_next(&list, &record); count++) {
            ck_assert_uint_lt(count, expected);
            check_line(&lines[count], &record);
        }
        if (!head.scan)
            break;
        head = next_chunk(head.scan, chunk);
    }
    if (!(wanted->flags & SCAN_COUNT_ONLY))
        ck_assert_uint_eq(count, expected);
    ck_assert_uint_eq(head.keys, expected);
    ck_assert_int_eq(head.more, expected < all);
    return expected;
}

/* ---- the keys ---- */

static void change(unsigned i, struct moment *moment)
{
    if (random_next() % 3) {
        moment->keys[i] = store_applied_index(caller_store(&caller)) + 1;
        (void)put(caller_store(&caller), keys[i].bytes, keys[i].length, value, fill_value_of(i));
    } else {
        moment->keys[i] = 0;
        (void)del(caller_store(&caller), keys[i].bytes, keys[i].length);
    }
}

/* Later moments have other keys, and most keys were changed since the first one. */
static void fill(void)
{
    struct moment *moment = moments;
    ck_assert_uint_eq(add_keys(NULL, 0, 0), KEYS_MAX);
    for (unsigned m = 0; m < 4; m++) {
        moment = &moments[m];
        if (m)
            *moment = moments[m - 1];
        for (unsigned i = 0; i < KEYS_MAX; i++)
            if (random_next() % 4)
                change((unsigned)(random_next() % KEYS_MAX), moment);
        moment->revision = store_applied_index(caller_store(&caller));
        checkpoint(caller_store(&caller));
    }
}

/* ---- tests ---- */

static struct bytes random_key(void)
{
    return random_next() % 4 ? keys[random_next() % KEYS_MAX] : (struct bytes){NULL, 0};
}

/* As httpd does for prefix=. */
static void set_prefix(struct wanted *wanted, uint8_t end[KEY_BYTES_MAX])
{
    wanted->start.length = wanted->start.length > 3 ? 3 : wanted->start.length;
    wanted->delimiter_from = wanted->end.length = wanted->start.length;
    while (wanted->end.length && wanted->start.bytes[wanted->end.length - 1] == 0xff)
        wanted->end.length--;
    wanted->end.bytes = end;
    if (wanted->end.length)
        memcpy(end, wanted->start.bytes, wanted->end.length);
    if (wanted->end.length)
        end[wanted->end.length - 1]++;
}

START_TEST(test_folders_are_those_of_a_loop_over_all_keys)
{
    static const char *const delimiters[] = {"/",  "/",        "\xff", "a/",
                                             "//", "\xff\xff", "b",    "/a/a/a/a"};
    static const char *const searches[] = {NULL,  NULL, NULL,    "nEEDLE",
                                           "A/a", ".",  "\xff/", "not there"};
    random_state = 21;
    caller_open(&caller);
    caller_shrink_overlays(&caller);
    fill();
    for (unsigned i = 0; i < 400; i++) {
        const char *delimiter = delimiters[random_next() % 8];
        const char *search = searches[random_next() % 8];
        uint8_t end[KEY_BYTES_MAX];
        unsigned moment = (unsigned)(random_next() % 4);
        struct wanted wanted = {.moment = &moments[moment],
                                .is_current = moment == 3 && random_next() % 4,
                                .flags = (uint8_t)(random_next() % SCAN_SHORT),
                                .keys_max = random_next() % 2 ? random_next() % 20 : 0,
                                .start = random_key(),
                                .end = random_key(),
                                .delimiter = {(const uint8_t *)delimiter, strlen(delimiter)},
                                .search = search};
        if (search && random_next() % 2)
            wanted.delimiter.length = 0;
        if (random_next() % 2)
            set_prefix(&wanted, end);
        if (random_next() % 2)
            wanted.after = random_key();
        check_list(&wanted);
    }
    caller_close(&caller);
}
END_TEST

/* A client that continues with the last line of the page before gets each line once. */
START_TEST(test_folders_pages_end_between_two_lines)
{
    static const uint8_t flags[] = {0, SCAN_REVERSE, SCAN_KEYS_ONLY, SCAN_COUNT_ONLY};
    random_state = 22;
    caller_open(&caller);
    fill();
    for (unsigned i = 0; i < 32; i++) {
        struct wanted wanted = {.moment = &moments[i / 8],
                                .flags = flags[i % 4],
                                .start = random_key(),
                                .delimiter = {alphabet + random_next() % 3, 1},
                                .delimiter_from = random_next() % 3};
        unsigned all = find_lines(&wanted), count = 0;
        struct line last = {{NULL, 0}, 0};
        for (wanted.keys_max = all / 8 + 1; count < all; wanted.after = last.key) {
            unsigned page = (unsigned)check_list(&wanted);
            ck_assert_uint_gt(page, 0);
            last = lines[page - 1];
            count += page;
        }
        ck_assert_uint_eq(count, all);
    }
    caller_close(&caller);
}
END_TEST

static void put_folder(unsigned number, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        char key[32];
        int length = snprintf(key, sizeof(key), "%05u/%08u", number, i);
        (void)put(caller_store(&caller), key, (size_t)length, "value", 5);
    }
}

/* The shortest time of several attempts to list one folder. */
static uint64_t list_us(const char *start)
{
    uint64_t shortest_us = UINT64_MAX;
    struct scan_open open = {.start = (const uint8_t *)start,
                             .start_bytes = strlen(start),
                             .keys_max = 1,
                             .delimiter = (const uint8_t *)"/",
                             .delimiter_bytes = 1};
    for (unsigned i = 0; i < 50; i++) {
        struct buffer body = {0};
        scan_open_encode(&body, &open);
        uint64_t began_us = clock_monotonic_us();
        ck_assert_uint_eq(call(PROTO_SCAN_OPEN, &body).keys, 1);
        uint64_t took_us = clock_monotonic_us() - began_us;
        shortest_us = took_us < shortest_us ? took_us : shortest_us;
    }
    return shortest_us;
}

START_TEST(test_folders_are_skipped_however_large_they_are)
{
    caller_open(&caller);
    put_folder(1, 10);
    put_folder(2, 200000);
    checkpoint(caller_store(&caller));
    uint64_t small_us = list_us("00001"), large_us = list_us("00002");
    TIMING_BOUND(large_us, <, 2 * small_us + 500);
    caller_close(&caller);
}
END_TEST

/* Writes between two chunks are not visible. */
START_TEST(test_folders_of_several_chunks_show_one_moment)
{
    enum { FOLDERS = 1000 };
    struct buffer body = {0};
    struct scan_record record;
    struct scan_open open = {.delimiter = (const uint8_t *)"/", .delimiter_bytes = 1};
    uint32_t chunk = 1, lines_count = 0;
    caller_open(&caller);
    for (unsigned i = 0; i < FOLDERS; i++)
        put_folder(i * 2, 3);
    scan_open_encode(&body, &open);
    struct scan_chunk_head head = call(PROTO_SCAN_OPEN, &body);
    for (;; head = next_chunk(head.scan, chunk++)) {
        for (; scan_chunk_next(&list, &record); lines_count++)
            ck_assert_uint_eq(record.revision, 0);
        if (!head.scan)
            break;
        put_folder(2 * FOLDERS - chunk * 2 + 1, 3);
    }
    ck_assert_uint_gt(chunk, 2);
    ck_assert_uint_eq(lines_count, FOLDERS);
    ck_assert_uint_eq(head.keys, FOLDERS);
    caller_close(&caller);
}
END_TEST

UNIT_MAIN("folders", test_folders_are_those_of_a_loop_over_all_keys,
          test_folders_pages_end_between_two_lines, test_folders_are_skipped_however_large_they_are,
          test_folders_of_several_chunks_show_one_moment)
