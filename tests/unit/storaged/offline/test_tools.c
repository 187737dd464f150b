#include "tests/unit/storaged/fixture.h"

#include "storaged/offline/ndjson.h"
#include "storaged/offline/restore.h"
#include "storaged/offline/tools.h"

#include <errno.h>
#include <unistd.h>

#define OTHER_FILE "other.db"

static char *dump_text(const char *path)
{
    char *text = NULL;
    size_t bytes;
    struct error error = {""};
    FILE *out = open_memstream(&text, &bytes);
    ck_assert_msg(tools_dump(path, out, &error) == 0, "%s", error.text);
    fclose(out);
    return text;
}

static int load_text(const char *path, const char *text, struct error *error)
{
    FILE *in = fmemopen((void *)(uintptr_t)text, strlen(text), "r");
    int code = restore_dump(path, in, error);
    fclose(in);
    return code;
}

START_TEST(test_tools_dump_looks_like_a_scan)
{
    enter_folder();
    struct store *store = open_store();
    (void)put(store, "a", 1, "one", 3);
    (void)put(store, "b\"\n", 3, "\xff\x00z", 3);
    (void)put(store, "c\0d", 3, "", 0);
    (void)put(store, "\xfe", 1, "\xc3\xa9", 2);
    checkpoint(store);
    store_close(store);
    char *text = dump_text(TREE_FILE);
    ck_assert_str_eq(text, "{\"key\":\"a\",\"value\":\"one\",\"revision\":1}\n"
                           "{\"key\":\"b\\\"\\n\",\"value_base64\":\"/wB6\",\"revision\":2}\n"
                           "{\"key\":\"c\\u0000d\",\"value\":\"\",\"revision\":3}\n"
                           "{\"key_base64\":\"/g==\",\"value\":\"\xc3\xa9\",\"revision\":4}\n"
                           "{\"count\":4,\"more\":false,\"revision\":4}\n");
    free(text);
    leave_folder();
}
END_TEST

/* Random keys with long common prefixes, and values of all sizes. The loaded file has full pages,
 * is intact, has the same state hash, and can be written to. */
START_TEST(test_tools_load_restores_the_same_store)
{
    struct error error = {""};
    struct store_status before, after;
    enter_folder();
    random_state = 99;
    struct store *store = open_store();
    for (unsigned i = 0; i < 6000; i++) {
        uint8_t key[LIMIT_KEY_BYTES_CAP];
        size_t key_bytes = i % 50 == 0 ? 900 + random_next() % 124 : 3 + random_next() % 30;
        memset(key, (int)(random_next() % 3), key_bytes);
        key[key_bytes - 1] = (uint8_t)random_next();
        key[key_bytes - 2] = (uint8_t)random_next();
        size_t value_bytes = i % 40 == 0 ? random_next() % 40000 : random_next() % 300;
        fill_value(value, value_bytes, (uint32_t)random_next());
        (void)put(store, key, key_bytes, value, value_bytes);
    }
    checkpoint(store);
    store_fill_status(store, &before);
    store_close(store);
    char *text = dump_text(TREE_FILE);
    ck_assert_msg(load_text(OTHER_FILE, text, &error) == 0, "%s", error.text);
    ck_assert_int_eq(access(OTHER_FILE ".new", F_OK), -1);
    char *again = dump_text(OTHER_FILE);
    ck_assert_str_eq(text, again);
    ck_assert_msg(tools_check(OTHER_FILE, report, NULL, NULL, &error) == 0, "%s", error.text);
    ck_assert_int_eq(store_open(&store, OTHER_FILE, &error), 0);
    store_fill_status(store, &after);
    ck_assert_mem_eq(before.state_hash, after.state_hash, 16);
    ck_assert_uint_eq(before.applied_index, after.applied_index);
    ck_assert_uint_lt(after.file_bytes, before.file_bytes);
    for (unsigned i = 0; i < 500; i++)
        (void)put(store, &i, sizeof(i), "more", 4);
    checkpoint(store);
    store_close(store);
    ck_assert_msg(tools_check(OTHER_FILE, report, NULL, NULL, &error) == 0, "%s", error.text);
    free(text);
    free(again);
    leave_folder();
}
END_TEST

