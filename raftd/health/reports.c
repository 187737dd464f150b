#include "raftd/health/reports.h"

#include "proto/status/conditions.h"
#include "raftd/core/quorum.h"

#include <string.h>
#include <sys/param.h>

const struct report *reports_of(const struct reports *reports, uint64_t member)
{
    static const struct report none;
    for (unsigned i = 0; i < RAFT_MEMBERS_MAX && reports->rows[i].member; i++)
        if (reports->rows[i].member == member)
            return &reports->rows[i];
    return &none;
}

/* A new member gets the row of a former one. */
static struct report *row_of(struct reports *reports, const struct membership *members,
                             uint64_t member)
{
    struct report *row = reports->rows;
    for (unsigned i = 0; i < RAFT_MEMBERS_MAX; i++)
        if (row[i].member == member)
            return &row[i];
    while (row->member && membership_server(members, row->member))
        row++;
    *row = (struct report){.member = member};
    return row;
}

static struct report_hash *hash_at(struct report *row, uint64_t index)
{
    for (unsigned i = 0; i < REPORTS_HASHES_MAX; i++)
        if (row->hashes[i].index == index)
            return &row->hashes[i];
    return NULL;
}

/* ---- verdicts ---- */

/* What one member has reported for the index that is judged. */
struct ballot {
    struct report *row;
    const uint8_t *hash;
    bool is_witness;
};

static bool agree(const struct ballot *one, const struct ballot *other)
{
    return !memcmp(one->hash, other->hash, sizeof(one->row->state.hash));
}

static const struct ballot *find_majority(const struct ballot *ballots, uint32_t count,
                                          uint32_t quorum)
{
    for (uint32_t i = 0; i < count; i++) {
        uint32_t votes = 0;
        for (uint32_t j = 0; j < count; j++)
            votes += ballots[j].is_witness && agree(&ballots[i], &ballots[j]);
        if (votes >= quorum)
            return &ballots[i];
    }
    return NULL;
}

/* A member that is known to differ casts no doubt on another one. Of the rest, the one that has reported
 * last is the most likely to be running. */
static void note_dispute(const struct ballot *own, const struct ballot *ballots, uint32_t count,
                         uint64_t index, uint64_t now_ms)
{
    const struct report *opponent = NULL;
    for (uint32_t i = 0; i < count; i++)
        if (!ballots[i].row->differs && !agree(own, &ballots[i]) &&
            (!opponent || ballots[i].row->arrived_ms > opponent->arrived_ms))
            opponent = ballots[i].row;
    if (!opponent)
        return;
    own->row->opponent = opponent->member;
    if (!own->row->dispute_index) {
        own->row->dispute_index = index;
        own->row->dispute_ms = now_ms;
    }
}

static void set_verdict(struct report *row, uint64_t index, bool differs)
{
    uint64_t *latest = differs ? &row->verdict_index : &row->agreed_index;
    *latest = MAX(*latest, index);
    row->differs = row->differs || differs;
    if (index >= row->dispute_index)
        row->dispute_index = 0;
}

static void judge(struct reports *reports, const struct membership *members, uint64_t index,
                  uint64_t now_ms)
{
    struct ballot ballots[RAFT_MEMBERS_MAX];
    uint32_t count = 0, voters = 0;
    for (uint32_t i = 0; i < members->count; i++) {
        struct report *row = row_of(reports, members, members->numbers[i]);
        const struct report_hash *known = hash_at(row, index);
        voters += members->servers[i].voter;
        if (known)
            ballots[count++] =
                (struct ballot){row, known->hash, members->servers[i].voter && !row->differs};
    }
    const struct ballot *right = voters ? find_majority(ballots, count, quorum_of(voters)) : NULL;
    for (uint32_t i = 0; i < count; i++) {
        struct report *row = ballots[i].row;
        if (right)
            set_verdict(row, index, !agree(&ballots[i], right));
        else if (index >= row->agreed_index)
            note_dispute(&ballots[i], ballots, count, index, now_ms);
    }
}

/* ---- news ---- */

/* A member whose store was replaced may report another hash for the same index. */
static void remember(struct report *row, uint64_t index, const uint8_t *hash)
{
    struct report_hash *known = hash_at(row, index);
    if (!known)
        known = &row->hashes[row->hashes_next++ % REPORTS_HASHES_MAX];
    known->index = index;
    memcpy(known->hash, hash, sizeof(known->hash));
}

/* data_lost hides state_differs. */
bool reports_admits(const struct peer_state *state)
{
    return state->conditions & (IS(state_differs) | IS(data_lost));
}

void reports_forget(struct reports *reports, uint64_t member)
{
    for (unsigned i = 0; i < RAFT_MEMBERS_MAX; i++)
        if (reports->rows[i].member == member)
            reports->rows[i] = (struct report){.member = member};
}

void reports_add(struct reports *reports, const struct membership *members, uint64_t member,
                 const struct peer_state *state, uint64_t now_ms)
{
    if (!membership_server(members, member))
        return;
    struct report *row = row_of(reports, members, member);
    if (reports_admits(&row->state) && !reports_admits(state))
        reports_forget(reports, member);
    row->differs = row->differs || (state->conditions & IS(state_differs));
    row->arrived_ms = now_ms;
    row->state = *state;
    if (state->mark_index) {
        remember(row, state->mark_index, state->mark_hash);
        judge(reports, members, state->mark_index, now_ms);
    }
    if (state->applied_index) {
        remember(row, state->applied_index, state->hash);
        judge(reports, members, state->applied_index, now_ms);
    }
}

void reports_add_verdict(struct reports *reports, const struct membership *members, uint64_t member,
                         uint64_t index)
{
    if (membership_server(members, member))
        set_verdict(row_of(reports, members, member), index, true);
}
