#include "httpd/backend/status/figures.h"

#include "httpd/backend/auth/client_name.h"
#include "httpd/backend/reads/changes.h"
#include "proto/status/process.h"

#define PROCESS_PERIOD_MS 1000u

/* The CPU time and the lost lines of earlier processes with this number remain. */
void figures_publish_process(void)
{
    static uint64_t cpu_us_before = UINT64_MAX, lines_lost_before;
    struct share_figures *own = &share_own()->figures;
    struct process process;
    process_describe(NULL, &process);
    if (cpu_us_before == UINT64_MAX) {
        cpu_us_before = own->cpu_us;
        lines_lost_before = own->log_lines_lost;
    }
    own->log_lines_lost = lines_lost_before + process.log_lines_lost;
    own->cpu_us = cpu_us_before + process.cpu_us;
    own->restarts = process.restarts;
    own->now.memory_bytes = process.memory_bytes;
}

void figures_publish(const struct front *front)
{
    static uint64_t published_ms;
    struct share_figures *own = &share_own()->figures;
    own->now.watch_unsent_bytes = feed_bytes(front->feed);
    if (loop_now_ms(front->loop) < published_ms + PROCESS_PERIOD_MS)
        return;
    published_ms = loop_now_ms(front->loop);
    figures_publish_process();
    share_forget_ended();
}

/* Requests that only look at the node, such as probes and those of `top`, are left out. */
void figures_count_load(const struct request *request, const struct bytes *key,
                        struct busy_load load)
{
    if (!key && !(request->method & ~(unsigned)(METHOD_GET | METHOD_HEAD)))
        return;
    struct busy_period *period =
        busy_sample(&share_own()->busy, &load, loop_now_ms(request->server->loop));
    if (period)
        busy_count(period, &request->address, client_name(request), key, &load);
}
