/* The log as consensus uses it: what it reports, and which of its entries are removed when storaged
 * has stored them. */
#include "raftd/consensus/private.h"

#include "common/datadir.h"
#include "common/file.h"
#include "common/limits.h"
#include "common/logger.h"
#include "proto/contracts/applied_file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/param.h>

/* With less free space, no entries are kept for absent members. Otherwise they could take the space
 * of the history (LIMIT_DISK_HISTORY_BYTES) before the next checkpoint. */
#define ABSENT_FREE_BYTES_MIN (512u << 20)
#define SAVE_RETRY_MS 100u

/* ---- opening, and what the log reports ---- */

static void on_durable(void *context, uint64_t index, uint64_t term)
{
    struct consensus *consensus = context;
    if (consensus->is_stepping) { /* a truncation is waiting for the writer */
        consensus->persisted_index = index;
        consensus->persisted_term = term;
    } else if (consensus->phase >= PHASE_RUNNING) {
        consensus_step(consensus, (struct raft_event){
                                      .type = RAFT_ON_PERSISTED, .index = index, .term = term});
    }
}

static void on_log_failed(void *context, int code)
{
    (void)context;
    consensus_fail(code, "log");
}

/* Removes the entries that are kept only for followers. */
static void on_log_full(void *context)
{
    consensus_compact(context);
}

static void note_damage(struct consensus *consensus, const struct error *damage)
{
    char quoted[ERROR_TEXT_BYTES + 8];
    if (consensus->phase != PHASE_WITHOUT_LOG)
        logger_error("log_damaged", "reason=%s",
                     logger_quoted(quoted, sizeof(quoted), damage->text));
    consensus->damage = *damage;
}

int consensus_open_log(struct consensus *consensus, struct error *error)
{
    struct log_options options = {
        .loop = consensus->options.loop,
        .previous_index = consensus->hard_state.compacted_index,
        .previous_term = consensus->hard_state.compacted_term,
        .applied_index = applied_file_read().index,
        .proven = applied_file_read_proven(consensus->hard_state.identity.number),
        .version_min = &consensus->membership.version_min,
        .on_durable = on_durable,
        .on_disk_full = on_log_full,
        .on_failed = on_log_failed,
        .context = consensus,
        .damaged_path = file_is_present(DATADIR_REPLICATED_PATH) ? &consensus->damaged_path : NULL,
    };
    uint64_t cut_bytes = 0;
    consensus->damaged_path[0] = '\0';
    consensus->has_lost_end = false;
    memcpy(options.cluster_id, consensus->hard_state.identity.cluster_id,
           sizeof(options.cluster_id));
    int code = log_open(&consensus->log, &options, &cut_bytes, error);
    if (code == -EBADMSG) /* it may be the only evidence, which a power failure must not erase */
        (void)applied_file_sync();
    if (consensus->damaged_path[0]) {
        note_damage(consensus, error);
        return 0;
    }
    if (!code && cut_bytes)
        logger_warning("log_tail_removed", "last_index=%llu bytes=%llu",
                       (unsigned long long)log_last_index(consensus->log),
                       (unsigned long long)cut_bytes);
    if (!code && log_last_term(consensus->log) > consensus->hard_state.raft.term)
        code = error_set(error, -EBADMSG,
                         "raft/hard_state is older than the log: term %llu, the log has %llu",
                         (unsigned long long)consensus->hard_state.raft.term,
                         (unsigned long long)log_last_term(consensus->log));
    return code;
}

/* ---- damage ---- */

/* Damaged files do not tell whether the node has other members, so this is noted beforehand. */
void consensus_note_replicated(const struct consensus *consensus)
{
    const struct membership *membership = &consensus->membership;
    bool has_other_voter = false;
    int fd;
    for (uint32_t i = 0; i < membership->count; i++)
        has_other_voter = has_other_voter || (membership->servers[i].voter &&
                                              membership->numbers[i] != consensus->raft.self);
    if (consensus->phase != PHASE_RUNNING ||
        has_other_voter == file_is_present(DATADIR_REPLICATED_PATH))
        return;
    if (!has_other_voter)
        (void)file_unlink("raft.replicated", DATADIR_REPLICATED_PATH);
    else if (!file_open("raft.replicated", DATADIR_REPLICATED_PATH, O_WRONLY | O_CREAT, 0600, &fd))
        file_close(fd);
    (void)file_sync_name("raft.replicated", DATADIR_REPLICATED_PATH);
}

/* A later term shows that raft/ was replaced, so the hard state may have forgotten a vote. */
bool consensus_give_up_log(struct consensus *consensus, uint64_t stored_term,
                           const struct error *damage)
{
    struct log *log = consensus->log;
    if (!log || stored_term > consensus->hard_state.raft.term ||
        !file_is_present(DATADIR_REPLICATED_PATH))
        return false;
    note_damage(consensus, damage);
    if (consensus->phase != PHASE_WAITING) /* the core has used it */
        consensus_fail(-EBADMSG, "log");
    log_newest_path(log, consensus->damaged_path);
    log_close(log);
    consensus->log = NULL;
    consensus->has_lost_end = true;
    return true;
}

bool consensus_recheck_log(struct consensus *consensus)
{
    struct error error;
    if (consensus->phase != PHASE_WITHOUT_LOG || consensus->has_lost_end)
        return false;
    int code = consensus_open_log(consensus, &error);
    if (code) /* the next start reports it */
        consensus_fail(code, "log");
    if (!consensus->log)
        return false;
    logger_warning("damage_gone", "file=%s", DATADIR_RAFT_PATH);
    consensus->phase = PHASE_WAITING;
    return true;
}

