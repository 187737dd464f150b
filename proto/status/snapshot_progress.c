#include "proto/status/snapshot_progress.h"

#include "common/text.h"
#include "proto/format_table.h"

#include <stdio.h>

const struct format snapshot_progress_format = {
    sizeof(struct snapshot_progress), MEMBERS(SNAPSHOT_PROGRESS_ROWS(snapshot_progress, ))};

struct snapshot_text snapshot_progress_text(const struct snapshot_progress *progress)
{
    struct snapshot_text result;
    char part[40] = "all keys, now the history", elapsed[32], idle[32];
    bool is_stalled = snapshot_progress_is_stalled(progress);
    if (progress->phase == SNAPSHOT_INSTALLING)
        snprintf(part, sizeof(part), "all data, now installing");
    else if (progress->keys < progress->keys_total)
        snprintf(part, sizeof(part), "%llu%% of the keys",
                 (unsigned long long)(100 * progress->keys / progress->keys_total));
    text_format_duration(progress->elapsed_ms, elapsed);
    text_format_duration(progress->idle_ms, idle);
    snprintf(result.text, sizeof(result.text), "%s, %s in %s%s%s", part,
             size_text((double)progress->bytes, false).text, elapsed,
             is_stalled ? ", stalled for " : "", is_stalled ? idle : "");
    return result;
}
