#include "tests/unit/scenarios/script.h"

#include <assert.h>
#include <stdarg.h>
#include <string.h>

void script_line(const struct scenario *scenario, const char *format, ...)
{
    va_list arguments;
    if (!scenario->out)
        return;
    va_start(arguments, format);
    vfprintf(scenario->out, format, arguments);
    va_end(arguments);
    fputc('\n', scenario->out);
}

static const char *const types[] = {
    [RAFT_PREVOTE] = "PREVOTE",     [RAFT_PREVOTE_REPLY] = "PREVOTE_REPLY",
    [RAFT_VOTE] = "VOTE",           [RAFT_VOTE_REPLY] = "VOTE_REPLY",
    [RAFT_APPEND] = "APPEND",       [RAFT_APPEND_REPLY] = "APPEND_REPLY",
    [RAFT_HEARTBEAT] = "HEARTBEAT", [RAFT_HEARTBEAT_REPLY] = "HEARTBEAT_REPLY",
    [RAFT_SNAPSHOT] = "SNAPSHOT",   [RAFT_TIMEOUT_NOW] = "TIMEOUT_NOW",
};

const char *script_message_type(enum raft_message_type type)
{
    return types[type];
}

enum raft_message_type script_message_type_of(const char *name)
{
    for (unsigned i = RAFT_PREVOTE; i <= RAFT_TIMEOUT_NOW; i++)
        if (!strcmp(types[i], name))
            return (enum raft_message_type)i;
    return 0;
}

const char *script_outcome(enum raft_outcome outcome)
{
    static const char *const names[] = {
        [RAFT_DONE] = "done",
        [RAFT_NOT_LEADER] = "not the leader",
        [RAFT_NOT_READY] = "not ready",
        [RAFT_BUSY] = "busy",
        [RAFT_REFUSED] = "refused",
        [RAFT_IGNORED] = "ignored",
        [RAFT_CONTRADICTION] = "contradiction",
    };
    return names[outcome];
}

static void members_print(FILE *out, const struct raft_configuration *configuration)
{
    fputc('{', out);
    for (uint32_t i = 0; i < configuration->members_count; i++)
        fprintf(out, "%s%llu%s", i ? " " : "", (unsigned long long)configuration->members[i].number,
                configuration->members[i].voter ? "" : "-");
    fputc('}', out);
}

static void entry_print(const struct scenario *scenario, uint64_t index,
                        const struct model_entry *entry)
{
    fprintf(scenario->out, "%llu/%llu", (unsigned long long)index, (unsigned long long)entry->term);
    if (entry->kind == RAFT_COMMAND)
        fprintf(scenario->out, " %s", scenario->labels[entry->value]);
    else if (entry->kind == RAFT_NOOP)
        fprintf(scenario->out, " no-op");
    else {
        fputc(' ', scenario->out);
        members_print(scenario->out, entry->configuration);
    }
}

static void entries_print(const struct scenario *scenario, uint64_t first_index,
                          const struct model_entry *entries, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        fputs(i ? ", " : "", scenario->out);
        entry_print(scenario, first_index + i, &entries[i]);
    }
}

void script_entries(const struct scenario *scenario, const char *what, uint64_t first_index,
                    const struct model_entry *entries, uint32_t count)
{
    if (!scenario->out)
        return;
    fprintf(scenario->out, "  %s ", what);
    entries_print(scenario, first_index, entries, count);
    fputc('\n', scenario->out);
}

void script_configuration(const struct scenario *scenario, const char *what,
                          const struct raft_configuration *configuration)
{
    if (!scenario->out)
        return;
    fprintf(scenario->out, "  %s ", what);
    members_print(scenario->out, configuration);
    fprintf(scenario->out, " of %llu\n", (unsigned long long)configuration->index);
}

/* ---- messages ---- */

typedef void body_printer(const struct scenario *scenario, const struct packet *packet);

static void print_log_end(const struct scenario *scenario, const struct packet *packet)
{
    const struct raft_message *message = &packet->message;
    fprintf(scenario->out, " last %llu/%llu%s", (unsigned long long)message->index,
            (unsigned long long)message->log_term, message->transfer ? " for a transfer" : "");
}

static void print_ok(const struct scenario *scenario, const struct packet *packet)
{
    fputs(packet->message.ok ? " yes" : " no", scenario->out);
}

static void print_append(const struct scenario *scenario, const struct packet *packet)
{
    const struct raft_message *message = &packet->message;
    fprintf(scenario->out, " after %llu/%llu", (unsigned long long)message->index,
            (unsigned long long)message->log_term);
    fputs(message->count ? ": " : "", scenario->out);
    entries_print(scenario, message->index + 1, packet->entries, message->count);
    fprintf(scenario->out, "; commit %llu", (unsigned long long)message->commit);
}

