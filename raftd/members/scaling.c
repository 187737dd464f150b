#include "raftd/members/scaling.h"

#include "common/buffer.h"
#include "common/logger.h"
#include "common/timeouts.h"
#include "proto/message.h"
#include "raftd/members/removal.h"

#include <stdlib.h>
#include <string.h>

/* The context of one MEMBER_LIST call. */
struct question {
    struct scaling *scaling;
    uint32_t position;
};

/* The leader asks each member once. The answers are void if the first three fields have changed. */
struct round {
    struct member_list list;
    uint64_t term, membership_index;
    enum list_answer answers[RAFT_MEMBERS_MAX];
    struct question questions[RAFT_MEMBERS_MAX];
    uint32_t running;
};

struct scaling {
    struct scaling_options options;
    struct loop_timer timer;
    struct member_list last_read;
    struct error file_error; /* as it was logged */
    struct removal logged;   /* the last decision */
    struct round round;
};

/* ---- the file ---- */

static void read_file(struct scaling *scaling)
{
    struct member_list found, *list = scaling->options.list;
    struct error error = {""};
    char quoted[ERROR_TEXT_BYTES + 8];
    if (members_file_read(scaling->options.config->members_file, &found, &error) &&
        strcmp(error.text, scaling->file_error.text) != 0)
        logger_error("members_file_invalid", "reason=%s",
                     logger_quoted(quoted, sizeof(quoted), error.text));
    scaling->file_error = error;
    if (strcmp(found.ids, scaling->last_read.ids) != 0) {
        scaling->last_read = found;
        list->ids[0] = '\0';
    } else if (strcmp(found.ids, list->ids) != 0) {
        *list = found;
        logger_info("members_listed", "node_ids=%s", list->ids);
    }
}

void scaling_answer(const struct member_list *list, const struct bus_route *route)
{
    struct buffer body = {0};
    member_list_ok_encode(&body, list);
    bus_reply(route, PROTO_MEMBER_LIST_OK, &body);
    buffer_free(&body);
}

/* ---- removing members ---- */

static void log_decision(struct scaling *scaling, const struct removal *removal)
{
    bool is_invalid = removal->step == REMOVAL_INVALID;
    if ((is_invalid || removal->step == REMOVAL_WAIT) &&
        strcmp(removal->reason, scaling->logged.reason) != 0)
        logger_event(is_invalid ? LOGGER_ERROR : LOGGER_WARNING,
                     is_invalid ? "members_file_invalid" : "removal_waits", "reason=\"%s\"",
                     removal->reason);
    scaling->logged = *removal;
}

static void end_round(struct scaling *scaling)
{
    struct consensus *consensus = scaling->options.consensus;
    const struct membership *membership = consensus_membership(consensus);
    const struct raft *raft = consensus_raft(consensus);
    const struct round *round = &scaling->round;
    struct removal removal;
    if (!consensus_is_leader(consensus) || raft->hard_state.term != round->term ||
        membership->index != round->membership_index ||
        strcmp(scaling->options.list->ids, round->list.ids) != 0)
        return;
    removal_decide(&round->list, membership, raft->self, round->answers, &removal);
    log_decision(scaling, &removal);
    if (removal.step == REMOVAL_REMOVE)
        changes_remove_decided(scaling->options.changes, &removal);
    else if (removal.step == REMOVAL_TRANSFER && !raft->transfer_to &&
             consensus_transfer(consensus, membership->numbers[removal.position]) == RAFT_DONE)
        logger_info("leadership_transferred", "reason=\"members_file does not list this node\"");
}

static void on_answer(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    const struct question *question = context;
    struct round *round = &question->scaling->round;
    struct member_list list;
    if (end == BUS_REPLIED && type == PROTO_MEMBER_LIST_OK && !member_list_ok_decode(body, &list))
        round->answers[question->position] =
            strcmp(list.ids, round->list.ids) != 0 ? LIST_OTHER : LIST_SAME;
    if (--round->running == 0)
        end_round(question->scaling);
}

static void begin_round(struct scaling *scaling)
{
    static const struct buffer empty;
    const struct scaling_options *options = &scaling->options;
    const struct membership *membership = consensus_membership(options->consensus);
    const struct raft *raft = consensus_raft(options->consensus);
    struct round *round = &scaling->round;
    *round = (struct round){.list = *options->list,
                            .term = raft->hard_state.term,
                            .membership_index = membership->index};
    for (uint32_t i = 0; i < membership->count; i++) {
        uint64_t number = membership->numbers[i];
        round->questions[i] = (struct question){scaling, i};
        if (number == raft->self)
            round->answers[i] = LIST_SAME;
        else if (peers_version(options->peers, number))
            round->running +=
                !peers_call_small(options->peers, number, PROTO_MEMBER_LIST, &empty,
                                  loop_now_ms(options->loop) +
                                      timeouts_silence_ms(options->config->election_timeout_ms),
                                  on_answer, &round->questions[i]);
    }
    if (!round->running)
        end_round(scaling);
}

/* ---- the timer ---- */

static void tick(void *context)
{
    struct scaling *scaling = context;
    const struct scaling_options *options = &scaling->options;
    read_file(scaling);
    if (!consensus_is_leader(options->consensus) ||
        !removal_is_wanted(options->list, consensus_membership(options->consensus)))
        scaling->logged.reason[0] = '\0';
    else if (!scaling->round.running)
        begin_round(scaling);
    if (seeds_may_return(options->seeds))
        seeds_search(options->seeds);
    loop_timer_set(options->loop, &scaling->timer, loop_now_ms(options->loop) + SCALING_PERIOD_MS,
                   tick, scaling);
}

struct scaling *scaling_new(const struct scaling_options *options)
{
    if (!options->config->members_file[0])
        return NULL;
    struct scaling *scaling = memory_new_zeroed(1, sizeof(*scaling));
    scaling->options = *options;
    tick(scaling);
    return scaling;
}

void scaling_free(struct scaling *scaling)
{
    if (!scaling)
        return;
    loop_timer_cancel(scaling->options.loop, &scaling->timer);
    free(scaling);
}
