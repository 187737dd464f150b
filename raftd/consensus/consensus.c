#include "raftd/consensus/private.h"

#include "common/buffer.h"
#include "common/clock.h"
#include "common/file.h"
#include "common/limits.h"
#include "common/logger.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* One tick counts as an election timeout divided by this, at most. */
#define PAUSE_DIVISOR 4u

void consensus_fail(int code, const char *what)
{
    logger_error("disk_failed", "what=\"%s\" reason=\"%s\"", what, strerror(-code));
    _exit(EXIT_CODE_FAILURE);
}

/* A simple generator is enough: the core uses it only to choose election timeouts. */
uint64_t consensus_random(struct consensus *consensus)
{
    consensus->random_state ^= consensus->random_state << 13;
    consensus->random_state ^= consensus->random_state >> 7;
    consensus->random_state ^= consensus->random_state << 17;
    return consensus->random_state;
}

/* ---- membership ---- */

struct membership_find {
    struct membership *membership;
    int code;
};

static bool membership_on_record(void *context, const struct record *record)
{
    struct membership_find *find = context;
    struct wire_reader body = wire_reader_of(record->data, record->data_bytes);
    find->code = membership_decode(&body, find->membership);
    find->membership->index = record->index;
    return false;
}

int consensus_load_membership(struct consensus *consensus, uint64_t index,
                              struct membership *ret_membership)
{
    struct membership_find find = {.membership = ret_membership, .code = -EBADMSG};
    *ret_membership = consensus->hard_state.membership;
    if (index <= ret_membership->index)
        return 0;
    int code = log_read(consensus->log, index, index, membership_on_record, &find);
    if (code) /* the next start finds the damage, unless the error has passed */
        consensus_fail(code, "log read");
    return find.code;
}

/* The core knows only the member numbers. The addresses are in the entry. */
static void consensus_refresh_membership(struct consensus *consensus)
{
    int code = consensus_load_membership(consensus, consensus->raft.configuration.index,
                                         &consensus->membership);
    if (code)
        consensus_fail(code, "log read");
    consensus->members_changed = true;
    consensus_start_timer(consensus);
}

/* ---- carrying out updates of the core ---- */

static void consensus_save_hard_state(struct consensus *consensus)
{
    uint64_t began_us = clock_monotonic_us();
    consensus->hard_state.raft = consensus->raft.hard_state;
    int code = consensus_save(consensus, &consensus->hard_state);
    if (code)
        consensus_fail(code, "hard state");
    raft_note_saved(&consensus->raft, (clock_monotonic_us() - began_us) / 1000);
}

static void consensus_truncate(struct consensus *consensus, uint64_t index)
{
    logger_info("log_truncated", "from_index=%llu last_index=%llu", (unsigned long long)index,
                (unsigned long long)log_last_index(consensus->log));
    int code = log_truncate(consensus->log, index, terms_at(&consensus->raft.terms, index - 1));
    if (code)
        consensus_fail(code, "log truncate");
    events_on_truncated(consensus->options.raftd, index);
}

static void consensus_append_clock(struct consensus *consensus, uint64_t time_ms)
{
    uint8_t data[8];
    consensus->repeats_clock =
        time_ms == consensus->clock_ms && consensus_is_time_behind(consensus);
    consensus->clock_ms = time_ms;
    consensus->clock_written_ms = clock_monotonic_ms();
    wire_store_u64(data, consensus->clock_ms);
    log_append(consensus->log, consensus->raft.hard_state.term, ENTRY_CLOCK, data, sizeof(data));
}

/* While the clock is earlier than the last entry, the same time is written again and again, because a
 * restore recognizes by this that the time is wrong (archive/timeline.h). */
static bool consensus_is_clock_old(const struct consensus *consensus)
{
    uint64_t time_ms = consensus_time_ms(consensus);
    return time_ms >= consensus->clock_ms + CONSENSUS_CLOCK_MS ||
           (time_ms <= consensus->clock_ms &&
            clock_monotonic_ms() >= consensus->clock_written_ms + CONSENSUS_CLOCK_MS);
}

