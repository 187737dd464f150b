#include "tests/unit/unit.h"

#include "common/config/cluster_key.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define ONE "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=\n"
#define TWO "/////////////////////////////////////////w8=\n"

static char path[] = "/tmp/conure-test-key-XXXXXX";
static struct cluster_keys keys;
static struct error error;

static void write_keys(const char *text, mode_t mode)
{
    FILE *file = fopen(path, "w");
    ck_assert_ptr_nonnull(file);
    fputs(text, file);
    ck_assert_int_eq(fclose(file), 0);
    ck_assert_int_eq(chmod(path, mode), 0);
}

static void make_file(const char *text)
{
    int fd = mkstemp(path);
    ck_assert_int_ge(fd, 0);
    close(fd);
    write_keys(text, 0600);
}

START_TEST(test_cluster_key_lines)
{
    make_file("# of May\n" ONE "\nnone\n" TWO);
    ck_assert_msg(cluster_keys_open(&keys, path, &error) == 0, "%s", error.text);
    ck_assert_uint_eq(keys.count, 3);
    for (uint8_t i = 0; i < CLUSTER_KEY_BYTES; i++)
        ck_assert_uint_eq(keys.list[0].bytes[i], i);
    ck_assert(!keys.list[0].is_none && keys.list[1].is_none && !keys.list[2].is_none);
    ck_assert(cluster_keys_contain(&keys, &cluster_key_none));
    unlink(path);
}
END_TEST

START_TEST(test_cluster_key_lines_as_editors_save_them)
{
    make_file(
        "\xef\xbb\xbf# of May\r\nAAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8= \t\r\n \r\nnone ");
    ck_assert_msg(cluster_keys_open(&keys, path, &error) == 0, "%s", error.text);
    ck_assert_uint_eq(keys.count, 2);
    ck_assert(keys.list[0].bytes[31] == 31 && keys.list[1].is_none);
    unlink(path);
}
END_TEST

static const struct {
    const char *text;
    mode_t mode;
    const char *part;
} bad[] = {
    {"", 0600, "no key"},
    {"\n# nothing\n", 0600, "no key"},
    {ONE "secret\n", 0600, "line 2 is neither"},
    {"c2hvcnQ=\n", 0600, "line 1 is neither"},
    {ONE " " TWO, 0600, "line 2 is neither"},
    {"none\nNONE\n", 0600, "line 2 is neither"},
    {"0001020304050607080910111213141516171819202122232425262728293031\n", 0600,
     "line 1 is neither"},
    {ONE ONE ONE ONE ONE ONE ONE ONE ONE, 0600, "at most 8"},
    {"\xff\xfeM", 0600, "UTF-16: save it as UTF-8"},
    {ONE, 0604, "chmod 600"},
    {ONE, 0660, "chmod 600"},
};

START_TEST(test_cluster_key_errors_are_named_and_reveal_nothing)
{
    make_file("");
    for (unsigned i = 0; i < sizeof(bad) / sizeof(*bad); i++) {
        write_keys(bad[i].text, bad[i].mode);
        ck_assert_int_eq(cluster_keys_open(&keys, path, &error), -EINVAL);
        ck_assert_msg(strstr(error.text, bad[i].part) && strstr(error.text, path), "%s",
                      error.text);
        ck_assert(!strstr(error.text, "secret") && !strstr(error.text, "c2h"));
    }
    unlink(path);
    ck_assert_int_eq(cluster_keys_open(&keys, path, &error), -EINVAL);
    ck_assert_ptr_nonnull(strstr(error.text, "No such file"));
    ck_assert_int_eq(cluster_keys_open(&keys, "/tmp", &error), -EINVAL);
    ck_assert_ptr_nonnull(strstr(error.text, "not a file"));
}
END_TEST

/* Kubernetes and systemd give the file to root, and the group of the node may read it. */
START_TEST(test_cluster_key_of_root_may_be_shared_with_a_group)
{
    static const struct {
        uid_t owner;
        mode_t mode;
        const char *advice; /* NULL: accepted */
    } files[] = {{0, 0440, NULL},
                 {0, 0640, NULL},
                 {0, 0660, "use chmod 600"},
                 {0, 0444, "chmod 600"},
                 {1, 0440, "use chmod 600"},
                 {1, 0400, NULL}};
    make_file(ONE);
    for (unsigned i = 0; i < sizeof(files) / sizeof(*files); i++) {
        if (chown(path, files[i].owner, 1)) {
            fprintf(stderr, "skipped: only root can give files to others: not tested\n");
            break;
        }
        ck_assert_int_eq(chmod(path, files[i].mode), 0);
        int code = cluster_keys_open(&keys, path, &error);
        ck_assert_msg(files[i].advice ? code && strstr(error.text, files[i].advice) : !code,
                      "%u: %s", i, error.text);
    }
    unlink(path);
}
END_TEST

