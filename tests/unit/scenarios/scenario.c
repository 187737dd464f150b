#include "tests/unit/scenarios/scenario.h"

#include "tests/unit/scenarios/script.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define ELECTION_MS 1000u
#define HEARTBEAT_MS 100u
#define DISK_MS 4000u

void scenario_init(struct scenario *scenario)
{
    *scenario = (struct scenario){.entries_max = SCENARIO_ENTRIES_MAX};
    for (uint64_t i = 0; i <= SCENARIO_NODES_MAX; i++)
        scenario->nodes[i].number = i;
}

void scenario_free(struct scenario *scenario)
{
    while (scenario->packets_count)
        free(scenario->packets[--scenario->packets_count]);
    while (scenario->configurations_count)
        free(scenario->configurations[--scenario->configurations_count]);
    for (uint32_t i = 0; i <= SCENARIO_NODES_MAX; i++) {
        model_log_free(&scenario->nodes[i].log);
        model_log_free(&scenario->nodes[i].disk);
    }
}

uint64_t scenario_label(struct scenario *scenario, const char *text)
{
    for (uint32_t i = 1; i <= scenario->labels_count; i++)
        if (!strcmp(scenario->labels[i], text))
            return i;
    if (scenario->labels_count + 1 == SCENARIO_LABELS_MAX || strlen(text) >= SCENARIO_LABEL_BYTES)
        return 0;
    strcpy(scenario->labels[++scenario->labels_count], text);
    return scenario->labels_count;
}

const struct raft_configuration *scenario_keep(struct scenario *scenario,
                                               const struct raft_configuration *one)
{
    struct raft_configuration *copy = malloc(sizeof(*copy));
    assert(copy && scenario->configurations_count < SCENARIO_LABELS_MAX);
    *copy = *one;
    scenario->configurations[scenario->configurations_count++] = copy;
    return copy;
}

/* ---- messages ---- */

static void send_packet(struct scenario *scenario, const struct packet *packet)
{
    uint64_t from = packet->message.from, to = packet->message.to;
    bool is_lost = scenario->is_partitioned[from][to] ||
                   (scenario->loses_entries[from] && packet->message.count);
    assert(to <= SCENARIO_NODES_MAX);
    script_packet(scenario, "  ", packet, is_lost ? " (lost)" : "");
    if (is_lost)
        return;
    struct packet *copy = malloc(sizeof(*copy));
    assert(copy && scenario->packets_count < SCENARIO_PACKETS_MAX);
    *copy = *packet;
    scenario->packets[scenario->packets_count++] = copy;
}

static void send_message(struct scenario *scenario, const struct raft_message *message)
{
    struct packet *packet = calloc(1, sizeof(*packet));
    assert(packet);
    packet->message = *message;
    send_packet(scenario, packet);
    free(packet);
}

static struct packet *take(struct scenario *scenario, uint32_t position)
{
    struct packet *packet = scenario->packets[position];
    memmove(scenario->packets + position, scenario->packets + position + 1,
            (--scenario->packets_count - position) * sizeof(*scenario->packets));
    return packet;
}

void scenario_drop(struct scenario *scenario, uint32_t position)
{
    struct packet *packet = take(scenario, position);
    script_packet(scenario, "", packet, " (dropped)");
    free(packet);
}

/* ---- updates, in the order of raft.h ---- */

static void append(struct scenario *scenario, struct node *node, const struct raft_update *update,
                   const struct packet *packet, uint64_t label)
{
    const struct raft_append *what = &update->append;
    uint64_t last_index = what->first_index + what->count - 1;
    if (update->truncate_from) {
        script_line(scenario, "  truncates from %llu", (unsigned long long)update->truncate_from);
        model_log_truncate(&node->log, update->truncate_from);
    }
    for (uint32_t i = 0; i < what->count; i++) {
        struct model_entry entry = {.term = what->term, .kind = what->kind};
        if (!what->term)
            entry = packet->entries[what->skip + i];
        else if (what->kind == RAFT_COMMAND)
            entry.value = label + i;
        else if (what->kind == RAFT_CONFIGURATION)
            entry.configuration = scenario_keep(scenario, &node->raft.configuration);
        model_log_append(&node->log, &entry);
    }
    if (what->count)
        script_entries(scenario, "appends", what->first_index,
                       model_log_at(&node->log, last_index) - (what->count - 1), what->count);
}

static void apply(struct scenario *scenario, struct node *node, uint64_t apply_index)
{
    uint64_t first = node->store.applied_index + 1;
    if (apply_index < first)
        return;
    for (uint64_t index = first; index <= apply_index; index++)
        model_store_apply(&node->store, index, model_log_at(&node->log, index));
    script_entries(scenario, "applies", first, model_log_at(&node->log, first),
                   (uint32_t)(apply_index - first + 1));
}

