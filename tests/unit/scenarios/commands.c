#include "tests/unit/scenarios/commands.h"

#include "tests/unit/scenarios/script.h"

#include <stdlib.h>
#include <string.h>

#define WORDS_MAX 24u
#define DELIVERIES_MAX 10000u /* of one command; more means that the messages never end */

struct words {
    uint32_t count;
    char *word[WORDS_MAX];
};

/* ---- words ---- */

static bool number_of(const char *text, uint64_t *ret_number)
{
    char *end;
    *ret_number = strtoull(text, &end, 10);
    return end != text && !*end;
}

static struct node *node_of(struct scenario *scenario, const struct words *words, uint32_t position)
{
    uint64_t number;
    if (position >= words->count || !number_of(words->word[position], &number) || !number ||
        number > SCENARIO_NODES_MAX)
        return NULL;
    return &scenario->nodes[number];
}

static struct node *running_of(struct scenario *scenario, const struct words *words,
                               uint32_t position)
{
    struct node *node = node_of(scenario, words, position);
    return node && node->is_running ? node : NULL;
}

/* The value of the word "name=value"; NULL if there is none. */
static const char *option_of(const struct words *words, const char *name)
{
    size_t bytes = strlen(name);
    for (uint32_t i = 0; i < words->count; i++)
        if (!strncmp(words->word[i], name, bytes) && words->word[i][bytes] == '=')
            return words->word[i] + bytes + 1;
    return NULL;
}

static bool has_word(const struct words *words, const char *word)
{
    for (uint32_t i = 1; i < words->count; i++)
        if (!strcmp(words->word[i], word))
            return true;
    return false;
}

/* Reads "1,2,3-"; "-" marks a learner. */
static bool members_of(const char *text, struct raft_configuration *ret_configuration)
{
    *ret_configuration = (struct raft_configuration){0};
    while (*text) {
        char *end;
        uint64_t number = strtoull(text, &end, 10);
        bool voter = *end != '-';
        end += !voter;
        if (end == text || !number || number > SCENARIO_NODES_MAX || (*end && *end != ','))
            return false;
        ret_configuration->members[ret_configuration->members_count++] =
            (struct raft_member){number, voter};
        text = *end ? end + 1 : end;
    }
    return ret_configuration->members_count > 0;
}

/* ---- nodes ---- */

static const char *on_nodes(struct scenario *scenario, const struct words *words)
{
    uint64_t count;
    struct raft_configuration first = {0};
    const char *members = option_of(words, "members");
    if (words->count < 2 || !number_of(words->word[1], &count) || !count ||
        count > SCENARIO_NODES_MAX)
        return "nodes COUNT [members=1,2,3-]";
    for (uint32_t i = 0; i < count; i++)
        first.members[first.members_count++] = (struct raft_member){i + 1, true};
    if (members && !members_of(members, &first))
        return "members=1,2,3-";
    for (uint64_t i = 1; i <= count; i++) {
        struct node *node = &scenario->nodes[i];
        if (node->is_running)
            return "the nodes exist already";
        if (raft_is_voter(&first, i) || members)
            node->disk.base_configuration = node->checkpoint.configuration = first;
        scenario_start(scenario, node);
    }
    return NULL;
}

/* Fills the log with commands of these terms. The command at index 3 with term 2 is called e3.2. */
static bool fill_log(struct scenario *scenario, struct node *node, const char *terms)
{
    while (*terms) {
        char *end, label[SCENARIO_LABEL_BYTES];
        struct model_entry entry = {.kind = RAFT_COMMAND, .term = strtoull(terms, &end, 10)};
        if (end == terms || (*end && *end != ','))
            return false;
        snprintf(label, sizeof(label), "e%llu.%llu",
                 (unsigned long long)model_log_last(&node->disk) + 1,
                 (unsigned long long)entry.term);
        entry.value = scenario_label(scenario, label);
        model_log_append(&node->disk, &entry);
        terms = *end ? end + 1 : end;
    }
    return true;
}

