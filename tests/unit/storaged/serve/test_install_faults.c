#include "tests/unit/storaged/harness.h"

#include "common/file.h"

#include <signal.h>
#include <sys/wait.h>

/* Receiving a snapshot on a disk that is full, slow or faulty, and with crashes. CONURE_FAULT
 * describes the fault. Because a process reads it only once, every case runs in a child process.
 * The test's own process opens no files and does not use nng. */

static struct harness harness;

/* Runs `fn` in a child process in this folder and returns the child's wait status. */
static int in_child(const char *fault, void (*fn)(void))
{
    int status;
    pid_t child = fork();
    if (child == 0) {
        if (fault)
            (void)setenv("CONURE_FAULT", fault, 1);
        fn();
        _exit(0);
    }
    ck_assert_int_eq(waitpid(child, &status, 0), child);
    return status;
}

static void run_in_child(const char *fault, void (*fn)(void))
{
    enter_folder();
    int status = in_child(fault, fn);
    ck_assert_msg(status == 0, "%s: status 0x%x", fault ? fault : "no fault", (unsigned)status);
    leave_folder();
}

#define OLD_INDEX 512u
#define NEW_INDEX 2012u

/* Creates the store of this folder (OLD_INDEX) and a snapshot of another one (NEW_INDEX). Opening a
 * file passes tree.open twice, so the new file is the fifth pass. */
static struct capture *harness_up(void)
{
    ck_assert_int_eq(mkdir("giver", 0700), 0);
    ck_assert_int_eq(chdir("giver"), 0);
    ck_assert_int_eq(mkdir(DATADIR_STORE_PATH, 0700), 0);
    harness_open(&harness);
    fill_store(harness.storaged.store, NEW_INDEX - 12, 22);
    struct capture *capture = capture_new(&harness);
    harness_close(&harness);
    ck_assert_int_eq(chdir(".."), 0);
    harness_open(&harness);
    fill_store(harness.storaged.store, OLD_INDEX - 12, 21);
    return capture;
}

/* Writes checkpoints until everything is durable. */
static void write_everything(uint64_t index)
{
    if (store_checkpoint_begin(harness.storaged.store)) {
        ck_assert_int_eq(store_checkpoint_write(harness.storaged.store), 0);
        store_checkpoint_end(harness.storaged.store);
    }
    ck_assert_uint_eq(harness_status(&harness).durable_index, index);
}

static void harness_down(struct capture *capture)
{
    check_no_temporary_file();
    harness_close(&harness);
    check_clean();
    capture_free(capture);
}

/* ---- crashes ---- */

static void install_all(void)
{
    struct capture *capture = harness_up();
    write_everything(OLD_INDEX);
    harness_install(&harness, capture);
    harness_down(capture);
}

static void check_is_old(void)
{
    check_clean();
    harness_open(&harness);
    check_no_temporary_file();
    write_everything(OLD_INDEX);
    harness_close(&harness);
}

static void check_is_new(void)
{
    check_clean();
    harness_open(&harness);
    check_no_temporary_file();
    write_everything(NEW_INDEX);
    harness_close(&harness);
}

START_TEST(test_install_killed_at_any_point_leaves_a_complete_store)
{
    static const struct {
        const char *fault;
        void (*check)(void);
    } cases[] = {
        {"bulk.open:1=kill", check_is_old},           {"bulk.write:1=kill", check_is_old},
        {"bulk.write:2=kill", check_is_old},          {"bulk.meta.write:1=kill", check_is_old},
        {"bulk.sync:1=kill", check_is_old},           {"bulk.rename:1=kill", check_is_old},
        {"bulk.directory.sync:1=kill", check_is_new}, {"tree.open:5=kill", check_is_new},
    };
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        enter_folder();
        int status = in_child(cases[i].fault, install_all);
        ck_assert_msg(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL, "%s: status 0x%x",
                      cases[i].fault, (unsigned)status);
        status = in_child(NULL, cases[i].check);
        ck_assert_msg(status == 0, "%s: it is another store now, or none", cases[i].fault);
        leave_folder();
    }
}
END_TEST

