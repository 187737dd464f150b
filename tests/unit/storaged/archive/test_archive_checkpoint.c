/* Entries in a checkpoint are not applied again after a crash, so the continuous backup must not keep
 * them in memory. */
#include "tests/unit/injected_clock.h"
#include "tests/unit/storaged/caller.h"

#include "storaged/archive/archive.h"

static struct caller caller;

static struct archive_status backup_status(void)
{
    struct archive_status status;
    archive_fill_status(caller.harness.storaged.archive, &status);
    return status;
}

START_TEST(test_archive_is_flushed_when_the_timer_begins_a_checkpoint)
{
    struct harness *harness = &caller.harness;
    caller_open(&caller);
    struct archive_options options = {.loop = harness->storaged.loop,
                                      .store = caller_store(&caller),
                                      .backup_dir = "backup",
                                      .node_id = "node1",
                                      .bytes_max = LIMIT_BACKUP_BYTES_CAP};
    ck_assert_int_eq(mkdir("backup", 0700), 0);
    ck_assert_int_eq(archive_new(&harness->storaged.archive, &options), 0);
    HARNESS_UNTIL(harness, backup_status().is_healthy);
    clock_stop_after_ms(0);
    (void)harness_put(harness, "a", 1, "0", 1);
    clock_advance_us(1000ull * CHECKPOINT_WAIT_MS);
    HARNESS_UNTIL(harness, store_durable_index(options.store) == 1 && backup_status().index == 1);

    (void)harness_put(harness, "a", 1, "1", 1);
    clock_advance_us(1000ull * (CHECKPOINT_WAIT_MS - 1));
    HARNESS_UNTIL(harness, backup_status().index == 2);
    (void)harness_put(harness, "a", 1, "2", 1);
    clock_advance_us(1000);
    HARNESS_UNTIL(harness, backup_status().index == 3);
    clock_resume();
    archive_free(harness->storaged.archive);
    harness->storaged.archive = NULL;
    ck_assert_int_eq(system("rm -r backup store/backup"), 0);
    caller_close(&caller);
}
END_TEST

UNIT_MAIN("archive_checkpoint", test_archive_is_flushed_when_the_timer_begins_a_checkpoint)
