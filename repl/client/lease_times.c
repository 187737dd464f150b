#include "repl/client/lease_times.h"

#include "repl/client/request.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

/* Reads a lease. Its id has too many digits for cJSON. */
static bool parse(const char *line, struct lease_time *ret_time)
{
    static const char begin[] = "{\"id\":";
    cJSON *lease = cJSON_Parse(line);
    double left_s = json_get_number(lease, "remaining_s", -1);
    cJSON_Delete(lease);
    if (strncmp(line, begin, strlen(begin)) != 0 || !(left_s >= 0 && left_s <= UINT32_MAX))
        return false;
    *ret_time = (struct lease_time){.id = strtoull(line + strlen(begin), nullptr, 10),
                                    .ttl_ms = MAX((uint64_t)(left_s * 1000), LIMIT_TTL_MS_MIN)};
    return true;
}

/* *ret_text is nullptr if the status is 403 or 404. */
static int get(const struct invocation *invocation, const char *path, uint64_t id, char **ret_text)
{
    struct exchange_answer *answer = &invocation->session->client.answer;
    struct error error = {""};
    char query[24] = "";
    if (id)
        (void)snprintf(query, sizeof(query), "%" PRIu64, id);
    struct client_request request = {.method = "GET", .path = path, .query = query};
    enum client_result result = request_send(invocation, &request, &error);
    *ret_text = nullptr;
    if (result == CLIENT_ANSWERED && (answer->status == 403 || answer->status == 404))
        return EXIT_CODE_OK;
    *buffer_reserve(&answer->body, 1) = '\0';
    *ret_text = (char *)answer->body.bytes;
    return request_check(invocation, &request, result, &error);
}

static size_t listed_count(const struct lease_times *times)
{
    return times->listed.length / sizeof(struct lease_time);
}

static uint64_t last_listed(const struct lease_times *times)
{
    return listed_count(times)
               ? ((const struct lease_time *)(void *)times->listed.bytes)[listed_count(times) - 1]
                     .id
               : 0;
}

static int read_page(struct lease_times *times)
{
    struct lease_time time;
    uint64_t after = last_listed(times);
    char *text;
    int exit_code = get(times->invocation, after ? "/leases?after=" : "/leases", after, &text);
    while (!exit_code && text && parse(strsep(&text, "\n"), &time))
        buffer_append(&times->listed, &time, sizeof(time));
    times->is_list_over = last_listed(times) == after;
    return exit_code;
}

static int compare_with_id(const void *id, const void *element)
{
    const struct lease_time *time = element;
    return (*(const uint64_t *)id > time->id) - (*(const uint64_t *)id < time->id);
}

static bool find_listed(const struct lease_times *times, uint64_t id, struct lease_time *ret_time)
{
    const struct lease_time *found = listed_count(times)
                                         ? bsearch(&id, times->listed.bytes, listed_count(times),
                                                   sizeof(*found), compare_with_id)
                                         : nullptr;
    if (found)
        *ret_time = *found;
    return found;
}

static int read_one(struct lease_times *times, uint64_t id, struct lease_time *ret_time)
{
    struct lease_time *recent = &times->recent[id % (sizeof(times->recent) / sizeof(*recent))];
    if (recent->id != id) {
        char *text;
        int exit_code = get(times->invocation, "/leases/", id, &text);
        if (exit_code)
            return exit_code;
        bool has_ended = times->invocation->session->client.answer.status == 404;
        *recent =
            (struct lease_time){id, has_ended ? LEASE_ENDED : LEASE_FORBIDDEN, LIMIT_TTL_MS_MIN};
        if (text && !parse(text, recent))
            return request_fail_malformed(times->invocation);
    }
    *ret_time = *recent;
    return EXIT_CODE_OK;
}

/* A token that may only read can see leases only in the list. */
int lease_times_find(struct lease_times *times, uint64_t id, bool is_to_be_used,
                     struct lease_time *ret_time)
{
    int exit_code = EXIT_CODE_OK;
    bool has_pages;
    if (is_to_be_used)
        return read_one(times, id, ret_time);
    do {
        has_pages = !times->is_list_over && last_listed(times) < id;
        if (has_pages)
            exit_code = read_page(times);
        if (exit_code || find_listed(times, id, ret_time))
            return exit_code;
        exit_code = read_one(times, id, ret_time);
    } while (!exit_code && has_pages && ret_time->state == LEASE_FORBIDDEN);
    return exit_code;
}

void lease_times_free(struct lease_times *times)
{
    buffer_free(&times->listed);
}
