/* The limits of the continuous backup. */
#include "tests/unit/storaged/archive/archive_node.h"

#include "storaged/archive/disk.h"
#include "storaged/tree/view.h"

static _Atomic uint64_t wall_ms = 1800000000000;

uint64_t __wrap_clock_wall_ms(void); /* NOLINT */

uint64_t __wrap_clock_wall_ms(void) /* NOLINT */
{
    return wall_ms;
}

static int begin_another_backup(void)
{
    struct archive_disk disk = {.backup_dir = BACKUP, .node_id = "node1"};
    struct error error;
    (void)unlink(DATADIR_BACKUP_NAME_PATH);
    int code = archive_disk_open(&disk, &error);
    archive_disk_close(&disk);
    return code;
}

START_TEST(test_archive_names_in_one_second)
{
    enter_folder();
    ck_assert_int_eq(mkdir(BACKUP, 0700), 0);
    for (unsigned i = 0; i < 100; i++)
        ck_assert_int_eq(begin_another_backup(), 0);
    ck_assert_int_eq(begin_another_backup(), -EEXIST);
    wall_ms += 1000;
    ck_assert_int_eq(begin_another_backup(), 0);
    leave_folder();
}
END_TEST

START_TEST(test_archive_abandons_a_base_copy_after_a_day)
{
    const uint64_t day_ms = 24ull * 3600 * 1000, before_ms = clock_monotonic_ms();
    node_begin(LIMIT_BACKUP_BYTES_CAP);
    struct pager *pager = store_pager(node.store);
    for (unsigned i = 0; i < 100; i++)
        (void)put(node.store, &i, sizeof(i), value, sizeof(value));
    WAIT_UNTIL(views_open(pager), loop_turn(node.loop, 20));
    views_expire(pager, before_ms + day_ms);
    ck_assert_uint_eq(views_open(pager), 1);
    views_expire(pager, clock_monotonic_ms() + day_ms + 1);
    ck_assert_uint_eq(views_open(pager), 0);
    node_close(true);
    ck_assert_uint_eq(count_files(ARCHIVE_BASE), 0);
    node_open(LIMIT_BACKUP_BYTES_CAP);
    wait_for(100);
    node_end();
}
END_TEST

static bool has_written_all(void)
{
    struct archive_status status;
    archive_fill_status(node.archive, &status);
    return status.index == store_applied_index(node.store) && !views_open(store_pager(node.store));
}

START_TEST(test_archive_log_that_is_worth_a_base_copy)
{
    static uint8_t large[1 << 20];
    struct buffer bytes = {0};
    command_encode(&bytes, &(struct command){.operation = COMMAND_PUT,
                                             .key = large,
                                             .key_bytes = 1,
                                             .value = large,
                                             .value_bytes = sizeof(large)});
    node_begin(LIMIT_BACKUP_BYTES_CAP);
    wait_for(0);
    for (unsigned i = 0; i < ARCHIVE_LOG_BYTES_MIN / sizeof(large); i++) {
        ck_assert_uint_eq(count_files(ARCHIVE_BASE), 1);
        apply_entry(&(struct apply_entry){
            .term = 1, .kind = ENTRY_COMMAND, .data = bytes.bytes, .data_bytes = bytes.length});
        archive_flush(node.archive);
        WAIT_UNTIL(has_written_all(), loop_turn(node.loop, 20));
    }
    ck_assert_uint_eq(count_files(ARCHIVE_BASE), 2);
    buffer_free(&bytes);
    node_end();
}
END_TEST

/* A crash can leave a short log file without a header. A longer one has lost entries. */
START_TEST(test_archive_log_without_a_header)
{
    char path[ARCHIVE_PATH_BYTES_MAX];
    struct restored moment;
    node_begin(LIMIT_BACKUP_BYTES_CAP);
    wait_for(0);
    apply_until(20);
    wait_for(20);
    node_close(true);
    archive_path(path, backup_folder(), ARCHIVE_LOG, 20);
    ck_assert_int_eq(file_replace("test", path, "", 0), 0);
    ck_assert_int_eq(truncate(path, 128), 0);
    ck_assert_int_eq(restore(MOMENT_LATEST, 0, &moment), 0);
    ck_assert_uint_eq(moment.index, 20);
    ck_assert_int_eq(truncate(path, 129), 0);
    ck_assert_int_ne(restore(MOMENT_LATEST, 0, &moment), 0);
    ck_assert_ptr_nonnull(strstr(restore_error.text, "add --at 20"));
    check_index(20);
    leave_folder();
}
END_TEST

UNIT_MAIN("archive_limits", test_archive_names_in_one_second,
          test_archive_abandons_a_base_copy_after_a_day, test_archive_log_that_is_worth_a_base_copy,
          test_archive_log_without_a_header)
