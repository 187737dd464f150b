#include "repl/commands/top/page.h"

#include "common/base64.h"
#include "repl/client/table.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LINES_MAX 10u /* of clients, requests and keys */
#define LINES_MIN 3u
#define OTHER_LINES 9u         /* the head, titles and gaps */
#define ENCODED_BYTES_MAX 256u /* of a name or prefix in base64 */
#define BUSY_MAX (NODES_MAX * 2 * LINES_MAX)

/* 0 if there is no such number. */
/* Appends a line with texts from servers, which may be long. */
static void append_line(struct buffer *into, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
static void append_line(struct buffer *into, const char *format, ...)
{
    char line[1024];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(line, sizeof(line), format, arguments);
    va_end(arguments);
    display_append_escaped(line, strlen(line), false, into);
    buffer_append(into, "\n", 1);
}

static void table_add_titles(struct table *table, const char *const *titles)
{
    for (unsigned i = 0; i < table->columns; i++)
        table_add(table, "%s", titles[i]);
}

/* ---- numbers ---- */

static void add_bytes(struct table *table, double bytes)
{
    static const char *const units[] = {"KiB", "MiB", "GiB", "TiB"};
    unsigned unit = 0;
    for (bytes /= 1024; bytes >= 1000 && unit < 3; unit++)
        bytes /= 1024;
    if (bytes > 0)
        table_add(table, "%.*f %s", bytes < 10 ? 1 : 0, bytes, units[unit]);
    else
        table_add(table, "-");
}

static void add_rate(struct table *table, double rate)
{
    table_add(table, "%.*f", rate > 0 && rate < 10 ? 1 : 0, rate);
}

static void add_time(struct table *table, double seconds)
{
    double ms = seconds * 1000;
    table_add(table, "%.*f ms", ms < 10 ? 2 : ms < 100 ? 1 : 0, ms);
}

static double seconds_of(const struct member *member)
{
    return member->before.at_ms && member->now.at_ms
               ? (double)(member->now.at_ms - member->before.at_ms) / 1000
               : 0;
}

/* ---- nodes ---- */

static const cJSON *server_of(const struct nodes *nodes, const char *id)
{
    const cJSON *server;
    cJSON_ArrayForEach(server, cJSON_GetObjectItemCaseSensitive(nodes->configuration, "servers"))
    {
        if (!strcmp(json_get_text(server, "id"), id))
            return server;
    }
    return NULL;
}

static const char *state_of(const struct member *member)
{
    const char *membership = json_get_text(member->status, "membership");
    if (!member->status)
        return member->is_unready ? "not ready" : "no answer";
    if (!cJSON_IsTrue(cJSON_GetObjectItem(member->status, "raftd_up")))
        return "no raftd";
    if (!cJSON_IsTrue(cJSON_GetObjectItem(member->status, "storaged_up")))
        return "no storaged";
    return strcmp(membership, "member") ? membership : "up";
}

static void add_lag(struct table *table, const struct nodes *nodes, const cJSON *server)
{
    double lag = json_get_number(nodes->configuration, "last_log_index", 0) -
                 json_get_number(server, "match_index", 0);
    if (cJSON_HasObjectItem(server, "match_index"))
        table_add(table, "%.0f", lag > 0 ? lag : 0);
    else
        table_add(table, "-");
}

static void add_disk(struct table *table, const struct sample *sample)
{
    add_bytes(table, sample->disk_free_bytes);
    if (sample->disk_bytes > 0)
        table_add(table, "%.0f %%", 100 * sample->disk_free_bytes / sample->disk_bytes);
    else
        table_add(table, "-");
}

/* Those that top itself sends are left out. */
static bool is_shown(const struct sample_kind *kind)
{
    return kind->count > 0 && strcmp(kind->name, "GET /status") != 0 &&
           strcmp(kind->name, "GET /metrics") != 0 && strcmp(kind->name, "GET /raft/config") != 0;
}

static void add_member(struct table *table, const struct nodes *nodes, const struct member *member)
{
    struct sample difference = {0};
    const cJSON *server = server_of(nodes, member->id);
    double seconds = seconds_of(member), count = 0;
    const char *role = json_get_text(member->status, "state");
    if (seconds > 0)
        sample_add_difference(&difference, &member->before, &member->now);
    for (unsigned i = 0; i < difference.kinds_count; i++)
        count += is_shown(&difference.kinds[i]) ? difference.kinds[i].count : 0;
    table_add(table, "%s", member->id);
    table_add(table, "%s", role[0] ? role : json_get_text(server, "suffrage"));
    table_add(table, "%s", state_of(member));
    add_lag(table, nodes, server);
    add_rate(table, seconds > 0 ? count / seconds : 0);
    add_bytes(table, member->now.at_ms ? member->now.memory_bytes : 0);
    add_bytes(table, json_get_number(member->status, "file_bytes", 0));
    add_disk(table, &member->now);
    if (member->now.at_ms)
        table_add(table, "%.0f", member->now.restarts);
    else
        table_add(table, "-");
}

static void append_members(const struct nodes *nodes, struct buffer *into)
{
    static const char *const titles[] = {"NODE",   "ROLE", "STATE",     "LAG", "REQ/S",
                                         "MEMORY", "DATA", "DISK FREE", "",    "RESTARTS"};
    struct table table = {.columns = 10, .texts = 3};
    table_add_titles(&table, titles);
    for (unsigned i = 0; i < nodes->count; i++)
        add_member(&table, nodes, nodes->members[i]);
    table_finish(&table, into);
}

/* Why nodes do not answer or cannot serve clients. */
static void append_problems(const struct nodes *nodes, struct buffer *into)
{
    const cJSON *snapshot = json_get(nodes->configuration, "snapshot");
    if (snapshot)
        append_line(into, "%s", json_get_text(snapshot, "message"));
    for (unsigned i = 0; i < nodes->count; i++) {
        const struct member *member = nodes->members[i];
        const char *problem = member->problem[0]
                                  ? member->problem
                                  : json_get_text(member->status, "unavailable_reason");
        if (problem[0])
            append_line(into, "%s: %s", member->id, problem);
        const cJSON *condition;
        cJSON_ArrayForEach(condition, json_get(member->status, "conditions"))
        {
            append_line(into, "%s: %s (%s)", member->id, json_get_text(condition, "message"),
                        json_get_text(condition, "name"));
        }
    }
}

/* ---- requests ---- */

static int compare_kinds(const void *a, const void *b)
{
    double left = ((const struct sample_kind *)a)->count,
           right = ((const struct sample_kind *)b)->count;
    return (left < right) - (left > right);
}

static void append_requests(const struct nodes *nodes, unsigned lines_max, struct buffer *into)
{
    static const char *const titles[] = {"REQUEST", "PER SECOND", "FAILED", "MEAN", "P99"};
    struct sample sum = {0};
    struct table table = {.columns = 5, .texts = 1};
    double seconds = 0;
    unsigned lines = 0;
    for (unsigned i = 0; i < nodes->count; i++) {
        const struct member *member = nodes->members[i];
        double each = seconds_of(member);
        if (each > 0)
            sample_add_difference(&sum, &member->before, &member->now);
        seconds = each > seconds ? each : seconds;
    }
    qsort(sum.kinds, sum.kinds_count, sizeof(*sum.kinds), compare_kinds);
    table_add_titles(&table, titles);
    for (unsigned i = 0; i < sum.kinds_count && lines < lines_max; i++) {
        const struct sample_kind *kind = &sum.kinds[i];
        if (!is_shown(kind))
            continue;
        lines++;
        table_add(&table, "%s", kind->name);
        add_rate(&table, kind->count / seconds);
        add_rate(&table, kind->failed / seconds);
        add_time(&table, kind->seconds / kind->count);
        add_time(&table, sample_quantile(kind, 0.99));
    }
    table_finish(&table, into);
}

/* ---- clients and keys ---- */

/* A row of busy_clients or busy_prefixes, added up for all nodes. */
struct busy {
    const cJSON *item; /* that of the node with the most work */
    double reads, writes, bytes, work;
};

static int compare_busy(const void *a, const void *b)
{
    double left = ((const struct busy *)a)->work, right = ((const struct busy *)b)->work;
    return (left < right) - (left > right);
}

static double work_of(const cJSON *item)
{
    return json_get_number(item, "work_per_second", 0);
}

static bool have_same(const cJSON *a, const cJSON *b, const char *const *fields)
{
    while (*fields && !strcmp(json_get_text(a, *fields), json_get_text(b, *fields)))
        fields++;
    return !*fields;
}

/* Returns the number of rows that differ in one of `fields`. The one with the most work is first. */
static unsigned collect_busy(const struct nodes *nodes, const char *array,
                             const char *const *fields, struct busy rows[BUSY_MAX])
{
    unsigned count = 0;
    for (unsigned i = 0; i < nodes->count; i++) {
        const cJSON *item;
        cJSON_ArrayForEach(item, cJSON_GetObjectItem(nodes->members[i]->status, array))
        {
            struct busy *row = rows;
            while (row < rows + count && !have_same(row->item, item, fields))
                row++;
            if (row == rows + BUSY_MAX)
                continue;
            if (row == rows + count)
                rows[count++] = (struct busy){item};
            row->item = work_of(item) > work_of(row->item) ? item : row->item;
            row->reads += json_get_number(item, "reads_per_second", 0);
            row->writes += json_get_number(item, "writes_per_second", 0);
            row->bytes += json_get_number(item, "bytes_per_second", 0);
            row->work += work_of(item);
        }
    }
    qsort(rows, count, sizeof(*rows), compare_busy);
    return count;
}

/* `encoded` is the field that replaces `name` if the text is not UTF-8. */
static void add_text(struct table *table, const cJSON *item, const char *name, const char *encoded)
{
    const char *text = json_get_text(item, name);
    uint8_t bytes[ENCODED_BYTES_MAX];
    size_t length = strnlen(json_get_text(item, encoded), sizeof(bytes));
    memcpy(bytes, json_get_text(item, encoded), length);
    if (length && base64_decode(bytes, length, &length))
        table_add_bytes(table, bytes, length);
    else
        table_add(table, "%s",
                  text[0]                           ? text
                  : cJSON_HasObjectItem(item, name) ? "(all keys)"
                                                    : "-");
}

static void add_load(struct table *table, const struct busy *row)
{
    add_text(table, row->item, "prefix", "prefix_base64");
    add_rate(table, row->reads);
    add_rate(table, row->writes);
    add_bytes(table, row->bytes);
    add_rate(table, row->work);
}

/* Those with the most operations and the most bytes are shown, even if others cause more work. */
static void append_clients(const struct nodes *nodes, unsigned lines_max, unsigned width,
                           struct buffer *into)
{
    static const char *const titles[] = {"CLIENT",   "ADDRESS", "MAIN PREFIX", "READS/S",
                                         "WRITES/S", "BYTES/S", "WORK/S"};
    static const char *const fields[] = {"client", "client_base64", "address", NULL};
    struct busy rows[BUSY_MAX];
    struct table table = {.columns = 7, .texts = 3, .width_max = width};
    unsigned count = collect_busy(nodes, "busy_clients", fields, rows), most = 0, largest = 0;
    for (unsigned i = 0; i < count; i++) {
        most = rows[i].reads + rows[i].writes > rows[most].reads + rows[most].writes ? i : most;
        largest = rows[i].bytes > rows[largest].bytes ? i : largest;
    }
    table_add_titles(&table, titles);
    for (unsigned i = 0; i < count; i++) {
        unsigned reserved = (unsigned)(most > i) + (largest > i && largest != most);
        if (i != most && i != largest && i + reserved >= lines_max)
            continue;
        add_text(&table, rows[i].item, "client", "client_base64");
        table_add(&table, "%s", json_get_text(rows[i].item, "address"));
        add_load(&table, &rows[i]);
    }
    table_finish(&table, into);
}

static void append_keys(const struct nodes *nodes, unsigned lines_max, unsigned width,
                        struct buffer *into)
{
    static const char *const titles[] = {"KEYS", "READS/S", "WRITES/S", "BYTES/S", "WORK/S"};
    static const char *const fields[] = {"prefix", "prefix_base64", NULL};
    struct busy rows[BUSY_MAX];
    struct table table = {.columns = 5, .texts = 1, .width_max = width};
    unsigned count = collect_busy(nodes, "busy_prefixes", fields, rows);
    table_add_titles(&table, titles);
    for (unsigned i = 0; i < count && i < lines_max; i++)
        add_load(&table, &rows[i]);
    table_finish(&table, into);
}

/* ---- the page ---- */

/* Another node may know the leader although this node cannot reach it. */
static const char *leader_of(const struct nodes *nodes, const cJSON **ret_status)
{
    const struct member *leader = nodes_leader(nodes);
    *ret_status = leader ? leader->status : NULL;
    for (unsigned i = 0; i < nodes->count && !*ret_status; i++)
        if (json_get_text(nodes->members[i]->status, "leader_id")[0])
            *ret_status = nodes->members[i]->status;
    return leader ? leader->id : json_get_text(*ret_status, "leader_id");
}

static void append_head(const struct nodes *nodes, struct buffer *into)
{
    const cJSON *status;
    const char *leader = leader_of(nodes, &status);
    if (leader[0])
        append_line(into, "leader %s, term %.0f, keys %.0f, members %u", leader,
                    json_get_number(status, "term", 0), json_get_number(status, "keys", 0),
                    nodes->count);
    else
        append_line(into, "no leader is known, members %u", nodes->count);
    buffer_append(into, "\n", 1);
}

/* Whether nodes have answered, but none with its busiest prefixes. */
static bool is_load_hidden(const struct nodes *nodes)
{
    bool has_answer = false;
    for (unsigned i = 0; i < nodes->count; i++) {
        if (cJSON_HasObjectItem(nodes->members[i]->status, "busy_prefixes"))
            return false;
        has_answer = has_answer || nodes->members[i]->status;
    }
    return has_answer;
}

void page_append(const struct nodes *nodes, struct display_size size, struct buffer *into)
{
    unsigned taken = OTHER_LINES + nodes->count;
    unsigned lines = size.rows > taken ? (size.rows - taken) / 3 : 0;
    lines = lines < LINES_MIN ? LINES_MIN : lines > LINES_MAX ? LINES_MAX : lines;
    append_head(nodes, into);
    append_members(nodes, into);
    append_problems(nodes, into);
    buffer_append(into, "\n", 1);
    if (is_load_hidden(nodes))
        append_line(into, "To see clients and keys, use a token that may read all keys.");
    else
        append_clients(nodes, lines, size.columns, into);
    buffer_append(into, "\n", 1);
    append_requests(nodes, lines, into);
    buffer_append(into, "\n", 1);
    append_keys(nodes, lines, size.columns, into);
}