/* A partitioned or unknowingly removed node starts elections forever. Log this once per term. */
static bool consensus_is_still_leaderless(struct consensus *consensus)
{
    const struct raft *raft = &consensus->raft;
    bool is_leaderless =
        !raft->leader && (raft->role == RAFT_FOLLOWER || raft->role == RAFT_PRE_CANDIDATE);
    if (is_leaderless && consensus->leaderless_term &&
        consensus->leaderless_term == raft->hard_state.term)
        return true;
    consensus->leaderless_term =
        is_leaderless && raft->role == RAFT_PRE_CANDIDATE ? raft->hard_state.term : 0;
    return false;
}

static void consensus_log_role(struct consensus *consensus)
{
    static const char *const names[] = {"",       "follower",      "candidate",
                                        "leader", "pre_candidate", "paused_leader"};
    const struct raft *raft = &consensus->raft;
    if (consensus_is_still_leaderless(consensus))
        return;
    const struct raft_server *leader = membership_server(&consensus->membership, raft->leader);
    logger_info("role", "role=%s term=%llu leader=%s", names[raft->role],
                (unsigned long long)raft->hard_state.term, leader ? leader->id : "\"\"");
}

/* The steps after the disk: 3 and 4 in raft.h. */
static void consensus_end_step(struct consensus *consensus)
{
    const struct consensus_options *options = &consensus->options;
    const struct raft_update *update = &consensus->update;
    for (uint32_t i = 0; i < update->messages_count; i++)
        events_send(options->raftd, &update->messages[i]);
    if (update->role_changed) {
        consensus_log_role(consensus);
        consensus_start_timer(consensus); /* a leader without other members has no timer */
        events_on_role(options->raftd);
    }
    if (update->outcome == RAFT_CONTRADICTION)
        events_on_contradiction(options->raftd, update->contradiction.index,
                                update->contradiction.own_term, update->contradiction.leader_term);
    for (uint32_t i = 0; i < update->reads_count; i++)
        events_on_read(options->raftd, update->reads[i], update->read_index);
    assert(!consensus->log || log_last_index(consensus->log) == consensus->raft.terms.last_index);
    consensus->is_stepping = false;
}

/* Steps the core, and does what must come before everything else: 1 and 2 in raft.h. */
static void consensus_begin_step(struct consensus *consensus, struct raft_event *event)
{
    struct raft_update *update = &consensus->update;
    assert(!consensus->is_stepping);
    consensus->is_stepping = true;
    event->random = consensus_random(consensus);
    raft_step(&consensus->raft, event, update);
    if (update->hard_state_changed)
        consensus_save_hard_state(consensus);
    if (update->truncate_from)
        consensus_truncate(consensus, update->truncate_from);
    /* The callers of this function append all other entries, because only they have the data. */
    if (update->append.count && update->append.kind == RAFT_NOOP)
        consensus_append_clock(consensus, consensus_time_ms(consensus));
}

void consensus_step(struct consensus *consensus, struct raft_event event)
{
    consensus_begin_step(consensus, &event);
    if (consensus->update.configuration_changed)
        consensus_refresh_membership(consensus);
    consensus_end_step(consensus);
}

/* ---- time ---- */

/* The time since the last tick. If the process or the whole machine was paused, most of this time
 * does not count: the others may have sent messages that this node could not read yet. Otherwise a
 * short pause of all nodes would depose their leader. */
static uint64_t consensus_elapsed_ms(struct consensus *consensus)
{
    uint64_t now_ms = loop_now_ms(consensus->options.loop);
    uint64_t elapsed_ms = now_ms - consensus->tick_ms;
    uint64_t limit_ms = consensus->options.config->election_timeout_ms / PAUSE_DIVISOR;
    consensus->tick_ms = now_ms;
    return elapsed_ms < limit_ms ? elapsed_ms : limit_ms;
}

static void consensus_on_tick(void *context)
{
    struct consensus *consensus = context;
    uint64_t elapsed_ms = consensus_elapsed_ms(consensus);
    if (consensus->phase == PHASE_RUNNING)
        consensus_step(consensus,
                       (struct raft_event){.type = RAFT_ON_TICK, .elapsed_ms = elapsed_ms});
    consensus_check_clock(consensus);
    consensus_expire_invitation(consensus);
    consensus_start_timer(consensus);
}

