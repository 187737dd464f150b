#include "deploy/admin/migration/move/record.h"

#include "common/file.h"
#include "deploy/admin/node/kinds.h"
#include "deploy/admin/node/offline.h"
#include "deploy/admin/node/staging.h"
#include "proto/contracts/follow_pipe.h"

#include <stdio.h>

#define RECORD_PATH DATADIR_RUN_PATH "/fence"

void record_read(const char *data_dir, struct move_plan *ret_plan)
{
    char path[LIMIT_PATH_BYTES_MAX + sizeof(RECORD_PATH)];
    size_t length;
    snprintf(path, sizeof(path), "%s/" RECORD_PATH, data_dir);
    *ret_plan = (struct move_plan){.copies = 1};
    if (file_read_whole("record.read", path, ret_plan, sizeof(*ret_plan), &length) ||
        ret_plan->members_count > MOVE_MEMBERS_MAX || !ret_plan->copies ||
        ret_plan->copies != (ret_plan->has_standbys ? ret_plan->members_count : 1))
        *ret_plan = (struct move_plan){0};
    for (struct source_member *at = ret_plan->members; at < ret_plan->members + MOVE_MEMBERS_MAX;
         at++)
        at->name[sizeof(at->name) - 1] = at->host[sizeof(at->host) - 1] = '\0';
}

int record_write(const struct move_plan *plan, struct error *error)
{
    int code = file_replace("record.write", RECORD_PATH, plan, sizeof(*plan));
    return code ? error_set_errno(error, code, "cannot write " RECORD_PATH " in the data directory")
                : 0;
}

/* Data of any other cluster counts as used, and so does data that cannot be read. */
enum copy_state record_examine(const struct config *config, uint64_t fence_id)
{
    static struct move_plan plan; /* large */
    char output[OFFLINE_OUTPUT_BYTES], cluster[33], own[33];
    unsigned long long term;
    record_read(".", &plan);
    if (!staging_has_data())
        return plan.fence_id == fence_id ? COPY_NONE : COPY_UNKNOWN;
    for (size_t i = 0; i < sizeof(plan.founders.cluster_id); i++)
        snprintf(own + 2 * i, 3, "%02x", plan.founders.cluster_id[i]);
    struct program task = offline_task(config, KIND_RAFTD, ".", "--current-term", NULL);
    bool is_unused = plan.fence_id == fence_id && !staging_repair(NULL) &&
                     !offline_run(task, output) &&
                     sscanf(output, "term=%llu cluster=%32s", &term, cluster) == 2 &&
                     term <= FOLLOW_TERM && !strcmp(cluster, own);
    return is_unused ? COPY_UNUSED : COPY_USED;
}