/* Creates 3,000 keys, of which every other one expires after 1.5 s. */
static void create_keys_with_ttl(void)
{
    struct store *store = open_store();
    for (unsigned i = 0; i < 3000; i++) {
        char key[16];
        snprintf(key, sizeof(key), "%04u", i);
        (void)apply(store, &(struct command){.operation = COMMAND_PUT,
                                             .key = (const uint8_t *)key,
                                             .key_bytes = 4,
                                             .lease.ttl_ms = i % 2 ? 0 : 1500});
    }
    checkpoint(store);
    store_close(store);
}

static unsigned count_in(const char *text, const char *part)
{
    unsigned count = 0;
    for (; (text = strstr(text, part)); text++)
        count++;
    return count;
}

START_TEST(test_tools_dump_has_leases_whose_keys_load_leaves_out)
{
    struct error error = {""};
    enter_folder();
    create_keys_with_ttl();
    char *text = dump_text(TREE_FILE);
    ck_assert_uint_eq(count_in(text, ",\"lease\":"), 1500);
    ck_assert_uint_eq(count_in(text, ",\"ttl\":2}\n"), 1500);
    ck_assert_msg(load_text(OTHER_FILE, text, &error) == 0, "%s", error.text);
    char *again = dump_text(OTHER_FILE);
    ck_assert_uint_eq(count_in(again, "{\"key\":"), 1500);
    ck_assert_ptr_null(strstr(again, "\"0000\""));
    free(text);
    free(again);
    leave_folder();
}
END_TEST

START_TEST(test_tools_dump_saves_all_keys_if_leases_are_damaged)
{
    size_t bytes;
    unsigned noticed = 0;
    enter_folder();
    create_keys_with_ttl();
    free(read_file(&bytes));
    for (uint64_t page = 2; page < bytes / PAGE_BYTES; page++) {
        char *text = nullptr;
        size_t length;
        struct error error = {""};
        FILE *out = open_memstream(&text, &length);
        flip_bit(nullptr, page);
        int code = tools_dump(TREE_FILE, out, &error);
        flip_bit(nullptr, page);
        fclose(out);
        bool lacks_leases = strstr(error.text, "all keys were written");
        /* With a damaged root, the file opens as of its previous checkpoint, which is empty. */
        ck_assert(code || count_in(text, "\"ttl\":") * 2 == count_in(text, "{\"key\":"));
        ck_assert(!lacks_leases || count_in(text, "{\"key\":") == 3000);
        noticed += lacks_leases;
        free(text);
    }
    ck_assert_uint_gt(noticed, 10);
    leave_folder();
}
END_TEST

START_TEST(test_tools_load_without_lines_is_an_empty_store)
{
    struct error error = {""};
    enter_folder();
    ck_assert_int_eq(load_text(TREE_FILE, "{\"count\":0,\"more\":false,\"revision\":7}\n", &error),
                     0);
    check_clean();
    struct store *store = open_store();
    ck_assert_uint_eq(store_applied_index(store), 7);
    store_close(store);
    leave_folder();
}
END_TEST

#define GOOD "{\"key\":\"b\",\"value\":\"\",\"revision\":1}\n"
#define END "{\"count\":1,\"revision\":1}\n"

START_TEST(test_tools_load_refuses_invalid_lines_and_leaves_no_file)
{
    static const struct {
        const char *text, *error;
    } cases[] = {
        {GOOD "x\n", "line 2: not a JSON object with strings and numbers"},
        {GOOD GOOD, "line 2: the key is not greater than the previous key"},
        {GOOD, "the last line, with \"count\", is missing: the input ends after line 1"},
        {GOOD END GOOD, "line 3: there must be nothing after the line with \"count\""},
        {END, "there are 0 records, but the last line says 1"},
        {"{\"key\":\"\",\"value\":\"\",\"revision\":1}\n", "line 1: the key is empty"},
        {"{\"value\":\"\",\"revision\":1}\n", "line 1: the key is missing"},
        {"{\"key\":\"a\",\"revision\":1}\n", "line 1: the value is missing"},
        {"{\"key\":\"a\",\"value\":\"\"}\n", "line 1: the revision is missing"},
        {"{\"key\":\"a\",\"key\":\"a\",\"value\":\"\",\"revision\":1}\n",
         "line 1: not a JSON object with strings and numbers"},
        {"{\"key_base64\":\"YQ\",\"value\":\"\",\"revision\":1}\n",
         "line 1: not a JSON object with strings and numbers"},
        {"{\"key\":\"\\ud800\",\"value\":\"\",\"revision\":1}\n",
         "line 1: not a JSON object with strings and numbers"},
        {"{\"key\":\"a\",\"value\":\"\",\"revision\":99999999999999999999}\n",
         "line 1: not a JSON object with strings and numbers"},
    };
    enter_folder();
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct error error = {""};
        ck_assert_int_eq(load_text(TREE_FILE, cases[i].text, &error), TOOLS_FAILED);
        ck_assert_str_eq(error.text, cases[i].error);
        ck_assert_int_eq(access(TREE_FILE, F_OK), -1);
        ck_assert_int_eq(access(TREE_FILE ".new", F_OK), -1);
    }
    struct error error = {""};
    ck_assert_int_eq(load_text(TREE_FILE, GOOD END, &error), 0);
    ck_assert_int_eq(load_text(TREE_FILE, GOOD END, &error), -EEXIST);
    leave_folder();
}
END_TEST

