/* Snapshots, pauses, saved votes, and what is wrong on the disk. */
#include "tests/unit/injected_clock.h"
#include "tests/unit/raftd/consensus_node.h"

/* ---- pauses of the process ---- */

/* Much longer than any election timeout. Returns after the first turn that follows. */
static void pause_process(void)
{
    loop_turn(loop, 0);
    clock_advance_us(3000ull * config.election_timeout_ms);
    loop_turn(loop, 0);
}

/* During the pause, the other voter may have sent messages, so neither role ends at once. */
START_TEST(test_consensus_roles_do_not_end_because_of_a_pause)
{
    struct membership membership;
    struct buffer unused = {0};
    struct raft_message heartbeat = {.type = RAFT_HEARTBEAT, .from = LEADER, .term = 2};
    setup(true);
    config.election_timeout_ms = 400;
    ck_assert_int_eq(place(0, 0), CONSENSUS_FEED);
    wait_persisted(1);
    put_membership(&unused, &membership);
    clock_stop_after_ms(0);
    ck_assert_int_eq(consensus_propose_members(consensus, &membership), RAFT_DONE);
    pause_process();
    ck_assert(consensus_is_leader(consensus));
    heartbeat.to = self();
    consensus_message(consensus, &heartbeat);
    pause_process();
    ck_assert_uint_eq(consensus_raft(consensus)->leader, LEADER);
    clock_resume();
    wait_for_role(RAFT_PRE_CANDIDATE);
    buffer_free(&unused);
    teardown();
}
END_TEST

START_TEST(test_consensus_snapshot_replaces_the_log_after_installation)
{
    enter_cluster();
    ck_assert_int_eq(append(LEADER, 5, 0, 0, 3, 0), 0);
    wait_persisted(3);
    begin_install(1000, 5);
    ck_assert_int_eq(append(LEADER, 5, 3, 5, 1, 0), 0); /* ignored during the installation */
    ck_assert_uint_eq(log_last_index(consensus_log(consensus)), 3);
    struct raft_message heartbeat = {
        .type = RAFT_HEARTBEAT, .from = LEADER, .to = self(), .term = 5, .round = 9};
    consensus_message(consensus, &heartbeat); /* but heartbeats are answered */
    ck_assert_int_eq(sent_last.type, RAFT_HEARTBEAT_REPLY);
    ck_assert_int_eq(place(1000, 5), CONSENSUS_FEED);
    ck_assert_int_eq(settled, 1);
    ck_assert_uint_eq(log_last_index(consensus_log(consensus)), 1000);
    ck_assert_uint_eq(consensus_apply_index(consensus), 1000);
    ck_assert_uint_eq(consensus_membership(consensus)->count, 2);
    ck_assert_int_eq(sent_last.type, RAFT_APPEND_REPLY);
    ck_assert_uint_eq(sent_last.index, 1000);
    ck_assert_int_eq(append(LEADER, 5, 1000, 5, 2, 1001), 0);
    wait_persisted(1002);
    check_log(1002);
    teardown();
}
END_TEST

START_TEST(test_consensus_failed_snapshot_does_not_change_the_log)
{
    enter_cluster();
    ck_assert_int_eq(append(LEADER, 5, 0, 0, 3, 2), 0);
    wait_persisted(3);
    may_install = false; /* entries are being applied now */
    ck_assert_int_eq(consensus_install_begin(consensus, 1000, 5, NULL, 0), -EPROTO);
    may_install = true;
    begin_install(1000, 5);
    ck_assert_int_eq(place(2, 5), CONSENSUS_FEED);
    ck_assert_int_eq(settled, 0);
    ck_assert(consensus_is_running(consensus));
    check_log(3);
    ck_assert_int_eq(append(LEADER, 5, 3, 5, 1, 4), 0);
    wait_persisted(4);
    check_log(4);
    teardown();
}
END_TEST

/* After a crash, hard_state contains the planned replacement, and the store is either the old or
 * the new one. */
static void crash_during_installation(bool is_new)
{
    enter_cluster();
    ck_assert_int_eq(append(LEADER, 5, 0, 0, 3, 2), 0);
    wait_persisted(3);
    begin_install(1000, 5);
    crash_and_reopen();
    ck_assert(!consensus_is_running(consensus));
    ck_assert_uint_eq(consensus_membership(consensus)->count, 2); /* before storaged has reported */
    ck_assert_int_eq(place(is_new ? 1000 : 2, 5), CONSENSUS_FEED);
    ck_assert(consensus_is_running(consensus));
    check_log(is_new ? 1000 : 3);
    ck_assert(!consensus_hard_state(consensus)->install.is_pending);
    uint64_t last = is_new ? 1000 : 3;
    if (is_new) { /* the leader does not know that the snapshot was installed, and sends it again */
        hear_of_snapshot(1000, 5);
        ck_assert_int_eq(sent_last.type, RAFT_APPEND_REPLY);
        ck_assert(sent_last.ok);
        ck_assert_uint_eq(sent_last.index, 1000);
    }
    ck_assert_int_eq(append(LEADER, 5, last, 5, 1, 0), 0);
    wait_persisted(last + 1);
    teardown();
}

START_TEST(test_consensus_continues_after_a_crash_before_an_installation_ends)
{
    crash_during_installation(false);
}
END_TEST

START_TEST(test_consensus_continues_after_a_crash_when_an_installation_has_ended)
{
    crash_during_installation(true);
}
END_TEST

