#include "tests/unit/unit.h"

#include "raftd/core/quorum.h"
#include "raftd/core/raft.h"

#include <string.h>

static struct raft raft;
static struct raft_update update;

static void start(uint64_t last_index, uint64_t last_term, uint64_t term)
{
    static struct raft_start begin;
    begin = (struct raft_start){.self = 1, .timing = {1000, 100, 4000}, .hard_state = {term, 0}};
    terms_reset(&begin.terms, 0, 0);
    terms_append(&begin.terms, last_term, last_index);
    begin.configuration.members_count = 1;
    begin.configuration.members[0] = (struct raft_member){1, true};
    begin.configuration_before = begin.configuration;
    raft_init(&raft, &begin);
}

static void step(struct raft_event event)
{
    raft_step(&raft, &event, &update);
}

static void tick(uint64_t elapsed_ms)
{
    step((struct raft_event){.type = RAFT_ON_TICK, .elapsed_ms = elapsed_ms});
}

static void persist(uint64_t index)
{
    step((struct raft_event){
        .type = RAFT_ON_PERSISTED, .index = index, .term = terms_at(&raft.terms, index)});
}

START_TEST(test_core_single_voter_leads_at_once_in_a_new_term)
{
    start(5, 2, 2);
    tick(1);
    ck_assert(update.hard_state_changed); /* made durable before the no-op is written */
    ck_assert_uint_eq(raft.hard_state.term, 3);
    ck_assert_uint_eq(raft.hard_state.vote, 1);
    ck_assert_int_eq(raft.role, RAFT_LEADER);
    ck_assert_int_eq(update.append.kind, RAFT_NOOP);
    ck_assert_uint_eq(update.append.first_index, 6);
    ck_assert_uint_eq(update.append.term, 3);
}
END_TEST

START_TEST(test_core_leader_counts_itself_only_when_persisted)
{
    start(5, 2, 2);
    tick(1);
    ck_assert_uint_eq(update.apply_index,
                      0); /* entries of older terms are durable, but do not count */
    persist(5);
    ck_assert_uint_eq(update.apply_index, 0);
    persist(6);
    ck_assert_uint_eq(update.apply_index, 6);
    step((struct raft_event){.type = RAFT_ON_PROPOSE, .count = 10});
    ck_assert_uint_eq(update.append.first_index, 7);
    ck_assert_uint_eq(update.append.count, 10);
    ck_assert_uint_eq(update.apply_index, 6);
    persist(9);
    ck_assert_uint_eq(update.apply_index, 9);
    step((struct raft_event){.type = RAFT_ON_PERSISTED, .index = 12, .term = 2});
    /* The durable entry at this index is a different one. */
    ck_assert_uint_eq(update.apply_index, 9);
}
END_TEST

/* A single voter begins a new term at each start. Entries that the store has applied are
 * committed. */
START_TEST(test_core_leads_after_more_terms_than_it_remembers)
{
    static struct raft_start begin;
    begin = (struct raft_start){
        .self = 1, .timing = {1000, 100, 4000}, .hard_state = {2 * TERMS_RUNS_MAX, 0}};
    terms_reset(&begin.terms, 0, 0);
    for (uint64_t term = 1; term <= 2 * TERMS_RUNS_MAX; term++)
        terms_append(&begin.terms, term, 1);
    begin.configuration.members_count = 1;
    begin.configuration.members[0] = (struct raft_member){1, true};
    raft_init(&raft, &begin);
    tick(1);
    ck_assert_int_eq(raft.role, RAFT_FOLLOWER); /* nothing is known to be committed */
    step((struct raft_event){.type = RAFT_ON_STORED, .index = 2 * TERMS_RUNS_MAX});
    tick(1);
    ck_assert_int_eq(raft.role, RAFT_LEADER);
    persist(2 * TERMS_RUNS_MAX + 1);
    ck_assert_uint_eq(update.apply_index, 2 * TERMS_RUNS_MAX + 1);
}
END_TEST

