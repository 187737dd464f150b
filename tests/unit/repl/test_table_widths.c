/* Tables of the shell on a narrow terminal. */
#include "repl/client/table.h"

#include "tests/unit/unit.h"

#include <locale.h>

static void check_table(size_t width_max, const char *name, const char *expected)
{
    struct table table = {.columns = 3, .texts = 2, .width_max = width_max};
    struct buffer text = {0};
    const char *const cells[] = {"PREFIX", "AUTHOR", "KEYS", name, "token:a", "7"};
    for (unsigned i = 0; i < sizeof(cells) / sizeof(*cells); i++)
        table_add(&table, "%s", cells[i]);
    table_finish(&table, &text);
    buffer_append(&text, "", 1);
    ck_assert_str_eq((const char *)text.bytes, expected);
    buffer_free(&text);
}

START_TEST(test_longest_text_loses_its_middle)
{
    static const char name[] = "/registry/pods/shop/";
    static const char whole[] = "PREFIX                AUTHOR   KEYS\n"
                                "/registry/pods/shop/  token:a     7\n";
    check_table(0, name, whole);
    check_table(35, name, whole);
    check_table(33, name, "PREFIX              AUTHOR   KEYS\n/regi...pods/shop/  token:a     7\n");
    check_table(1, name, "PREFIX        AUTHOR   KEYS\n/re.../shop/  token:a     7\n");
}
END_TEST

START_TEST(test_wide_characters_take_two_columns)
{
    static const char name[] = "一二三四五六七八";
    ck_assert_ptr_nonnull(setlocale(LC_CTYPE, "C.UTF-8"));
    check_table(0, name, "PREFIX            AUTHOR   KEYS\n一二三四五六七八  token:a     7\n");
    check_table(28, name, "PREFIX         AUTHOR   KEYS\n一...五六七八  token:a     7\n");
    check_table(27, name, "PREFIX        AUTHOR   KEYS\n一...六七八   token:a     7\n");
}
END_TEST

UNIT_MAIN("table_widths", test_longest_text_loses_its_middle, test_wide_characters_take_two_columns)