/* ---- full and faulty disks ---- */

static void install_without_space(void)
{
    struct capture *capture = harness_up();
    struct install_reply reply = harness_begin(&harness, NEW_INDEX, capture->end.term);
    for (unsigned i = 0; !reply.status && i < capture->count; i++)
        reply = harness_send_chunk(&harness, i, &capture->chunks[i]);
    if (!reply.status)
        reply = harness_end(&harness, &capture->end);
    ck_assert_uint_eq(reply.status, PROTO_STATUS_NO_SPACE);
    check_no_temporary_file();
    ck_assert_uint_eq(harness_put(&harness, "k", 1, "v", 1).applied_index, OLD_INDEX + 1);
    harness_install(&harness, capture);
    harness_check_is(&harness, capture);
    harness_down(capture);
}

START_TEST(test_install_on_a_full_disk_is_refused_and_works_later)
{
    run_in_child("bulk.open:1=ENOSPC", install_without_space);
    run_in_child("bulk.write:1=ENOSPC", install_without_space);
    run_in_child("bulk.write:2=ENOSPC", install_without_space);
    run_in_child("bulk.meta.write:1=ENOSPC", install_without_space);
    run_in_child("bulk.rename:1=ENOSPC", install_without_space);
}
END_TEST

/* storaged must not report its status any more, because it may be unknown which file has the
 * name. */
static void install_on_failing_disk(void)
{
    static struct answer begin, end, status, chunks[CAPTURE_CHUNKS_MAX];
    struct capture *capture = harness_up();
    struct buffer body = {0};
    install_begin_encode(&body, &(struct install_begin){NEW_INDEX, capture->end.term});
    harness_call(&harness, harness.client, PROTO_INSTALL_BEGIN, &body, &begin);
    for (unsigned i = 0; i < capture->count; i++) {
        const struct buffer *chunk = &capture->chunks[i];
        install_chunk_encode(&body, &(struct install_chunk){i, chunk->bytes, chunk->length});
        harness_call(&harness, harness.client, PROTO_INSTALL_CHUNK, &body, &chunks[i]);
    }
    install_end_encode(&body, &capture->end);
    harness_call(&harness, harness.client, PROTO_INSTALL_END, &body, &end);
    harness_call(&harness, harness.client, PROTO_STORE_STATUS,
                 status_request_message(&(struct status_request){0}), &status);
    HARNESS_UNTIL(&harness, harness.failed);
    ck_assert_int_eq(harness.failed, -EIO);
    for (unsigned i = 0; i < 10; i++)
        loop_turn(harness.storaged.loop, 20);
    ck_assert(!end.is_there && !status.is_there);
    _exit(0); /* as the daemon does */
}

START_TEST(test_install_on_a_failing_disk_ends_the_process_unanswered)
{
    run_in_child("bulk.sync:1=EIO", install_on_failing_disk);
    run_in_child("bulk.sync:1=ENOSPC", install_on_failing_disk); /* a sync is never repeated */
    run_in_child("bulk.meta.write:1=EIO", install_on_failing_disk);
    run_in_child("bulk.rename:1=EIO", install_on_failing_disk);
    run_in_child("bulk.directory.sync:1=EIO", install_on_failing_disk);
    run_in_child("tree.open:5=EIO", install_on_failing_disk);
}
END_TEST

/* ---- slow disks ---- */

static _Atomic bool holds_sync;

static int sync_when_released(int fd)
{
    struct stat own, snapshot;
    if (!fstat(fd, &own) && !stat(INSTALL_TEMPORARY_PATH, &snapshot) &&
        own.st_ino == snapshot.st_ino)
        WAIT_UNTIL(!holds_sync, usleep(1000));
    return file_layer_system.sync(fd);
}

