/* What conure-storaged prints, and its exit codes. argv[1] of this program is the path of the
 * binary. */
#include "tests/unit/storaged/fixture.h"

#include "storaged/store/system.h"

#include "common/datadir.h"

#include <sys/wait.h>

static const char *binary;

/* Runs the binary. *ret_output gets the beginning of stdout and stderr. Returns the exit code. */
static int run_binary(const char *arguments, char *ret_output, size_t output_bytes)
{
    char command[LIMIT_PATH_BYTES_MAX];
    snprintf(command, sizeof(command), "%s %s 2>&1", binary, arguments);
    FILE *pipe = popen(command, "r");
    ck_assert_ptr_nonnull(pipe);
    size_t length = fread(ret_output, 1, output_bytes - 1, pipe);
    ret_output[length] = '\0';
    int status = pclose(pipe);
    ck_assert_msg(WIFEXITED(status), "status 0x%x: %s", status, ret_output);
    return WEXITSTATUS(status);
}

#define ASSERT_CONTAINS(text, part)                                                                \
    ck_assert_msg(strstr(text, part) != NULL, "'%s' is not in: %s", part, text)

START_TEST(test_main_check_only_warns_of_inconsistent_records)
{
    char output[4096];
    enter_folder();
    struct store *store = open_store();
    (void)put(store, "key", 3, "value", 5);
    for (uint64_t id = 1; id <= 25; id++) {
        struct system_key key = system_key_of('Z', &id, NULL);
        ck_assert_int_eq(system_put(store, system_bytes(&key), 1, (struct bytes){0}), 0);
    }
    checkpoint(store);
    store_close(store);
    ck_assert_int_eq(run_binary("--check " TREE_FILE, output, sizeof(output)), 0);
    ASSERT_CONTAINS(output, "\\x14: its kind is unknown\nwarning: the system records are "
                            "inconsistent (25 warnings");
    ASSERT_CONTAINS(output, TREE_FILE ": clean (0 findings)\n");
    leave_folder();
}
END_TEST

START_TEST(test_main_check_of_a_file_in_use_says_who_has_it)
{
    char output[4096], expected[128];
    struct error error = {""};
    int lock_fd;
    enter_folder();
    ck_assert_int_eq(datadir_enter("data", &error), 0);
    ck_assert_int_eq(datadir_make(DATADIR_STORE_PATH, &error), 0);
    struct store *store = open_store();
    (void)put(store, "k", 1, "v", 1);
    checkpoint(store);
    store_close(store);
    ck_assert_int_eq(chdir(".."), 0);
    ck_assert_int_eq(run_binary("--check data/store/conure.db", output, sizeof(output)), 0);
    ASSERT_CONTAINS(output, "data/store/conure.db: clean");
    ck_assert_int_eq(chdir("data"), 0);
    ck_assert_int_eq(datadir_lock("storaged", 0, &lock_fd, &error), 0);
    snprintf(expected, sizeof(expected), "storaged is running there with pid %d", getpid());
    ck_assert_int_eq(run_binary("--check store/conure.db", output, sizeof(output)), 2);
    ASSERT_CONTAINS(output, expected);
    close(lock_fd);
    leave_folder();
}
END_TEST

START_TEST(test_main_directory_instead_of_the_file_exits_permanently)
{
    char output[4096];
    enter_folder();
    ck_assert_int_eq(mkdir("data", 0700), 0);
    ck_assert_int_eq(mkdir("data/store", 0700), 0);
    ck_assert_int_eq(mkdir("data/store/conure.db", 0700), 0);
    ck_assert_int_eq(run_binary("--data-dir data", output, sizeof(output)), EXIT_CODE_PERMANENT);
    ASSERT_CONTAINS(output, "reason=\"store/conure.db is a directory, not a file; no other member "
                            "has a copy: restore a backup, or run conure-launch restore --salvage "
                            "(deploy/docs/troubleshooting.md#damaged-files)\"");
    leave_folder();
}
END_TEST

int main(int argc, char **argv)
{
    if (argc != 2)
        return EXIT_FAILURE;
    binary = argv[1];
    Suite *suite = suite_create("main");
    TCase *group = tcase_create("main");
    tcase_set_timeout(group, 60);
    tcase_add_test(group, test_main_check_only_warns_of_inconsistent_records);
    tcase_add_test(group, test_main_check_of_a_file_in_use_says_who_has_it);
    tcase_add_test(group, test_main_directory_instead_of_the_file_exits_permanently);
    suite_add_tcase(suite, group);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
