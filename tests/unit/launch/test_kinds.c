/* The number of front ends, on machines of any size. */
#include "tests/unit/unit.h"

#include "deploy/admin/node/kinds.h"

START_TEST(test_kinds_default_follows_the_cores_up_to_four)
{
    static const unsigned rows[][2] = {{1, 1}, {2, 1}, {3, 3}, {4, 4}, {5, 4}, {16, 4}, {256, 4}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++)
        ck_assert_uint_eq(kinds_default_fronts(rows[i][0]), rows[i][1]);
}
END_TEST

START_TEST(test_kinds_setting_may_exceed_the_default)
{
    static const struct config config = {.http_address.port = 1, .http_processes = 16};
    ck_assert_uint_eq(kinds_wanted(kinds_find("httpd"), &config), 16);
}
END_TEST

UNIT_MAIN("kinds", test_kinds_default_follows_the_cores_up_to_four,
          test_kinds_setting_may_exceed_the_default)
