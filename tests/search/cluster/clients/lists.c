/* The reads of the HTTP API that return lines: lists in pages, the versions of a key, and sizes by folder. Each must
 * show exactly what the ledger had at its revision. */
#include "tests/search/cluster/clients/ranges.h"
#include "tests/search/cluster/plan.h"

#include <stdio.h>
#include <sys/param.h>

#define PAGES_MAX 3u
#define TIME_ERROR_US SECOND /* of the date of a change */

static const struct key_span folders[] = {
    {"m/", "m0"}, {"m/", "m0"}, {"r/", "r0"}, {"l", "m"}, {"old/", "old0"},
};

/* Returns the last line, or NULL without a result. `at` is the revision that the request names, or 0. */
static const cJSON *ask_for_lines(struct client *client, const char *target, uint64_t at)
{
    char field[32];
    bool is_stale = !at && one_in(3);
    snprintf(field, sizeof(field), at ? "at=%lu" : "stale=%lu", at ? at : is_stale);
    client_may_leave_early(client);
    int result = ask(client, "200 410", "GET %s&%s", target, field);
    REQUIRE(result != 410 || (at && may_be_gone(at, false)), "%s is gone", target);
    if (result != 200)
        return NULL;
    const cJSON *last = client_parse_lines(client);
    uint64_t revision = number_of(last, "revision");
    REQUIRE(json_get(last, "count") || json_get(last, "total"), "%s has no summary", target);
    REQUIRE(!at || revision == at, "%s shows revision %lu instead of %lu", target, revision, at);
    if (!at)
        check_revision(client, revision, is_stale);
    return last;
}

/* ---- lists ---- */

enum view { VALUES, KEYS_ONLY, LEASES, FOLDERS, SEARCH, COUNT_ONLY, VIEWS };

struct list {
    struct key_span folder;
    enum view view;
    bool is_reverse;
    uint64_t limit; /* 0: none */
    char search[24];
    size_t seen; /* lines of earlier pages */
};

/* The length of the key's subfolder, or 0. */
static size_t subfolder_of(const struct list *list, const char *key)
{
    const char *slash = strchr(key + strlen(list->folder.start), '/');
    return slash && list->view == FOLDERS ? (size_t)(slash + 1 - key) : 0;
}

/* One record for each line, in the order of the keys. */
static struct records select_lines(const struct list *list, uint64_t revision)
{
    struct records all = ledger_list(list->folder, ledger_after(revision)), lines = {all.at};
    for (size_t i = 0; i < all.count; i++) {
        const struct version *each = all.at[i];
        size_t length = subfolder_of(list, each->key);
        if ((strcasestr(each->key, list->search) || strcasestr(each->value, list->search)) &&
            !(length && lines.count && !strncmp(lines.at[lines.count - 1]->key, each->key, length)))
            lines.at[lines.count++] = each;
    }
    return lines;
}

static bool shows(const cJSON *line, const struct version *version, bool has_value)
{
    return !strcmp(json_get_text(line, "key"), version->key) &&
           !strcmp(json_get_text(line, "value"), has_value ? version->value : "") &&
           number_of(line, "revision") == version->revision;
}

static void check_line(const struct list *list, const cJSON *line, const struct version *version)
{
    size_t length = subfolder_of(list, version->key);
    const char *folder = json_get_text(line, "folder");
    REQUIRE(length ? strlen(folder) == length && !strncmp(folder, version->key, length)
                   : shows(line, version, list->view != KEYS_ONLY) &&
                         number_of(line, "lease") == (list->view == LEASES ? version->lease : 0),
            "a list has %.300s instead of %s of revision %lu", cJSON_PrintUnformatted(line),
            version->key, version->revision);
}

/* Returns whether another page follows. */
static bool check_page(struct list *list, const cJSON *lines, const cJSON *summary)
{
    struct records all = select_lines(list, number_of(summary, "revision"));
    size_t left = all.count - list->seen, count = list->limit ? MIN(list->limit, left) : left;
    REQUIRE(number_of(summary, "count") == count &&
                (size_t)cJSON_GetArraySize(lines) == 1 + (list->view == COUNT_ONLY ? 0 : count) &&
                cJSON_IsTrue(json_get(summary, "more")) == (count < left),
            "a page with %zu of %zu keys has %d lines, and ends with %s", count, left,
            cJSON_GetArraySize(lines), cJSON_PrintUnformatted(summary));
    for (const cJSON *line = lines->child; line != summary; line = line->next, list->seen++)
        check_line(list, line, all.at[list->is_reverse ? all.count - 1 - list->seen : list->seen]);
    return count < left;
}

/* A part of a current value. */
static void choose_search(struct list *list)
{
    struct records all = ledger_list(list->folder, ledger_after(ANY_REVISION));
    const char *value = all.count ? all.at[random_below(all.count)]->value : "";
    snprintf(list->search, random_scale(2, sizeof(list->search)), "%s",
             *value ? value + random_below(strlen(value)) : "A");
}

static void list_pages(struct client *client)
{
    static const char *const parameters[VIEWS] = {
        "", "&keys_only=1", "&leases=1", "&delimiter=/", "&search=", "&count_only=1"};
    struct list list = {folders[random_below(COUNT(folders))], (enum view)random_below(VIEWS),
                        one_in(3)};
    uint64_t at = one_in(3) ? earlier_revision() : 0;
    char target[192];
    if (list.view == SEARCH)
        choose_search(&list);
    int length = sprintf(target, "/kv?prefix=%s&reverse=%d%s%s", list.folder.start, list.is_reverse,
                         parameters[list.view], list.search);
    if (list.view != COUNT_ONLY && one_in(2))
        length += sprintf(target + length, "&limit=%lu", list.limit = random_scale(1, MODEL_KEYS));
    for (unsigned page = 0; page < PAGES_MAX; page++) {
        const cJSON *summary = ask_for_lines(client, target, at);
        if (!summary || !check_page(&list, client->json, summary))
            return;
        at = number_of(summary, "revision");
        sprintf(target + length, "&after=%s", json_get_text(summary, "next"));
    }
}