/* The sync of the received snapshot lasts until the test clears holds_sync. */
static struct capture *harness_up_with_slow_sync(void)
{
    static struct file_layer layer;
    layer = file_layer_system;
    layer.sync = sync_when_released;
    file_layer = &layer;
    struct capture *capture = harness_up();
    holds_sync = true;
    return capture;
}

/* While the file is being synced, entries and reads use the old store. Only the status request of
 * raftd waits. */
static void install_slowly(void)
{
    struct capture *capture = harness_up_with_slow_sync();
    struct answer end, waiting, read, status;
    struct buffer body = {0};
    struct store_status old, new;
    struct message_list list;
    struct read_record record;
    struct read_ok_head head;
    struct bus_client *httpd = harness_dial(&harness, PROTO_ROLE_HTTPD);
    harness_send_snapshot(&harness, capture);
    install_end_encode(&body, &capture->end);
    harness_call(&harness, harness.client, PROTO_INSTALL_END, &body, &end);
    harness_call(&harness, harness.client, PROTO_STORE_STATUS,
                 status_request_message(&(struct status_request){0}), &waiting);
    for (unsigned i = 1; i <= 20; i++) {
        ck_assert_uint_eq(harness_put(&harness, "k", 1, "v", 1).applied_index, OLD_INDEX + i);
        read_begin(&body, &(struct read_head){0, 0});
        read_add(&body, &(struct read_key){(const uint8_t *)"k", 1});
        harness_call(&harness, httpd, PROTO_READ, &body, &read);
        harness_call(&harness, httpd, PROTO_STORE_STATUS,
                     status_request_message(&(struct status_request){0}), &status);
        HARNESS_UNTIL(&harness, read.is_there && status.is_there);
        struct wire_reader reader = answer_body(&read, PROTO_READ_OK);
        ck_assert_int_eq(read_ok_decode(&reader, &head, &list), 0);
        ck_assert(read_ok_next(&list, &record) && record.revision == OLD_INDEX + i);
        reader = answer_body(&status, PROTO_STORE_STATUS_OK);
        ck_assert_int_eq(store_status_decode(&reader, &old), 0);
        ck_assert_uint_eq(old.applied_index, OLD_INDEX + i);
        answer_free(&read);
        answer_free(&status);
    }
    ck_assert(!end.is_there && !waiting.is_there);
    holds_sync = false;
    HARNESS_UNTIL(&harness, end.is_there && waiting.is_there);
    ASSERT_OK(install_reply_of(&end));
    struct wire_reader reader = answer_body(&waiting, PROTO_STORE_STATUS_OK);
    ck_assert_int_eq(store_status_decode(&reader, &new), 0);
    ck_assert_uint_eq(new.applied_index, NEW_INDEX);
    answer_free(&waiting);
    harness_check_is(&harness, capture);
    bus_client_free(httpd);
    harness_down(capture);
}

START_TEST(test_install_syncs_without_blocking_the_loop)
{
    run_in_child(NULL, install_slowly);
}
END_TEST

/* END arrives while a checkpoint of the old store is being written. */
static void install_behind_checkpoint(void)
{
    struct capture *capture = harness_up();
    struct storaged *storaged = &harness.storaged;
    uint8_t *large = memory_new_zeroed(1, 1 << 20);
    harness_send_snapshot(&harness, capture);
    for (unsigned i = 0; i < 40;
         i++) /* more than STORE_CHECKPOINT_BYTES_MIN, so it begins at the end of this turn */
        (void)put(storaged->store, &i, sizeof(i), large, 1 << 20);
    (void)harness_put(&harness, "k", 1, "v", 1);
    ck_assert(store_checkpoint_is_open(storaged->store));
    ASSERT_OK(harness_end(&harness, &capture->end));
    harness_check_is(&harness, capture);
    for (unsigned i = 0; i < 20; i++)
        loop_turn(storaged->loop, 10);
    ck_assert(!store_checkpoint_is_open(storaged->store));
    ck_assert_uint_eq(harness_put(&harness, "k", 1, "v", 1).applied_index, NEW_INDEX + 1);
    free(large);
    harness_down(capture);
}

