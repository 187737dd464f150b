/* What run/applied proves about the log, and what it does not. The test plays storaged. */
#include "tests/unit/raftd/consensus_node.h"

#include "common/file.h"
#include "proto/contracts/applied_file.h"

#include <sys/file.h>

#define STORED 1000u /* the index of the snapshot that makes the node a member */
#define TERM 5u
#define FDS_MAX 256
#define FILE_BYTES 56
#define FILE_BYTES_OF_0_7 40

static void shell(const char *command)
{
    ck_assert_msg(system(command) == 0, "%s has failed", command);
}

static void apply(uint64_t index, uint64_t term)
{
    ck_assert_uint_ge(consensus_apply_index(consensus), index);
    ck_assert_int_eq(applied_file_write(&(struct applied_entry){index, term}), 0);
}

static void remember_log(void)
{
    shell("mkdir earlier && cp raft/0*.log earlier/");
}

/* In place, so that it also removes the seal. */
static void lose_later_writes(void)
{
    shell("cp earlier/* raft/");
}

/* Releases the lock of raft/, as the end of the process does. */
static void stop(void)
{
    consensus_close(consensus);
    consensus = NULL;
    applied_file_unmap();
    for (int fd = 0; fd < FDS_MAX; fd++)
        (void)flock(fd, LOCK_UN);
}

static void start(uint64_t index, uint64_t term)
{
    shell("mkdir -p run");
    ck_assert_int_eq(applied_file_map(), 0);
    ck_assert_msg(open_consensus() == 0, "%s", error.text);
    (void)place(index, term);
}

static void install(uint64_t index, uint64_t term)
{
    begin_install(index, term);
    ck_assert_int_eq(applied_file_write(&(struct applied_entry){index, term}), 0);
    ck_assert_int_eq(place(index, term), CONSENSUS_FEED);
    consensus_flush(consensus);
}

/* The log has two entries after the snapshot, which are not committed. */
static void become_member(void)
{
    enter_cluster();
    stop();
    start(0, 0);
    install(STORED, TERM);
    ck_assert_int_eq(append(LEADER, TERM, STORED, TERM, 2, STORED), 0);
    wait_persisted(STORED + 2);
    remember_log();
}

/* Each entry is a write of its own. */
static void lose_applied_writes(unsigned count)
{
    become_member();
    for (uint64_t index = STORED + 3; index < STORED + 3 + count; index++) {
        ck_assert_int_eq(append(LEADER, TERM, index - 1, TERM, 1, index), 0);
        wait_persisted(index);
        apply(index, TERM);
    }
    stop();
    lose_later_writes();
}

static bool votes(void)
{
    sent_last = (struct raft_message){0};
    consensus_message(consensus, &(struct raft_message){.type = RAFT_VOTE,
                                                        .from = LEADER,
                                                        .to = self(),
                                                        .term = TERM + 10,
                                                        .index = STORED + 10,
                                                        .log_term = TERM + 9});
    return sent_last.type == RAFT_VOTE_REPLY && sent_last.ok;
}

static void expect_damage(void)
{
    start(STORED, TERM);
    const char *damage = consensus_log_damage(consensus);
    ck_assert(damage && strstr(damage, "has lost a write"));
    ck_assert(!consensus_recheck_log(consensus));
    ck_assert(!votes());
}

/* storaged must not wait for an entry that never comes. */
static void expect_no_damage(void)
{
    start(STORED, TERM);
    ck_assert_ptr_null(consensus_log_damage(consensus));
    ck_assert_uint_le(applied_file_read().index, consensus_apply_index(consensus));
    ck_assert(votes());
}

/* ---- lost writes ---- */

START_TEST(test_lost_write_stays_damage_until_it_is_repaired)
{
    lose_applied_writes(1);
    expect_damage();
    stop();
    expect_damage();
    begin_install(STORED + 3, TERM); /* which does not complete */
    stop();
    expect_damage();
    install(STORED + 3, TERM);
    stop();
    start(STORED + 3, TERM);
    ck_assert_ptr_null(consensus_log_damage(consensus));
    ck_assert(votes());
    teardown();
}
END_TEST

START_TEST(test_lost_write_several_times)
{
    lose_applied_writes(3);
    expect_damage();
    teardown();
}
END_TEST

