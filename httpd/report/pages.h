/* The state of the node and of the cluster: /status, /raft/config, /raft/stats, and the probes
 * /livez and /readyz. */
#pragma once

#include "httpd/backend/status/collector.h"
#include "httpd/http/request.h"

void pages_serve_status(struct request *request);
void pages_serve_raft_config(struct request *request);
void pages_serve_raft_stats(struct request *request);

/* 200 if this process runs. */
void pages_serve_live(struct request *request);
/* 200 if the node is a member of a cluster with a leader and can store data. */
int pages_prepare_ready(struct request *request, struct problem *problem);
void pages_serve_ready(struct request *request);

/* The JSON texts, which the caller frees; for tests. */
/* `busy` may be NULL: it contains keys, which not every client may know. */
char *pages_render_status(const struct node_status *node, const struct config *config,
                          const struct busy_period *busy, bool shows_hash, uint32_t conditions);
char *pages_render_raft_config(const struct raft_status *raft);
char *pages_render_raft_stats(const struct raft_status *raft);