static void carry_out(struct scenario *scenario, struct node *node, uint64_t commit_before,
                      const struct packet *packet, uint64_t label)
{
    const struct raft_update update = scenario->update;
    const struct raft *raft = &node->raft;
    if (update.outcome != RAFT_DONE)
        script_line(scenario, "  %s", script_outcome(update.outcome));
    if (update.outcome == RAFT_CONTRADICTION)
        script_line(scenario, "  committed entry %llu/%llu is %llu/%llu at the leader",
                    (unsigned long long)update.contradiction.index,
                    (unsigned long long)update.contradiction.own_term,
                    (unsigned long long)update.contradiction.index,
                    (unsigned long long)update.contradiction.leader_term);
    if (update.role_changed)
        script_role(scenario, raft);
    if (update.hard_state_changed) {
        script_line(scenario, "  durable: term %llu vote %llu",
                    (unsigned long long)raft->hard_state.term,
                    (unsigned long long)raft->hard_state.vote);
        node->hard_state = raft->hard_state;
        raft_note_saved(&node->raft, node->save_ms);
    }
    if (update.append.count || update.truncate_from)
        append(scenario, node, &update, packet, label);
    if (update.configuration_changed)
        script_configuration(scenario, "configuration", &raft->configuration);
    for (uint32_t i = 0; i < update.messages_count; i++)
        send_message(scenario, &update.messages[i]);
    if (raft->commit_index > commit_before)
        script_line(scenario, "  commits %llu", (unsigned long long)raft->commit_index);
    apply(scenario, node, update.apply_index);
    for (uint32_t i = 0; i < update.reads_count; i++)
        script_line(scenario, "  read %s at %llu", scenario->labels[update.reads[i]],
                    (unsigned long long)update.read_index);
}

static void step_only(struct scenario *scenario, struct node *node, struct raft_event event,
                      const struct packet *packet, uint64_t label)
{
    uint64_t commit_before = node->raft.commit_index;
    event.random = node->chance;
    raft_step(&node->raft, &event, &scenario->update);
    carry_out(scenario, node, commit_before, packet, label);
}

/* ---- sending entries and snapshots ---- */

static void open_stream(struct scenario *scenario, struct node *node, uint64_t member)
{
    if (node->stream_is_open[member])
        return;
    struct packet *packet = calloc(1, sizeof(*packet));
    assert(packet);
    packet->message = (struct raft_message){.type = RAFT_SNAPSHOT,
                                            .from = node->number,
                                            .to = member,
                                            .term = node->raft.hard_state.term,
                                            .index = node->store.applied_index,
                                            .log_term = node->store.applied_term};
    packet->store = node->store;
    node->stream_is_open[member] = true;
    node->stream_index[member] = node->store.applied_index;
    send_packet(scenario, packet);
    free(packet);
}

static void send_entries(struct scenario *scenario, struct node *node, struct raft_message *message)
{
    struct packet *packet = calloc(1, sizeof(*packet));
    assert(packet);
    if (message->count > scenario->entries_max)
        message->count = scenario->entries_max;
    packet->message = *message;
    for (uint32_t i = 0; i < message->count; i++)
        packet->entries[i] = *model_log_at(&node->log, message->index + 1 + i);
    send_packet(scenario, packet);
    free(packet);
    step_only(
        scenario, node,
        (struct raft_event){.type = RAFT_ON_SENT, .member = message->to, .count = message->count},
        NULL, 0);
}

static void replicate(struct scenario *scenario, struct node *node)
{
    for (uint32_t i = 0; i < node->raft.configuration.members_count; i++) {
        uint64_t member = node->raft.configuration.members[i].number;
        struct raft_message message;
        enum raft_send next;
        while ((next = raft_next_send(&node->raft, member, &message)) == RAFT_SEND_ENTRIES ||
               next == RAFT_SEND_COMMIT)
            send_entries(scenario, node, &message);
        if (next == RAFT_SEND_SNAPSHOT)
            open_stream(scenario, node, member);
    }
}

/* ---- disks ---- */

void scenario_persist(struct scenario *scenario, struct node *node, uint64_t index)
{
    struct model_log *disk = &node->disk;
    uint64_t same = disk->base_index;
    while (same < index && same < model_log_last(disk) &&
           model_log_at(disk, same + 1)->term == model_log_at(&node->log, same + 1)->term)
        same++;
    if (same < model_log_last(disk))
        model_log_truncate(disk, same + 1);
    for (uint64_t i = same + 1; i <= index; i++)
        model_log_append(disk, model_log_at(&node->log, i));
    scenario_step(scenario, node,
                  (struct raft_event){.type = RAFT_ON_PERSISTED,
                                      .index = index,
                                      .term = terms_at(&node->raft.terms, index)},
                  NULL, 0);
}