/* A checkpoint that becomes due while the file is being synced does not begin. */
static void install_holds_checkpoints(void)
{
    struct capture *capture = harness_up_with_slow_sync();
    struct storaged *storaged = &harness.storaged;
    struct buffer body = {0};
    struct answer end;
    uint8_t *large = memory_new_zeroed(1, 1 << 20);
    harness_send_snapshot(&harness, capture);
    install_end_encode(&body, &capture->end);
    harness_call(&harness, harness.client, PROTO_INSTALL_END, &body, &end);
    (void)harness_put(&harness, "k", 1, "v", 1);
    for (unsigned i = 0; i < 40; i++)
        (void)put(storaged->store, &i, sizeof(i), large, 1 << 20);
    (void)harness_put(&harness, "k", 1, "v", 1);
    ck_assert(!end.is_there);
    ck_assert(store_wants_checkpoint(storaged->store));
    ck_assert(!store_checkpoint_is_open(storaged->store));
    holds_sync = false;
    HARNESS_UNTIL(&harness, end.is_there);
    ASSERT_OK(install_reply_of(&end));
    harness_check_is(&harness, capture);
    free(large);
    harness_down(capture);
}

/* A checkpoint of the old store that waits for free space on the disk is dropped with the old
 * store. */
static void install_over_waiting_checkpoint(void)
{
    struct capture *capture = harness_up();
    struct storaged *storaged = &harness.storaged;
    uint8_t *large = memory_new_zeroed(1, 1 << 20);
    for (unsigned i = 0; i < 40; i++)
        (void)put(storaged->store, &i, sizeof(i), large, 1 << 20);
    (void)harness_put(&harness, "k", 1, "v", 1);
    HARNESS_UNTIL(&harness, harness_status(&harness).health == PROTO_STATUS_NO_SPACE);
    harness_install(&harness, capture);
    harness_check_is(&harness, capture);
    uint64_t until_ms = clock_monotonic_ms() + 2 * CHECKPOINT_RETRY_MS;
    while (clock_monotonic_ms() < until_ms)
        loop_turn(storaged->loop, 50); /* there must be no other attempt */
    harness_check_is(&harness, capture);
    free(large);
    harness_down(capture);
}

/* If the snapshot is refused, the checkpoint is tried again. */
static void refused_over_waiting_checkpoint(void)
{
    struct capture *capture = harness_up();
    struct storaged *storaged = &harness.storaged;
    uint8_t *large = memory_new_zeroed(1, 1 << 20);
    for (unsigned i = 0; i < 40; i++)
        (void)put(storaged->store, &i, sizeof(i), large, 1 << 20);
    (void)harness_put(&harness, "k", 1, "v", 1);
    HARNESS_UNTIL(&harness, harness_status(&harness).health == PROTO_STATUS_NO_SPACE);
    ck_assert_uint_eq(harness_end(&harness, &capture->end).status, PROTO_STATUS_REFUSED);
    HARNESS_UNTIL(&harness, harness_status(&harness).durable_index == OLD_INDEX + 41);
    free(large);
    harness_down(capture);
}

START_TEST(test_install_and_old_checkpoints_do_not_interfere)
{
    /* The first pass is the last checkpoint of the store that sends the snapshot. */
    run_in_child("tree.page.sync:2=delay:700", install_behind_checkpoint);
    run_in_child(NULL, install_holds_checkpoints);
    run_in_child("tree.write:2+=ENOSPC", install_over_waiting_checkpoint);
    run_in_child("tree.write:2=ENOSPC", refused_over_waiting_checkpoint);
}
END_TEST

UNIT_MAIN("install_faults", test_install_killed_at_any_point_leaves_a_complete_store,
          test_install_on_a_full_disk_is_refused_and_works_later,
          test_install_on_a_failing_disk_ends_the_process_unanswered,
          test_install_syncs_without_blocking_the_loop,
          test_install_and_old_checkpoints_do_not_interfere)
