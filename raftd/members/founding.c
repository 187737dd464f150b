#include "raftd/members/founding.h"

#include "common/datadir.h"
#include "common/file.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define ALONE "alone"

static int save(const char *text)
{
    return file_replace("raft.founding", DATADIR_FOUNDING_PATH, text, strlen(text));
}

int founding_begin(void)
{
    return save("");
}

/* On a full disk, the next process only knows less. */
static void check_saved(int code)
{
    if (code && code != -ENOENT && !file_lacks_space(code))
        consensus_fail(code, DATADIR_FOUNDING_PATH);
}

static void on_timer(void *context)
{
    (void)context; /* it only matters whether the timer is set */
}

static void set_timer(struct founding *founding, struct loop_timer *timer, uint64_t ms)
{
    loop_timer_set(founding->loop, timer, loop_now_ms(founding->loop) + ms, on_timer, NULL);
}

void founding_open(struct founding *founding)
{
    char text[sizeof(founding->rival)] = "";
    size_t length;
    if (file_read_whole("raft.founding", DATADIR_FOUNDING_PATH, text, sizeof(text) - 1, &length) ==
        -ENOENT)
        return;
    founding->origin = strcmp(text, ALONE) ? ORIGIN_FOUNDING : ORIGIN_ALONE;
    if (!founding->config->seeds_count)
        return;
    if (founding->origin == ORIGIN_FOUNDING)
        memcpy(founding->rival, text, sizeof(text));
    set_timer(founding, &founding->wait_timer,
              FOUNDING_WAIT_MS(founding->config->election_timeout_ms));
}

void founding_close(struct founding *founding)
{
    loop_timer_cancel(founding->loop, &founding->wait_timer);
    loop_timer_cancel(founding->loop, &founding->claim_timer);
    founding->origin = ORIGIN_NONE;
    founding->rival[0] = '\0';
}

void founding_flush(struct founding *founding)
{
    if (founding->origin == ORIGIN_NONE || consensus_membership(founding->consensus)->count <= 1)
        return;
    check_saved(file_unlink("raft.founding", DATADIR_FOUNDING_PATH));
    founding_close(founding);
}

void founding_on_seeds(struct founding *founding, const char *rival)
{
    if (founding->origin == ORIGIN_NONE)
        return;
    loop_timer_cancel(founding->loop, &founding->wait_timer);
    if (rival ? !strcmp(rival, founding->rival) : founding->origin == ORIGIN_ALONE)
        return;
    founding->origin = rival ? ORIGIN_FOUNDING : ORIGIN_ALONE;
    (void)snprintf(founding->rival, sizeof(founding->rival), "%s", rival ? rival : "");
    check_saved(save(rival ? rival : ALONE));
}

void founding_on_invite(struct founding *founding, const struct invite *invite)
{
    if (founding->origin != ORIGIN_NONE && invite->number &&
        !strcmp(invite->node_id, founding->config->node_id) &&
        memcmp(invite->cluster_id, consensus_cluster_id(founding->consensus),
               sizeof(invite->cluster_id)) != 0)
        set_timer(founding, &founding->claim_timer,
                  FOUNDING_CLAIM_MS(founding->config->election_timeout_ms));
}

void founding_on_claimed(struct founding *founding)
{
    if (loop_timer_is_set(&founding->claim_timer))
        set_timer(founding, &founding->claim_timer,
                  FOUNDING_CLAIM_MS(founding->config->election_timeout_ms));
}

static bool has_yielded(const struct founding *founding)
{
    return founding->rival[0] || loop_timer_is_set(&founding->claim_timer);
}

bool founding_is_waiting(const struct founding *founding)
{
    return loop_timer_is_set(&founding->wait_timer) && !has_yielded(founding);
}

bool founding_is_barred(const struct founding *founding)
{
    return loop_timer_is_set(&founding->wait_timer) || has_yielded(founding);
}

void founding_explain(const struct founding *founding, struct reason *reason)
{
    assert(founding_is_barred(founding));
    if (founding->rival[0])
        reason_set(reason, BECAUSE(seed_is_rival), founding->rival);
    else if (has_yielded(founding))
        reason_set(reason, BECAUSE(still_a_member), founding->config->node_id);
    else if (founding->origin == ORIGIN_FOUNDING)
        reason_set(reason, BECAUSE(founding));
    else
        reason_set(reason, BECAUSE(asking_seeds));
}
