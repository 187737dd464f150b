#include "deploy/admin/table.h"

#include "common/text.h"
#include "deploy/admin/node/kinds.h"

#include <string.h>

static const char *text_of(const cJSON *object, const char *name)
{
    const char *text = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(object, name));
    return text ? text : "-";
}

static const cJSON *number_of(const cJSON *object, const char *name)
{
    const cJSON *item = cJSON_GetObjectItemCaseSensitive(object, name);
    return cJSON_IsNumber(item) && item->valuedouble >= 0 ? item : NULL;
}

static void print_row(FILE *into, const char *name, const cJSON *object)
{
    char pid[24] = "-", uptime[32] = "-", restarts[24] = "-", memory[32] = "-";
    const cJSON *number;
    if ((number = number_of(object, "pid")))
        snprintf(pid, sizeof(pid), "%.0f", number->valuedouble);
    if ((number = number_of(object, "uptime_ms")))
        text_format_duration((uint64_t)number->valuedouble, uptime);
    if ((number = number_of(object, "restarts")))
        snprintf(restarts, sizeof(restarts), "%.0f", number->valuedouble);
    if ((number = number_of(object, "rss_bytes")))
        snprintf(memory, sizeof(memory), "%.1f MiB", number->valuedouble / (1 << 20));
    fprintf(into, "%-9s %-10s %8s %8s %8s %10s", name, text_of(object, "state"), pid, uptime,
            restarts, memory);
    if (strcmp(text_of(object, "last_exit"), "-") != 0)
        fprintf(into, "  (last: %s)", text_of(object, "last_exit"));
    fputc('\n', into);
}

void table_print(FILE *into, const cJSON *report)
{
    const cJSON *each;
    fprintf(into, "node %s", text_of(report, "node_id"));
    for (unsigned i = 0; i < KINDS_COUNT; i++) {
        const char *key = kinds[i].address_key; /* "http_addr" */
        if (key && (i == KIND_HTTPD || cJSON_HasObjectItem(report, key)))
            fprintf(into, ", %.*s %s", (int)strcspn(key, "_"), key, text_of(report, key));
    }
    fputc('\n', into);
    fprintf(into, "%-9s %-10s %8s %8s %8s %10s\n", "DAEMON", "STATE", "PID", "UPTIME", "RESTARTS",
            "RSS");
    print_row(into, "launch", cJSON_GetObjectItemCaseSensitive(report, "launch"));
    cJSON_ArrayForEach(each, cJSON_GetObjectItemCaseSensitive(report, "daemons"))
        print_row(into, text_of(each, "name"), each);
}