START_TEST(test_core_reads_wait_for_the_terms_first_commit)
{
    start(5, 2, 2);
    step((struct raft_event){.type = RAFT_ON_READ, .read = 1});
    ck_assert_int_eq(update.outcome, RAFT_NOT_LEADER);
    tick(1);
    step((struct raft_event){.type = RAFT_ON_READ, .read = 2});
    ck_assert_int_eq(update.outcome, RAFT_DONE);
    ck_assert_uint_eq(update.reads_count, 0);
    persist(6);
    ck_assert_uint_eq(update.reads_count, 1);
    ck_assert_uint_eq(update.reads[0], 2);
    ck_assert_uint_eq(update.read_index, 6);
    step((struct raft_event){.type = RAFT_ON_READ, .read = 3});
    ck_assert_uint_eq(update.reads_count, 1);
    ck_assert_uint_eq(update.reads[0], 3);
}
END_TEST

START_TEST(test_core_reads_are_bounded)
{
    start(0, 0, 0);
    tick(1);
    for (uint64_t read = 1; read <= RAFT_READS_MAX; read++) {
        step((struct raft_event){.type = RAFT_ON_READ, .read = read});
        ck_assert_int_eq(update.outcome, RAFT_DONE);
    }
    step((struct raft_event){.type = RAFT_ON_READ, .read = 1000});
    ck_assert_int_eq(update.outcome, RAFT_BUSY);
}
END_TEST

START_TEST(test_core_configuration_counts_from_its_append_and_one_at_a_time)
{
    struct raft_configuration two = {.members_count = 2, .members = {{1, true}, {2, true}}};
    struct raft_configuration four = {.members_count = 3,
                                      .members = {{1, true}, {2, true}, {3, true}}};
    start(0, 0, 0);
    tick(1);
    step((struct raft_event){.type = RAFT_ON_PROPOSE_MEMBERS, .configuration = &two});
    ck_assert_int_eq(update.outcome, RAFT_NOT_READY); /* nothing of this term is committed yet */
    persist(1);
    step((struct raft_event){.type = RAFT_ON_PROPOSE_MEMBERS, .configuration = &four});
    ck_assert_int_eq(update.outcome, RAFT_REFUSED); /* two voters at once */
    step((struct raft_event){.type = RAFT_ON_PROPOSE_MEMBERS, .configuration = &two});
    ck_assert_int_eq(update.outcome, RAFT_DONE);
    ck_assert_uint_eq(raft.configuration.index, 2);
    persist(2);
    /* There are two voters now, so one is not a majority. */
    ck_assert_uint_eq(update.apply_index, 1);
    step((struct raft_event){.type = RAFT_ON_PROPOSE_MEMBERS, .configuration = &two});
    ck_assert_int_eq(update.outcome, RAFT_NOT_READY);
}
END_TEST

START_TEST(test_core_node_without_cluster_never_leads)
{
    static struct raft_start nobody = {.timing = {1000, 100, 4000}};
    raft_init(&raft, &nobody);
    tick(100000);
    ck_assert_int_eq(raft.role, RAFT_FOLLOWER);
    step((struct raft_event){.type = RAFT_ON_PROPOSE, .count = 1});
    ck_assert_int_eq(update.outcome, RAFT_NOT_LEADER);
}
END_TEST

/* ---- messages that no correct member sends ---- */

static uint64_t chance_state = 1;

static uint64_t chance_below(uint64_t limit)
{
    chance_state = chance_state * 6364136223846793005u + 1442695040888963407u;
    return (chance_state >> 33) % limit;
}

/* Usually a plausible number, sometimes one near the limits. */
static uint64_t number_near(uint64_t likely)
{
    static const uint64_t edges[] = {
        0, 1, UINT32_MAX, RAFT_NUMBER_MAX - 1, RAFT_NUMBER_MAX, RAFT_NUMBER_MAX + 1, UINT64_MAX};
    if (chance_below(400) == 0)
        return edges[chance_below(sizeof(edges) / sizeof(*edges))];
    uint64_t number = likely + chance_below(5);
    return number < 2 ? 0 : number - 2;
}

#define FORGED_ENTRIES_MAX (2 * TERMS_RUNS_MAX)

static struct raft_configuration any_configuration(void)
{
    struct raft_configuration configuration = {.members_count = (uint32_t)chance_below(5)};
    for (uint32_t i = 0; i < configuration.members_count; i++)
        configuration.members[i] = (struct raft_member){chance_below(5), chance_below(3) > 0};
    return configuration;
}