static const char *on_node(struct scenario *scenario, const struct words *words)
{
    struct node *node = node_of(scenario, words, 1);
    const char *members = option_of(words, "members"), *log = option_of(words, "log");
    const char *term = option_of(words, "term"), *commit = option_of(words, "commit");
    struct raft_configuration first = {0};
    uint64_t commit_index = 0;
    if (!node || node->is_running || (members && !members_of(members, &first)))
        return "node N [members=1,2,3-] [log=1,1,2] [term=T] [commit=INDEX]";
    node->disk.base_configuration = node->checkpoint.configuration = first;
    if (log && !fill_log(scenario, node, log))
        return "log=1,1,2: the terms of the entries";
    if (node->disk.count)
        node->hard_state.term = model_log_at(&node->disk, node->disk.count)->term;
    if (term && !number_of(term, &node->hard_state.term))
        return "term=T";
    if (commit && (!number_of(commit, &commit_index) || commit_index > node->disk.count))
        return "commit=INDEX: at most the last";
    for (uint64_t index = 1; index <= commit_index; index++)
        model_store_apply(&node->checkpoint, index, model_log_at(&node->disk, index));
    scenario_start(scenario, node);
    return NULL;
}

static const char *on_crash(struct scenario *scenario, const struct words *words)
{
    struct node *node = running_of(scenario, words, 1);
    if (!node)
        return "crash N: the node must be running";
    scenario_crash(scenario, node);
    return NULL;
}

static const char *on_restart(struct scenario *scenario, const struct words *words)
{
    struct node *node = node_of(scenario, words, 1);
    if (!node || node->is_running)
        return "restart N: the node must be down";
    scenario_start(scenario, node);
    return NULL;
}

static const char *on_restore(struct scenario *scenario, const struct words *words)
{
    struct node *node = node_of(scenario, words, 1);
    uint64_t index;
    if (!node || node->is_running || words->count != 3 || !number_of(words->word[2], &index) ||
        index < node->checkpoint.applied_index || index > model_log_last(&node->disk))
        return "restore N INDEX: the node must be down, and INDEX not below its checkpoint";
    model_log_truncate(&node->disk, index + 1);
    node->hard_state = (struct raft_hard_state){.term = model_log_at(&node->disk, index)->term};
    return NULL;
}

static const char *on_status(struct scenario *scenario, const struct words *words)
{
    for (uint32_t i = 1; i < words->count; i++) {
        struct node *node = node_of(scenario, words, i);
        if (!node)
            return "status [N ...]";
        script_status(scenario, node);
    }
    for (uint32_t i = 1; words->count == 1 && i <= SCENARIO_NODES_MAX; i++)
        if (scenario->nodes[i].is_running)
            script_status(scenario, &scenario->nodes[i]);
    return NULL;
}

/* ---- events ---- */

static const char *on_tick(struct scenario *scenario, const struct words *words)
{
    uint64_t elapsed_ms;
    if (words->count < 3 || !number_of(words->word[words->count - 1], &elapsed_ms))
        return "tick N ... MS";
    for (uint32_t i = 1; i + 1 < words->count; i++) {
        struct node *node = running_of(scenario, words, i);
        if (!node)
            return "tick N ... MS: the nodes must be running";
        script_line(scenario, "%llu waits %llu ms", (unsigned long long)node->number,
                    (unsigned long long)elapsed_ms);
        scenario_step(scenario, node,
                      (struct raft_event){.type = RAFT_ON_TICK, .elapsed_ms = elapsed_ms}, NULL, 0);
    }
    return NULL;
}

static const char *on_propose(struct scenario *scenario, const struct words *words)
{
    struct node *node = running_of(scenario, words, 1);
    uint64_t first = scenario->labels_count + 1u;
    if (!node || words->count < 3)
        return "propose N NAME ...";
    for (uint32_t i = 2; i < words->count; i++)
        if (scenario_label(scenario, words->word[i]) != first + i - 2)
            return "propose N NAME ...: every name must be new";
    script_line(scenario, "%llu is asked to propose", (unsigned long long)node->number);
    scenario_step(scenario, node,
                  (struct raft_event){.type = RAFT_ON_PROPOSE, .count = words->count - 2}, NULL,
                  first);
    return NULL;
}