/* As editors and other systems save the file. */
START_TEST(test_tools_load_accepts_any_line_ends_and_a_byte_order_mark)
{
    static const char *const texts[] = {
        "\xef\xbb\xbf" GOOD END,
        "\xef\xbb\xbf" GOOD "\r\n" END "\r\n",
        "{\"key\":\"b\",\"value\":\"\",\"revision\":1}\r{\"count\":1,\"revision\":1}",
        "\n" GOOD "\n \t\n" END "\n",
    };
    struct error error = {""};
    enter_folder();
    for (unsigned i = 0; i < sizeof(texts) / sizeof(*texts); i++) {
        ck_assert_msg(!load_text(TREE_FILE, texts[i], &error), "%u: %s", i, error.text);
        ck_assert_int_eq(unlink(TREE_FILE), 0);
    }
    ck_assert_int_eq(load_text(TREE_FILE, "\xff\xfe{", &error), TOOLS_FAILED);
    ck_assert_str_eq(error.text, "the text is encoded in UTF-16: save it as UTF-8");
    ck_assert_int_eq(load_text(TREE_FILE, "\r\n" GOOD "\r\nx\r\n", &error), TOOLS_FAILED);
    ck_assert_ptr_nonnull(strstr(error.text, "line 4: not a JSON object"));
    leave_folder();
}
END_TEST

START_TEST(test_lines_escapes_and_spaces_are_understood)
{
    char text[] = " { \"revision\" : 12 , \"extra\":null, \"key\":\"\\u00e9\\ud83d\\ude00\\/\" ,"
                  "\"value_base64\":\"AP8=\" } \r\n";
    struct line line;
    const char *why;
    ck_assert_int_eq(ndjson_parse((uint8_t *)text, strlen(text), &line, &why), 0);
    ck_assert(!line.is_end);
    ck_assert_uint_eq(line.revision, 12);
    ck_assert_uint_eq(line.key.length, 7);
    ck_assert_mem_eq(line.key.bytes, "\xc3\xa9\xf0\x9f\x98\x80/", 7);
    ck_assert_uint_eq(line.value.length, 2);
    ck_assert_mem_eq(line.value.bytes, "\0\xff", 2);
}
END_TEST

START_TEST(test_tools_stat_counts)
{
    char *text = NULL;
    size_t bytes;
    struct error error = {""};
    enter_folder();
    struct store *store = open_store();
    (void)put(store, "a", 1, "one", 3);
    memset(value, 'v', sizeof(value));
    (void)put(store, "b", 1, value, 10000);
    checkpoint(store);
    store_close(store);
    FILE *out = open_memstream(&text, &bytes);
    ck_assert_int_eq(tools_stat(TREE_FILE, out, &error), 0);
    fclose(out);
    ck_assert_ptr_nonnull(strstr(text, "keys                 2\n"));
    ck_assert_ptr_nonnull(strstr(text, "pages_leaf           1\n"));
    ck_assert_ptr_nonnull(strstr(text, "pages_overflow       3\n"));
    ck_assert_ptr_nonnull(strstr(text, "value_bytes          10003\n"));
    free(text);
    leave_folder();
}
END_TEST

UNIT_MAIN("tools", test_tools_dump_looks_like_a_scan, test_tools_load_restores_the_same_store,
          test_tools_dump_has_leases_whose_keys_load_leaves_out,
          test_tools_dump_saves_all_keys_if_leases_are_damaged,
          test_tools_load_without_lines_is_an_empty_store,
          test_tools_load_refuses_invalid_lines_and_leaves_no_file,
          test_tools_load_accepts_any_line_ends_and_a_byte_order_mark,
          test_lines_escapes_and_spaces_are_understood, test_tools_stat_counts)
