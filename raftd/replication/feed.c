#include "raftd/replication/feed.h"

#include "common/buffer.h"
#include "common/datadir.h"
#include "common/file.h"
#include "common/limits.h"
#include "common/logger.h"
#include "common/timeouts.h"
#include "proto/convert/convert.h"
#include "proto/message.h"
#include "proto/raft/apply.h"
#include "proto/raft/quota.h"
#include "proto/raft/snapshot.h"
#include "proto/status/status.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define ASK_MS_MAX 1000u
#define BUSY_PAUSE_MS 10u
/* The status is requested so often while no APPLY reports it and it may change
 * (feed_has_to_poll). */
#define DURABLE_POLL_MS 1000u

enum feed_state {
    FEED_DOWN,
    FEED_ASKING,
    FEED_EMPTYING,
    FEED_IDLE,
    FEED_PAUSED,
    FEED_FEEDING,
};

struct feed_call {
    struct feed *feed; /* NULL: free */
    uint64_t first_index;
    uint32_t count;
    size_t bytes;
};

struct feed {
    struct feed_options options;
    struct bus_client *client;
    enum feed_state state;
    bool asked; /* a STORE_STATUS call is in flight */
    /* The last reply was truncated by the size limit, or storaged has to write a checkpoint first; this
     * is expected. */
    bool must_send_again;
    bool has_bad_status;                   /* the last STORE_STATUS failed; logged once */
    uint64_t next_index;                   /* of the first entry in the next APPLY */
    uint64_t applied_index, durable_index; /* as storaged reported them last */
    uint16_t store_health;                 /* a PROTO_STATUS, as reported last */
    struct store_damaged damage;
    bool is_unusable, is_held;
    bool needs_quota_checks, was_at_quota;
    bool has_hash; /* of the present store */
    struct feed_call calls[FEED_CALLS_MAX];
    unsigned calls_count;
    struct hello storaged; /* its last greeting; zeros: there was none */
    uint64_t down_since_ms, up_since_ms;
    uint64_t outages_ms;      /* the earlier ones of a crash loop, together */
    uint64_t silent_since_ms; /* an answer is due since then; 0: none is */
    struct loop_timer ask_timer, idle_timer;
    const struct format *format; /* of the next message: APPLY or APPLY_AND_ANSWER */
    struct buffer apply, waiting;
};

static void feed_ask(void *context);
static void feed_empty_store(struct feed *feed);

/* ---- whether storaged answers ---- */

static void feed_on_call(struct feed *feed)
{
    if (!feed->silent_since_ms)
        feed->silent_since_ms = loop_now_ms(feed->options.loop);
}

static void feed_on_answer(struct feed *feed)
{
    bool is_due = feed->asked || feed->calls_count > 0;
    feed->silent_since_ms = is_due ? loop_now_ms(feed->options.loop) : 0;
}

static void feed_on_cast(void *context, uint16_t type, struct wire_reader *body)
{
    struct feed *feed = context;
    struct store_damaged damage;
    uint64_t needs_checks;
    if (type == PROTO_APPLYING)
        feed_on_answer(feed);
    else if (type == PROTO_STORE_DAMAGED && !store_damaged_decode(body, &damage))
        feed->damage = damage;
    else if (type == PROTO_QUOTA_STATE && !quota_state_decode(body, &needs_checks))
        feed->needs_quota_checks = needs_checks;
}

/* ---- storaged's status ---- */

/* Until all applied entries are durable, until a full disk has space again, and near the quota. */
static bool feed_has_to_poll(const struct feed *feed)
{
    return feed->applied_index > feed->durable_index ||
           feed->store_health == PROTO_STATUS_NO_SPACE || feed->needs_quota_checks;
}

static void feed_note(struct feed *feed, uint64_t applied_index, uint64_t durable_index,
                      uint16_t health)
{
    feed->store_health = health;
    proposals_on_store_health(feed->options.proposals, health);
    if (feed->state == FEED_FEEDING && applied_index < feed->applied_index && feed->calls_count > 0)
        return; /* a later APPLIED arrived before this answer */
    feed->applied_index = applied_index;
    struct log *log = consensus_log(feed->options.consensus);
    if (log)
        log_release(log, applied_index);
    /* On a full disk, no checkpoint may follow until the log has given up its old entries. */
    if (durable_index != feed->durable_index || health == PROTO_STATUS_NO_SPACE) {
        feed->durable_index = durable_index;
        consensus_on_store_durable(feed->options.consensus, durable_index);
    }
    if (feed_has_to_poll(feed) && !loop_timer_is_set(&feed->ask_timer))
        loop_timer_set(feed->options.loop, &feed->ask_timer,
                       loop_now_ms(feed->options.loop) + DURABLE_POLL_MS, feed_ask, feed);
}

