/* Clients have begun as many scans as storaged allows, and do not continue them. */
#include "tests/unit/storaged/archive/archive_node.h"
#include "tests/unit/storaged/caller.h"

#include "proto/reads/backup.h"
#include "proto/reads/scan.h"

enum { FRONTS = LIMIT_SCAN_VIEWS_MAX / LIMIT_SCANS_MAX, VALUES = 8, VALUE_BYTES = 512 << 10 };

static struct caller caller;
static struct bus_client *fronts[FRONTS];
static struct buffer body;

static void overwrite(void)
{
    static uint8_t large[VALUE_BYTES];
    for (unsigned i = 0; i < VALUES; i++)
        (void)put(node.store, &i, sizeof(i), large, sizeof(large));
    (void)put(node.store, "small", 5, "1", 1);
}

static void begin(void)
{
    caller_open(&caller);
    node = (struct node){.loop = caller.harness.storaged.loop, .store = caller_store(&caller)};
    store_use_memtable(node.store);
    store_limit_history(node.store, 0, 0);
    for (unsigned i = 0; i < FRONTS; i++)
        fronts[i] = harness_dial(&caller.harness, PROTO_ROLE_HTTPD);
    overwrite();
}

static void end(void)
{
    for (unsigned i = 0; i < FRONTS; i++)
        bus_client_free(fronts[i]);
    buffer_free(&body);
    caller_close(&caller);
}

static uint16_t begin_scan(struct bus_client *front)
{
    struct answer answer;
    struct scan_chunk_head head;
    struct message_list list;
    scan_open_encode(&body, &(struct scan_open){.with_lineage = true, .pins = true});
    harness_call(&caller.harness, front, PROTO_SCAN_OPEN, &body, &answer);
    HARNESS_UNTIL(&caller.harness, answer.is_there);
    struct wire_reader reply = answer_body(&answer, PROTO_SCAN_CHUNK);
    ck_assert_int_eq(scan_chunk_decode(&reply, &head, &list), 0);
    answer_free(&answer);
    return head.status;
}

static struct backup_part read_backup(uint64_t view, uint32_t number)
{
    struct backup_part part;
    backup_encode(&body, &(struct backup_request){view, number});
    struct wire_reader reply = caller_call(&caller, PROTO_BACKUP, &body, PROTO_BACKUP_PART);
    ck_assert_int_eq(backup_part_decode(&reply, &part), 0);
    return part;
}

static void finish_backup(struct backup_part part)
{
    for (uint32_t i = 1; part.status == PROTO_STATUS_OK && !part.is_last; i++)
        part = read_backup(part.view, i);
    ck_assert_uint_eq(part.status, PROTO_STATUS_OK);
}

static void finish_snapshot(struct snapshot_opened opened)
{
    struct capture *capture = memory_new_zeroed(1, sizeof(*capture));
    capture_head(&caller.harness, &opened, capture);
    capture_chunks(&caller.harness, opened.view, 0, capture);
    capture_check(capture);
    capture_free(capture);
}

static uint64_t begin_archive(void)
{
    struct archive_options options = {.loop = node.loop,
                                      .store = node.store,
                                      .backup_dir = BACKUP,
                                      .node_id = "node1",
                                      .bytes_max = LIMIT_BACKUP_BYTES_CAP};
    uint64_t index = store_applied_index(node.store);
    ck_assert_int_eq(mkdir(BACKUP, 0700), 0);
    ck_assert_int_eq(archive_new(&node.archive, &options), 0);
    state_hash_of(node.store, hashes[index]);
    return index;
}

static void finish_archive(uint64_t index)
{
    wait_for(index);
    check_index(index);
    archive_free(node.archive);
}

START_TEST(test_slow_clients_leave_views_for_backups_and_snapshots)
{
    struct backup_part backups[DOWNLOADS_MAX];
    begin();
    for (unsigned i = 0; i < LIMIT_SCAN_VIEWS_MAX; i++)
        ck_assert_uint_eq(begin_scan(fronts[i % FRONTS]), PROTO_STATUS_OK);
    ck_assert_uint_eq(begin_scan(caller.client), PROTO_STATUS_BUSY);
    ck_assert_uint_eq(views_open(pager_memory(store_pager(node.store))), LIMIT_SCAN_VIEWS_MAX);
    overwrite();
    for (unsigned i = 0; i < DOWNLOADS_MAX; i++)
        backups[i] = read_backup(0, 0);
    ck_assert_uint_eq(read_backup(0, 0).status, PROTO_STATUS_BUSY);
    for (unsigned i = 0; i < DOWNLOADS_MAX; i++)
        finish_snapshot(harness_open_snapshot(&caller.harness, DOWNLOADS_IDLE_MS_MAX));
    finish_archive(begin_archive());
    for (unsigned i = 0; i < DOWNLOADS_MAX; i++)
        finish_backup(backups[i]);
    end();
}
END_TEST

/* The scans are younger, and hold too many pages. After they have expired, their views are free
 * again, also those of the memtable. */
START_TEST(test_slow_clients_expire_before_backups_and_snapshots)
{
    struct view *scans[2 * LIMIT_VIEWS_MAX];
    begin();
    struct snapshot_opened snapshot = harness_open_snapshot(&caller.harness, DOWNLOADS_IDLE_MS_MAX);
    struct backup_part backup = read_backup(0, 0);
    uint64_t index = begin_archive();
    HARNESS_UNTIL(&caller.harness, views_open(store_pager(node.store)) == 3);
    for (unsigned i = 0; i < 2 * LIMIT_VIEWS_MAX; i++) {
        ck_assert_int_eq(store_view(node.store, UINT64_MAX, &scans[i]), 0);
        if (i % (LIMIT_VIEWS_MAX / 32) == 0)
            overwrite();
    }
    ck_assert(view_is_expired(scans[0]));
    finish_snapshot(snapshot);
    finish_backup(backup);
    finish_archive(index);
    for (unsigned i = 0; i < 2 * LIMIT_VIEWS_MAX; i++)
        view_close(scans[i]);
    end();
}
END_TEST

UNIT_MAIN("slow_clients", test_slow_clients_leave_views_for_backups_and_snapshots,
          test_slow_clients_expire_before_backups_and_snapshots)