static const char *on_read(struct scenario *scenario, const struct words *words)
{
    struct node *node = running_of(scenario, words, 1);
    if (!node || words->count < 3)
        return "read N NAME ...";
    for (uint32_t i = 2; i < words->count; i++) {
        uint64_t read = scenario_label(scenario, words->word[i]);
        if (!read)
            return "read N NAME ...: too many names, or too long";
        script_line(scenario, "%llu is asked to read", (unsigned long long)node->number);
        scenario_step(scenario, node, (struct raft_event){.type = RAFT_ON_READ, .read = read}, NULL,
                      0);
    }
    return NULL;
}

/* N sends the read to M, and M receives it at once. */
static const char *on_forward(struct scenario *scenario, const struct words *words)
{
    const struct node *from = running_of(scenario, words, 1);
    struct node *to = running_of(scenario, words, 2);
    uint64_t read = words->count == 4 ? scenario_label(scenario, words->word[3]) : 0;
    if (!from || !to || !read)
        return "forward N M NAME";
    script_line(scenario, "%llu forwards a read to %llu", (unsigned long long)from->number,
                (unsigned long long)to->number);
    scenario_step(scenario, to,
                  (struct raft_event){.type = RAFT_ON_READ,
                                      .read = read,
                                      .member = from->number,
                                      .term = from->raft.hard_state.term},
                  NULL, 0);
    return NULL;
}

static const char *on_members(struct scenario *scenario, const struct words *words)
{
    struct node *node = running_of(scenario, words, 1);
    struct raft_configuration wanted;
    if (!node || words->count != 3 || !members_of(words->word[2], &wanted))
        return "members N 1,2,3-";
    script_line(scenario, "%llu is asked to change members", (unsigned long long)node->number);
    scenario_step(scenario, node,
                  (struct raft_event){.type = RAFT_ON_PROPOSE_MEMBERS, .configuration = &wanted},
                  NULL, 0);
    return NULL;
}

static const char *of_a_member(struct scenario *scenario, const struct words *words,
                               enum raft_event_type type, const char *what, const char *usage)
{
    struct node *node = running_of(scenario, words, 1), *member = node_of(scenario, words, 2);
    if (!node || !member)
        return usage;
    script_line(scenario, "%llu %s %llu", (unsigned long long)node->number, what,
                (unsigned long long)member->number);
    scenario_step(scenario, node, (struct raft_event){.type = type, .member = member->number}, NULL,
                  0);
    return NULL;
}

static const char *on_transfer(struct scenario *scenario, const struct words *words)
{
    return of_a_member(scenario, words, RAFT_ON_TRANSFER, "is asked to hand over to",
                       "transfer FROM TO");
}

static const char *on_unreachable(struct scenario *scenario, const struct words *words)
{
    return of_a_member(scenario, words, RAFT_ON_UNREACHABLE, "lost the connection to",
                       "unreachable FROM TO");
}

static const char *on_gone(struct scenario *scenario, const struct words *words)
{
    return of_a_member(scenario, words, RAFT_ON_MEMBER_GONE, "finds no process any more at",
                       "gone FROM TO");
}

static const char *on_receiving(struct scenario *scenario, const struct words *words)
{
    return of_a_member(scenario, words, RAFT_ON_BYTES_ARRIVED, "sees that bytes arrive at",
                       "receiving FROM TO");
}

static const char *on_late(struct scenario *scenario, const struct words *words)
{
    return of_a_member(scenario, words, RAFT_ON_ENTRIES_LATE,
                       "sees that entries are on their way to", "late FROM TO");
}

/* ---- disks and snapshots ---- */

static const char *on_disk(struct scenario *scenario, const struct words *words)
{
    struct node *node = node_of(scenario, words, 1);
    if (!node || words->count != 3 || (!has_word(words, "slow") && !has_word(words, "quick")))
        return "disk N slow|quick";
    node->disk_is_slow = has_word(words, "slow");
    return NULL;
}

static const char *on_saves(struct scenario *scenario, const struct words *words)
{
    struct node *node = node_of(scenario, words, 1);
    if (!node || words->count != 3 || !number_of(words->word[2], &node->save_ms))
        return "saves N MS";
    return NULL;
}