START_TEST(test_consensus_store_of_another_node_is_refused)
{
    enum consensus_next where;
    enter_cluster();
    ck_assert_int_eq(append(LEADER, 5, 0, 0, 3, 0), 0);
    wait_persisted(3);
    ck_assert_int_eq(consensus_on_store_status(consensus, 4, 5, &where, &error), -EBADMSG);
    ck_assert_ptr_nonnull(strstr(error.text, "raft/ was removed"));
    ck_assert_int_eq(consensus_on_store_status(consensus, 2, 4, &where, &error), -EBADMSG);
    ck_assert_ptr_nonnull(strstr(error.text, "replaced"));
    teardown();
}
END_TEST

START_TEST(test_consensus_ignores_terms_that_are_much_too_large)
{
    enter_cluster();
    ck_assert_int_eq(append(LEADER, 5, 0, 0, 1, 0), 0);
    struct raft_message message = {
        .type = RAFT_HEARTBEAT, .from = OTHER, .to = self(), .term = 5 + LIMIT_TERM_LEAP_MAX + 1};
    consensus_message(consensus, &message);
    ck_assert_int_eq(append(OTHER, message.term, 1, 5, 1, 0), -EPROTO);
    ck_assert_uint_eq(consensus_raft(consensus)->hard_state.term, 5);
    message.term--;
    consensus_message(consensus, &message);
    ck_assert_uint_eq(consensus_raft(consensus)->hard_state.term, message.term);
    teardown();
}
END_TEST

/* An earlier version stored any term. */
START_TEST(test_consensus_impossible_term_on_the_disk_is_reported)
{
    enter_cluster();
    struct hard_state state = *consensus_hard_state(consensus);
    state.raft.term = UINT64_MAX;
    ck_assert_int_eq(hard_state_save(&state), 0);
    consensus_close(consensus);
    consensus = NULL;
    ck_assert_int_eq(system("mkdir copy && cp -r raft copy/"), 0); /* a copy has its own lock */
    ck_assert_int_eq(chdir("copy"), 0);
    ck_assert_int_eq(open_consensus(), -EBADMSG);
    ck_assert_ptr_nonnull(strstr(error.text, "raft/hard_state contains the term or index "
                                             "18446744073709551615, but the largest possible"));
    teardown();
}
END_TEST

/* ---- one vote in a term ---- */

/* The candidate's log is the newest, so only an earlier vote is a reason to refuse. */
static bool grants_vote(uint64_t candidate)
{
    sent_last = (struct raft_message){0};
    consensus_message(consensus, &(struct raft_message){.type = RAFT_VOTE,
                                                        .from = candidate,
                                                        .to = self(),
                                                        .term = 5,
                                                        .index = 2000,
                                                        .log_term = 5});
    ck_assert_int_eq(sent_last.type, RAFT_VOTE_REPLY);
    ck_assert_uint_eq(sent_last.to, candidate);
    return sent_last.ok;
}

static void expect_vote_after_crash(uint64_t stored_index)
{
    crash_and_reopen();
    ck_assert_int_eq(place(stored_index, stored_index ? 5 : 0), CONSENSUS_FEED);
    ck_assert(!grants_vote(OTHER));
    ck_assert(grants_vote(LEADER));
}

START_TEST(test_consensus_keeps_its_vote_after_a_crash)
{
    enter_cluster();
    ck_assert(grants_vote(LEADER));
    expect_vote_after_crash(0);
    teardown();
}
END_TEST

START_TEST(test_consensus_keeps_its_vote_after_a_snapshot)
{
    enter_cluster();
    ck_assert(grants_vote(LEADER));
    begin_install(1000, 5);
    ck_assert_int_eq(place(1000, 5), CONSENSUS_FEED);
    ck_assert(!grants_vote(OTHER));
    expect_vote_after_crash(1000);
    teardown();
}
END_TEST

START_TEST(test_consensus_keeps_its_vote_after_a_crash_during_an_installation)
{
    enter_cluster();
    ck_assert(grants_vote(LEADER));
    begin_install(1000, 5);
    expect_vote_after_crash(0);
    begin_install(1000, 5);
    expect_vote_after_crash(1000);
    teardown();
}
END_TEST

START_TEST(test_consensus_keeps_its_vote_after_the_repair_of_its_log)
{
    enter_cluster();
    ck_assert(grants_vote(LEADER));
    begin_install(1000, 5); /* only a node that knows another voter repairs itself */
    ck_assert_int_eq(place(1000, 5), CONSENSUS_FEED);
    ck_assert_int_eq(append(LEADER, 5, 1000, 5, 3, 0), 0);
    wait_persisted(1003);
    ck_assert_int_eq(system("truncate --no-create --size=100 raft/*1001.log"), 0);
    crash_and_reopen();
    ck_assert_int_eq(place(1000, 5), CONSENSUS_FEED);
    ck_assert_ptr_nonnull(consensus_log_damage(consensus));
    begin_install(1003, 5);
    ck_assert_int_eq(place(1003, 5), CONSENSUS_FEED);
    ck_assert_ptr_null(consensus_log_damage(consensus));
    ck_assert(!grants_vote(OTHER));
    expect_vote_after_crash(1003);
    teardown();
}
END_TEST

UNIT_MAIN("consensus_snapshot", test_consensus_keeps_its_vote_after_a_crash,
          test_consensus_keeps_its_vote_after_a_snapshot,
          test_consensus_keeps_its_vote_after_a_crash_during_an_installation,
          test_consensus_keeps_its_vote_after_the_repair_of_its_log,
          test_consensus_roles_do_not_end_because_of_a_pause,
          test_consensus_snapshot_replaces_the_log_after_installation,
          test_consensus_failed_snapshot_does_not_change_the_log,
          test_consensus_continues_after_a_crash_before_an_installation_ends,
          test_consensus_continues_after_a_crash_when_an_installation_has_ended,
          test_consensus_store_of_another_node_is_refused,
          test_consensus_ignores_terms_that_are_much_too_large,
          test_consensus_impossible_term_on_the_disk_is_reported)
