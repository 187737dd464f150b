#include "tests/unit/unit.h"

#include "common/config/members_file.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Returns the list, or the error. */
static const char *read_bytes(const char *bytes, size_t length)
{
    static struct member_list list;
    static struct error error;
    char path[] = "/tmp/conure-members-XXXXXX";
    int fd = mkstemp(path);
    ck_assert_int_eq(write(fd, bytes, length), (ssize_t)length);
    (void)close(fd);
    int code = members_file_read(path, &list, &error);
    (void)unlink(path);
    ck_assert_int_eq(code, list.ids[0] ? 0 : -EINVAL);
    return code ? strstr(error.text, ": ") + 2 : list.ids;
}

START_TEST(test_members_file_is_sorted_or_refused)
{
    static const char *const cases[][2] = {
        {"b\na-1\nc.d\n", "a-1,b,c.d"},
        {"\xef\xbb\xbf# nodes\r\n\r\n  b \r\n\ta\r\n", "a,b"},
        {"", "no node id"},
        {"\n# a\n", "no node id"},
        {"b\r\na", "a,b"},
        {"a\nb\na\n", "line 3: an id is listed twice"},
        {"a,b\n", "line 1: expected one node_id and nothing else"},
        {"# c\n\na b", "line 3: expected one node_id and nothing else"},
    };
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++)
        ck_assert_str_eq(read_bytes(cases[i][0], strlen(cases[i][0])), cases[i][1]);
    ck_assert_str_eq(read_bytes("a\n\0\0\n", 5), "not a text file");
    ck_assert_ptr_nonnull(strstr(read_bytes("\xff\xfe\x61\0\n\0", 6), "UTF-16"));
}
END_TEST

START_TEST(test_members_file_has_limits)
{
    static char text[MEMBERS_FILE_BYTES_MAX + 1];
    const size_t line_bytes = LIMIT_NODE_ID_BYTES_MAX + 1, full = MEMBERS_FILE_IDS_MAX * line_bytes;
    for (unsigned i = 0; i <= MEMBERS_FILE_IDS_MAX; i++)
        snprintf(text + i * line_bytes, line_bytes + 1, "%0*u\n", (int)LIMIT_NODE_ID_BYTES_MAX, i);
    ck_assert_uint_eq(strlen(read_bytes(text, full)), full - 1);
    ck_assert_str_eq(read_bytes(text, full + line_bytes),
                     "line 17: more ids than a cluster can have members");
    memset(text, '\n', sizeof(text));
    text[0] = 'a';
    ck_assert_str_eq(read_bytes(text, MEMBERS_FILE_BYTES_MAX), "a");
    ck_assert_str_eq(read_bytes(text, MEMBERS_FILE_BYTES_MAX + 1), "too long");
}
END_TEST

START_TEST(test_members_file_contains_only_whole_ids)
{
    struct member_list list = {"n1,n10,n22"};
    struct error error = {""};
    ck_assert(member_list_contains(&list, "n1") && member_list_contains(&list, "n22"));
    ck_assert(!member_list_contains(&list, "n2") && !member_list_contains(&list, ""));
    ck_assert_int_eq(members_file_read("/", &list, &error), -EINVAL);
    ck_assert(!member_list_contains(&list, "n1"));
}
END_TEST

UNIT_MAIN("members_file", test_members_file_is_sorted_or_refused, test_members_file_has_limits,
          test_members_file_contains_only_whole_ids)