START_TEST(test_lost_write_of_a_whole_segment)
{
    become_member();
    (void)log_close_damaged(consensus_log(consensus), STORED + 2); /* begins a segment */
    ck_assert_int_eq(append(LEADER, TERM, STORED + 2, TERM, 1, STORED + 3), 0);
    wait_persisted(STORED + 3);
    apply(STORED + 3, TERM);
    stop();
    shell("rm raft/*1003.log");
    expect_damage();
    teardown();
}
END_TEST

START_TEST(test_lost_write_leaves_a_longer_log_of_an_earlier_term)
{
    become_member();
    ck_assert_int_eq(append(LEADER, TERM + 1, STORED, TERM, 1, STORED + 1), 0);
    wait_persisted(STORED + 1);
    apply(STORED + 1, TERM + 1);
    stop();
    lose_later_writes();
    expect_damage();
    teardown();
}
END_TEST

/* Such a node may have forgotten a vote, which no snapshot repairs. */
START_TEST(test_lost_write_with_an_outdated_hard_state_is_refused)
{
    enum consensus_next next;
    lose_applied_writes(1);
    ck_assert_int_eq(open_consensus(), 0);
    ck_assert_int_eq(consensus_on_store_status(consensus, STORED + 3, TERM + 1, &next, &error),
                     -EBADMSG);
    teardown();
}
END_TEST

/* A disk may also return outdated blocks for a while. */
START_TEST(test_lost_write_that_returns_needs_no_repair)
{
    become_member();
    ck_assert_int_eq(append(LEADER, TERM, STORED + 2, TERM, 1, STORED + 3), 0);
    wait_persisted(STORED + 3);
    apply(STORED + 3, TERM);
    stop();
    shell("mkdir later && cp raft/0*.log later/");
    lose_later_writes();
    expect_damage();
    shell("cp later/* raft/");
    ck_assert(consensus_recheck_log(consensus));
    ck_assert_int_eq(place(STORED, TERM), CONSENSUS_FEED);
    check_log(STORED + 3);
    teardown();
}
END_TEST

static unsigned applied_syncs;
static const struct file_layer *real_layer;

static int count_sync(int fd)
{
    struct stat synced, applied;
    applied_syncs += !fstat(fd, &synced) && !stat(APPLIED_FILE_PATH, &applied) &&
                     synced.st_ino == applied.st_ino;
    return real_layer->sync(fd);
}

START_TEST(test_lost_write_makes_its_proof_durable)
{
    static struct file_layer layer;
    real_layer = file_layer;
    layer = *real_layer;
    layer.sync = count_sync;
    file_layer = &layer;
    lose_applied_writes(1);
    ck_assert_uint_eq(applied_syncs, 0);
    start(STORED, TERM);
    ck_assert_uint_eq(applied_syncs, 1);
    teardown();
    file_layer = real_layer;
}
END_TEST

/* It is the leader, whose own write is lost. */
static void lose_write_of_a_single_node(void)
{
    uint64_t index;
    setup(true);
    stop();
    start(0, 0);
    wait_persisted(1);
    remember_log();
    ck_assert_int_eq(
        consensus_propose(consensus, &(struct bytes){(const uint8_t *)"x", 1}, 1, &index),
        RAFT_DONE);
    wait_persisted(index);
    apply(index, consensus_raft(consensus)->hard_state.term);
    stop();
    lose_later_writes();
}

static void expect_refusal(void)
{
    ck_assert_int_eq(open_consensus(), -EBADMSG);
    ck_assert(strstr(error.text, "has lost a write") && strstr(error.text, "--salvage"));
    stop();
}

START_TEST(test_lost_write_of_a_single_node_is_refused)
{
    lose_write_of_a_single_node();
    expect_refusal();
    expect_refusal();
    shell("rm raft/0*.log");
    expect_refusal();
    teardown();
}
END_TEST

/* ---- no proof ---- */

/* The entry is committed by the others, and acknowledged to a client, but not written here yet. */
START_TEST(test_power_cut_before_the_sync_is_no_damage)
{
    become_member();
    ck_assert_int_eq(append(LEADER, TERM, STORED + 2, TERM, 1, STORED + 3), 0);
    ck_assert_uint_eq(consensus_raft(consensus)->commit_index, STORED + 3);
    apply(consensus_apply_index(consensus), TERM);
    ck_assert_int_eq(applied_file_write_acknowledged(consensus_cluster_number(consensus),
                                                     &(struct applied_entry){STORED + 3, TERM}),
                     0);
    stop();
    lose_later_writes();
    expect_no_damage();
    ck_assert_uint_eq(consensus_apply_index(consensus), STORED + 2);
    teardown();
}
END_TEST

