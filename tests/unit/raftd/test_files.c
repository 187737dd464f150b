/* The files in raft/ never change: a node that returns to the previous release must be able to read
 * them (proto/README.md). So never change an expected value here after a release. */
#include "tests/unit/unit.h"

#include "proto/raft/apply.h"
#include "raftd/disk/hard_state.h"
#include "raftd/disk/record.h"
#include "raftd/disk/segment.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static void expect(const char *what, const uint8_t *bytes, size_t length, const char *expected)
{
    char hex[2048] = "";
    ck_assert_uint_lt(2 * length, sizeof(hex));
    for (size_t i = 0; i < length; i++)
        sprintf(hex + 2 * i, "%02x", bytes[i]);
    ck_assert_msg(!strcmp(hex, expected), "%s is\n\"%s\"", what, hex);
}

START_TEST(test_files_of_the_log_never_change)
{
    struct segment_header header = {.first_index = 1, .previous_term = 2, .salt = 3};
    memcpy(header.cluster_id, "0123456789abcdef", sizeof(header.cluster_id));
    struct record record = {.kind = ENTRY_COMMAND,
                            .index = 4,
                            .term = 5,
                            .synced_index = 3,
                            .previous_crc = 6,
                            .data = (const uint8_t *)"data",
                            .data_bytes = 4};
    uint8_t bytes[SEGMENT_HEADER_BYTES];
    struct buffer encoded = {0};
    segment_header_encode(bytes, &header);
    expect("the header of a segment", bytes, sizeof(bytes),
           "434f4e524c4f473101000000ae98d34f0100000000000000020000000000000030313233343536373839616"
           "26364656603000000000000000000000000000000");
    (void)record_encode(&encoded, &record, header.crc);
    expect("a record", encoded.bytes, encoded.length,
           "04000000a1e6d51106000000010000000400000000000000050000000000000003000000000000006461746"
           "100000000");
    encoded.length = 0;
    record.states_padding = true;
    (void)record_encode(&encoded, &record, header.crc);
    expect("a record since 0.7", encoded.bytes, encoded.length,
           "040000000e2809b706000000010500000400000000000000050000000000000003000000000000006461746"
           "100000000");
    buffer_free(&encoded);
}
END_TEST

static struct membership members(uint64_t index)
{
    struct membership membership = {.index = index, .count = 2, .numbers = {7, 8}};
    membership.servers[0] = (struct raft_server){
        .id = "n1", .raft_address = "a:1", .http_url = "http://a:2", .voter = true};
    membership.servers[1] = (struct raft_server){.id = "n2", .raft_address = "b:1"};
    return membership;
}

static void expect_hard_state(const struct hard_state *state, const char *expected)
{
    uint8_t bytes[1024];
    ck_assert_int_eq(hard_state_save(state), 0);
    int fd = open("raft/hard_state", O_RDONLY | O_CLOEXEC);
    ssize_t length = read(fd, bytes, sizeof(bytes));
    ck_assert_int_gt(length, 0);
    close(fd);
    expect("raft/hard_state", bytes, (size_t)length, expected);
}

/* storaged reads nothing else of a configuration. */
static void check_version_seen_by_storaged(const struct membership *membership)
{
    struct membership without = *membership;
    struct buffer entry = {0};
    membership_encode(&entry, membership);
    ck_assert_uint_eq(apply_version_min(entry.bytes, entry.length), membership->version_min);
    for (size_t length = 0; length < entry.length; length++)
        ck_assert_uint_eq(apply_version_min(entry.bytes, length), 0);
    entry.length = 0;
    without.version_min = 0;
    membership_encode(&entry, &without);
    ck_assert_uint_eq(apply_version_min(entry.bytes, entry.length), 0);
    buffer_free(&entry);
}

START_TEST(test_files_hard_state_never_changes)
{
    char folder[] = "/tmp/conure-test-files-XXXXXX", command[64];
    static struct hard_state loaded; /* large */
    struct error error = {""};
    struct hard_state state = {
        .identity = {.number = 7, .node_id = "n1"},
        .raft = {.term = 9, .vote = 8},
        .compacted_index = 10,
        .compacted_term = 6,
        .membership = members(5),
    };
    memcpy(state.identity.cluster_id, "0123456789abcdef", sizeof(state.identity.cluster_id));
    ck_assert_ptr_nonnull(mkdtemp(folder));
    ck_assert_int_eq(chdir(folder), 0);
    ck_assert_int_eq(mkdir("raft", 0700), 0);
    expect_hard_state(
        &state, "434f4e5248415244020000005cb5695030313233343536373839616263646566070000000000000002"
                "0000006e31090000000000000008000000000000000a00000000000000060000000000000005000000"
                "000000004200000002000000070000000000000001020000006e3103000000613a310a000000687474"
                "703a2f2f613a32080000000000000000020000006e3203000000623a310000000000");
    state.install =
        (struct install){.is_pending = true, .index = 11, .term = 12, .membership = members(11)};
    memcpy(state.install.cluster_id, "fedcba9876543210", sizeof(state.install.cluster_id));
    expect_hard_state(
        &state,
        "434f4e52484152440200000064723cbe303132333435363738396162636465660700000000000000020000006e"
        "31090000000000000008000000000000000a000000000000000600000000000000050000000000000042000000"
        "02000000070000000000000001020000006e3103000000613a310a000000687474703a2f2f613a320800000000"
        "00000000020000006e3203000000623a310000000001666564636261393837363534333231300b000000000000"
        "000c000000000000004200000002000000070000000000000001020000006e3103000000613a310a0000006874"
        "74703a2f2f613a32080000000000000000020000006e3203000000623a3100000000");
    state.install = (struct install){0};
    state.membership.version_min = 6;
    expect_hard_state(
        &state,
        "434f4e5248415244020000002508ee023031323334353637383961626364656607000000000000000200"
        "00006e31090000000000000008000000000000000a000000000000000600000000000000050000000000"
        "00004400000002000000070000000000000001020000006e3103000000613a310a000000687474703a2f"
        "2f613a32080000000000000000020000006e3203000000623a3100000000060000");
    ck_assert_int_eq(hard_state_load(&loaded, "n1", &error), 0);
    ck_assert_uint_eq(loaded.membership.version_min, 6);
    check_version_seen_by_storaged(&loaded.membership);
    ck_assert_int_eq(chdir("/"), 0);
    snprintf(command, sizeof(command), "rm -rf %s", folder);
    ck_assert_int_eq(system(command), 0);
}
END_TEST

UNIT_MAIN("files", test_files_of_the_log_never_change, test_files_hard_state_never_changes)
