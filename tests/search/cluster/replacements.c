/* Machines die, and others with new node ids take their place, as in an autoscaling group with remove_dead_after.
 *
 * Most drills need three voters, so that the other machines can be the replacements. A dead member keeps its disk,
 * and may return. The cluster must not shrink, must serve after each death, and must not keep a member that was
 * replaced. margins.h checks each configuration. */
#include "tests/search/cluster/clients/client.h"
#include "tests/search/cluster/faults.h"
#include "tests/search/cluster/goals.h"
#include "tests/search/cluster/machine/network.h"
#include "tests/search/cluster/margins.h"
#include "tests/search/cluster/operator.h"
#include "tests/search/cluster/plan.h"

#include <stdio.h>

#define VOTERS 3u
#define POLL_US (50 * MS)
/* A leader that removed dead members without a replacement would have done so by then. */
#define OUTAGE_US (2 * plan.dead_us + 2 * plan.election_us)

static struct client *admin;
static bool is_unused[NODES_MAX]; /* it has no power, and is no member */
static unsigned voters_min;

/* ---- the members ---- */

struct members {
    unsigned count, voters;
    bool has_id, has_vote;
};

/* Waits until the leader answers. */
static struct members ask_for_members(const char *id)
{
    struct members members = {0};
    const cJSON *server;
    for (uint64_t until_us = now_us + RECOVERY_US;; pause_us(POLL_US)) {
        REQUIRE(now_us < until_us, "the cluster has lost its quorum");
        admin->pinned = latest_leader;
        admin->patience_us = SECOND;
        if (ask(admin, "200", "GET /raft/config") == 200 && *json_get_text(admin->json, "leader"))
            break;
    }
    cJSON_ArrayForEach(server, json_get(admin->json, "servers"))
    {
        bool is_voter = !strcmp(json_get_text(server, "suffrage"), "voter");
        members.count++;
        members.voters += is_voter;
        members.has_id |= !strcmp(json_get_text(server, "id"), id);
        members.has_vote |= is_voter && !strcmp(json_get_text(server, "id"), id);
    }
    /* A learner gets its vote just after the removal of the member that it replaces. */
    REQUIRE(members.count >= voters_min && members.voters + 1 >= voters_min,
            "the cluster has shrunk to %s", body_of(admin));
    return members;
}

static void await_vote(const char *id)
{
    for (uint64_t until_us = now_us + RECOVERY_US + plan.dead_us; !ask_for_members(id).has_vote;
         pause_us(POLL_US))
        REQUIRE(now_us < until_us, "%s does not become a voter", id);
}

static void await_member(const char *id, bool is_wanted)
{
    for (uint64_t until_us = now_us + RECOVERY_US + plan.dead_us;
         ask_for_members(id).has_id != is_wanted; pause_us(POLL_US))
        REQUIRE(now_us < until_us, "%s %s", id,
                is_wanted ? "does not join" : "stays after its replacement");
}

static void expect_vote_for(const char *id, uint64_t us)
{
    for (uint64_t until_us = now_us + us; now_us < until_us; pause_us(4 * POLL_US))
        REQUIRE(ask_for_members(id).has_vote, "%s is removed without a replacement", id);
}

static void await_write(void)
{
    for (uint64_t until_us = now_us + RECOVERY_US;; pause_us(POLL_US)) {
        REQUIRE(now_us < until_us, "the cluster has lost its quorum");
        admin->pinned = latest_leader;
        if (write_probe(admin, false))
            return;
    }
}

static void await_ready(struct node *node)
{
    for (uint64_t until_us = now_us + RECOVERY_US; !operator_finds_ready(node); pause_us(POLL_US))
        REQUIRE(now_us < until_us, "%s does not become ready", node->id);
}

static struct node *choose(bool unused)
{
    struct node *node = !unused && one_in(2) ? latest_leader : random_node();
    while (is_unused[node->number] != unused)
        node = random_node();
    return node;
}

/* ---- machines ---- */

struct death {
    struct node *node;
    bool is_partition;
};