/* The state of some seconds ago has no change that was proposed much later. */
static void list_by_time(struct client *client)
{
    struct list list = {folders[0]};
    uint64_t ago_us = (1 + random_below(5)) * SECOND;
    if (ask(client, "200 400 409 410", "GET /kv?prefix=m/&at=%lus", ago_us / SECOND) < 0)
        return;
    bool has_true_dates = !is_excused_since(HAD_WRONG_CLOCK, 0);
    REQUIRE(client->http.status == 200 || client->http.status == 410 || !has_true_dates,
            "a time is refused although no clock was wrong: %s", body_of(client));
    uint64_t oldest = number_of(client->json, "oldest_revision");
    REQUIRE(client->http.status != 410 || oldest == 1 || may_be_gone(oldest - 1, false),
            "the state of %lu us ago is gone too early: %s", ago_us, body_of(client));
    if (client->http.status != 200)
        return;
    const cJSON *summary = client_parse_lines(client);
    const struct version *last = ledger_get(ledger_after(number_of(summary, "revision")) - 1);
    (void)check_page(&list, client->json, summary);
    REQUIRE(!has_true_dates || !last || last->proposed_us + ago_us < now_us + TIME_ERROR_US,
            "the state of %lu us ago has revision %lu", ago_us, last->revision);
}

/* ---- versions ---- */

static void list_versions(struct client *client)
{
    char key[8], target[32];
    snprintf(key, sizeof(key), "r/%lu", random_below(6));
    snprintf(target, sizeof(target), "/kv/%s?versions=true", key);
    const cJSON *summary = ask_for_lines(client, target, 0);
    if (!summary)
        return;
    const struct version *version = ledger_at(key, number_of(summary, "revision"));
    for (const cJSON *line = summary->prev; line != summary; line = line->prev) {
        REQUIRE(version->revision && shows(line, version, true) &&
                    cJSON_IsTrue(json_get(line, "deleted")) == (version->kind != WATCH_PUT),
                "the versions of %s have %.300s instead of revision %lu", key,
                cJSON_PrintUnformatted(line), version->revision);
        version = version->before;
    }
    REQUIRE(!version->revision || may_be_gone(version->revision - 1, false),
            "the versions of %s lack revision %lu", key, version->revision);
}

/* ---- sizes ---- */

struct sum {
    double keys, bytes;
};

/* Of the keys that begin with the name, or of that key. */
static struct sum sum_of(const char *name, bool is_folder, uint64_t revision)
{
    char end[64];
    snprintf(end, sizeof(end), "%s\x7f", name);
    struct records all =
        ledger_list((struct key_span){name, is_folder ? end : NULL}, ledger_after(revision));
    struct sum sum = {(double)all.count};
    for (size_t i = 0; i < all.count; i++)
        sum.bytes += (double)(strlen(all.at[i]->key) + strlen(all.at[i]->value));
    return sum;
}

static void check_sum(const cJSON *row, const char *name, bool is_folder, const cJSON *summary)
{
    uint64_t since = number_of(summary, "since");
    struct sum sum = sum_of(name, is_folder, number_of(summary, "revision"));
    struct sum old = since ? sum_of(name, is_folder, since) : sum;
    REQUIRE(json_get_number(row, "keys", -1) == sum.keys &&
                json_get_number(row, "bytes", -1) == sum.bytes &&
                json_get_number(row, "keys_grown", 0) == sum.keys - old.keys &&
                json_get_number(row, "bytes_grown", 0) == sum.bytes - old.bytes,
            "%s has %.0f keys and %.0f bytes, but its usage is %s", name, sum.keys, sum.bytes,
            cJSON_PrintUnformatted(row));
}

static void add_up(struct client *client)
{
    const char *prefix = one_in(2) ? "m/" : "";
    uint64_t since = one_in(2) ? earlier_revision() : 0;
    int result = ask(client, "200 410", "GET /usage?prefix=%s&depth=%lu&limit=%lu&colons=%d&%s=%lu",
                     prefix, 1 + random_below(3), random_scale(1, 20), one_in(2),
                     since ? "since" : "keep_folders", since ? since : one_in(2));
    REQUIRE(result != 410 || (since && may_be_gone(since, false)), "the usage is gone");
    if (result != 200)
        return;
    const cJSON *summary = client_parse_lines(client), *row;
    REQUIRE(number_of(summary, "since") == since, "the usage ignores revision %lu", since);
    check_revision(client, number_of(summary, "revision"), false);
    check_sum(json_get(summary, "total"), prefix, true, summary);
    cJSON_ArrayForEach(row, client->json)
    {
        const char *folder = json_get_text_or(row, "folder", NULL);
        if (folder || json_get(row, "key"))
            check_sum(row, folder ? folder : json_get_text(row, "key"), folder, summary);
    }
}

void lists_read(struct client *client)
{
    static void (*const reads[])(struct client *) = {
        list_pages, list_pages, list_pages, list_pages, list_by_time, list_versions, add_up, add_up,
    };
    reads[random_below(COUNT(reads))](client);
}