/* A store whose newest checkpoint is damaged opens the one before, and the log may begin after that. */
static bool needs_entries_before_log(const struct feed *feed, uint64_t applied_index)
{
    const struct log *log = consensus_log(feed->options.consensus);
    return log && applied_index + 1 < log_first_index(log) &&
           !consensus_hard_state(feed->options.consensus)->install.is_pending &&
           file_is_present(DATADIR_REPLICATED_PATH);
}

/* Returns false if storaged must not receive entries now. */
static bool feed_begin(struct feed *feed, const struct store_status *status)
{
    enum consensus_next next;
    struct error error = {""};
    consensus_on_store_clock(feed->options.consensus, status->clock_ms);
    /* The stand-in for an unusable store has no entries, but does not contradict the log. */
    const struct hard_state *state = consensus_hard_state(feed->options.consensus);
    feed->is_unusable = status->health == PROTO_STATUS_DAMAGED && !status->applied_index;
    if (status->health != PROTO_STATUS_DAMAGED)
        feed->damage.text[0] = '\0'; /* a new process has found none (storaged/serve/recheck.h) */
    if (!feed->is_unusable && needs_entries_before_log(feed, status->applied_index)) {
        feed->is_unusable = true;
        strcpy(feed->damage.text, DATADIR_TREE_PATH " is older than the first entry of the log");
    }
    int code = consensus_on_store_status(
        feed->options.consensus, feed->is_unusable ? state->compacted_index : status->applied_index,
        feed->is_unusable ? state->compacted_term : status->applied_term, &next, &error);
    if (code) {
        events_on_failed(feed->options.raftd, code, &error);
        return false;
    }
    if (next == CONSENSUS_EMPTY_STORE)
        feed_empty_store(feed);
    else
        feed->state = next == CONSENSUS_FEED ? FEED_FEEDING : FEED_IDLE;
    if (feed->state != FEED_FEEDING)
        return false;
    proposals_on_skipped(feed->options.proposals, status->applied_index);
    feed->next_index = status->applied_index + 1;
    if (!feed->must_send_again && !feed->is_unusable)
        logger_info("feeding", "from_index=%llu", (unsigned long long)feed->next_index);
    feed->must_send_again = feed->has_hash = false;
    return true;
}

/* Without an answer, ASK_MS_MAX have already passed. */
static void feed_ask_later(struct feed *feed, enum bus_end end)
{
    uint64_t pause_ms = end == BUS_REPLIED ? ASK_MS_MAX : 0;
    if (!feed->has_bad_status)
        logger_warning("storaged_status_missing", "reason=\"storaged %s\"",
                       end == BUS_REPLIED ? "refuses to report its status" : "does not answer");
    feed->has_bad_status = true;
    loop_timer_set(feed->options.loop, &feed->ask_timer, loop_now_ms(feed->options.loop) + pause_ms,
                   feed_ask, feed);
}

static int decode_status(const struct feed *feed, struct wire_reader *body,
                         struct store_status *ret_status)
{
    const struct bus_converter *converter = converter_for(feed->options.hello, &feed->storaged);
    struct buffer space = {0};
    if (converter)
        converter->received(PROTO_STORE_STATUS_OK, body, &space);
    int code = store_status_decode(body, ret_status);
    buffer_free(&space);
    return code;
}

static void feed_on_status(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct feed *feed = context;
    struct store_status status;
    assert(feed->asked);
    feed->asked = false;
    if (end == BUS_REPLIED)
        feed_on_answer(feed);
    if ((feed->state != FEED_ASKING && feed->state != FEED_FEEDING) || bus_is_disconnect(end))
        return;
    if (end != BUS_REPLIED || type != PROTO_STORE_STATUS_OK || decode_status(feed, body, &status)) {
        feed_ask_later(feed, end);
        return;
    }
    feed->has_bad_status = false;
    feed->needs_quota_checks = status.quota.needs_checks;
    feed->was_at_quota = quota_is_reached(&status.quota);
    if (feed->state == FEED_ASKING && !feed_begin(feed, &status))
        return;
    if (status.health == PROTO_STATUS_DAMAGED && !feed->damage.text[0])
        memcpy(feed->damage.text, status.health_text, sizeof(feed->damage.text));
    feed_note(feed, status.applied_index, status.durable_index, status.health);
    proposals_on_store_status(feed->options.proposals, &status);
}

