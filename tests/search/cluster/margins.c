#include "tests/search/cluster/margins.h"

#include "tests/search/cluster/nodes.h"
#include "tests/search/cluster/plan.h"

bool margins_are_checked;
const char members_proposed;

static uint64_t numbers[NODES_MAX]; /* of the member that runs on each node */
static bool are_down[NODES_MAX];

void margins_note_down(const struct node *node, bool is_down)
{
    are_down[node->number] = is_down;
}

void margins_note_new_disk(const struct node *node)
{
    numbers[node->number] = 0;
    are_down[node->number] = false;
}

void margins_note_number(uint64_t number)
{
    numbers[running_process()->machine->number] = number;
}

struct voters {
    unsigned count;
    unsigned running; /* a bit for each node */
    bool has_running_learner;
};

static struct voters voters_of(const struct raft_configuration *configuration)
{
    struct voters voters = {};
    for (unsigned i = 0; i < configuration->members_count; i++) {
        const struct raft_member *member = &configuration->members[i];
        voters.count += member->voter;
        for (unsigned node = 0; node < plan.nodes; node++) {
            if (numbers[node] != member->number || are_down[node])
                continue;
            voters.running |= (unsigned)member->voter << node;
            voters.has_running_learner |= !member->voter;
        }
    }
    return voters;
}

/* How many more voters may fail after the nodes in `failed`; -1 or less: there is no quorum. */
static int margin_of(struct voters voters, unsigned failed)
{
    return __builtin_popcount(voters.running & ~failed) - (int)(voters.count / 2 + 1);
}

void margins_check(const struct raft_configuration *before, const struct raft_configuration *after)
{
    wake(&members_proposed);
    if (!margins_are_checked)
        return;
    struct voters old = voters_of(before), new = voters_of(after);
    unsigned down = old.count - (unsigned)__builtin_popcount(old.running);
    REQUIRE(new.count >= old.count || new.has_running_learner,
            "a voter is removed without a replacement");
    /* A member may return just before its removal, and the leader cannot know that yet. */
    unsigned removed = old.running & ~new.running;
    REQUIRE(margin_of(new, removed) >= margin_of(old, removed),
            "a change from %u to %u voters endangers the quorum", old.count, new.count);
    for (unsigned failed = 0; down && failed < 1U << plan.nodes; failed++)
        REQUIRE(margin_of(new, failed | removed) >= 0 || margin_of(old, failed | removed) < 0,
                "a change from %u to %u voters, while %u are down, endangers the quorum", old.count,
                new.count, down);
}
