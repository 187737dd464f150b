/* Asks raftd and storaged for their status, for the paths that show it. All requests that arrive
 * while raftd and storaged are being asked share the next answers. */
#pragma once

#include "httpd/backend/front_state.h"
#include "httpd/http/request.h"
#include "proto/reads/backup.h"
#include "proto/status/process.h"
#include "proto/status/status.h"

struct status_findings {
    bool raftd_up, storaged_up; /* the process answered in time */
    struct raft_status raft;    /* if raftd_up */
    struct store_status store;  /* if storaged_up */
    bool has_archive;           /* backup_dir is set, and storaged answered */
    struct archive_status archive;
    /* Only with `needs_processes`, and if the daemon has answered. Those of the previous release do
     * not know this message. */
    bool has_process[UPSTREAMS_COUNT];
    struct process processes[UPSTREAMS_COUNT];
    bool has_history; /* the same, and only with etcd_addr */
    struct history_status history;
};

/* Answers the request. */
typedef void status_page_fn(struct request *request, const struct status_findings *findings);

struct node_status;

struct node_status *node_status_new(struct front *front);
void node_status_free(struct node_status *status);
/* Calls `page` when raftd and storaged have answered, or their time is over. */
void node_status_ask(struct request *request, status_page_fn *page, bool needs_processes);
