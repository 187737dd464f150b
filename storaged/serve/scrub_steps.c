#include "storaged/serve/scrub_steps.h"

#include "proto/message.h"
#include "proto/status/scrub.h"

#include <sys/param.h>

static void submit(struct scrub_steps *steps);

static int run(void *context)
{
    struct scrub_steps *steps = context;
    return scrub_step(steps->pager, steps->is_durable, &steps->position);
}

/* Whether the position belongs to another scrub, or to a store that a snapshot has replaced. */
static bool is_outdated(const struct scrub_steps *steps)
{
    return steps->id != steps->wanted_id || steps->replacements != store_replacements(steps->store);
}

static void reply(const struct scrub_steps *steps, int code)
{
    struct scrub_report report = {.id = steps->id, .state = code ? SCRUB_RUNNING : SCRUB_CLEAN};
    if (store_damage(steps->store)[0]) {
        report.state = SCRUB_DAMAGED;
        (void)error_set(&report.reason, 0, "%s", store_damage(steps->store));
    } else if (code < 0) {
        report.state = SCRUB_FAILED;
        (void)error_set_errno(&report.reason, code, "cannot read %s", pager_path(steps->pager));
    }
    bus_reply(&steps->route, PROTO_SCRUB_STEPPED, scrub_report_message(&report));
}

static void on_done(void *context, int code)
{
    struct scrub_steps *steps = context;
    if (is_outdated(steps)) {
        submit(steps);
        return;
    }
    if (code == -EBADMSG) {
        scrub_note_damage(steps->pager, &steps->position);
        store_log_damage(steps->store);
    }
    uint64_t used = pager_pages(steps->pager) - pager_freemap(steps->pager)->unused_count;
    uint64_t percent = code == SCRUB_HAS_MORE ? 100 * steps->position.pages / used : 0;
    steps->percent = (uint8_t)MIN(percent, 99);
    reply(steps, code);
}

/* The pager of a replaced store outlives the job, because a later job closes it. */
static void submit(struct scrub_steps *steps)
{
    if (is_outdated(steps))
        steps->position = (struct scrub_position){.has_begun = false};
    steps->id = steps->wanted_id;
    steps->replacements = store_replacements(steps->store);
    steps->pager = store_pager(steps->store);
    steps->is_durable = store_durable_index(steps->store) > 0;
    steps->job = (struct worker_job){.run = run, .done = on_done, .context = steps};
    worker_submit(steps->worker, &steps->job);
}

int scrub_steps_on_request(struct scrub_steps *steps, struct bus_request *request)
{
    int code = scrub_step_decode(&request->body, &steps->wanted_id);
    if (code)
        return code;
    steps->route = request->route;
    if (!steps->job.is_submitted)
        submit(steps);
    return 0;
}
