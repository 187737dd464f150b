#include "raftd/replication/repair.h"

#include "common/clock.h"
#include "common/datadir.h"
#include "common/file.h"
#include "common/limits.h"
#include "common/logger.h"
#include "common/text.h"
#include "proto/message.h"
#include "proto/raft/snapshot.h"
#include "proto/status/conditions.h"

#include <stdio.h>
#include <sys/param.h>

#define NO_SPACE_TEXT ", for which its disk lacks space. Free enough for a second conure.db"

/* ---- the record of repairs ---- */

unsigned repair_count(void)
{
    unsigned lines = 0;
    FILE *file = fopen(DATADIR_REPAIRS_PATH, "re");
    if (!file)
        return 0;
    for (int each = getc(file); each != EOF; each = getc(file))
        lines += each == '\n';
    (void)fclose(file);
    return lines;
}

/* A full disk may lose the line, which must not prevent the repair. */
void repair_record(const char *damage)
{
    char time[32], quoted[ERROR_TEXT_BYTES + 8];
    logger_warning("repair_begun", "reason=%s", logger_quoted(quoted, sizeof(quoted), damage));
    text_format_time(clock_wall_ms(), time);
    FILE *file = fopen(DATADIR_REPAIRS_PATH, "ae");
    if (!file)
        return;
    (void)fprintf(file, "%s %s\n", time, quoted);
    (void)fclose(file);
}

/* ---- asking for a snapshot ---- */

/* The damage that needs one; NULL: there is none. */
static const char *damage_for_snapshot(const struct repair *repair)
{
    if (!consensus_log(repair->consensus) && consensus_log_damage(repair->consensus))
        return consensus_log_damage(repair->consensus);
    return feed_damage(repair->feed);
}

static void set_needed(struct repair *repair, uint64_t index)
{
    repair->needed_index = index;
    feed_hold(repair->feed, index != 0);
}

static void forget_offer(struct repair *repair)
{
    set_needed(repair, 0);
    repair->lacks_space = false;
}

static void reset(struct repair *repair)
{
    forget_offer(repair);
    repair->transfers = 0;
    repair->retry_ms = 0;
    repair->is_stopped = false;
}

/* A leader refuses if it is damaged itself, or of an earlier release. */
static void on_reply(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct repair *repair = context;
    const struct raft *raft = consensus_raft(repair->consensus);
    uint64_t last_index = 0;
    repair->is_asking = false;
    if (end != BUS_REPLIED || repair->term != raft->hard_state.term || !damage_for_snapshot(repair))
        return;
    if (type != PROTO_SNAPSHOT_OFFERED || snapshot_wanted_decode(body, &last_index))
        forget_offer(repair);
    else if (!repair->needed_index && loop_now_ms(repair->loop) >= repair->retry_ms)
        set_needed(repair, MAX(last_index, raft->commit_index));
}

static void on_timer(void *context)
{
    (void)context; /* repair_flush follows */
}

static void ask(struct repair *repair)
{
    const struct raft *raft = consensus_raft(repair->consensus);
    uint64_t now_ms = loop_now_ms(repair->loop);
    bool was_stopped = repair->is_stopped;
    loop_timer_set(repair->loop, &repair->timer, now_ms + REPAIR_ASK_MS, on_timer, NULL);
    repair->is_stopped = repair_count() >= REPAIR_ATTEMPTS_MAX;
    if (repair->is_stopped && !was_stopped)
        logger_error("repairs_stopped", "attempts=%u", REPAIR_ATTEMPTS_MAX);
    if (repair->is_stopped || now_ms < repair->retry_ms || !raft->leader ||
        raft->leader == raft->self)
        return;
    repair->term = raft->hard_state.term;
    repair->is_asking = !peers_call_small(repair->peers, raft->leader, PROTO_SNAPSHOT_WANTED,
                                          snapshot_wanted_message(repair->needed_index),
                                          now_ms + LIMIT_WRITE_MS_MAX, on_reply, repair);
}

int repair_answer(const struct repair *repair, struct bus_request *request, bool *ret_is_due)
{
    uint64_t index;
    int code = snapshot_wanted_decode(&request->body, &index);
    if (code)
        return code;
    if (!consensus_is_leader(repair->consensus) || feed_damage(repair->feed)) {
        bus_refuse(&request->route, PROTO_STATUS_UNAVAILABLE, "this node is not a healthy leader");
        return 0;
    }
    bus_reply(&request->route, PROTO_SNAPSHOT_OFFERED,
              snapshot_wanted_message(consensus_raft(repair->consensus)->terms.last_index));
    *ret_is_due = index && feed_applied_index(repair->feed) >= index;
    return 0;
}