void scenario_step(struct scenario *scenario, struct node *node, struct raft_event event,
                   const struct packet *packet, uint64_t label)
{
    enum raft_outcome outcome;
    step_only(scenario, node, event, packet, label);
    outcome = scenario->update.outcome;
    replicate(scenario, node);
    if (!node->disk_is_slow && node->raft.persisted_index < node->raft.terms.last_index) {
        script_line(scenario, "  persists %llu", (unsigned long long)node->raft.terms.last_index);
        scenario_persist(scenario, node, node->raft.terms.last_index);
    }
    scenario->update.outcome = outcome;
}

void scenario_compact(struct scenario *scenario, struct node *node, uint64_t index)
{
    struct raft_configuration base = *model_log_configuration(&node->log, index);
    node->checkpoint = node->store;
    model_log_compact(&node->log, index, &base);
    model_log_compact(&node->disk, index, &base);
    scenario_step(scenario, node, (struct raft_event){.type = RAFT_ON_COMPACTED, .index = index},
                  NULL, 0);
}

void scenario_end_stream(struct scenario *scenario, struct node *node, uint64_t member, bool ok)
{
    node->stream_is_open[member] = false;
    scenario_step(scenario, node,
                  (struct raft_event){.type = RAFT_ON_SNAPSHOT_SENT,
                                      .member = member,
                                      .index = node->stream_index[member],
                                      .ok = ok},
                  NULL, 0);
}

static void install(struct scenario *scenario, struct node *node, const struct model_store *store)
{
    if (!raft_needs_snapshot(&node->raft, store->applied_index, store->applied_term)) {
        script_line(scenario, "  does not need the snapshot");
        return;
    }
    script_line(scenario, "  installs %llu/%llu", (unsigned long long)store->applied_index,
                (unsigned long long)store->applied_term);
    node->checkpoint = node->store = *store;
    model_log_reset(&node->log, store->applied_index, store->applied_term, &store->configuration);
    model_log_reset(&node->disk, store->applied_index, store->applied_term, &store->configuration);
    scenario_step(scenario, node,
                  (struct raft_event){.type = RAFT_ON_INSTALLED,
                                      .index = store->applied_index,
                                      .term = store->applied_term,
                                      .configuration = &store->configuration},
                  NULL, 0);
}

void scenario_deliver(struct scenario *scenario, uint32_t position, bool keep)
{
    struct packet packet = *scenario->packets[position];
    struct node *node = &scenario->nodes[packet.message.to];
    struct raft_entry entries[SCENARIO_ENTRIES_MAX];
    if (!keep)
        free(take(scenario, position));
    script_packet(scenario, "", &packet, node->is_running ? "" : " (nobody there)");
    if (!node->is_running)
        return;
    for (uint32_t i = 0; i < packet.message.count; i++)
        entries[i] = (struct raft_entry){packet.entries[i].term, packet.entries[i].configuration};
    scenario_step(scenario, node,
                  (struct raft_event){
                      .type = RAFT_ON_MESSAGE, .message = &packet.message, .entries = entries},
                  &packet, 0);
    if (packet.message.type == RAFT_SNAPSHOT && scenario->update.outcome == RAFT_DONE)
        install(scenario, node, &packet.store);
}

/* ---- starting and crashing ---- */

void scenario_start(struct scenario *scenario, struct node *node)
{
    struct raft_start begin = {
        .self = node->number,
        .timing = {ELECTION_MS, HEARTBEAT_MS, DISK_MS},
        .hard_state = node->hard_state,
        .commit_index = node->checkpoint.applied_index,
        .random = node->chance,
    };
    const struct model_log *log = &node->log;
    assert(!node->is_running);
    node->is_running = true;
    node->store = node->checkpoint;
    model_log_copy(&node->log, &node->disk);
    terms_reset(&begin.terms, log->base_index, log->base_term);
    for (uint64_t index = log->base_index + 1; index <= model_log_last(log); index++)
        terms_append(&begin.terms, model_log_at(log, index)->term, 1);
    begin.configuration = *model_log_configuration(log, model_log_last(log));
    uint64_t before = begin.configuration.index ? begin.configuration.index - 1 : 0;
    begin.configuration_before = before && before >= log->base_index
                                     ? *model_log_configuration(log, before)
                                     : begin.configuration;
    raft_init(&node->raft, &begin);
    memset(node->stream_is_open, 0, sizeof(node->stream_is_open));
    script_status(scenario, node);
}

void scenario_crash(struct scenario *scenario, struct node *node)
{
    node->is_running = false;
    script_status(scenario, node);
}
