/* Keys and paths correspond one to one, and no path leaves its folder. */
#include "tests/unit/unit.h"

#include "repl/commands/files/folder_path.h"

#include <string.h>

#define TEXT(literal)                                                                              \
    {                                                                                              \
        (const uint8_t *)(literal), sizeof(literal) - 1                                            \
    }

static const struct bytes prefix = TEXT("app/");

/* `reason` is a part of the refusal, or NULL. */
static void check_reason(const char *why, const char *reason)
{
    ck_assert_msg(reason ? why && strstr(why, reason) : !why, "%s instead of %s",
                  why ? why : "accepted", reason ? reason : "accepted");
}

static void check_both_ways(struct bytes path, const char *reason)
{
    struct buffer key = {0}, made = {0};
    struct bytes found = {0};
    buffer_append(&key, prefix.bytes, prefix.length);
    buffer_append(&key, path.bytes, path.length);
    check_reason(folder_path_of_key(prefix, (struct bytes){key.bytes, key.length}, &found), reason);
    check_reason(folder_path_append_key(prefix, path, LIMIT_KEY_BYTES_CAP, &made), reason);
    ck_assert_uint_eq(made.length, reason ? 0 : key.length);
    if (!reason) {
        ck_assert_mem_eq(made.bytes, key.bytes, key.length);
        ck_assert_int_eq(bytes_compare(found, path), 0);
    }
    buffer_free(&key);
    buffer_free(&made);
}

START_TEST(test_paths)
{
    static const struct {
        struct bytes path;
        const char *reason;
    } cases[] = {{TEXT("a"), NULL},
                 {TEXT("a/b c/\n\xff\\-"), NULL},
                 {TEXT(".../..a/.a/.gitignore"), NULL},
                 {TEXT(""), "empty"},
                 {TEXT("."), "component"},
                 {TEXT(".."), "component"},
                 {TEXT("a/../b"), "component"},
                 {TEXT("a/."), "component"},
                 {TEXT("a/.Git/config"), ".git"},
                 {TEXT("a//b"), "two slashes"},
                 {TEXT("/a"), "begins"},
                 {TEXT("a/"), "ends"},
                 {TEXT("a\0b"), "NUL"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++)
        check_both_ways(cases[i].path, cases[i].reason);
}
END_TEST

START_TEST(test_lengths)
{
    uint8_t path[LIMIT_KEY_BYTES_CAP];
    struct buffer key = {0};
    memset(path, 'x', sizeof(path));
    check_both_ways((struct bytes){path, 255}, NULL);
    check_both_ways((struct bytes){path, 256}, "255 bytes");
    for (size_t i = 100; i < sizeof(path); i += 100)
        path[i] = '/';
    check_both_ways((struct bytes){path, 1020}, NULL);
    check_both_ways((struct bytes){path, 1021}, "key_bytes_max");
    check_reason(folder_path_append_key(prefix, (struct bytes){path, 7}, 10, &key),
                 "key_bytes_max");
}
END_TEST

START_TEST(test_prefixes)
{
    static const char *const cases[][2] = {{"", ""}, {"app", "app/"}, {"app/", "app/"}, {"/", "/"}};
    struct bytes path;
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct buffer text = {0};
        folder_path_append_prefix((struct bytes){(const uint8_t *)cases[i][0], strlen(cases[i][0])},
                                  &text);
        ck_assert_str_eq((const char *)text.bytes, cases[i][1]);
        ck_assert_uint_eq(text.length, strlen(cases[i][1]));
        buffer_free(&text);
    }
    check_reason(folder_path_of_key(prefix, (struct bytes)TEXT("apple"), &path), "outside");
    check_reason(folder_path_of_key(prefix, (struct bytes)TEXT("ap"), &path), "outside");
}
END_TEST

START_TEST(test_file_and_folder)
{
    static const struct {
        struct bytes path;
        const char *reason;
    } cases[] = {{TEXT("a"), NULL},
                 {TEXT("a.txt"), NULL},
                 {TEXT("a/b"), "also a key"},
                 {TEXT("a/c/d"), "also a key"},
                 {TEXT("ab/c"), NULL},
                 {TEXT("b/c"), NULL},
                 {TEXT("b/c/d"), "also a key"},
                 {TEXT("b/d/e"), NULL},
                 {TEXT("b/d/f"), NULL}};
    struct folder_path_order order = {0};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++)
        check_reason(folder_path_order_add(&order, cases[i].path), cases[i].reason);
}
END_TEST

UNIT_MAIN("folder_path", test_paths, test_lengths, test_prefixes, test_file_and_folder)