bool repair_takes(const struct repair *repair, uint64_t index)
{
    return repair->needed_index && index >= repair->needed_index &&
           repair->term == consensus_raft(repair->consensus)->hard_state.term;
}

void repair_on_begun(struct repair *repair)
{
    const char *damage = damage_for_snapshot(repair);
    if (!damage || !repair->needed_index || repair->lacks_space)
        return;
    repair_record(damage);
    repair->retry_ms = loop_now_ms(repair->loop) +
                       ((uint64_t)REPAIR_RETRY_MS << MIN(repair->transfers, REPAIR_ATTEMPTS_MAX));
    repair->transfers++;
}

void repair_on_refused(struct repair *repair, uint16_t status)
{
    if (!damage_for_snapshot(repair))
        return;
    set_needed(repair, 0);
    repair->lacks_space = status == PROTO_STATUS_NO_SPACE;
    if (repair->lacks_space)
        repair->retry_ms = loop_now_ms(repair->loop) + REPAIR_SPACE_MS;
}

/* A node that has fallen behind the leader's log gets its snapshot without asking. */
void repair_on_installed(struct repair *repair)
{
    if (repair->needed_index || repair->transfers)
        logger_info("repaired", "with=snapshot");
    feed_on_installed(repair->feed);
    reset(repair);
}

bool repair_refuses_entries(const struct repair *repair)
{
    uint64_t free_bytes;
    return repair->lacks_space && feed_is_unusable(repair->feed) &&
           !file_free_bytes("log.space", ".", &free_bytes) &&
           free_bytes < LIMIT_DISK_TIGHT_BYTES + SEGMENT_BYTES;
}

/* ---- each turn ---- */

static void compact_damaged_log(struct repair *repair)
{
    const struct log *log = consensus_log(repair->consensus);
    const char *damage = log ? log_damage(log) : NULL;
    uint64_t now_ms = loop_now_ms(repair->loop);
    if (damage && !repair->is_compacting && now_ms >= repair->same_until_ms)
        repair_record(damage);
    if (repair->is_compacting)
        repair->same_until_ms = now_ms + REPAIR_SAME_MS;
    if (!damage && repair->is_compacting)
        logger_info("repaired", "with=compaction");
    repair->is_compacting = damage != NULL;
    if (damage)
        consensus_compact(repair->consensus);
}

/* Reading the log blocks the loop, so the pauses grow. */
static void recheck_log(struct repair *repair)
{
    uint64_t now_ms = loop_now_ms(repair->loop);
    if (consensus_log(repair->consensus) || now_ms < repair->recheck_ms)
        return;
    if (repair->rechecks++ && consensus_recheck_log(repair->consensus))
        feed_request_status(repair->feed);
    repair->recheck_ms = now_ms + MIN(repair->rechecks * REPAIR_RETRY_MS, REPAIR_RECHECK_MS_MAX);
}

uint32_t repair_flush(struct repair *repair)
{
    compact_damaged_log(repair);
    if (!damage_for_snapshot(repair)) {
        reset(repair);
        return condition_if(repair->is_compacting, IS(damaged));
    }
    if (repair->term != consensus_raft(repair->consensus)->hard_state.term)
        forget_offer(repair);
    recheck_log(repair);
    if (!repair->is_asking && !loop_timer_is_set(&repair->timer))
        ask(repair);
    return IS(damaged) | condition_if(repair_explain(repair, &(struct reason){""}), IS(repairing));
}

bool repair_explain(const struct repair *repair, struct reason *ret_reason)
{
    const char *damage = damage_for_snapshot(repair);
    if (!damage)
        return false;
    bool has_files = consensus_log(repair->consensus) && !feed_is_unusable(repair->feed);
    bool is_given_up =
        repair->is_stopped && (!has_files || !consensus_is_leader(repair->consensus));
    if (is_given_up)
        reason_set(ret_reason, BECAUSE(repairs_stopped), REPAIR_ATTEMPTS_MAX, damage);
    else if (repair->needed_index || repair->lacks_space || !has_files)
        reason_set(ret_reason, BECAUSE(repairing), repair->lacks_space ? NO_SPACE_TEXT : "",
                   damage);
    else
        return false;
    return true;
}
