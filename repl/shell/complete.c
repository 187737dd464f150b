#include "repl/shell/complete.h"

#include "common/text.h"
#include "repl/client/record.h"
#include "repl/client/request.h"
#include "repl/client/settings.h"
#include "repl/client/table.h"
#include "repl/commands/command.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#define KEYS_SHOWN "100"

struct candidates {
    struct word typed;    /* the beginning that they must have */
    struct buffer common; /* their common beginning */
    bool has_one, has_several;
    struct buffer *lines; /* gets what each one adds to `typed`; NULL: not needed */
    bool is_listing;      /* collects the following, with a folder in place of its keys */
    struct buffer names;  /* as they must be typed, each with a NUL */
    size_t name_width;    /* of the widest */
    bool has_more;        /* than `names` */
};

/* The length of the common prefix, in complete characters, because two keys may differ within
 * one. */
static size_t common_prefix(const char *a, size_t a_bytes, const char *b, size_t b_bytes)
{
    size_t common = 0;
    while (common < a_bytes) {
        size_t taken = utf8_length((const uint8_t *)a + common, a_bytes - common);
        taken = taken ? taken : 1;
        if (common + taken > b_bytes || memcmp(a + common, b + common, taken) != 0)
            break;
        common += taken;
    }
    return common;
}

static void add_name(struct candidates *candidates, const char *bytes, size_t length)
{
    struct buffer *names = &candidates->names;
    size_t begin = names->length;
    word_escape(bytes, length, names);
    size_t width = display_width((const char *)names->bytes + begin, names->length - begin);
    candidates->name_width = MAX(candidates->name_width, width);
    buffer_append(names, "", 1);
}

static void offer(struct candidates *candidates, const char *bytes, size_t length)
{
    struct buffer *common = &candidates->common;
    size_t typed = candidates->typed.length;
    if (!length || length < typed || memcmp(bytes, candidates->typed.bytes, typed) != 0)
        return;
    if (!candidates->has_one)
        buffer_append(common, bytes, length);
    size_t same = common_prefix((const char *)common->bytes, common->length, bytes, length);
    candidates->has_one = true;
    candidates->has_several = candidates->has_several || same < length || same < common->length;
    common->length = same;
    if (candidates->lines && !memchr(bytes, '\n', length) && !memchr(bytes, '\0', length))
        buffer_printf(candidates->lines, "%.*s\n", (int)(length - typed), bytes + typed);
    if (candidates->is_listing)
        add_name(candidates, bytes, length);
}

/* ---- names ---- */

static void offer_list(struct candidates *candidates, const char *list)
{
    while (list && *list) {
        size_t length = strcspn(list, " ");
        offer(candidates, list, length);
        list += length + (list[length] == ' ');
    }
}

static void offer_commands(struct candidates *candidates)
{
    for (unsigned i = 0; command_row(i); i++)
        offer_list(candidates, command_row(i)->name);
}

/* Before the command, which is then NULL, all options are possible. */
static void offer_options(struct candidates *candidates, const struct command *command)
{
    for (unsigned i = 0; options_row(i); i++)
        if (!command || command_accepts(command, options_row(i))) {
            offer_list(candidates, options_row(i)->name);
            offer_list(candidates, options_row(i)->also);
        }
}

/* ---- keys ---- */

static bool offer_page(struct candidates *candidates, const struct invocation *invocation,
                       const char *query)
{
    struct error error = {""};
    const struct exchange_answer *answer = &invocation->session->client.answer;
    struct client_request request = {.method = "GET",
                                     .path = "/kv?keys_only=true&stale=true&prefix=",
                                     .operand = candidates->typed,
                                     .query = query};
    if (request_send(invocation, &request, &error) != CLIENT_ANSWERED || answer->status != 200)
        return false;
    for (size_t at = 0; at < answer->body.length;) {
        char *line = (char *)answer->body.bytes + at;
        const char *newline = memchr(line, '\n', answer->body.length - at);
        struct record record;
        if (!newline || !record_parse(line, (size_t)(newline - line), &record))
            break;
        candidates->has_more = record.more;
        if (record.has_key)
            offer(candidates, (const char *)record.key.bytes, record.key.length);
        at += (size_t)(newline - line) + 1;
    }
    return true;
}

/* What the first and the last of the matching keys have in common, all of them have in common. */
static void offer_keys(struct candidates *candidates, struct session *session,
                       struct options *options)
{
    struct invocation invocation = {.session = session, .options = options};
    options->timeout_ms = REPL_COMPLETE_MS_MAX;
    if (candidates->is_listing)
        (void)offer_page(candidates, &invocation, "&delimiter=/&limit=" KEYS_SHOWN);
    else if (!offer_page(candidates, &invocation,
                         candidates->lines ? "&limit=" KEYS_SHOWN : "&limit=1") ||
             !offer_page(candidates, &invocation, "&limit=1&reverse=true"))
        candidates->has_one = false;
}

/* ---- lines ---- */

