/* The command du: the rows of GET /usage as a table. */
#include "repl/commands/functions.h"

#include "common/progress.h"
#include "common/text.h"
#include "repl/client/record.h"
#include "repl/client/request.h"
#include "repl/client/table.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

struct usage {
    const struct invocation *invocation;
    struct buffer lines; /* the rows and the last line, as the server has sent them */
    cJSON *last;         /* NULL: it has not arrived */
    struct error error;  /* from the line with which the server has given up */
};

/* ---- the request ---- */

static bool on_line(void *context, char *line, size_t length)
{
    struct usage *usage = context;
    cJSON_Delete(usage->last);
    usage->last = NULL;
    if (!line) { /* a new response */
        usage->lines.length = 0;
        usage->error.text[0] = '\0';
        return true;
    }
    cJSON *object = cJSON_ParseWithLength(line, length);
    if (cJSON_HasObjectItem(object, "detail")) {
        (void)error_set(&usage->error, 0, "%s", json_get_text(object, "detail"));
    } else if (!cJSON_HasObjectItem(object, "progress")) {
        buffer_append(&usage->lines, line, length + 1);
    } else {
        progress_show("%.0f keys read", json_get_number(object, "progress", 0));
    }
    if (cJSON_HasObjectItem(object, "total"))
        usage->last = object;
    else
        cJSON_Delete(object);
    return !usage->error.text[0] && usage->lines.length <= REPL_LARGE_ANSWER_BYTES_MAX;
}

static void append_query(const struct options *options, struct buffer *into)
{
    if (!options->delimiter)
        buffer_printf(into, "&colons=true&keep_folders=true");
    url_append_parameter(into, "depth", options->depth);
    url_append_parameter(into, "delimiter", options->delimiter);
    url_append_moment(into, "since", options->since);
    if (options->limit)
        buffer_printf(into, "&limit=%" PRIu64, options->limit);
    if (options->stale)
        buffer_printf(into, "&stale=true");
    buffer_append(into, "", 1);
}

static int request_usage(struct usage *usage, struct word prefix)
{
    const struct invocation *invocation = usage->invocation;
    struct error error = {""};
    struct buffer query = {0};
    struct lines lines = {.on_line = on_line, .context = usage};
    append_query(invocation->options, &query);
    struct client_request request = {.method = "GET",
                                     .path = "/usage?prefix=",
                                     .operand = prefix,
                                     .query = (const char *)query.bytes,
                                     .at = invocation->options->at,
                                     .on_data = lines_on_data,
                                     .on_data_context = &lines};
    enum client_result result = request_send(invocation, &request, &error);
    int exit_code = usage->error.text[0]
                        ? FAIL(invocation, EXIT_UNAVAILABLE, "%s", usage->error.text)
                        : request_check(invocation, &request, result, &error);
    buffer_free(&query);
    buffer_free(&lines.text);
    return exit_code || usage->last ? exit_code : request_fail_malformed(invocation);
}

/* ---- the table ---- */

static void add_figures(struct table *table, const cJSON *last, const cJSON *row,
                        struct json_text author)
{
    double total = json_get_number(cJSON_GetObjectItem(last, "total"), "bytes", 0);
    double new_keys = json_get_number(row, "keys_grown", 0);
    bool is_growth = cJSON_HasObjectItem(last, "since");
    if (is_growth && author.length)
        table_add_bytes(table, author.bytes, author.length);
    else if (is_growth)
        table_add(table, "-");
    table_add(table, "%.0f", json_get_number(row, "keys", 0));
    table_add(table, "%s", size_text(json_get_number(row, "bytes", 0), false).text);
    if (is_growth) {
        table_add(table, "%s%.0f", new_keys > 0 ? "+" : "", new_keys);
        table_add(table, "%s", size_text(json_get_number(row, "bytes_grown", 0), true).text);
    } else {
        table_add(table, "%.0f%%", total > 0 ? 100 * json_get_number(row, "bytes", 0) / total : 0);
    }
}

/* cJSON reads the numbers, and record_parse the names, which may contain any bytes. `label` is for an
 * object without a name. */
static void add_row(struct table *table, const cJSON *last, const char *label, char *line,
                    size_t length)
{
    cJSON *row = cJSON_ParseWithLength(line, length);
    struct record record;
    if (record_parse(line, length, &record) && (label || record.has_key)) {
        if (label)
            table_add(table, "%s", label);
        else
            table_add_bytes(table, record.key.bytes, record.key.length);
        add_figures(table, last, row, record.author);
    }
    cJSON_Delete(row);
}

static void add_sum(struct table *table, const cJSON *last, const char *name, const char *label)
{
    char *line = cJSON_PrintUnformatted(cJSON_GetObjectItem(last, name));
    if (line)
        add_row(table, last, label, line, strlen(line));
    cJSON_free(line);
}

static void append_table(struct usage *usage, struct buffer *into)
{
    static const char *const sizes[] = {"PREFIX", "KEYS", "SIZE", "SHARE", NULL};
    static const char *const growth[] = {"PREFIX",   "AUTHOR", "KEYS", "SIZE",
                                         "NEW KEYS", "GROWTH", NULL};
    bool is_growth = cJSON_HasObjectItem(usage->last, "since");
    struct table table = {.columns = is_growth ? 6 : 4, .texts = is_growth ? 2 : 1};
    if (usage->invocation->session->display.out_is_terminal)
        table.width_max = display_size().columns;
    char *line = (char *)usage->lines.bytes, *end = line + usage->lines.length, *newline;
    for (const char *const *title = is_growth ? growth : sizes; *title; title++)
        table_add(&table, "%s", *title);
    for (; (newline = memchr(line, '\n', (size_t)(end - line))); line = newline + 1)
        add_row(&table, usage->last, NULL, line, (size_t)(newline - line));
    const cJSON *other = cJSON_GetObjectItem(usage->last, "other");
    if (json_get_number(other, is_growth ? "bytes_grown" : "bytes", 0) != 0)
        add_sum(&table, usage->last, "other", "(other)");
    add_sum(&table, usage->last, "total", "(total)");
    table_finish(&table, into);
}

static void append_file(const cJSON *file, struct buffer *into)
{
    if (cJSON_IsObject(file))
        buffer_printf(into, "conure.db has %s: %s keys, %s history, %s free\n",
                      size_text(json_get_number(file, "bytes", 0), false).text,
                      size_text(json_get_number(file, "keys_bytes", 0), false).text,
                      size_text(json_get_number(file, "history_bytes", 0), false).text,
                      size_text(json_get_number(file, "free_bytes", 0), false).text);
}

int command_du(const struct invocation *invocation)
{
    struct usage usage = {.invocation = invocation};
    struct buffer text = {0};
    int exit_code = request_usage(&usage, invocation->words_count > 1 ? invocation->words[1]
                                                                      : (struct word){.length = 0});
    if (!exit_code && invocation->options->json) {
        buffer_append(&text, usage.lines.bytes, usage.lines.length);
    } else if (!exit_code) {
        append_table(&usage, &text);
        append_file(cJSON_GetObjectItem(usage.last, "file"), &text);
    }
    cJSON_Delete(usage.last);
    buffer_free(&usage.lines);
    return exit_code ? exit_code : print_result(invocation, &text);
}