/* While feeding, this polls for changes, but only if no APPLY is in flight: its answer reports the
 * status too. */
static void feed_ask(void *context)
{
    struct feed *feed = context;
    if (feed->state == FEED_ASKING || feed->has_bad_status || feed_has_to_poll(feed))
        feed_probe(feed);
}

void feed_probe(struct feed *feed)
{
    if ((feed->state != FEED_ASKING && feed->state != FEED_FEEDING) || feed->asked ||
        feed->calls_count > 0)
        return;
    uint64_t deadline_ms = loop_now_ms(feed->options.loop) + ASK_MS_MAX;
    struct buffer *body = status_request_message(&(struct status_request){.omits_hash = true});
    feed->asked =
        !convert_and_call(converter_for(feed->options.hello, &feed->storaged), feed->client,
                          PROTO_STORE_STATUS, body, deadline_ms, feed_on_status, feed);
    if (feed->asked)
        feed_on_call(feed);
    else
        loop_timer_set(feed->options.loop, &feed->ask_timer,
                       loop_now_ms(feed->options.loop) + BUSY_PAUSE_MS, feed_ask, feed);
}

/* Goes back to ASKING. The status is requested after all calls in flight have ended. */
static void feed_resync(struct feed *feed, unsigned pause_ms)
{
    if (feed->state == FEED_DOWN)
        return;
    feed->state = FEED_ASKING;
    if (feed->calls_count == 0)
        loop_timer_set(feed->options.loop, &feed->ask_timer,
                       loop_now_ms(feed->options.loop) + pause_ms, feed_ask, feed);
}

void feed_request_status(struct feed *feed)
{
    feed_resync(feed, 0);
}

bool feed_pause(struct feed *feed)
{
    if (feed->state != FEED_FEEDING || feed->calls_count > 0)
        return false;
    feed->state = FEED_PAUSED;
    return true;
}

struct bus_client *feed_storaged(struct feed *feed)
{
    return feed->client;
}

/* ---- emptying the store ---- */

static void feed_on_emptied(void *context, enum bus_end end, uint16_t type,
                            struct wire_reader *body)
{
    struct feed *feed = context;
    struct install_reply reply = {.status = PROTO_STATUS_UNKNOWN};
    if (feed->state != FEED_EMPTYING || bus_is_disconnect(end))
        return;
    bool ok = end == BUS_REPLIED && type == PROTO_INSTALL_OK && !install_ok_decode(body, &reply) &&
              reply.status == PROTO_STATUS_OK;
    if (!ok)
        logger_warning("store_not_emptied", "status=%s", proto_status_name(reply.status));
    feed_resync(feed, ok ? 0 : ASK_MS_MAX);
}

static void feed_on_emptying(void *context, enum bus_end end, uint16_t type,
                             struct wire_reader *body)
{
    (void)context; /* if BEGIN is refused, so is END, and its answer counts */
    (void)end;
    (void)type;
    (void)body;
}

/* Installs an empty snapshot. */
static void feed_empty_store(struct feed *feed)
{
    static const struct install_begin begin;
    static const struct install_end end;
    struct buffer body = {0};
    uint64_t deadline_ms = loop_now_ms(feed->options.loop) + FEED_APPLY_MS_MAX;
    feed->state = FEED_EMPTYING;
    install_begin_encode(&body, &begin);
    int code =
        bus_call(feed->client, PROTO_INSTALL_BEGIN, &body, deadline_ms, feed_on_emptying, feed);
    body.length = 0;
    install_end_encode(&body, &end);
    if (!code)
        code = bus_call(feed->client, PROTO_INSTALL_END, &body, deadline_ms, feed_on_emptied, feed);
    if (code)
        feed_resync(feed, ASK_MS_MAX);
    buffer_free(&body);
}

/* ---- APPLY ---- */

static int decode_applied(uint16_t type, struct wire_reader *body,
                          struct applied_and_answered_head *ret_head, struct message_list *ret_list)
{
    if (type == PROTO_APPLIED_AND_ANSWERED)
        return applied_and_answered_decode(body, ret_head, ret_list);
    return type == PROTO_APPLIED ? applied_decode(body, &ret_head->applied, ret_list) : -EPROTO;
}