static void set_down(struct death death, bool is_down)
{
    unsigned own = death.node->number, step = is_down ? 1 : -1u;
    trace("story", "%s is %s", death.node->id, is_down ? "down" : "back");
    margins_note_down(death.node, false);
    if (!death.is_partition)
        (is_down ? node_cut_power : node_restore_power)(death.node);
    for (unsigned i = 0; i < plan.nodes && death.is_partition; i++) {
        links[own][i].cuts += i == own ? 0 : step;
        links[i][own].cuts += i == own ? 0 : step;
    }
}

/* Returns when the others have noticed the death, and serve again. */
static struct death kill_member(struct node *node, bool is_partition)
{
    struct death death = {node, is_partition};
    set_down(death, true);
    faults_count++;
    pause_us(2 * plan.election_us);
    margins_note_down(node, true);
    await_write();
    return death;
}

/* The machine has no power. */
static void start_with_new_id(struct node *node)
{
    static unsigned count;
    snprintf(node->id, sizeof(node->id), "new%u", ++count);
    trace("story", "n%u starts as %s", node->number, node->id);
    is_unused[node->number] = false;
    node_replace_disk(node);
    node_restore_power(node);
    margins_note_new_disk(node);
}

static void retire(struct node *node)
{
    node_cut_power(node);
    is_unused[node->number] = true;
}

static void remove_by_hand(struct node *node)
{
    margins_are_checked = false;
    for (uint64_t until_us = now_us + RECOVERY_US; ask_for_members(node->id).has_id;
         pause_us(POLL_US)) {
        REQUIRE(now_us < until_us, "%s cannot be removed", node->id);
        (void)ask(admin, "200 404 409", "POST /remove\n\n{\"ID\":\"%s\"}", node->id);
    }
    await_write(); /* the removal is committed */
    margins_are_checked = true;
    retire(node);
}

/* The leader changes at some time during a join, or before the removal. */
static void change_leader(void)
{
    static const char *const names[] = {"transfer", "kill", "isolate", "power loss",
                                        "power loss of all"};
    pause_us(random_scale(MS, plan.dead_us));
    faults_begin(names[random_below(COUNT(names))], latest_leader, RAFTD);
    pause_us(random_scale(MS, 2 * plan.election_us));
    faults_end();
}

/* ---- the drills; each leaves VOTERS healthy voters ---- */

static void outage_alone(void)
{
    struct death death = kill_member(choose(false), one_in(2));
    expect_vote_for(death.node->id, OUTAGE_US);
    set_down(death, false);
}

static void replace_and_return_late(void)
{
    struct death death = kill_member(choose(false), one_in(2));
    struct node *spare = choose(true);
    start_with_new_id(spare);
    if (one_in(2))
        await_member(spare->id, true);
    for (uint64_t i = random_below(3); i; i--)
        change_leader();
    await_member(death.node->id, false);
    await_vote(spare->id);
    await_write();
    set_down(death, false);
    pause_us(random_below(3 * plan.election_us));
    await_write();
    retire(death.node);
    goal_reach("a dead member that is replaced");
}

static void replace_at_same_address(void)
{
    struct death death = kill_member(choose(false), false);
    struct node old = *death.node;
    start_with_new_id(death.node);
    if (one_in(2))
        change_leader();
    await_member(old.id, false);
    await_vote(death.node->id);
}

/* The first new node dies after it has joined, has got its place, or has got its vote. */
static void replace_twice(void)
{
    struct node *dead = kill_member(choose(false), false).node, *first = choose(true);
    uint64_t until_us = now_us + RECOVERY_US + plan.dead_us;
    start_with_new_id(first);
    for (uint64_t i = 1 + random_below(3); i && now_us < until_us; i--)
        wait_on(&members_proposed, until_us);
    pause_us(one_in(2) ? 0 : random_scale(1, plan.dead_us));
    struct node old_dead = *dead, old_first = *kill_member(first, false).node;
    pause_us(one_in(2) ? 0 : OUTAGE_US);
    await_write();
    struct node *second = one_in(2) ? first : dead;
    is_unused[first->number] = is_unused[dead->number] = true;
    start_with_new_id(second);
    await_vote(second->id);
    await_member(old_dead.id, false);
    await_member(old_first.id, false);
    goal_reach("a replacement that fails");
}

