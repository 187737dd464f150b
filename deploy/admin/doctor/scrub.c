/* Checks when the node has last read its files from the disk. */
#include "common/clock.h"
#include "common/config/moment.h"
#include "common/datadir.h"
#include "deploy/admin/base/fetch.h"
#include "deploy/admin/doctor/checks.h"

#include <stdio.h>

#define OVERDUE_INTERVALS 2u /* a scrub begins a little late, and takes time */

static void report(uint64_t interval_ms, const char *time)
{
    struct moment ended = {.value = datadir_lock_time_ms("launch")};
    char text[MOMENT_BYTES + 32] = "no scrub has ended yet", local[MOMENT_BYTES];
    if (moment_parse(time, &ended)) {
        moment_format(ended.value, local);
        snprintf(text, sizeof(text), "the last scrub ended at %s", local);
    }
    if (!interval_ms)
        finding_ok("%s; scrub_interval is 0, so only conure-repl scrub starts one", text);
    else if (clock_wall_ms() > ended.value + OVERDUE_INTERVALS * interval_ms)
        finding_warning("%s, and one is overdue: run conure-repl scrub, and look for scrub_failed "
                        "in the log",
                        text);
    else
        finding_ok("%s", text);
}

void check_scrub(struct doctor *doctor)
{
    struct fetched status = {.status = 0};
    if (doctor->is_running)
        status = fetch(doctor->config, (struct fetch_call){.path = "/status"});
    if (cJSON_IsTrue(json_get(status.json, "raftd_up")))
        report(doctor->config->scrub_interval_ms, json_get_text(status.json, "scrub_time"));
    else
        finding_ok("not known while the node does not %s", doctor->is_running ? "answer" : "run");
    fetched_free(&status);
}