const char *consensus_log_damage(const struct consensus *consensus)
{
    if (consensus->damaged_path[0])
        return consensus->damage.text;
    return consensus->log ? log_damage(consensus->log) : NULL;
}

/* ---- compacting ---- */

/* Followers still need the entries after this index; one that has never answered this leader may
 * need all. Sending entries costs less than sending a snapshot, so they are kept up to a limit in
 * bytes (index_to_compact). While nobody lags, the log stays short, because a start reads it all. */
static uint64_t index_followers_have(const struct consensus *consensus, uint64_t durable_index,
                                     bool with_absent)
{
    const struct raft *raft = &consensus->raft;
    uint64_t index =
        durable_index > LIMIT_LOG_KEPT_ENTRIES ? durable_index - LIMIT_LOG_KEPT_ENTRIES : 0;
    for (uint32_t i = 0; raft->role == RAFT_LEADER && i < raft->configuration.members_count; i++) {
        const struct progress *progress = &raft->progress[i];
        bool is_answering = progress->silence_ms < raft->timing.election_ms && progress->match;
        if (progress->member != raft->self && (is_answering || with_absent))
            index = MIN(index, progress->match);
    }
    return index;
}

/* The last entry that may be removed: at most the durable index of storaged (invariant 6). */
static uint64_t index_to_compact(const struct consensus *consensus, uint64_t durable_index)
{
    uint64_t free_bytes = UINT64_MAX;
    (void)file_free_bytes("log.space", ".", &free_bytes);
    if (log_is_disk_full(consensus->log) || free_bytes < LIMIT_DISK_TIGHT_BYTES)
        return durable_index; /* new entries need the space more than followers need old ones */
    uint64_t by_bytes = log_index_over_bytes(consensus->log, LIMIT_LOG_KEPT_BYTES);
    uint64_t by_count =
        index_followers_have(consensus, durable_index, free_bytes >= ABSENT_FREE_BYTES_MIN);
    uint64_t index = MAX(by_bytes, by_count);
    if (index > consensus->keep_after_index) {
        by_bytes = log_index_over_bytes(consensus->log, consensus->keep_bytes);
        index = MAX(by_bytes, consensus->keep_after_index);
    }
    return MIN(index, durable_index);
}

int consensus_save(struct consensus *consensus, const struct hard_state *state)
{
    worker_drain(consensus->compaction.worker);
    return hard_state_save(state);
}

static int save_copy(void *context)
{
    const struct consensus *consensus = context;
    return hard_state_save(&consensus->compaction.state);
}

/* consensus_save may call this during a step of the core, so the log does not change here. */
static void on_saved(void *context, int code)
{
    struct consensus *consensus = context;
    struct compaction *compaction = &consensus->compaction;
    if (code == -ENOSPC) {
        compaction->retry_ms = loop_now_ms(consensus->options.loop) + SAVE_RETRY_MS;
    } else if (code) {
        consensus_fail(code, "log compaction");
    } else {
        compaction->saved_index = compaction->state.compacted_index;
        compaction->is_due = true;
    }
}

static void begin_save(struct consensus *consensus, uint64_t index, uint64_t term)
{
    struct compaction *compaction = &consensus->compaction;
    if (compaction->job.is_submitted || loop_now_ms(consensus->options.loop) < compaction->retry_ms)
        return;
    consensus->hard_state.compacted_index = index;
    consensus->hard_state.compacted_term = term;
    consensus->hard_state.membership = consensus->membership;
    compaction->state = consensus->hard_state;
    compaction->job = (struct worker_job){.run = save_copy, .done = on_saved, .context = consensus};
    worker_submit(compaction->worker, &compaction->job);
}

static void remove_segments(struct consensus *consensus, uint64_t index)
{
    uint64_t term;
    index = log_compactable_index(consensus->log, index, &term);
    if (index == 0)
        return;
    int code = log_compact(consensus->log, index);
    if (code)
        consensus_fail(code, "log compaction");
    else
        consensus_step(consensus, (struct raft_event){.type = RAFT_ON_COMPACTED, .index = index});
}

void consensus_compact(struct consensus *consensus)
{
    uint64_t term = 0, durable_index = consensus->store_durable_index;
    if (consensus->is_stepping)
        /* The disk became full while the log is being truncated; the next call compacts it. */
        return;
    if (durable_index > consensus_apply_index(consensus))
        durable_index = consensus_apply_index(consensus); /* storaged never received later ones */
    uint64_t index = index_to_compact(consensus, durable_index);
    if (log_damage(consensus->log) && consensus->phase == PHASE_RUNNING) {
        uint64_t last_damaged = log_close_damaged(consensus->log, consensus->membership.index);
        index = MAX(index, MIN(last_damaged, durable_index));
    }
    index = log_compactable_index(consensus->log, index, &term);
    /* While the newest configuration is a later entry, its predecessor may still be in force at
     * `index`, and only the log contains it. */
    if (index == 0 || consensus->membership.index > index || consensus->phase != PHASE_RUNNING)
        return;
    if (index > consensus->compaction.saved_index)
        begin_save(consensus, index, term);
    remove_segments(consensus, MIN(index, consensus->compaction.saved_index));
}

void consensus_on_store_durable(struct consensus *consensus, uint64_t durable_index)
{
    consensus->store_durable_index = durable_index;
    if (consensus->log)
        consensus_compact(consensus);
}

void consensus_keep_after(struct consensus *consensus, uint64_t index, uint64_t bytes)
{
    consensus->keep_after_index = index;
    consensus->keep_bytes = bytes;
}