/* A leader without other members needs no time. */
static bool consensus_is_alone(const struct consensus *consensus)
{
    const struct raft_configuration *configuration = &consensus->raft.configuration;
    return configuration->members_count == 1 && consensus->raft.role == RAFT_LEADER;
}

void consensus_start_timer(struct consensus *consensus)
{
    uint64_t period_ms = consensus->options.config->heartbeat_interval_ms / 2;
    struct loop *loop = consensus->options.loop;
    if (loop_timer_is_set(&consensus->tick_timer) || consensus_is_alone(consensus) ||
        consensus->phase < PHASE_RUNNING)
        return;
    loop_timer_set(loop, &consensus->tick_timer, loop_now_ms(loop) + (period_ms ? period_ms : 1),
                   consensus_on_tick, consensus);
}

/* ---- proposals and reads ---- */

bool consensus_propose_clock(struct consensus *consensus, uint64_t time_ms)
{
    struct raft_event event = {.type = RAFT_ON_PROPOSE, .count = 1};
    consensus_begin_step(consensus, &event);
    bool is_done = consensus->update.outcome == RAFT_DONE;
    if (is_done)
        consensus_append_clock(consensus, time_ms);
    consensus_end_step(consensus);
    return is_done;
}

void consensus_check_clock(struct consensus *consensus)
{
    if (consensus->phase != PHASE_RUNNING || consensus->raft.role != RAFT_LEADER ||
        consensus_is_time_behind(consensus) == consensus->repeats_clock ||
        !consensus_is_clock_old(consensus) || log_is_disk_full(consensus->log))
        return;
    (void)consensus_propose_clock(consensus, consensus_time_ms(consensus));
}

enum raft_outcome consensus_propose(struct consensus *consensus, const struct bytes *commands,
                                    uint32_t count, uint64_t *ret_first_index)
{
    bool has_clock = consensus_is_clock_old(consensus);
    struct raft_event event = {.type = RAFT_ON_PROPOSE, .count = has_clock + count};
    if (consensus->phase != PHASE_RUNNING)
        return RAFT_NOT_LEADER;
    consensus_begin_step(consensus, &event);
    enum raft_outcome outcome = consensus->update.outcome;
    if (outcome == RAFT_DONE) {
        if (has_clock)
            consensus_append_clock(consensus, consensus_time_ms(consensus));
        *ret_first_index = log_last_index(consensus->log) + 1;
        for (uint32_t i = 0; i < count; i++)
            log_append(consensus->log, consensus->raft.hard_state.term, ENTRY_COMMAND,
                       commands[i].bytes, commands[i].length);
    }
    consensus_end_step(consensus);
    return outcome;
}

enum raft_outcome consensus_read(struct consensus *consensus, uint64_t read, uint64_t forwarder,
                                 uint64_t term)
{
    if (consensus->phase != PHASE_RUNNING)
        return RAFT_NOT_LEADER;
    consensus_step(
        consensus,
        (struct raft_event){.type = RAFT_ON_READ, .read = read, .member = forwarder, .term = term});
    return consensus->update.outcome;
}

enum raft_outcome consensus_propose_members(struct consensus *consensus,
                                            const struct membership *membership)
{
    struct raft_configuration configuration;
    struct raft_event event = {.type = RAFT_ON_PROPOSE_MEMBERS, .configuration = &configuration};
    struct buffer data = {0};
    if (consensus->phase != PHASE_RUNNING)
        return RAFT_NOT_LEADER;
    assert(membership_fits(membership));
    membership_to_core(membership, &configuration);
    consensus_begin_step(consensus, &event);
    enum raft_outcome outcome = consensus->update.outcome;
    if (outcome == RAFT_DONE) {
        membership_encode(&data, membership);
        log_append(consensus->log, consensus->raft.hard_state.term, ENTRY_CONFIGURATION, data.bytes,
                   data.length);
        buffer_free(&data);
        consensus_refresh_membership(consensus);
    }
    consensus_end_step(consensus);
    return outcome;
}