static bool feed_on_applied(struct feed *feed, const struct feed_call *call, uint16_t type,
                            struct wire_reader *body, uint16_t *ret_status)
{
    struct applied_and_answered_head reply = {.answered_index = 0};
    struct message_list list;
    struct applied_result result;
    if (decode_applied(type, body, &reply, &list))
        return false;
    const struct applied_head head = reply.applied;
    *ret_status = head.status;
    if (head.status != PROTO_STATUS_OK || list.left > call->count)
        return false;
    /* Otherwise the results were too large for one message. */
    bool is_whole = list.left == call->count;
    /* An earlier APPLY may have timed out. */
    proposals_on_skipped(feed->options.proposals, call->first_index - 1);
    proposals_on_answered(feed->options.proposals, reply.answered_index);
    for (uint64_t index = call->first_index; applied_next(&list, &result); index++)
        proposals_on_applied(feed->options.proposals, index, result.result, result.result_bytes);
    feed_note(feed, head.applied_index, head.durable_index, head.health);
    struct peer_state state = {.applied_index = head.applied_index, .mark_index = head.mark_index};
    memcpy(state.hash, head.state_hash, sizeof(state.hash));
    memcpy(state.mark_hash, head.mark_hash, sizeof(state.mark_hash));
    events_on_applied(feed->options.raftd, &state);
    feed->has_hash = true;
    feed->must_send_again = !is_whole;
    return is_whole;
}

static void feed_on_reply(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct feed_call *slot = context, call = *slot;
    struct feed *feed = call.feed;
    uint16_t status = PROTO_STATUS_OK;
    slot->feed = NULL;
    feed->calls_count--;
    if (end == BUS_REPLIED)
        feed_on_answer(feed);
    if (bus_is_disconnect(end))
        return; /* feed_on_down follows */
    if (end == BUS_REPLIED && feed_on_applied(feed, &call, type, body, &status) &&
        feed->state == FEED_FEEDING) {
        if (feed->store_health == PROTO_STATUS_NO_SPACE &&
            consensus_is_leader(feed->options.consensus))
            feed_probe(feed);
        return;
    }
    if (status == PROTO_STATUS_BUSY)
        feed->must_send_again = true;
    feed_resync(feed, status == PROTO_STATUS_BUSY ? BUSY_PAUSE_MS : 0);
}

static bool feed_add_record(void *context, const struct record *record)
{
    struct feed *feed = context;
    struct apply_entry entry = {.term = record->term,
                                .kind = record->kind,
                                .data = record->data,
                                .data_bytes = record->data_bytes};
    format_add(&feed->apply, feed->format, &entry);
    return feed->apply.length < LIMIT_BATCH_BYTES_SOFT &&
           format_count(&feed->apply, feed->format) < LIMIT_BATCH_RECORDS_MAX;
}

/* Sends the entries in feed->apply. Returns false if this failed. */
static bool feed_call(struct feed *feed)
{
    struct feed_call *call = feed->calls;
    assert(feed->calls_count < FEED_CALLS_MAX);
    while (call->feed)
        call++;
    *call = (struct feed_call){.feed = feed,
                               .first_index = feed->next_index,
                               .count = format_count(&feed->apply, feed->format),
                               .bytes = feed->apply.length};
    uint64_t deadline_ms = loop_now_ms(feed->options.loop) + FEED_APPLY_MS_MAX;
    uint16_t type = feed->format == &apply_format ? PROTO_APPLY : PROTO_APPLY_AND_ANSWER;
    if (bus_call(feed->client, type, &feed->apply, deadline_ms, feed_on_reply, call)) {
        call->feed = NULL;
        return false;
    }
    feed->calls_count++;
    feed_on_call(feed);
    feed->next_index += call->count;
    return true;
}

static void feed_begin_apply(struct feed *feed)
{
    feed->format = &apply_format;
    apply_begin(&feed->apply, &(struct apply_head){feed->next_index});
}

/* The same, with the calls that wait for the results. */
static void feed_begin_apply_and_answer(struct feed *feed, uint64_t commit_index)
{
    feed_begin_apply(feed);
    proposals_list_calls(feed->options.proposals, feed->next_index, commit_index, &feed->waiting);
    if (proposals_is_empty(feed->options.proposals))
        return;
    feed->format = &apply_and_answer_format;
    apply_and_answer_begin(&feed->apply,
                           &(struct apply_and_answer_head){.first_index = feed->next_index,
                                                           .calls = feed->waiting.bytes,
                                                           .calls_bytes = feed->waiting.length});
}