/* The random number of the node: its next election timeout is 1000 ms plus this number. */
static const char *on_chance(struct scenario *scenario, const struct words *words)
{
    struct node *node = node_of(scenario, words, 1);
    if (!node || words->count != 3 || !number_of(words->word[2], &node->chance))
        return "chance N NUMBER";
    return NULL;
}

static const char *on_persist(struct scenario *scenario, const struct words *words)
{
    struct node *node = running_of(scenario, words, 1);
    uint64_t index = node ? model_log_last(&node->log) : 0;
    if (!node || (words->count > 2 && !number_of(words->word[2], &index)) ||
        index > model_log_last(&node->log))
        return "persist N [INDEX]";
    script_line(scenario, "%llu persists %llu", (unsigned long long)node->number,
                (unsigned long long)index);
    scenario_persist(scenario, node, index);
    return NULL;
}

/* Only reports the end of a write, without writing. */
static const char *on_persisted(struct scenario *scenario, const struct words *words)
{
    struct node *node = running_of(scenario, words, 1);
    struct raft_event event = {.type = RAFT_ON_PERSISTED};
    if (!node || words->count != 4 || !number_of(words->word[2], &event.index) ||
        !number_of(words->word[3], &event.term))
        return "persisted N INDEX TERM";
    script_line(scenario, "%llu: a write up to %llu/%llu has ended",
                (unsigned long long)node->number, (unsigned long long)event.index,
                (unsigned long long)event.term);
    scenario_step(scenario, node, event, NULL, 0);
    return NULL;
}

static const char *on_compact(struct scenario *scenario, const struct words *words)
{
    struct node *node = running_of(scenario, words, 1);
    uint64_t index;
    if (!node || words->count != 3 || !number_of(words->word[2], &index) ||
        index > node->store.applied_index || index > model_log_last(&node->disk) ||
        index <= node->log.base_index)
        return "compact N INDEX: the entry must be applied and still in the log";
    scenario_compact(scenario, node, index);
    return NULL;
}

static const char *on_sent(struct scenario *scenario, const struct words *words)
{
    struct node *node = running_of(scenario, words, 1), *member = node_of(scenario, words, 2);
    if (!node || !member || words->count != 4 || !node->stream_is_open[member->number])
        return "sent FROM TO ok|failed: a snapshot must be in transfer";
    script_line(scenario, "%llu: the stream to %llu has ended (%s)",
                (unsigned long long)node->number, (unsigned long long)member->number,
                words->word[3]);
    scenario_end_stream(scenario, node, member->number, has_word(words, "ok"));
    return NULL;
}

/* ---- messages ---- */

struct pattern {
    uint64_t from, to;           /* 0: any */
    enum raft_message_type type; /* 0: any */
};

/* Reads "1->2", "*->2" and "APPEND", and ignores other words. */
static struct pattern pattern_of(const struct words *words)
{
    struct pattern pattern = {0};
    for (uint32_t i = 1; i < words->count; i++) {
        const char *arrow = strstr(words->word[i], "->");
        if (!pattern.type)
            pattern.type = script_message_type_of(words->word[i]);
        if (arrow) {
            pattern.from = strtoull(words->word[i], NULL, 10);
            pattern.to = strtoull(arrow + 2, NULL, 10);
        }
    }
    return pattern;
}

static bool matches(const struct pattern *pattern, const struct raft_message *message)
{
    return (!pattern->from || pattern->from == message->from) &&
           (!pattern->to || pattern->to == message->to) &&
           (!pattern->type || pattern->type == message->type);
}

/* With a pattern: delivers the matching packets, in the order of sending. Without: delivers all
 * packets, also those that are sent meanwhile, until there are none. */
static const char *on_deliver(struct scenario *scenario, const struct words *words)
{
    struct pattern pattern = pattern_of(words);
    bool keep = has_word(words, "keep"), first = has_word(words, "first");
    bool to_the_end = words->count == 1;
    uint32_t left = scenario->packets_count, i = 0, delivered = 0;
    while (to_the_end ? i < scenario->packets_count : left-- > 0) {
        if (!matches(&pattern, &scenario->packets[i]->message)) {
            i++;
            continue;
        }
        scenario_deliver(scenario, i, keep);
        i += keep;
        if (++delivered > DELIVERIES_MAX)
            return "the messages never end";
        if (first)
            break;
    }
    return delivered || to_the_end ? NULL : "there is no such message";
}