/* In a volume of Kubernetes, the file is a link to ..data/key, and ..data one to a folder, which is replaced
 * as a whole. */
START_TEST(test_cluster_key_behind_links_is_replaced)
{
    char folder[] = "/tmp/conure-test-keys-XXXXXX", command[512], link[64];
    ck_assert_ptr_nonnull(mkdtemp(folder));
    snprintf(command, sizeof(command),
             "cd %s; umask 077; mkdir ..1 ..2; printf '%s' > ..1/key; printf '%s' > ..2/key; "
             "ln -s ..1 ..data; ln -s ..data/key key",
             folder, ONE, "none\n");
    ck_assert_int_eq(system(command), 0);
    snprintf(link, sizeof(link), "%s/key", folder);
    ck_assert_msg(cluster_keys_open(&keys, link, &error) == 0, "%s", error.text);
    for (unsigned i = 0; i < 2; i++)
        ck_assert_int_eq(cluster_keys_refresh(&keys, &error), 0); /* the link is not the file */
    snprintf(command, sizeof(command), "cd %s; ln -s ..2 new; mv -T new ..data; rm -r ..1", folder);
    ck_assert_int_eq(system(command), 0);
    ck_assert_int_eq(cluster_keys_refresh(&keys, &error), 0);
    ck_assert_int_eq(cluster_keys_refresh(&keys, &error), CLUSTER_KEYS_CHANGED);
    ck_assert(keys.list[0].is_none);
    snprintf(command, sizeof(command), "rm -r %s", folder);
    ck_assert_int_eq(system(command), 0);
}
END_TEST

START_TEST(test_cluster_key_changes_are_noticed)
{
    make_file(ONE);
    ck_assert_int_eq(cluster_keys_open(&keys, path, &error), 0);
    ck_assert_int_eq(cluster_keys_refresh(&keys, &error), 0);
    write_keys(TWO ONE, 0600);
    ck_assert_int_eq(cluster_keys_refresh(&keys, &error), 0); /* it may still change */
    ck_assert_int_eq(cluster_keys_refresh(&keys, &error), CLUSTER_KEYS_CHANGED);
    ck_assert_int_eq(cluster_keys_refresh(&keys, &error), 0);
    ck_assert_uint_eq(keys.count, 2);
    unlink(path);
    ck_assert_int_eq(cluster_keys_refresh(&keys, &error), 0);
    ck_assert_int_eq(cluster_keys_refresh(&keys, &error), -EINVAL);
    ck_assert_int_eq(cluster_keys_refresh(&keys, &error), 0); /* reported once */
    ck_assert_uint_eq(keys.count, 2);
    write_keys("none\n", 0600);
    ck_assert_int_eq(cluster_keys_refresh(&keys, &error), 0);
    ck_assert_int_eq(cluster_keys_refresh(&keys, &error), CLUSTER_KEYS_CHANGED);
    ck_assert(keys.count == 1 && keys.list[0].is_none);
    unlink(path);
}
END_TEST

START_TEST(test_cluster_key_new_ones_are_valid_and_differ)
{
    char lines[2][CLUSTER_KEY_LINE_BYTES];
    cluster_key_generate(lines[0]);
    cluster_key_generate(lines[1]);
    ck_assert_str_ne(lines[0], lines[1]);
    make_file("");
    for (unsigned i = 0; i < 2; i++) {
        ck_assert_uint_eq(strlen(lines[i]) + 1, CLUSTER_KEY_LINE_BYTES);
        write_keys(lines[i], 0400);
        ck_assert_int_eq(cluster_keys_open(&keys, path, &error), 0);
        unlink(path);
    }
}
END_TEST

UNIT_MAIN("cluster_key", test_cluster_key_lines, test_cluster_key_lines_as_editors_save_them,
          test_cluster_key_of_root_may_be_shared_with_a_group,
          test_cluster_key_behind_links_is_replaced,
          test_cluster_key_errors_are_named_and_reveal_nothing,
          test_cluster_key_changes_are_noticed, test_cluster_key_new_ones_are_valid_and_differ)