/* The decoders guarantee that there are as many entries as the message says. */
static struct raft_event any_message(enum raft_message_type type)
{
    static struct raft_message message;
    static struct raft_entry entries[FORGED_ENTRIES_MAX];
    static struct raft_configuration configuration;
    uint64_t last_index = raft.terms.last_index;
    message = (struct raft_message){
        .type = type,
        .from = raft.leader > 1 && chance_below(4) ? raft.leader : 2 + chance_below(3),
        .to = 1,
        .term = chance_below(4) ? raft.hard_state.term : number_near(raft.hard_state.term),
        .index = number_near(chance_below(2) ? last_index : raft.commit_index),
        .rejected = number_near(last_index),
        .commit = number_near(raft.commit_index),
        .round = number_near(raft.round),
        .ok = chance_below(2),
        .transfer = chance_below(2),
    };
    uint64_t own_term = terms_at(&raft.terms, message.index);
    message.log_term = chance_below(4) ? own_term : number_near(own_term);
    if (message.type == RAFT_APPEND)
        message.count = (uint32_t)chance_below(chance_below(50) ? 8 : FORGED_ENTRIES_MAX);
    configuration = any_configuration();
    uint64_t term = message.log_term, pace = 1 + chance_below(3);
    bool is_ordered = chance_below(8) > 0;
    for (uint32_t i = 0; i < message.count; i++) {
        term = is_ordered ? term + (chance_below(pace) == 0) : number_near(term);
        entries[i] = (struct raft_entry){.term = term};
        if (chance_below(50) == 0)
            entries[i].configuration = &configuration;
    }
    return (struct raft_event){.type = RAFT_ON_MESSAGE, .message = &message, .entries = entries};
}

/* While a snapshot is replacing the store, raftd passes only heartbeats to the core. */
static void install_snapshot(uint64_t index, uint64_t term,
                             const struct raft_configuration *configuration)
{
    if (!raft_needs_snapshot(&raft, index, term))
        return;
    for (uint64_t i = chance_below(8); i > 0; i--)
        step(any_message(RAFT_HEARTBEAT));
    step((struct raft_event){
        .type = RAFT_ON_INSTALLED, .index = index, .term = term, .configuration = configuration});
}

/* Events that raftd itself creates are always correct, whatever other nodes send. */
static void any_own_event(void)
{
    static const enum raft_event_type reports[] = {RAFT_ON_UNREACHABLE, RAFT_ON_BYTES_ARRIVED,
                                                   RAFT_ON_ENTRIES_LATE, RAFT_ON_MEMBER_GONE};
    static struct raft_configuration configuration;
    struct raft_message message;
    enum raft_send next;
    uint64_t member = 2 + chance_below(3), index = raft.commit_index + 1 + chance_below(9);
    uint64_t term = number_near(raft.hard_state.term);
    uint64_t durable =
        raft.commit_index < raft.persisted_index ? raft.commit_index : raft.persisted_index;
    configuration = any_configuration();
    switch (chance_below(12)) {
    case 0:
        tick(chance_below(1500));
        return;
    case 1:
        step((struct raft_event){.type = RAFT_ON_PROPOSE, .count = 3});
        return;
    case 2:
        step((struct raft_event){.type = RAFT_ON_PROPOSE_MEMBERS, .configuration = &configuration});
        return;
    case 3:
        step((struct raft_event){.type = RAFT_ON_READ, .read = 1});
        return;
    case 4:
        step((struct raft_event){.type = RAFT_ON_TRANSFER, .member = member});
        return;
    case 5:
        step((struct raft_event){.type = reports[chance_below(4)], .member = member});
        return;
    case 6:
        if (durable > raft.terms.base_index)
            step((struct raft_event){.type = RAFT_ON_COMPACTED, .index = durable});
        return;
    case 7:
        install_snapshot(index, term, &configuration);
        return;
    case 8:
        next = raft_next_send(&raft, member, &message);
        if (next == RAFT_SEND_ENTRIES || next == RAFT_SEND_COMMIT)
            step((struct raft_event){
                .type = RAFT_ON_SENT, .member = member, .count = message.count});
        return;
    default:
        persist(raft.terms.last_index);
    }
}

