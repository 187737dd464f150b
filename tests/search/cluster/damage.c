#include "tests/search/cluster/damage.h"

#include "common/datadir.h"
#include "common/wire.h"
#include "proto/contracts/applied_file.h"
#include "raftd/disk/record.h"
#include "raftd/disk/segment.h"
#include "tests/search/cluster/goals.h"

#include <fcntl.h>
#include <glob.h>
#include <sys/stat.h>
#include <unistd.h>

#define PAGE_BYTES 4096u
#define RECORDS_MAX 2048u /* in a segment of small_limits.h */

/* Makes the node's files the current ones. */
static bool enter_member(const struct node *node)
{
    machine_enter(node->machine);
    return !access(DATADIR_REPLICATED_PATH, F_OK);
}

static void note_damage(struct node *node, enum excuse excuse)
{
    excuse_begin(node, excuse);
    /* The operator allows further repairs. */
    (void)unlinkat(node->machine->disk.folder_fd, DATADIR_REPAIRS_PATH, 0);
    if (excused_nodes(WAS_DAMAGED) > 1)
        goal_reach("damage on several nodes at once");
}

static void flip_bit(const struct node *node, const char *path, uint64_t at)
{
    int fd = open(path, O_RDWR);
    uint8_t byte;
    if (fd < 0)
        return;
    if (pread(fd, &byte, 1, (off_t)at) == 1) {
        trace("fault", "damages %s of n%u at %lu", path, node->number, at);
        byte ^= (uint8_t)(1u << random_below(8));
        REQUIRE(pwrite(fd, &byte, 1, (off_t)at) == 1, "cannot damage %s", path);
    }
    (void)close(fd);
}

bool damage_store(struct node *node)
{
    if (!enter_member(node))
        return false;
    note_damage(node, HAD_BAD_STORE);
    for (unsigned i = 0; i < 8; i++) {
        uint64_t page = random_scale(2, 256);
        flip_bit(node, DATADIR_TREE_PATH, page * PAGE_BYTES + random_below(PAGE_BYTES));
    }
    return true;
}

/* ---- the log ---- */

/* Follows the chain of CRCs. Record i lies between offsets i and i + 1. Returns how many have an index up
 * to `last_index`, and sets *ret_has_more if others follow. */
static unsigned find_records(const char *path, uint64_t last_index, uint64_t offsets[RECORDS_MAX],
                             bool *ret_has_more)
{
    uint8_t head[RECORD_HEADER_BYTES];
    unsigned count = 0;
    int fd = open(path, O_RDONLY);
    REQUIRE(fd >= 0 && pread(fd, head, sizeof(head), 0) == sizeof(head), "cannot read %s", path);
    uint32_t crc = wire_load_u32(head + 12);
    offsets[0] = SEGMENT_HEADER_BYTES;
    while ((*ret_has_more = pread(fd, head, sizeof(head), (off_t)offsets[count]) == sizeof(head) &&
                            wire_load_u32(head + 8) == crc) &&
           wire_load_u64(head + 16) <= last_index) {
        REQUIRE(++count < RECORDS_MAX, "%s has too many records", path);
        offsets[count] = offsets[count - 1] + record_bytes_of(wire_load_u32(head));
        crc = wire_load_u32(head + 4);
    }
    (void)close(fd);
    return count;
}

/* Returns 0 if there is none. A record that run/applied does not cover may pass for a torn write. */
static uint64_t offset_of(const char *path, enum log_place place)
{
    uint64_t offsets[RECORDS_MAX];
    bool has_more;
    if (place == LOG_VERSION)
        return 8 + random_below(4);
    if (place == LOG_HEADER)
        return 1 + random_below(SEGMENT_HEADER_BYTES - 1);
    unsigned count = find_records(path, applied_file_read().index, offsets, &has_more);
    if (!count || (place == LOG_LAST_WRITE && has_more))
        return 0;
    if (place == LOG_LOST_END)
        return offsets[count - 1];
    uint64_t i = place == LOG_LAST_WRITE ? count - 1 : random_below(count);
    return offsets[i] + random_below(offsets[i + 1] - offsets[i]);
}

/* A running raftd would continue behind the gap, and its next record would show the loss. */
static void lose_end(struct node *node, const char *path, uint64_t at)
{
    struct stat status;
    trace("fault", "%s of n%u loses all from %lu on", path, node->number, at);
    REQUIRE(!stat(path, &status) && !truncate(path, (off_t)at) && !truncate(path, status.st_size),
            "cannot damage %s", path);
    process_kill(&node->machine->processes[RAFTD]);
    goal_reach("a lost write at the end of a log");
}

bool damage_log(struct node *node, enum log_place place)
{
    glob_t found;
    if (!enter_member(node) || glob("raft/0*.log", 0, NULL, &found))
        return false;
    bool is_newest = place == LOG_LAST_WRITE || place == LOG_LOST_END || one_in(2);
    const char *path =
        found.gl_pathv[is_newest ? found.gl_pathc - 1 : random_below(found.gl_pathc)];
    uint64_t at = offset_of(path, place);
    if (at) {
        note_damage(node, HAD_BAD_LOG);
        node->machine->keeps_applied = true;
        if (place == LOG_LOST_END)
            lose_end(node, path, at);
        else
            flip_bit(node, path, at);
    }
    if (at && place == LOG_LAST_WRITE)
        goal_reach("damage in a log's last write");
    if (place == LOG_VERSION)
        goal_reach("damage in a log's format version");
    globfree(&found);
    return at;
}

/* ---- read errors ---- */

void read_errors_begin(struct node *node, bool is_cached)
{
    note_damage(node, WAS_UNREADABLE);
    node->machine->disk.read_faults++;
    if (!is_cached)
        machine_lose_maps(node->machine, true);
}

void read_errors_end(struct node *node)
{
    if (!--node->machine->disk.read_faults)
        machine_lose_maps(node->machine, false);
    excuse_end_later(node, WAS_UNREADABLE);
}