/* Sends one APPLY that begins at next_index. Returns whether it was full, so another one may follow
 * in this turn. */
static bool feed_send(struct feed *feed, uint64_t commit_index)
{
    feed_begin_apply_and_answer(feed, commit_index);
    int code = log_read(consensus_log(feed->options.consensus), feed->next_index, commit_index,
                        feed_add_record, feed);
    if (code) /* the next start finds the damage, and repairs the log or refuses it */
        consensus_fail(code, "log read");
    bool is_full = feed->apply.length >= LIMIT_BATCH_BYTES_SOFT;
    return feed_call(feed) && is_full;
}

static bool feed_may_send(const struct feed *feed)
{
    return feed->state == FEED_FEEDING && !feed->is_held && !feed->is_unusable &&
           consensus_is_running(feed->options.consensus);
}

/* An APPLY without entries tells storaged that its state is the latest. */
static void feed_apply_nothing(struct feed *feed)
{
    if (!feed_may_send(feed) || feed->calls_count > 0 || !events_is_current(feed->options.raftd) ||
        feed->next_index <= consensus_apply_index(feed->options.consensus))
        return;
    feed_begin_apply(feed);
    (void)feed_call(feed);
}

static void feed_report_idle(void *context)
{
    struct feed *feed = context;
    loop_timer_set(feed->options.loop, &feed->idle_timer,
                   loop_now_ms(feed->options.loop) + feed->options.idle_ms, feed_report_idle, feed);
    consensus_check_clock(feed->options.consensus);
    if (!consensus_is_own_clock_fast(feed->options.consensus))
        feed_apply_nothing(feed);
}

/* A continuous backup relies on the pace of feed_report_idle, which brings the hash, too. */
void feed_ask_for_hash(struct feed *feed)
{
    if (!feed->has_hash && !feed->options.idle_ms)
        feed_apply_nothing(feed);
}

/* Whether this storaged cannot apply all commands that the log may contain. */
static bool is_too_old(const struct feed *feed, const struct hello *storaged)
{
    return storaged->version_max < consensus_membership(feed->options.consensus)->version_min;
}

void feed_flush(struct feed *feed)
{
    uint64_t commit_index = consensus_apply_index(feed->options.consensus);
    bool may_continue = true;
    if (feed->state == FEED_FEEDING && is_too_old(feed, &feed->storaged)) {
        bus_client_reset(feed->client); /* feed_on_welcome says why */
        return;
    }
    while (may_continue && feed_may_send(feed) && feed->next_index <= commit_index &&
           feed->calls_count < FEED_CALLS_MAX)
        may_continue = feed_send(feed, commit_index);
    buffer_clear(&feed->apply, 2 * LIMIT_BATCH_BYTES_SOFT);
}

/* ---- the connection ---- */

static int feed_on_welcome(void *context, struct wire_reader *body, uint64_t *ret_epoch)
{
    struct feed *feed = context;
    struct hello peer;
    struct error error = {""};
    char reason[ERROR_TEXT_BYTES + 8];
    int code = hello_decode(body, &peer);
    if (!code)
        code = hello_check(feed->options.hello, &peer, PROTO_ROLE_STORAGED, &error);
    if (!code && is_too_old(feed, &peer))
        code =
            error_set(&error, -EPROTO,
                      "conure-storaged is of an earlier release, which cannot apply the commands "
                      "in the log: restart the node with one release");
    if (code) {
        logger_error("storaged_refused", "reason=%s",
                     logger_quoted(reason, sizeof(reason), error.text));
        return code;
    }
    *ret_epoch = peer.boot_epoch;
    feed->storaged = peer;
    events_on_storaged(feed->options.raftd);
    return 0;
}

const struct hello *feed_storaged_hello(const struct feed *feed)
{
    return &feed->storaged;
}

static void feed_on_up(void *context)
{
    struct feed *feed = context;
    assert(!feed->calls_count && !feed->asked); /* no call outlives its connection */
    feed->state = FEED_ASKING;
    feed->up_since_ms = loop_now_ms(feed->options.loop);
    feed->outages_ms += feed->up_since_ms - feed->down_since_ms;
    logger_info("storaged_connected", "calls_in_flight=%u", feed->calls_count);
    feed_ask(feed);
}