static void check_state(uint64_t term, uint64_t commit_index)
{
    ck_assert_uint_ge(raft.hard_state.term, term);
    ck_assert_uint_le(raft.hard_state.term, RAFT_NUMBER_MAX);
    ck_assert_uint_ge(raft.commit_index, commit_index);
    ck_assert_uint_le(raft.commit_index, raft.terms.last_index);
    ck_assert_uint_le(raft.persisted_index, raft.terms.last_index);
    ck_assert_uint_le(raft.terms.base_index, raft.commit_index);
    ck_assert_uint_le(raft.terms.last_index, 2 * RAFT_NUMBER_MAX);
}

/* An attacker who pretends to be a member must not be able to trigger an assertion. */
START_TEST(test_core_survives_all_messages_of_members)
{
    struct raft_configuration three = {.members_count = 3,
                                       .members = {{1, true}, {2, true}, {3, true}}};
    for (unsigned life = 0; life < 100; life++) {
        start(5, 2, chance_below(2) ? 2 : 4 * TERMS_RUNS_MAX);
        raft.configuration = raft.configuration_before = three;
        for (unsigned i = 0; i < 1000; i++) {
            uint64_t term = raft.hard_state.term, commit_index = raft.commit_index;
            if (chance_below(3) == 0)
                any_own_event();
            else
                step(any_message((enum raft_message_type)chance_below(RAFT_TIMEOUT_NOW + 2)));
            check_state(term, commit_index);
        }
    }
}
END_TEST

START_TEST(test_core_refuses_numbers_that_no_cluster_reaches)
{
    struct raft_message message = {.from = 2, .to = 1, .type = RAFT_HEARTBEAT};
    uint64_t *const numbers[] = {&message.term, &message.index, &message.rejected, &message.commit,
                                 &message.round};
    start(5, 2, 2);
    for (unsigned i = 0; i < sizeof(numbers) / sizeof(*numbers); i++) {
        message.term = 3;
        *numbers[i] = RAFT_NUMBER_MAX + 1;
        step((struct raft_event){.type = RAFT_ON_MESSAGE, .message = &message});
        ck_assert_int_eq(update.outcome, RAFT_REFUSED);
        ck_assert(!update.hard_state_changed);
        ck_assert_uint_eq(raft.hard_state.term, 2);
        *numbers[i] = 0;
    }
    message.term = RAFT_NUMBER_MAX;
    step((struct raft_event){.type = RAFT_ON_MESSAGE, .message = &message});
    ck_assert_uint_eq(raft.hard_state.term, RAFT_NUMBER_MAX);
    tick(100000); /* there is no next term */
    ck_assert_int_eq(raft.role, RAFT_FOLLOWER);
}
END_TEST

START_TEST(test_core_refuses_more_uncommitted_terms_than_it_remembers)
{
    static struct raft_entry entries[TERMS_RUNS_MAX];
    struct raft_message message = {.type = RAFT_APPEND,
                                   .from = 2,
                                   .to = 1,
                                   .term = 2 * TERMS_RUNS_MAX,
                                   .index = 5,
                                   .log_term = 2,
                                   .count = TERMS_RUNS_MAX};
    struct raft_event event = {.type = RAFT_ON_MESSAGE, .message = &message, .entries = entries};
    for (uint32_t i = 0; i < TERMS_RUNS_MAX; i++)
        entries[i].term = 3 + i;
    start(5, 2, 2);
    step(event);
    ck_assert_int_eq(update.outcome, RAFT_REFUSED);
    ck_assert_uint_eq(raft.terms.last_index, 5);
    message.count--;
    step(event);
    ck_assert_int_eq(update.outcome, RAFT_DONE);
    ck_assert_uint_eq(raft.terms.base_index, 0);
}
END_TEST