static const char *on_drop(struct scenario *scenario, const struct words *words)
{
    struct pattern pattern = pattern_of(words);
    uint32_t i = 0, dropped = 0;
    while (i < scenario->packets_count) {
        if (!matches(&pattern, &scenario->packets[i]->message)) {
            i++;
            continue;
        }
        scenario_drop(scenario, i);
        dropped++;
    }
    return dropped || words->count == 1 ? NULL : "there is no such message";
}

static const char *on_packets(struct scenario *scenario, const struct words *words)
{
    (void)words;
    for (uint32_t i = 0; i < scenario->packets_count; i++)
        script_packet(scenario, "", scenario->packets[i], "");
    return NULL;
}

static const char *on_partition(struct scenario *scenario, const struct words *words)
{
    bool is_inside[SCENARIO_NODES_MAX + 1] = {false};
    for (uint32_t i = 1; i < words->count; i++) {
        struct node *node = node_of(scenario, words, i);
        if (!node)
            return "partition N ...";
        is_inside[node->number] = true;
    }
    for (uint32_t i = 1; i <= SCENARIO_NODES_MAX; i++)
        for (uint32_t j = 1; j <= SCENARIO_NODES_MAX; j++)
            scenario->is_partitioned[i][j] = is_inside[i] != is_inside[j];
    return NULL;
}

static const char *on_lossy(struct scenario *scenario, const struct words *words)
{
    struct node *node = node_of(scenario, words, 1);
    if (!node || words->count != 2)
        return "lossy N";
    scenario->loses_entries[node->number] = true;
    return NULL;
}

static const char *on_batch(struct scenario *scenario, const struct words *words)
{
    uint64_t count;
    if (words->count != 2 || !number_of(words->word[1], &count) || !count ||
        count > SCENARIO_ENTRIES_MAX)
        return "batch COUNT: entries of an APPEND";
    scenario->entries_max = (uint32_t)count;
    return NULL;
}

static const struct {
    const char *name;
    const char *(*run)(struct scenario *scenario, const struct words *words);
} commands[] = {
    {"nodes", on_nodes},
    {"node", on_node},
    {"crash", on_crash},
    {"restart", on_restart},
    {"restore", on_restore},
    {"status", on_status},
    {"tick", on_tick},
    {"propose", on_propose},
    {"read", on_read},
    {"forward", on_forward},
    {"members", on_members},
    {"transfer", on_transfer},
    {"unreachable", on_unreachable},
    {"gone", on_gone},
    {"receiving", on_receiving},
    {"late", on_late},
    {"disk", on_disk},
    {"saves", on_saves},
    {"persist", on_persist},
    {"compact", on_compact},
    {"sent", on_sent},
    {"deliver", on_deliver},
    {"drop", on_drop},
    {"packets", on_packets},
    {"partition", on_partition},
    {"heal", on_partition},
    {"lossy", on_lossy},
    {"persisted", on_persisted},
    {"batch", on_batch},
    {"chance", on_chance},
};

static const char *run_words(struct scenario *scenario, const struct words *words)
{
    for (uint32_t i = 0; i < sizeof(commands) / sizeof(*commands); i++)
        if (!strcmp(commands[i].name, words->word[0]))
            return commands[i].run(scenario, words);
    return "unknown command";
}

const char *command_run(struct scenario *scenario, const char *line)
{
    char copy[512], *rest = copy, *word;
    struct words words = {0};
    FILE *out = scenario->out;
    if (strlen(line) >= sizeof(copy))
        return "the line is too long";
    strcpy(copy, line);
    while ((word = strsep(&rest, " ")) != NULL) {
        if (!*word)
            continue;
        if (words.count == WORDS_MAX)
            return "too many words";
        if (words.count == 0 && scenario->out && !strcmp(word, "quiet"))
            scenario->out = NULL;
        else
            words.word[words.count++] = word;
    }
    const char *problem = words.count ? run_words(scenario, &words) : "there is no command";
    scenario->out = out;
    return problem;
}