/* The member returns at about the time of its removal. If it was in time, the new node is a further voter. */
static void replace_and_return(bool is_delayed)
{
    struct death death = kill_member(choose(false), one_in(2));
    struct node *node = death.node, *spare = choose(true);
    start_with_new_id(spare);
    await_member(spare->id, true);
    if (is_delayed && one_in(2))
        change_leader();
    pause_us(is_delayed ? random_scale(MS, plan.dead_us) : 0);
    set_down(death, false);
    for (uint64_t until_us = now_us + RECOVERY_US;
         ask_for_members(node->id).has_id && !operator_finds_ready(node); pause_us(POLL_US))
        REQUIRE(now_us < until_us, "%s is a member, but does not become ready", node->id);
    await_vote(spare->id);
    if (ask_for_members(node->id).has_id) {
        death = kill_member(node, one_in(2));
        expect_vote_for(node->id, OUTAGE_US);
        set_down(death, false);
        goal_reach("a dead member that returns in time");
    }
    remove_by_hand(node);
}

static void replace_and_return_early(void)
{
    replace_and_return(true);
}

static void replace_and_return_at_once(void)
{
    replace_and_return(false);
}

/* The next two need five voters, of which one is down already. A member that gets a new disk replaces no other one. */
static void replace_other_disk(struct node *node, const struct node *dead)
{
    node_replace_disk(node);
    margins_note_new_disk(node);
    await_ready(node);
    expect_vote_for(dead->id, OUTAGE_US);
}

/* A new node replaces the member that has been dead longer, even if the other one was the leader. */
static void replace_two_in_turn(struct node *later, struct node *earlier)
{
    struct node old_later = *kill_member(later, false).node, old_earlier = *earlier;
    start_with_new_id(later);
    await_vote(later->id);
    REQUIRE(!ask_for_members(old_earlier.id).has_id, "%s stays, but has been silent longest",
            old_earlier.id);
    change_leader();
    expect_vote_for(old_later.id, OUTAGE_US);
    start_with_new_id(earlier);
    await_member(old_later.id, false);
    await_vote(earlier->id);
}

/* Five voters. Either new node may catch up first. */
static void replace_two_at_once(void)
{
    struct node *first = choose(false), *second = &nodes[(first->number + 1) % plan.nodes];
    struct node old_first = *kill_member(first, false).node, old_second = *second;
    start_with_new_id(first);
    kill_member(second, false);
    start_with_new_id(second);
    await_member(old_first.id, false);
    await_member(old_second.id, false);
    await_vote(first->id);
    await_vote(second->id);
}

static void await_healthy_voters(unsigned count)
{
    for (struct node *node = nodes; node < nodes + plan.nodes; node++) {
        if (is_unused[node->number])
            continue;
        await_vote(node->id);
        await_ready(node);
    }
    pause_us(plan.election_us);
    struct members members = ask_for_members("");
    REQUIRE(members.count == count && members.voters == count, "the members are %s",
            body_of(admin));
}

void replacements_run(void)
{
    static void (*const drills[])(void) = {outage_alone,
                                           replace_and_return_late,
                                           replace_at_same_address,
                                           replace_and_return_early,
                                           replace_and_return_at_once,
                                           replace_twice};
    admin = client_new("operator");
    admin->is_admin = true;
    voters_min = plan.nodes;
    margins_are_checked = true;
    if (plan.nodes == 5) {
        struct node *dead = kill_member(choose(false), false).node;
        replace_other_disk(&nodes[(dead->number + 1) % plan.nodes], dead);
        replace_two_in_turn(latest_leader, dead);
        await_healthy_voters(plan.nodes);
        replace_two_at_once();
    } else {
        replace_at_same_address(); /* with an even number of voters */
    }
    await_healthy_voters(plan.nodes);
    voters_min = VOTERS;
    for (unsigned i = VOTERS; i < plan.nodes; i++)
        remove_by_hand(choose(false));
    for (uint64_t i = 0, first = random_below(COUNT(drills)); i < COUNT(drills); i++) {
        drills[(first + i) % COUNT(drills)]();
        await_healthy_voters(VOTERS);
    }
    for (unsigned i = VOTERS; i < plan.nodes; i++)
        start_with_new_id(choose(true));
    await_healthy_voters(plan.nodes);
    margins_are_checked = false;
}
