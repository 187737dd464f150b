/* Segments that were damaged after the log was opened. */
#include "raftd/disk/log_private.h"

#include "common/logger.h"

#include <stdio.h>

void log_note_damage(struct log *log, uint64_t index, const char *text)
{
    char quoted[ERROR_TEXT_BYTES + 8];
    for (struct segment *each = log->oldest; each; each = each->next) {
        bool is_meant = each->last_index == index ||
                        (each->header.first_index <= index && index < each->last_index);
        if (!is_meant || each->is_damaged)
            continue;
        each->is_damaged = true;
        (void)snprintf(log->damage, sizeof(log->damage), "%s", text);
        logger_error("log_damaged", "reason=%s", logger_quoted(quoted, sizeof(quoted), text));
    }
}

const char *log_damage(const struct log *log)
{
    if (!log->damage[0])
        return NULL;
    for (const struct segment *each = log->oldest; each; each = each->next)
        if (each->is_damaged)
            return log->damage;
    return NULL;
}

uint64_t log_close_damaged(struct log *log, uint64_t index)
{
    const struct segment *last = NULL;
    for (const struct segment *each = log->oldest; each; each = each->next)
        if (each->is_damaged || each->header.first_index <= index)
            last = each;
    uint64_t last_index = last ? last->last_index : 0;
    if (last && last == log->newest && !log_is_disk_full(log))
        log_begin_segment(log);
    return last_index;
}
