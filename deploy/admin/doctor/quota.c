/* Checks how much of the quota is used, and by which prefix. */
#include "common/clock.h"
#include "common/json_writer.h"
#include "common/text.h"
#include "deploy/admin/base/fetch.h"
#include "deploy/admin/doctor/checks.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#define HOUR_MS 3600000u
#define USAGE_MS_MAX 60000 /* the node reads all keys */

static const char *name_of(const cJSON *row)
{
    return json_get_text_or(row, "folder", json_get_text(row, "key"));
}

/* Of the rows of GET /usage, the longest prefix that has more than half as much as the first one. NULL if
 * it has less than a quarter of the total, which is in the last line, or less than `least`. */
static cJSON *find_main_row(const char *lines, const char *figure, double least)
{
    cJSON *found = NULL, *row;
    double most = 0, total = 0;
    while ((row = cJSON_ParseWithOpts(lines, &lines, false))) {
        double bytes = json_get_number(row, figure, 0);
        bool is_inside =
            name_of(row)[0] && !strncmp(name_of(row), name_of(found), strlen(name_of(found)));
        bool is_better = is_inside && bytes > most / 2;
        most = MAX(most, bytes);
        total = json_get_number(json_get(row, "total"), figure, 0);
        cJSON_Delete(is_better ? found : row);
        found = is_better ? row : found;
    }
    if (json_get_number(found, figure, 0) >= MAX(total / 4, least))
        return found;
    cJSON_Delete(found);
    return NULL;
}

static void append_quoted(struct buffer *into, const char *before, const char *text)
{
    buffer_printf(into, "%s", before);
    json_add_label(into, JSON_ALONE, (const uint8_t *)text, strlen(text));
}

/* Appends a line with the prefix that has grown most since a moment, or without one, with the largest.
 * Returns false if the node cannot tell. */
static bool append_prefix(const struct config *config, const char *since, const char *title,
                          struct buffer *into)
{
    const char *figure = since ? "bytes_grown" : "bytes";
    char path[128];
    (void)snprintf(path, sizeof(path), "/usage?stale=true&colons=true&depth=6%s%s",
                   since ? "&since=" : "", since ? since : "");
    struct fetched usage =
        fetch(config, (struct fetch_call){.path = path, .wait_ms = USAGE_MS_MAX});
    const char *lines = (const char *)usage.body.bytes;
    /* cJSON would cut a name at its NUL, and so name a wider prefix. */
    bool is_usable = usage.status == 200 && !strstr(lines, "\\u0000");
    cJSON *row = is_usable ? find_main_row(lines, figure, (double)config->quota_bytes / 100) : NULL;
    if (row) {
        append_quoted(into, title, name_of(row));
        buffer_printf(into, ", %s", size_text(json_get_number(row, figure, 0), since).text);
    }
    if (json_get_text(row, "author")[0])
        append_quoted(into, ", mostly by ", json_get_text(row, "author"));
    cJSON_Delete(row);
    fetched_free(&usage);
    return usage.status == 200;
}

/* The oldest revisions of a short history may be gone in a moment, so only its newer half is used. */
static void append_prefixes(const struct config *config, const cJSON *status, struct buffer *into)
{
    char time[32], revision[32];
    double oldest = json_get_number(status, "oldest_revision", 0);
    text_format_time(clock_wall_ms() - HOUR_MS, time);
    (void)snprintf(revision, sizeof(revision), "%.0f",
                   (oldest + json_get_number(status, "applied_index", 0)) / 2);
    if (!append_prefix(config, time, THEN "Most growth in the last hour: ", into))
        (void)append_prefix(config, revision, THEN "Most recent growth: ", into);
    (void)append_prefix(config, NULL, THEN "Largest prefix: ", into);
}

static void report_use(const struct config *config, const cJSON *status, double quota)
{
    double used = json_get_number(status, "quota_used_bytes", 0);
    bool is_near = used * 100 >= quota * LIMIT_QUOTA_WARNING_PERCENT;
    const char *effect = cJSON_IsTrue(json_get(status, "is_leader"))
                             ? ", so new keys are refused"
                             : ", so a leader with this quota refuses new keys";
    struct buffer text = {0};
    buffer_printf(&text, "keys and values use %s of %s%s", size_text(used, false).text,
                  size_text(quota, false).text, used >= quota ? effect : "");
    if (is_near) {
        append_prefixes(config, status, &text);
        buffer_printf(&text,
                      THEN "conure-repl du shows more. Delete keys, or raise quota on all nodes.");
    }
    buffer_append(&text, "", 1);
    if (used >= quota)
        finding_problem("production.md#when-the-quota-is-reached", "%s", text.bytes);
    else if (is_near)
        finding_warning("%s", text.bytes);
    else
        finding_ok("%s", text.bytes);
    buffer_free(&text);
}

void check_quota(struct doctor *doctor)
{
    const struct config *config = doctor->config;
    struct fetched status = {.status = 0};
    if (doctor->is_running)
        status = fetch(config, (struct fetch_call){.path = "/status"});
    bool is_known = cJSON_IsTrue(json_get(status.json, "storaged_up"));
    double quota = json_get_number(status.json, "quota_bytes", 0);
    bool has_changed = is_known && quota != (double)config->quota_bytes;
    if (has_changed)
        finding_warning("the node runs with another quota than the configured one: run "
                        "conure-launch restart storaged");
    if (json_get(status.json, "quota_used_bytes"))
        report_use(config, status.json, quota);
    else if (!has_changed)
        finding_ok("%s", config->quota_bytes
                             ? "not known until the node has counted its keys"
                             : "not set, so the store may fill the disk while this node leads");
    fetched_free(&status);
}