enum raft_outcome consensus_transfer(struct consensus *consensus, uint64_t member)
{
    if (consensus->phase != PHASE_RUNNING)
        return RAFT_NOT_LEADER;
    consensus_step(consensus, (struct raft_event){.type = RAFT_ON_TRANSFER, .member = member});
    return consensus->update.outcome;
}

/* ---- other members ---- */

static bool is_term_possible(const struct consensus *consensus, uint64_t term)
{
    uint64_t own_term = consensus->raft.hard_state.term;
    return !own_term || term <= own_term + LIMIT_TERM_LEAP_MAX;
}

/* If the member has lost entries that it had acknowledged: the last one of them; else 0. */
static uint64_t lost_index_of(const struct consensus *consensus, uint64_t member)
{
    const struct progress *progress = raft_progress(&consensus->raft, member);
    return progress && progress->has_lost_entries ? progress->match : 0;
}

/* On the leader. The member logs the loss too (consensus/invite.c). */
static void consensus_log_loss(const struct consensus *consensus, uint64_t member)
{
    const struct raft_server *server = membership_server(&consensus->membership, member);
    logger_error("member_lost_entries",
                 "node_id=%s acknowledged_index=%llu reason=\"its data directory was restored from "
                 "an older copy\"",
                 server ? server->id : "\"\"",
                 (unsigned long long)lost_index_of(consensus, member));
}

void consensus_message(struct consensus *consensus, const struct raft_message *message)
{
    bool is_accepted = consensus->phase == PHASE_RUNNING ||
                       (consensus->phase > PHASE_WAITING && message->type == RAFT_HEARTBEAT);
    if (!is_accepted || message->type == RAFT_APPEND || !is_term_possible(consensus, message->term))
        return;
    /* Without its log, the node must not report the acknowledged entry as lost: it gets that one back. */
    struct raft_message heartbeat;
    if (consensus->damaged_path[0]) {
        heartbeat = *message;
        heartbeat.index = heartbeat.log_term = 0;
        message = &heartbeat;
    }
    bool was_known = lost_index_of(consensus, message->from) != 0;
    consensus_step(consensus, (struct raft_event){.type = RAFT_ON_MESSAGE, .message = message});
    if (!was_known && lost_index_of(consensus, message->from))
        consensus_log_loss(consensus, message->from);
}

/* What the core needs to know of the entries that a leader sent. */
struct entries {
    struct raft_entry *entries;
    struct raft_configuration *configurations;
    uint32_t count, configurations_count;
};

static void entries_free(struct entries *entries)
{
    free(entries->entries);
    free(entries->configurations);
}

static int entries_add_configuration(struct entries *entries, const struct apply_entry *entry)
{
    struct membership membership;
    struct wire_reader body = wire_reader_of(entry->data, entry->data_bytes);
    int code = membership_decode(&body, &membership);
    if (code)
        return code;
    struct raft_configuration *configuration =
        &entries->configurations[entries->configurations_count++];
    membership_to_core(&membership, configuration);
    entries->entries[entries->count].configuration = configuration;
    return 0;
}

static uint32_t configurations_in(struct message_list list)
{
    struct apply_entry entry;
    uint32_t count = 0;
    while (peer_entries_next(&list, &entry))
        count += entry.kind == ENTRY_CONFIGURATION;
    return count;
}

static int entries_decode(struct message_list list, struct entries *ret_entries)
{
    struct entries entries = {0};
    struct apply_entry entry;
    uint32_t configurations = configurations_in(list);
    int code = 0;
    entries.entries = memory_new_zeroed(list.left + 1, sizeof(*entries.entries));
    entries.configurations = memory_new_zeroed(configurations + 1, sizeof(*entries.configurations));
    while (!code && peer_entries_next(&list, &entry)) {
        entries.entries[entries.count].term = entry.term;
        if (entry.kind == ENTRY_CONFIGURATION)
            code = entries_add_configuration(&entries, &entry);
        entries.count++;
    }
    if (code)
        entries_free(&entries);
    else
        *ret_entries = entries;
    return code;
}

/* The core accepts all entries except the first `skip`, which the log already has. */
static void consensus_append_accepted(struct consensus *consensus, struct message_list list)
{
    const struct raft_append *append = &consensus->update.append;
    struct apply_entry entry;
    uint32_t i = 0;
    while (append->count && peer_entries_next(&list, &entry))
        if (i++ >= append->skip)
            log_append(consensus->log, entry.term, entry.kind, entry.data, entry.data_bytes);
}

