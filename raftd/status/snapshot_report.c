#include "raftd/status/snapshot_report.h"

#include <stdio.h>
#include <string.h>

static void remember(struct snapshot_report *report, const struct snapshot_progress *progress)
{
    report->last = *progress;
    report->last_ms = loop_now_ms(report->loop);
    report->last_term = consensus_raft(report->consensus)->hard_state.term;
}

void snapshot_report_flush(struct snapshot_report *report)
{
    if (!consensus_is_leader(report->consensus))
        return;
    const struct membership *members = consensus_membership(report->consensus);
    struct snapshot_progress progress = snapshot_out_progress(report->out);
    bool is_due =
        progress.phase && loop_now_ms(report->loop) >= report->last_ms + SNAPSHOT_REPORT_MS;
    if (!is_due && progress.phase == report->last.phase)
        return;
    remember(report, &progress);
    for (uint32_t i = 0; i < members->count; i++)
        peers_send_progress(report->peers, members->numbers[i], &progress);
}

int snapshot_report_on_message(struct snapshot_report *report, uint64_t from,
                               struct wire_reader *body)
{
    struct snapshot_progress progress;
    int code = snapshot_progress_decode(body, &progress);
    if (!code && from == consensus_raft(report->consensus)->leader)
        remember(report, &progress);
    return code;
}

static void explain(const struct snapshot_progress *progress, bool is_own, struct reason *reason)
{
    bool is_damaged = !strcmp(reason->code, reason_repairing);
    size_t length = strlen(reason->text);
    if (is_own)
        snprintf(reason->text, sizeof(reason->text), "this node is %sreceiving a snapshot: %s",
                 is_damaged ? "damaged, and is " : "", snapshot_progress_text(progress).text);
    else if (is_damaged || !strcmp(reason->code, reason_added) ||
             !strcmp(reason->code, reason_catching_up))
        snprintf(reason->text + length, sizeof(reason->text) - length,
                 "; the leader sends one snapshot at a time, now to %s", progress->node_id);
}

void snapshot_report_fill(const struct snapshot_report *report, struct raft_status *status)
{
    const struct raft *raft = consensus_raft(report->consensus);
    if (consensus_is_leader(report->consensus))
        status->snapshot = snapshot_out_progress(report->out);
    else if (raft->leader && raft->hard_state.term == report->last_term &&
             loop_now_ms(report->loop) <= report->last_ms + SNAPSHOT_REPORT_AGE_MS_MAX)
        status->snapshot = report->last;
    if (status->snapshot.phase && status->availability.reason.text[0])
        explain(&status->snapshot, !strcmp(status->snapshot.node_id, status->node_id),
                &status->availability.reason);
}