static void feed_on_down(void *context)
{
    struct feed *feed = context;
    feed->state = FEED_DOWN;
    feed->asked = feed->must_send_again = false;
    feed->silent_since_ms = 0;
    feed->down_since_ms = loop_now_ms(feed->options.loop);
    if (feed->down_since_ms - feed->up_since_ms >= TIMEOUTS_STABLE_MS)
        feed->outages_ms = 0;
    loop_timer_cancel(feed->options.loop, &feed->ask_timer);
    logger_warning("storaged_disconnected", "applied_index=%llu",
                   (unsigned long long)feed->applied_index);
}

int feed_new(struct feed **ret_feed, const struct feed_options *options, struct error *error)
{
    struct feed *feed = memory_new_zeroed(1, sizeof(*feed));
    struct buffer hello = {0};
    feed->options = *options;
    feed->down_since_ms = loop_now_ms(options->loop);
    hello_encode(&hello, options->hello);
    struct bus_client_options client = {
        .loop = options->loop,
        .url = DATADIR_STORAGED_URL,
        .hello = hello.bytes,
        .hello_bytes = hello.length,
        .on_welcome = feed_on_welcome,
        .on_up = feed_on_up,
        .on_down = feed_on_down,
        .on_cast = feed_on_cast,
        .context = feed,
    };
    int code = bus_client_new(&feed->client, &client, error);
    buffer_free(&hello);
    if (code) {
        free(feed);
        return code;
    }
    if (options->idle_ms)
        loop_timer_set(options->loop, &feed->idle_timer, loop_now_ms(options->loop),
                       feed_report_idle, feed);
    *ret_feed = feed;
    return 0;
}

void feed_free(struct feed *feed)
{
    if (!feed)
        return;
    loop_timer_cancel(feed->options.loop, &feed->ask_timer);
    loop_timer_cancel(feed->options.loop, &feed->idle_timer);
    bus_client_free(feed->client);
    buffer_free(&feed->apply);
    buffer_free(&feed->waiting);
    free(feed);
}

bool feed_is_up(const struct feed *feed)
{
    return feed->state != FEED_DOWN;
}

bool feed_is_responsive(const struct feed *feed)
{
    uint64_t now_ms = loop_now_ms(feed->options.loop);
    if (!feed_is_up(feed))
        return now_ms - feed->down_since_ms < FEED_DISCONNECTED_MS_MAX;
    return !feed->is_unusable && feed_silence_ms(feed) < FEED_SILENCE_MS_MAX;
}

uint64_t feed_outage_ms(const struct feed *feed)
{
    uint64_t now_ms = loop_now_ms(feed->options.loop);
    return feed_is_up(feed) ? 0 : feed->outages_ms + now_ms - feed->down_since_ms;
}

uint64_t feed_silence_ms(const struct feed *feed)
{
    if (!feed->silent_since_ms)
        return 0;
    uint64_t ms = loop_now_ms(feed->options.loop) - feed->silent_since_ms, excused_ms = 0;
    for (const struct feed_call *call = feed->calls; ms && call < feed->calls + FEED_CALLS_MAX;
         call++)
        if (call->feed && call->bytes > FEED_LARGE_BYTES)
            excused_ms = MAX(excused_ms, call->bytes / FEED_LARGE_BYTES_PER_MS);
    return ms > excused_ms ? ms - excused_ms : 0;
}

uint16_t feed_health(const struct feed *feed)
{
    const struct log *log = consensus_log(feed->options.consensus);
    return log && log_is_disk_full(log) ? PROTO_STATUS_NO_SPACE : feed->store_health;
}

bool feed_needs_quota_checks(const struct feed *feed)
{
    return feed->needs_quota_checks;
}

bool feed_is_at_quota(const struct feed *feed)
{
    return feed->needs_quota_checks && feed->was_at_quota;
}

const char *feed_damage(const struct feed *feed)
{
    return feed->damage.text[0] ? feed->damage.text : NULL;
}

bool feed_is_unusable(const struct feed *feed)
{
    return feed->is_unusable;
}

void feed_hold(struct feed *feed, bool is_held)
{
    feed->is_held = is_held;
}

void feed_on_installed(struct feed *feed)
{
    feed->damage.text[0] = '\0';
    events_on_store_replaced(feed->options.raftd);
}

uint64_t feed_applied_index(const struct feed *feed)
{
    return feed->applied_index;
}

uint64_t feed_durable_index(const struct feed *feed)
{
    return feed->durable_index;
}
