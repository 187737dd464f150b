/* Members and configurations. The newest configuration in the log is in force as soon as it is
 * appended, even if it is not committed (thesis 4.1). So only two configurations are possible at a
 * time: the newest and the one before. */
#include "raftd/core/raft_private.h"

#include "raftd/core/quorum.h"

#include <assert.h>
#include <stddef.h>

struct progress *members_progress(struct raft *raft, uint64_t member)
{
    return (struct progress *)(uintptr_t)raft_progress(raft, member);
}

const struct progress *raft_progress(const struct raft *raft, uint64_t member)
{
    for (uint32_t i = 0; i < raft->configuration.members_count; i++)
        if (raft->configuration.members[i].number == member)
            return &raft->progress[i];
    return NULL;
}

bool raft_is_voter(const struct raft_configuration *configuration, uint64_t member)
{
    for (uint32_t i = 0; i < configuration->members_count; i++)
        if (configuration->members[i].number == member)
            return configuration->members[i].voter;
    return false;
}

static uint32_t members_voters(const struct raft_configuration *configuration)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < configuration->members_count; i++)
        count += configuration->members[i].voter;
    return count;
}

/* Learners and nodes outside the configuration never start an election. A node whose removal is not
 * committed yet does, because it may be the only one with the newest log (thesis 4.2.2). */
bool raft_is_electable(const struct raft *raft)
{
    return raft_is_voter(&raft->configuration, raft->self) ||
           (raft->configuration.index > raft->commit_index &&
            raft_is_voter(&raft->configuration_before, raft->self));
}

bool raft_is_only_voter(const struct raft *raft)
{
    return raft_is_voter(&raft->configuration, raft->self) &&
           members_voters(&raft->configuration) == 1;
}

static uint32_t voters_reached(const struct raft *raft,
                               bool (*is_reached)(const struct raft *raft, uint32_t position))
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < raft->configuration.members_count; i++)
        if (raft->configuration.members[i].voter)
            count += raft->configuration.members[i].number == raft->self || is_reached(raft, i);
    return count;
}

bool members_have_quorum(const struct raft *raft,
                         bool (*is_reached)(const struct raft *raft, uint32_t position))
{
    uint32_t voters = members_voters(&raft->configuration);
    return voters && voters_reached(raft, is_reached) >= quorum_of(voters);
}

bool members_two_are_majority(const struct raft *raft, uint64_t member)
{
    return raft_is_voter(&raft->configuration, raft->self) &&
           raft_is_voter(&raft->configuration, member) && member != raft->self &&
           quorum_of(members_voters(&raft->configuration)) <= 2;
}

/* Keeps the progress of members that are in both configurations. */
void configuration_set(struct raft *raft, const struct raft_configuration *configuration,
                       struct raft_update *update)
{
    struct progress kept[RAFT_MEMBERS_MAX];
    for (uint32_t i = 0; i < configuration->members_count; i++) {
        const struct progress *known = raft_progress(raft, configuration->members[i].number);
        kept[i] = known ? *known : (struct progress){.member = configuration->members[i].number};
        if (!known)
            progress_reset(&kept[i], raft->terms.last_index);
    }
    raft->configuration = *configuration;
    for (uint32_t i = 0; i < configuration->members_count; i++)
        raft->progress[i] = kept[i];
    update->configuration_changed = true;
}

void configuration_append(struct raft *raft, const struct raft_configuration *configuration,
                          uint64_t index, struct raft_update *update)
{
    struct raft_configuration appended = *configuration;
    appended.index = index;
    raft->configuration_before = raft->configuration;
    configuration_set(raft, &appended, update);
}

/* Only the newest configuration can be truncated, because the one before is committed. */
void configuration_roll_back(struct raft *raft, uint64_t truncate_from, struct raft_update *update)
{
    if (raft->configuration.index >= truncate_from)
        configuration_set(raft, &raft->configuration_before, update);
}

/* If two configurations differ in one voter, any two of their majorities have a common member
 * (thesis 4.1). */
static uint32_t voters_changed(const struct raft_configuration *a,
                               const struct raft_configuration *b)
{
    uint32_t changed = 0;
    for (uint32_t i = 0; i < a->members_count; i++)
        changed += a->members[i].voter && !raft_is_voter(b, a->members[i].number);
    for (uint32_t i = 0; i < b->members_count; i++)
        changed += b->members[i].voter && !raft_is_voter(a, b->members[i].number);
    return changed;
}

/* Allows one change at a time, and none before an entry of the own term is committed. Otherwise
 * there could be two majorities without a common member. */
void raft_on_propose_members(struct raft *raft, const struct raft_event *event,
                             struct raft_update *update)
{
    const struct raft_configuration *wanted = event->configuration;
    assert(wanted->members_count <= RAFT_MEMBERS_MAX);
    if (raft->role != RAFT_LEADER) {
        update->outcome = RAFT_NOT_LEADER;
    } else if (raft->configuration.index > raft->commit_index ||
               !raft_has_committed_own_term(raft)) {
        update->outcome = RAFT_NOT_READY;
    } else if (raft->transfer_to) {
        update->outcome = RAFT_BUSY;
    } else if (voters_changed(&raft->configuration, wanted) > 1 || !members_voters(wanted)) {
        update->outcome = RAFT_REFUSED;
    } else {
        append_own(raft, RAFT_CONFIGURATION, 1, update);
        configuration_append(raft, wanted, update->append.first_index, update);
    }
}
