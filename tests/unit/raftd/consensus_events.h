/* What consensus reports (raftd/events.h), recorded for a test that has no raftd. Only
 * its main file may include this. */
#pragma once

#include "raftd/consensus/consensus.h"

static struct raft_message sent_last;
static unsigned sent_count, members_changes;
static uint64_t truncated_from;
static struct raft_contradiction contradiction;
static int settled; /* -1: it was not */
static bool may_install = true;

void events_send(struct raftd *raftd, const struct raft_message *message)
{
    (void)raftd;
    sent_last = *message;
    sent_count++;
}

void events_on_read(struct raftd *raftd, uint64_t read, uint64_t index)
{
    (void)raftd;
    (void)read;
    (void)index;
}

void events_on_role(struct raftd *raftd)
{
    (void)raftd;
}

void events_on_truncated(struct raftd *raftd, uint64_t index)
{
    (void)raftd;
    truncated_from = index;
}

void events_on_contradiction(struct raftd *raftd, uint64_t index, uint64_t own_term,
                             uint64_t leader_term)
{
    (void)raftd;
    contradiction = (struct raft_contradiction){index, own_term, leader_term};
}

bool events_on_install(struct raftd *raftd)
{
    (void)raftd;
    return may_install;
}

void events_on_install_ended(struct raftd *raftd, bool is_installed)
{
    (void)raftd;
    settled = is_installed;
}

void events_on_members(struct raftd *raftd)
{
    (void)raftd;
    members_changes++;
}

void events_on_cluster_left(struct raftd *raftd)
{
    (void)raftd;
}
