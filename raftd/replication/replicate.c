#include "raftd/replication/replicate.h"

#include "common/buffer.h"
#include "common/limits.h"

#include <errno.h>
#include <stdlib.h>

struct replicate {
    struct replicate_options options;
    bool must_tell_commit;   /* in this turn */
    bool commit_waits;       /* a follower does not know the commit index yet */
    bool is_turn_used;       /* by a large message */
    struct loop_timer timer; /* set while commit_waits */
};

static bool add_record(void *context, const struct record *record)
{
    struct buffer *entries = context;
    struct apply_entry entry = {.term = record->term,
                                .kind = record->kind,
                                .data = record->data,
                                .data_bytes = record->data_bytes};
    peer_entries_add(entries, &entry);
    return entries->length < LIMIT_BATCH_BYTES_SOFT &&
           peer_entries_count(entries) < LIMIT_BATCH_RECORDS_MAX;
}

/* Sends one APPEND with one batch of entries. */
static int send_append(struct replicate *replicate, struct raft_message *message, bool *ret_sent)
{
    const struct replicate_options *to = &replicate->options;
    static struct buffer entries;
    int code = 0;
    peer_entries_begin(&entries, message);
    if (message->count)
        code = log_read(consensus_log(to->consensus), message->index + 1,
                        message->index + message->count, add_record, &entries);
    uint32_t count = peer_entries_count(&entries);
    bool is_large = entries.length >= REPLICATE_LARGE_BYTES;
    if (!code)
        *ret_sent = peers_send_entries(to->peers, message->to, &entries);
    if (!code && *ret_sent)
        consensus_sent(to->consensus, message->to, count);
    else
        *ret_sent = false;
    replicate->is_turn_used = is_large && *ret_sent;
    buffer_clear(&entries, 2 * LIMIT_BATCH_BYTES_SOFT);
    return code == -EBADMSG ? 0 : code; /* the member gets a snapshot after the repair of the log */
}

void replicate_hurry(struct replicate *replicate)
{
    replicate->must_tell_commit = true;
}

void replicate_on_appended(struct replicate *replicate, size_t bytes)
{
    replicate->is_turn_used |= bytes >= REPLICATE_LARGE_BYTES;
}

static void on_timer(void *context)
{
    replicate_hurry(context);
}

static int replicate_to(struct replicate *replicate, uint64_t member)
{
    const struct replicate_options *options = &replicate->options;
    struct raft_message message;
    bool sent = true;
    int code = 0;
    while (!code && sent && !replicate->is_turn_used && peers_may_send(options->peers, member) &&
           !snapshot_out_is_sending(options->snapshots, member)) {
        switch (raft_next_send(consensus_raft(options->consensus), member, &message)) {
        case RAFT_SEND_NOTHING:
            return 0;
        case RAFT_SEND_SNAPSHOT:
            snapshot_out_begin(options->snapshots, member);
            return 0;
        case RAFT_SEND_COMMIT:
            if (!replicate->must_tell_commit && !consensus_raft(options->consensus)->transfer_to) {
                replicate->commit_waits = true;
                return 0;
            }
            __attribute__((fallthrough));
        case RAFT_SEND_ENTRIES:
            code = send_append(replicate, &message, &sent);
        }
    }
    return code;
}

static void update_timer(struct replicate *replicate)
{
    struct loop *loop = replicate->options.loop;
    if (!replicate->commit_waits)
        loop_timer_cancel(loop, &replicate->timer);
    else if (!loop_timer_is_set(&replicate->timer))
        loop_timer_set(loop, &replicate->timer, loop_now_ms(loop) + REPLICATE_COMMIT_MS, on_timer,
                       replicate);
}

int replicate_flush(struct replicate *replicate)
{
    struct consensus *consensus = replicate->options.consensus;
    const struct membership *membership = consensus_membership(consensus);
    int code = 0;
    replicate->commit_waits = false;
    for (uint32_t i = 0; i < membership->count && !code && consensus_is_leader(consensus); i++)
        if (membership->numbers[i] != consensus_identity(consensus)->number)
            code = replicate_to(replicate, membership->numbers[i]);
    if (replicate->is_turn_used)
        loop_again(replicate->options.loop);
    else
        replicate->must_tell_commit = false;
    replicate->is_turn_used = false;
    update_timer(replicate);
    return code;
}

struct replicate *replicate_new(const struct replicate_options *options)
{
    struct replicate *replicate = memory_new_zeroed(1, sizeof(*replicate));
    replicate->options = *options;
    return replicate;
}

void replicate_free(struct replicate *replicate)
{
    if (replicate)
        loop_timer_cancel(replicate->options.loop, &replicate->timer);
    free(replicate);
}
