#include "httpd/http/flood.h"

#include "httpd/http/limits.h"

#include <sys/param.h>

void flood_explain(struct flood *flood, size_t bytes)
{
    uint64_t frames = HTTPD_EXPLAINED_FRAMES + bytes / HTTPD_EXPLAINING_BYTES;
    flood->credit = MIN(flood->credit + frames, HTTPD_CREDIT_FRAMES_MAX);
}

void flood_count(struct flood *flood, bool is_reset, uint64_t now_ms)
{
    if (flood->credit) {
        flood->credit--;
        return;
    }
    uint64_t seconds = (now_ms - flood->second_ms) / 1000;
    if (seconds) {
        flood->second_ms += seconds * 1000;
        flood->control_frames = 0;
        flood->resets -= MIN(seconds * HTTPD_RESETS_PER_S_MAX, flood->resets);
    }
    if (is_reset)
        flood->resets++;
    else
        flood->control_frames++;
}

bool flood_is_over_limit(const struct flood *flood)
{
    return flood->control_frames > HTTPD_EMPTY_FRAMES_MAX || flood->resets > HTTPD_RESETS_MAX ||
           flood->continuations > HTTPD_CONTINUATIONS_MAX;
}