/* The follower was disconnected while the others elected many leaders. */
START_TEST(test_core_accepts_more_committed_terms_than_it_remembers)
{
    static struct raft_entry entries[2 * TERMS_RUNS_MAX];
    struct raft_message message = {.type = RAFT_APPEND,
                                   .from = 2,
                                   .to = 1,
                                   .term = 3 * TERMS_RUNS_MAX,
                                   .index = 5,
                                   .log_term = 2,
                                   .commit = 5 + 2 * TERMS_RUNS_MAX,
                                   .count = 2 * TERMS_RUNS_MAX};
    struct raft_event event = {.type = RAFT_ON_MESSAGE, .message = &message, .entries = entries};
    for (uint32_t i = 0; i < 2 * TERMS_RUNS_MAX; i++)
        entries[i].term = 3 + i;
    for (unsigned uncommitted = 0; uncommitted < TERMS_RUNS_MAX; uncommitted += 100) {
        start(5, 2, 2);
        message.commit = 5 + 2 * TERMS_RUNS_MAX - uncommitted;
        step(event);
        ck_assert_int_eq(update.outcome, RAFT_DONE);
        ck_assert_uint_eq(raft.commit_index, message.commit);
        ck_assert_uint_eq(raft.terms.last_index, 5 + 2 * TERMS_RUNS_MAX);
        ck_assert_uint_le(raft.terms.base_index, raft.commit_index);
    }
}
END_TEST

START_TEST(test_core_keeps_the_configuration_before_the_newest)
{
    struct raft_configuration two = {.members_count = 2, .members = {{1, true}, {2, true}}};
    struct raft_entry entries[] = {{3, &two}, {3, &two}, {4, NULL}};
    struct raft_message message = {
        .type = RAFT_APPEND, .from = 2, .to = 1, .term = 3, .index = 5, .log_term = 2, .count = 2};
    struct raft_event event = {.type = RAFT_ON_MESSAGE, .message = &message, .entries = entries};
    start(5, 2, 2);
    step(event);
    message.term = 4;
    message.count = 1;
    event.entries = &entries[2];
    step(event); /* replaces the older one */
    ck_assert_int_eq(update.outcome, RAFT_REFUSED);
    ck_assert_uint_eq(raft.terms.last_index, 7);
    message.index = 6;
    message.log_term = 3;
    step(event); /* replaces the newest one */
    ck_assert_int_eq(update.outcome, RAFT_DONE);
    ck_assert_uint_eq(update.truncate_from, 7);
    ck_assert_uint_eq(raft.configuration.index, 6);
}
END_TEST

/* ---- terms ---- */

static struct terms terms;

/* Compares with a simple array after random changes. */
START_TEST(test_terms_agree_with_an_array)
{
    static uint64_t plain[4001];
    uint64_t chance = 12345, base = 0, last = 0, term = 1;
    terms_reset(&terms, 0, 0);
    for (unsigned round = 0; round < 3000; round++) {
        chance = chance * 6364136223846793005u + 1442695040888963407u;
        uint64_t number = chance >> 33;
        if (number % 4 < 2 && last + 8 < 4000) {
            term = (last > base ? plain[last] : terms.base_term) + number % 3;
            for (uint64_t i = 0; i < number / 16 % 8; i++)
                plain[++last] = term;
            terms_append(&terms, term, number / 16 % 8);
        } else if (number % 4 == 2 && last > base) {
            uint64_t index = last - number / 16 % (last - base);
            terms_truncate(&terms, index);
            last = index - 1;
        } else if (number % 4 == 3 && last > base && number % 64 == 3) {
            base += 1 + number / 64 % (last - base);
            terms_compact(&terms, base);
        }
        ck_assert_uint_eq(terms.last_index, last);
        ck_assert_uint_eq(terms.base_index, base);
        ck_assert(!terms_knows(&terms, last + 1));
        for (uint64_t index = base; index <= last; index++)
            ck_assert_uint_eq(terms_at(&terms, index), plain[index]);
        for (uint64_t index = base; index <= last; index += 3) {
            uint64_t agreeable = index;
            while (agreeable > base && plain[agreeable] > number % (term + 1))
                agreeable--;
            ck_assert_uint_eq(terms_last_match(&terms, index, number % (term + 1)), agreeable);
        }
    }
}
END_TEST