/* Splits the line so that the last word is the one at the cursor, even if it is empty: appends a
 * byte to the line and removes it from the word. */
static bool split(const char *line, size_t length, struct word_list *words)
{
    struct error error = {""};
    struct buffer longer = {0};
    buffer_append(&longer, line, length);
    buffer_append(&longer, "x", 1);
    bool is_valid = !word_split(words, (const char *)longer.bytes, longer.length, &error);
    buffer_free(&longer);
    if (is_valid)
        words->words[words->count - 1].length--;
    return is_valid;
}

/* Finds the name of an operand, from 0, in the usage of a command. */
static void name_operand(const struct command *command, unsigned index, char into[static 16])
{
    const char *name = command->usage;
    for (; index && *name; index--) {
        name += strcspn(name, " ");
        name += *name == ' ';
    }
    name += *name == '[';
    (void)snprintf(into, 16, "%.*s", (int)strcspn(name, " ]"), name);
}

/* `words` are those before the cursor's; their options are removed. There are no candidates for the
 * value of an option, because options_parse then fails. */
static void collect(struct candidates *candidates, struct session *session, struct word *words,
                    unsigned count)
{
    struct options options = session->options;
    char operand[16];
    if (options_parse(&options, words, &count, NULL))
        return;
    const struct command *command = count ? command_find(&words[0]) : NULL;
    const struct word *typed = &candidates->typed;
    if (typed->length && typed->bytes[0] == '-' && !typed->quoted && !options.dashes_at) {
        offer_options(candidates, command);
        return;
    }
    if (!count)
        offer_commands(candidates);
    if (!command)
        return;
    name_operand(command, count - 1, operand);
    bool is_topic = !strcmp(command->name, "help") && operand[0];
    offer_list(candidates, is_topic ? command->actions : NULL);
    if (is_topic)
        offer_commands(candidates);
    else if (!strcmp(operand, "ACTION"))
        offer_list(candidates, command->actions);
    else if (command->takes_key && word_is_listed(operand, "KEY PREFIX FROM TO"))
        offer_keys(candidates, session, &options);
}

/* Appends as many names as fit the terminal, together with the prompt above and below them. */
static void append_columns(const struct candidates *candidates, struct buffer *into)
{
    struct display_size size = display_size();
    unsigned columns = size.columns / ((unsigned)candidates->name_width + 2);
    columns = MAX(1, MIN(columns, TABLE_COLUMNS_MAX));
    struct table table = {.columns = columns, .texts = columns, .width_max = size.columns};
    const char *names = (const char *)candidates->names.bytes;
    size_t at = 0, end = candidates->names.length;
    for (; at < end && table.cells < columns * (MAX(size.rows, 5) - 3);
         at += strlen(names + at) + 1)
        table_add_bytes(&table, names + at, strlen(names + at));
    table_finish(&table, into);
    buffer_printf(into, "%s%s", table.cells % columns ? "\n" : "",
                  at < end || candidates->has_more ? "(and more)\n" : "");
}

static void collect_line(struct candidates *candidates, struct session *session, const char *line,
                         size_t length, struct word_list *list)
{
    if (!split(line, length, list))
        return;
    candidates->typed = list->words[list->count - 1];
    collect(candidates, session, list->words, list->count - 1);
}

bool complete(struct session *session, const char *line, size_t length, struct buffer *rest,
              struct buffer *listing)
{
    struct word_list list = {.count = 0};
    struct candidates candidates = {.lines = NULL};
    collect_line(&candidates, session, line, length, &list);
    size_t typed = candidates.typed.length;
    if (candidates.has_one && candidates.common.length > typed)
        word_escape((const char *)candidates.common.bytes + typed, candidates.common.length - typed,
                    rest);
    if (candidates.has_one && !candidates.has_several)
        buffer_append(rest, " ", 1);
    if (candidates.has_one && !rest->length) {
        candidates.is_listing = true;
        candidates.has_more = false;
        collect_line(&candidates, session, line, length, &list);
        append_columns(&candidates, listing);
    }
    buffer_free(&candidates.names);
    buffer_free(&candidates.common);
    word_list_free(&list);
    return rest->length > 0;
}

void complete_for_shell(const struct options *defaults, const char *line, struct buffer *lines)
{
    static struct session session;
    struct word_list list = {.count = 0};
    struct candidates candidates = {.lines = lines};
    struct options options = *defaults;
    if (split(line, strlen(line), &list) && list.count > 1) {
        unsigned count = list.count - 2;
        struct word words[REPL_WORDS_MAX];
        candidates.typed = list.words[list.count - 1];
        memcpy(words, list.words + 1, count * sizeof(*words));
        /* The session needs the TLS options of the line. */
        if (!options_parse(&options, words, &count, NULL) && !settings_apply(&options, NULL) &&
            !session_open(&session, &options)) {
            collect(&candidates, &session, list.words + 1, list.count - 2);
            session_close(&session);
        }
    }
    if (!candidates.has_one)
        lines->length = 0;
    buffer_free(&candidates.common);
    word_list_free(&list);
}
