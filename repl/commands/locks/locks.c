/* The command locks: who owns each lock, and who waits for it. Also lease list, whose pages have the
 * same form. */
#include "repl/commands/functions.h"

#include "common/base64.h"
#include "repl/client/request.h"
#include "repl/client/table.h"

#include <stdio.h>
#include <string.h>

struct locks {
    const struct invocation *invocation;
    bool has_leases; /* instead of locks */
    char lease[24];  /* the id of the last one, as text because a double cannot hold every id */
    struct table table;
    struct buffer json;
    struct buffer after; /* "&after=NAME" and a NUL: the next page begins after this lock */
    uint64_t left;       /* locks that --limit allows; 0 is the end */
};

/* ---- the table ---- */

/* Decodes the member `name`, or `name_base64`, and returns its length. The text is in the object. */
static size_t bytes_of(const cJSON *object, const char *name, const char **ret_bytes)
{
    char encoded_name[32];
    size_t length;
    snprintf(encoded_name, sizeof(encoded_name), "%s_base64", name);
    char *encoded = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(object, encoded_name));
    if (encoded && base64_decode((uint8_t *)encoded, strlen(encoded), &length)) {
        *ret_bytes = encoded;
        return length;
    }
    *ret_bytes = json_get_text(object, name);
    return strlen(*ret_bytes);
}

static void add_number(struct table *table, const cJSON *object, const char *name)
{
    const cJSON *number = cJSON_GetObjectItemCaseSensitive(object, name);
    if (cJSON_IsNumber(number))
        table_add(table, "%.0f", number->valuedouble);
    else
        table_add(table, "-");
}

static void add_client(struct locks *locks, const char *name, const cJSON *client, bool is_owner)
{
    const char *text = json_get_text(client, "client");
    table_add(&locks->table, "%s", name);
    table_add(&locks->table, "%s", is_owner ? "owner" : "waits");
    table_add(&locks->table, "%s", text[0] ? text : "-");
    add_number(&locks->table, client, "remaining_s");
    add_number(&locks->table, client, "fence");
    add_number(&locks->table, client, "lease");
}

static void add_lock(struct locks *locks, const cJSON *lock)
{
    const cJSON *waiting;
    const char *bytes;
    struct buffer name = {0};
    size_t length = bytes_of(lock, "name", &bytes);
    display_append_escaped(bytes, length, false, &name);
    buffer_append(&name, "", 1);
    add_client(locks, (const char *)name.bytes, cJSON_GetObjectItemCaseSensitive(lock, "owner"),
               true);
    cJSON_ArrayForEach(waiting, cJSON_GetObjectItemCaseSensitive(lock, "queue"))
    {
        add_client(locks, (const char *)name.bytes, waiting, false);
    }
    buffer_free(&name);
}

static void add_lease(struct locks *locks, const cJSON *lease)
{
    table_add(&locks->table, "%s", locks->lease);
    table_add(&locks->table, "%.11gs", json_get_number(lease, "ttl_s", 0));
    add_number(&locks->table, lease, "remaining_s");
    add_number(&locks->table, lease, "keys_count");
}

/* ---- pages ---- */

/* The last line of a page. */
static void end_page(struct locks *locks, const cJSON *end)
{
    const char *next = locks->lease;
    locks->after.length = 0;
    if (!cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(end, "more"))) {
        locks->left = 0;
        return;
    }
    size_t length = locks->has_leases ? strlen(next) : bytes_of(end, "next", &next);
    buffer_printf(&locks->after, "&after=");
    url_append_encoded(&locks->after, next, length);
    buffer_append(&locks->after, "", 1);
}

/* False if the line is malformed. */
static bool read_line(struct locks *locks, const char *line, size_t length)
{
    cJSON *object = cJSON_ParseWithLength(line, length);
    char head[32];
    snprintf(head, sizeof(head), "%.*s", (int)length, line);
    bool is_row = locks->has_leases ? object && sscanf(head, "{\"id\":%20[0-9]", locks->lease) == 1
                                    : cJSON_HasObjectItem(object, "owner");
    bool is_end = cJSON_HasObjectItem(object, "more");
    if (is_row) {
        locks->left -= locks->left > 0;
        if (locks->invocation->options->json)
            buffer_printf(&locks->json, "%.*s\n", (int)length, line);
        else if (locks->has_leases)
            add_lease(locks, object);
        else
            add_lock(locks, object);
    } else if (is_end) {
        end_page(locks, object);
    }
    cJSON_Delete(object);
    return is_row || is_end;
}

static int read_page(struct locks *locks)
{
    const struct invocation *invocation = locks->invocation;
    struct buffer query = {0};
    buffer_printf(&query, "%climit=%llu%s", locks->has_leases ? '?' : '&',
                  (unsigned long long)locks->left,
                  locks->after.length ? (const char *)locks->after.bytes : "");
    buffer_append(&query, "", 1);
    struct client_request request = {.method = "GET",
                                     .path = locks->has_leases ? "/leases" : "/locks?prefix=",
                                     .query = (const char *)query.bytes};
    if (!locks->has_leases && invocation->words_count > 1)
        request.operand = invocation->words[1];
    int exit_code = request_run(invocation, &request);
    buffer_free(&query);
    const struct buffer *body = &invocation->session->client.answer.body;
    for (size_t at = 0; !exit_code && at < body->length;) {
        const char *line = (const char *)body->bytes + at;
        const char *end = memchr(line, '\n', body->length - at);
        if (!end || !read_line(locks, line, (size_t)(end - line)))
            return request_fail_malformed(invocation);
        at += (size_t)(end - line) + 1;
    }
    return exit_code;
}

static int print_list(struct locks locks, const char *const *titles)
{
    const struct invocation *invocation = locks.invocation;
    locks.left = invocation->options->limit ? invocation->options->limit : UINT64_MAX;
    int exit_code = EXIT_CODE_OK;
    for (unsigned i = 0; i < locks.table.columns; i++)
        table_add(&locks.table, "%s", titles[i]);
    while (!exit_code && locks.left)
        exit_code = read_page(&locks);
    struct buffer text = {0};
    table_finish(&locks.table, &text);
    buffer_free(&locks.after);
    if (invocation->options->json) {
        buffer_free(&text);
        text = locks.json;
    }
    if (!exit_code)
        return print_result(invocation, &text);
    buffer_free(&text);
    return exit_code;
}

int command_locks(const struct invocation *invocation)
{
    static const char *const titles[] = {"LOCK",         "STATE", "CLIENT",
                                         "SECONDS LEFT", "FENCE", "LEASE"};
    return print_list((struct locks){invocation, .table = {.columns = 6, .texts = 3}}, titles);
}

int command_lease_list(const struct invocation *invocation)
{
    static const char *const titles[] = {"LEASE", "TTL", "SECONDS LEFT", "KEYS"};
    return print_list(
        (struct locks){invocation, .has_leases = true, .table = {.columns = 4, .texts = 1}},
        titles);
}
