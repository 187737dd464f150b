#include "tests/search/cluster/goals.h"

#include "tests/search/cluster/machine/scheduler.h"

#include <stdio.h>
#include <string.h>

static struct {
    const char *name;
    unsigned runs;
} goals[] = {
    /* The beginnings of events: */
    {"log_tail_removed"},
    {"log_damaged"},
    {"snapshot_not_installed"},
    {"page_damaged"},
    {"repaired with=snapshot"},
    {"repaired with=compaction"},
    /* Faults: */
    {"a power loss at a sync"},
    {"a power loss at a rename"},
    {"an aimed power loss of all nodes"},
    {"damage in a log's last write"},
    {"a lost write at the end of a log"},
    {"damage in a log's format version"},
    {"damage on several nodes at once"},
    {"read errors on all nodes"},
    {"a lasting cut between two nodes"},
    {"the end of an excuse"},
    {"short disturbances"},
    {"a dead member that is replaced"},
    {"a dead member that returns in time"},
    {"a replacement that fails"},
    /* Clients of gRPC: */
    {"many gRPC calls on one connection"},
    {"a gRPC call that is cancelled"},
    {"a gRPC deadline that expires"},
    {"a gRPC client that withholds its window"},
    {"a gRPC client whose socket is full"},
    {"a gRPC call that GOAWAY excludes"},
    {"a gRPC call that outlasts GOAWAY"},
    {"the progress of several watches on a stream"},
    {"several renewals in flight on a stream"},
    /* Parts of the daemons: */
    {"pacing"},
    {"a checkpoint with a memtable"},
    {"a start with a memtable"},
    {"a compaction that moves pages"},
    {"a store that shrinks"},
    {"a store that is verified after a snapshot"},
    {"bootstrap_quorum: majority"},
    {"a write over the quota"},
    {"a range delete of several keys"},
    {"an increment that is retried"},
    {"a renewal of a key's own TTL"},
    {"a scan of several chunks"},
    {"a list that breaks off"},
    {"a range of etcd that breaks off"},
    {"a watch that ends with its token"},
    {"a watch that outlasts a change of its token"},
    {"a token that expires"},
    {"a read from the view of a transaction"},
    {"a read that waits for its pages"},
    {"a reply in a slot"},
    {"a reply that outgrows its slot"},
    {"a large reply without a slot"},
    {"a snapshot for etcd"},
    {"a campaign that is won"},
    {"a user without a permission"},
};
_Static_assert(COUNT(goals) <= 64, "each has a bit");

uint64_t goals_reached;

static uint64_t bit_of(const char *text)
{
    for (unsigned i = 0; i < COUNT(goals); i++)
        if (!strncmp(text, goals[i].name, strlen(goals[i].name)))
            return UINT64_C(1) << i;
    return 0;
}

void goal_reach(const char *name)
{
    REQUIRE(bit_of(name), "there is no goal %s", name);
    goals_reached |= bit_of(name);
}

bool goal_is_reached(const char *name)
{
    return goals_reached & bit_of(name);
}

void goals_note_event(const char *event)
{
    goals_reached |= bit_of(event);
}

void goals_add_run(uint64_t reached)
{
    for (unsigned i = 0; i < COUNT(goals); i++)
        goals[i].runs += (unsigned)(reached >> i & 1);
}

bool goals_report(void)
{
    bool has_all = true;
    for (unsigned i = 0; i < COUNT(goals); i++) {
        printf("%s%u seeds reach: %s\n", goals[i].runs ? "" : "VIOLATION ", goals[i].runs,
               goals[i].name);
        has_all = has_all && goals[i].runs;
    }
    return has_all;
}