static void print_append_reply(const struct scenario *scenario, const struct packet *packet)
{
    const struct raft_message *message = &packet->message;
    if (message->ok)
        fprintf(scenario->out, " has %llu", (unsigned long long)message->index);
    else if (message->rejected)
        fprintf(scenario->out, " not after %llu, try %llu/%llu",
                (unsigned long long)message->rejected, (unsigned long long)message->index,
                (unsigned long long)message->log_term);
    else
        fputs(" no", scenario->out);
}

static void print_heartbeat(const struct scenario *scenario, const struct packet *packet)
{
    fprintf(scenario->out, " commit %llu round %llu", (unsigned long long)packet->message.commit,
            (unsigned long long)packet->message.round);
}

static void print_heartbeat_reply(const struct scenario *scenario, const struct packet *packet)
{
    fprintf(scenario->out, " round %llu verified %llu%s", (unsigned long long)packet->message.round,
            (unsigned long long)packet->message.index, packet->message.ok ? "" : ", entries lost");
}

static void print_snapshot(const struct scenario *scenario, const struct packet *packet)
{
    fprintf(scenario->out, " of %llu/%llu ", (unsigned long long)packet->message.index,
            (unsigned long long)packet->message.log_term);
    members_print(scenario->out, &packet->store.configuration);
}

static void print_nothing(const struct scenario *scenario, const struct packet *packet)
{
    (void)scenario;
    (void)packet;
}

void script_packet(const struct scenario *scenario, const char *before, const struct packet *packet,
                   const char *after)
{
    static body_printer *const bodies[] = {
        [RAFT_PREVOTE] = print_log_end,     [RAFT_PREVOTE_REPLY] = print_ok,
        [RAFT_VOTE] = print_log_end,        [RAFT_VOTE_REPLY] = print_ok,
        [RAFT_APPEND] = print_append,       [RAFT_APPEND_REPLY] = print_append_reply,
        [RAFT_HEARTBEAT] = print_heartbeat, [RAFT_HEARTBEAT_REPLY] = print_heartbeat_reply,
        [RAFT_SNAPSHOT] = print_snapshot,   [RAFT_TIMEOUT_NOW] = print_nothing,
    };
    const struct raft_message *message = &packet->message;
    if (!scenario->out)
        return;
    fprintf(scenario->out, "%s%llu -> %llu %s term %llu", before, (unsigned long long)message->from,
            (unsigned long long)message->to, types[message->type],
            (unsigned long long)message->term);
    bodies[message->type](scenario, packet);
    fprintf(scenario->out, "%s\n", after);
}

/* ---- nodes ---- */

static const char *const roles[] = {
    [RAFT_FOLLOWER] = "follower",
    [RAFT_CANDIDATE] = "candidate",
    [RAFT_LEADER] = "leader",
    [RAFT_PRE_CANDIDATE] = "pre-candidate",
    [RAFT_PAUSED_LEADER] = "paused leader",
};

static void role_print(FILE *out, const struct raft *raft)
{
    fputs(roles[raft->role], out);
    if (raft->role == RAFT_FOLLOWER && raft->leader)
        fprintf(out, " of %llu", (unsigned long long)raft->leader);
    fprintf(out, " in term %llu", (unsigned long long)raft->hard_state.term);
}

void script_role(const struct scenario *scenario, const struct raft *raft)
{
    if (!scenario->out)
        return;
    fputs("  ", scenario->out);
    role_print(scenario->out, raft);
    fputc('\n', scenario->out);
}

void script_status(const struct scenario *scenario, const struct node *node)
{
    const struct raft *raft = &node->raft;
    if (!scenario->out)
        return;
    if (!node->is_running) {
        script_line(scenario, "%llu is down", (unsigned long long)node->number);
        return;
    }
    fprintf(scenario->out, "%llu ", (unsigned long long)node->number);
    role_print(scenario->out, raft);
    fprintf(scenario->out, " vote %llu persisted %llu commit %llu applied %llu ",
            (unsigned long long)raft->hard_state.vote, (unsigned long long)raft->persisted_index,
            (unsigned long long)raft->commit_index, (unsigned long long)node->store.applied_index);
    members_print(scenario->out, &raft->configuration);
    fputs(node->log.count || node->log.base_index ? " log " : " log empty", scenario->out);
    if (node->log.base_index)
        fprintf(scenario->out, "(%llu/%llu)%s", (unsigned long long)node->log.base_index,
                (unsigned long long)node->log.base_term, node->log.count ? " " : "");
    entries_print(scenario, node->log.base_index + 1, node->log.entries, (uint32_t)node->log.count);
    fputc('\n', scenario->out);
}