START_TEST(test_terms_without_space_move_their_base)
{
    terms_reset(&terms, 10, 1);
    for (uint64_t i = 0; i < TERMS_RUNS_MAX; i++)
        terms_append(&terms, 2 + i, 2);
    uint64_t last_index = terms.last_index;
    ck_assert(!terms_have_space(&terms, last_index, 1, 11));
    ck_assert(terms_have_space(&terms, last_index, 1, 12));
    ck_assert(!terms_have_space(&terms, last_index, 2, 12));
    ck_assert(terms_have_space(&terms, last_index - 2, 1, 0)); /* the last run is replaced */
    ck_assert(!terms_have_space(&terms, 10, TERMS_RUNS_MAX + 1, last_index));
    terms_append(&terms, 2 + TERMS_RUNS_MAX, 1);
    ck_assert_uint_eq(terms.base_index, 12);
    ck_assert_uint_eq(terms.base_term, 2);
    ck_assert_uint_eq(terms_at(&terms, 13), 3);
    ck_assert_uint_eq(terms_last(&terms), 2 + TERMS_RUNS_MAX);
}
END_TEST

START_TEST(test_quorum_of_one_to_seven)
{
    static const uint32_t quorums[] = {1, 2, 2, 3, 3, 4, 4};
    for (uint32_t voters = 1; voters <= 7; voters++) {
        ck_assert_uint_eq(quorum_of(voters), quorums[voters - 1]);
        for (uint32_t at_ten = 0; at_ten <= voters; at_ten++) {
            uint64_t reached[7];
            for (uint32_t i = 0; i < voters; i++)
                reached[voters - 1 - i] = i < at_ten ? 10 : 4;
            ck_assert_uint_eq(quorum_index(reached, voters),
                              at_ten >= quorums[voters - 1] ? 10 : 4);
        }
    }
}
END_TEST

static void receive(struct raft_message message)
{
    message.from = 2;
    message.to = 1;
    message.ok = true;
    step((struct raft_event){.type = RAFT_ON_MESSAGE, .message = &message});
}

/* Heartbeats arrive, but entries do not arrive again, for example because of a wrong MTU. */
START_TEST(test_core_leader_steps_down_if_received_entries_are_lost_for_good)
{
    static struct raft_start begin;
    begin = (struct raft_start){.self = 1, .timing = {1000, 100, 4000}};
    terms_reset(&begin.terms, 0, 0);
    begin.configuration.members_count = 2;
    begin.configuration.members[0] = (struct raft_member){1, true};
    begin.configuration.members[1] = (struct raft_member){2, true};
    begin.configuration_before = begin.configuration;
    raft_init(&raft, &begin);
    tick(2000);
    receive((struct raft_message){.type = RAFT_PREVOTE_REPLY, .term = 1});
    receive((struct raft_message){.type = RAFT_VOTE_REPLY, .term = 1});
    persist(1);
    for (unsigned i = 0; i < 100; i++) {
        ck_assert_int_eq(raft.role, RAFT_LEADER);
        receive((struct raft_message){.type = RAFT_HEARTBEAT_REPLY, .term = 1, .index = 1});
        tick(100);
    }
    for (unsigned i = 0; i < 40; i++) { /* it has restarted before the entry was durable */
        ck_assert_int_eq(raft.role, RAFT_LEADER);
        receive((struct raft_message){.type = RAFT_HEARTBEAT_REPLY, .term = 1});
        tick(100);
    }
    ck_assert_int_eq(raft.role, RAFT_FOLLOWER);
}
END_TEST

UNIT_MAIN("core", test_core_leader_steps_down_if_received_entries_are_lost_for_good,
          test_core_single_voter_leads_at_once_in_a_new_term,
          test_core_leader_counts_itself_only_when_persisted,
          test_core_leads_after_more_terms_than_it_remembers,
          test_core_reads_wait_for_the_terms_first_commit, test_core_reads_are_bounded,
          test_core_configuration_counts_from_its_append_and_one_at_a_time,
          test_core_node_without_cluster_never_leads, test_core_survives_all_messages_of_members,
          test_core_refuses_numbers_that_no_cluster_reaches,
          test_core_refuses_more_uncommitted_terms_than_it_remembers,
          test_core_accepts_more_committed_terms_than_it_remembers,
          test_core_keeps_the_configuration_before_the_newest, test_terms_agree_with_an_array,
          test_terms_without_space_move_their_base, test_quorum_of_one_to_seven)