int consensus_entries(struct consensus *consensus, const struct raft_message *message,
                      struct message_list list)
{
    struct entries entries;
    struct raft_event event = {.type = RAFT_ON_MESSAGE, .message = message};
    consensus->last_append = *message;
    consensus->last_append.count = 0;
    if (consensus->phase != PHASE_RUNNING)
        return 0;
    if (message->type != RAFT_APPEND || message->count != list.left ||
        !is_term_possible(consensus, message->term))
        return -EPROTO;
    int code = entries_decode(list, &entries);
    if (code)
        return code;
    event.entries = entries.entries;
    consensus_begin_step(consensus, &event);
    consensus_append_accepted(consensus, list);
    if (consensus->update.configuration_changed)
        consensus_refresh_membership(consensus);
    code = consensus->update.outcome == RAFT_REFUSED ? -EPROTO : 0;
    consensus_end_step(consensus);
    entries_free(&entries);
    return code;
}

/* Without its entries, the message asks only which entries this node has. */
void consensus_answer_again(struct consensus *consensus, uint64_t member)
{
    struct raft_message message = consensus->last_append;
    if (message.type && message.from == member)
        (void)consensus_entries(consensus, &message, (struct message_list){.left = 0});
}

void consensus_sent(struct consensus *consensus, uint64_t member, uint32_t count)
{
    consensus_step(consensus,
                   (struct raft_event){.type = RAFT_ON_SENT, .member = member, .count = count});
}

void consensus_on_transport(struct consensus *consensus, enum raft_event_type type, uint64_t member)
{
    if (consensus->phase == PHASE_RUNNING)
        consensus_step(consensus, (struct raft_event){.type = type, .member = member});
}

void consensus_on_process_ended(struct consensus *consensus, uint64_t member)
{
    if (consensus->last_append.from == member)
        consensus->last_append = (struct raft_message){0};
    if (consensus->phase == PHASE_RUNNING)
        consensus_step(consensus,
                       (struct raft_event){.type = RAFT_ON_MEMBER_GONE, .member = member});
}

void consensus_snapshot_sent(struct consensus *consensus, uint64_t member, uint64_t index, bool ok)
{
    if (consensus->phase == PHASE_RUNNING)
        consensus_step(consensus, (struct raft_event){.type = RAFT_ON_SNAPSHOT_SENT,
                                                      .member = member,
                                                      .index = index,
                                                      .ok = ok});
}

/* ---- receiving a snapshot ---- */

bool consensus_takes_snapshots(const struct consensus *consensus)
{
    return consensus->phase == PHASE_RUNNING || consensus->phase == PHASE_WITHOUT_LOG;
}

int consensus_install_begin(struct consensus *consensus, uint64_t index, uint64_t term,
                            const uint8_t *configuration, size_t configuration_bytes)
{
    struct install install = {.is_pending = true, .index = index, .term = term};
    struct wire_reader body = wire_reader_of(configuration, configuration_bytes);
    if (!consensus_takes_snapshots(consensus) ||
        !raft_needs_snapshot(&consensus->raft, index, term))
        return -ESTALE;
    if (index == 0 || membership_decode(&body, &install.membership))
        return -EPROTO;
    if (!events_on_install(consensus->options.raftd))
        return -EAGAIN;
    install.membership.index = index;
    memcpy(install.cluster_id, consensus->hard_state.identity.cluster_id,
           sizeof(install.cluster_id));
    consensus->hard_state.install = install;
    int code = consensus_save(consensus, &consensus->hard_state);
    if (code)
        consensus_fail(code, "hard state");
    consensus->phase = PHASE_INSTALLING;
    return 0;
}

int consensus_install_store(struct consensus *consensus, uint64_t index, uint64_t term)
{
    if (consensus->phase != PHASE_RUNNING || !index ||
        !terms_knows(&consensus->raft.terms, index) ||
        terms_at(&consensus->raft.terms, index) != term)
        return -ESTALE;
    log_wait_durable(consensus->log);
    consensus_on_committed(consensus, index, term);
    bool is_ready =
        consensus_apply_index(consensus) >= index && events_on_install(consensus->options.raftd);
    return is_ready ? 0 : -EAGAIN;
}

