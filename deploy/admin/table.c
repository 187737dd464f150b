#include "deploy/admin/table.h"

#include "common/json_tree.h"
#include "common/text.h"
#include "deploy/admin/node/kinds.h"

#include <string.h>

static void print_row(FILE *into, const char *name, const cJSON *object)
{
    char pid[24] = "-", uptime[32] = "-", restarts[24] = "-", memory[32] = "-";
    double number;
    if ((number = json_get_number(object, "pid", -1)) >= 0)
        snprintf(pid, sizeof(pid), "%.0f", number);
    if ((number = json_get_number(object, "uptime_ms", -1)) >= 0)
        text_format_duration((uint64_t)number, uptime);
    if ((number = json_get_number(object, "restarts", -1)) >= 0)
        snprintf(restarts, sizeof(restarts), "%.0f", number);
    if ((number = json_get_number(object, "rss_bytes", -1)) >= 0)
        snprintf(memory, sizeof(memory), "%.1f MiB", number / (1 << 20));
    fprintf(into, "%-9s %-10s %8s %8s %8s %10s", name, json_get_text_or(object, "state", "-"), pid,
            uptime, restarts, memory);
    if (strcmp(json_get_text_or(object, "last_exit", "-"), "-") != 0)
        fprintf(into, "  (last: %s)", json_get_text_or(object, "last_exit", "-"));
    fputc('\n', into);
}

void table_print(FILE *into, const cJSON *report)
{
    const cJSON *each;
    fprintf(into, "node %s", json_get_text_or(report, "node_id", "-"));
    for (unsigned i = 0; i < KINDS_COUNT; i++) {
        const char *key = kinds[i].address_key; /* "http_addr" */
        if (key && (i == KIND_HTTPD || cJSON_HasObjectItem(report, key)))
            fprintf(into, ", %.*s %s", (int)strcspn(key, "_"), key,
                    json_get_text_or(report, key, "-"));
    }
    fputc('\n', into);
    fprintf(into, "%-9s %-10s %8s %8s %8s %10s\n", "DAEMON", "STATE", "PID", "UPTIME", "RESTARTS",
            "RSS");
    print_row(into, "launch", json_get(report, "launch"));
    cJSON_ArrayForEach(each, json_get(report, "daemons"))
        print_row(into, json_get_text_or(each, "name", "-"), each);
}