START_TEST(test_without_run_a_lost_write_looks_like_a_power_cut)
{
    lose_applied_writes(1);
    shell("rm -r run");
    expect_no_damage();
    teardown();
}
END_TEST

START_TEST(test_flipped_bit_in_the_file_is_no_proof)
{
    uint8_t bytes[FILE_BYTES];
    become_member();
    ck_assert_int_eq(append(LEADER, TERM, STORED + 2, TERM, 0, STORED + 2), 0);
    apply(STORED + 2, TERM);
    uint64_t member = self();
    stop();
    int fd = open(APPLIED_FILE_PATH, O_RDWR);
    ck_assert_int_eq(read(fd, bytes, sizeof(bytes)), sizeof(bytes));
    for (unsigned bit = 0; bit < 8 * sizeof(bytes); bit++) {
        bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
        ck_assert_int_eq(pwrite(fd, bytes, sizeof(bytes), 0), sizeof(bytes));
        struct applied_entry proven = applied_file_read_proven(member);
        ck_assert(!proven.index || (proven.index == STORED + 2 && proven.term == TERM));
        bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    bytes[2] ^= 1;
    ck_assert_int_eq(pwrite(fd, bytes, sizeof(bytes), 0), sizeof(bytes));
    (void)close(fd);
    expect_no_damage();
    teardown();
}
END_TEST

/* Release 0.7 reads these numbers at these offsets, and has no checksum. */
START_TEST(test_file_of_release_0_7_is_no_proof)
{
    uint64_t words[FILE_BYTES_OF_0_7 / 8];
    lose_applied_writes(1);
    int fd = open(APPLIED_FILE_PATH, O_RDWR);
    ck_assert_int_eq(read(fd, words, sizeof(words)), sizeof(words));
    ck_assert(words[0] == STORED + 3 && words[1] == TERM && !words[2] && !words[3] && !words[4]);
    ck_assert_int_eq(ftruncate(fd, FILE_BYTES_OF_0_7), 0);
    (void)close(fd);
    expect_no_damage();
    teardown();
}
END_TEST

/* A copy of a running node has a log from an earlier moment than its run/applied. */
static void restore_copy(const char *command)
{
    lose_applied_writes(1);
    shell(command);
    expect_no_damage();
    teardown();
}

START_TEST(test_copy_that_has_replaced_each_file_is_no_proof)
{
    restore_copy("cp -p run/applied new && mv new run/applied");
}
END_TEST

START_TEST(test_copy_beside_the_old_run_is_no_proof)
{
    restore_copy("cp -a raft new && rm -r raft && mv new raft");
}
END_TEST

/* A file gets its times from a coarse clock. */
START_TEST(test_copy_over_the_existing_files_is_no_proof)
{
    restore_copy("cp -a raft new && until touch now && [ -n \"$(find now -cnewer raft/anchor)\" ]; "
                 "do :; done && cp -aT new raft");
}
END_TEST

/* The node joins again with a new number. A power cut then undoes the clearing of the file. */
START_TEST(test_file_that_has_outlived_its_data_is_no_proof)
{
    lose_applied_writes(1);
    shell("cp run/applied old && rm raft/*");
    start(0, 0);
    ck_assert_uint_eq(invite(cluster, "node2").status, PROTO_STATUS_OK);
    ck_assert_int_eq(place(0, 0), CONSENSUS_FEED);
    install(STORED, TERM);
    stop();
    shell("cp old run/applied");
    expect_no_damage();
    teardown();
}
END_TEST

UNIT_MAIN("lost_write", test_lost_write_stays_damage_until_it_is_repaired,
          test_lost_write_with_an_outdated_hard_state_is_refused, test_lost_write_several_times,
          test_lost_write_of_a_whole_segment,
          test_lost_write_leaves_a_longer_log_of_an_earlier_term,
          test_lost_write_that_returns_needs_no_repair, test_lost_write_makes_its_proof_durable,
          test_lost_write_of_a_single_node_is_refused, test_power_cut_before_the_sync_is_no_damage,
          test_without_run_a_lost_write_looks_like_a_power_cut,
          test_flipped_bit_in_the_file_is_no_proof, test_file_of_release_0_7_is_no_proof,
          test_copy_that_has_replaced_each_file_is_no_proof,
          test_copy_beside_the_old_run_is_no_proof, test_copy_over_the_existing_files_is_no_proof,
          test_file_that_has_outlived_its_data_is_no_proof)