/* ---- state ---- */

void consensus_flush(struct consensus *consensus)
{
    if (consensus->persisted_index) {
        struct raft_event event = {.type = RAFT_ON_PERSISTED,
                                   .index = consensus->persisted_index,
                                   .term = consensus->persisted_term};
        consensus->persisted_index = 0;
        consensus_step(consensus, event);
    }
    if (consensus->log && consensus->compaction.is_due)
        consensus_compact(consensus);
    consensus->compaction.is_due = false;
    if (consensus->log)
        log_flush(consensus->log);
    if (!consensus->members_changed)
        return;
    consensus->members_changed = false;
    consensus_note_replicated(consensus);
    events_on_members(consensus->options.raftd);
}

uint64_t consensus_store_reports(const struct consensus *consensus)
{
    return consensus->store_reports;
}

bool consensus_is_starting(const struct consensus *consensus)
{
    return consensus->phase == PHASE_WAITING;
}

bool consensus_is_running(const struct consensus *consensus)
{
    return consensus->phase == PHASE_RUNNING;
}

bool consensus_is_installing(const struct consensus *consensus)
{
    return consensus->phase == PHASE_INSTALLING;
}

bool consensus_is_leader(const struct consensus *consensus)
{
    return consensus->phase == PHASE_RUNNING && consensus->raft.role == RAFT_LEADER;
}

const struct raft *consensus_raft(const struct consensus *consensus)
{
    return &consensus->raft;
}

/* Logs with the same entry also have the same ones before it. */
void consensus_on_committed(struct consensus *consensus, uint64_t index, uint64_t term)
{
    const struct raft *raft = &consensus->raft;
    if (consensus->phase == PHASE_RUNNING && raft->role == RAFT_FOLLOWER && term &&
        index > raft->commit_index && index <= raft->terms.last_index &&
        terms_at(&raft->terms, index) == term)
        consensus_step(consensus, (struct raft_event){.type = RAFT_ON_STORED, .index = index});
}

uint64_t consensus_apply_index(const struct consensus *consensus)
{
    const struct raft *raft = &consensus->raft;
    return raft->commit_index < raft->persisted_index ? raft->commit_index : raft->persisted_index;
}

const struct identity *consensus_identity(const struct consensus *consensus)
{
    return &consensus->hard_state.identity;
}

const uint8_t *consensus_cluster_id(const struct consensus *consensus)
{
    const struct hard_state *state = &consensus->hard_state;
    return state->install.is_pending ? state->install.cluster_id : state->identity.cluster_id;
}

uint64_t consensus_cluster_number(const struct consensus *consensus)
{
    uint64_t big_endian;
    memcpy(&big_endian, consensus_identity(consensus)->cluster_id, sizeof(big_endian));
    return be64toh(big_endian);
}

const struct membership *consensus_membership(const struct consensus *consensus)
{
    return &consensus->membership;
}

bool consensus_has_leader(const struct consensus *consensus)
{
    const struct raft *raft = &consensus->raft;
    if (!raft->leader || raft->leader == raft->self)
        return raft->leader;
    if (raft_is_voter(&raft->configuration, raft->self))
        return consensus->removed_index <= consensus->membership.index;
    return raft->silence_ms < raft->election_timeout_ms;
}

void consensus_fill_hint(const struct consensus *consensus, struct leader_hint *ret_hint)
{
    const struct raft_server *leader = NULL;
    *ret_hint = (struct leader_hint){""};
    if (consensus_has_leader(consensus))
        leader = membership_server(&consensus->membership, consensus->raft.leader);
    if (!leader)
        return;
    strcpy(ret_hint->id, leader->id);
    strcpy(ret_hint->raft_address, leader->raft_address);
    strcpy(ret_hint->http_url, leader->http_url);
}

const struct hard_state *consensus_hard_state(const struct consensus *consensus)
{
    return &consensus->hard_state;
}

struct log *consensus_log(const struct consensus *consensus)
{
    return consensus->log;
}
