/* Maintenance/Snapshot: passes on the file that storaged makes (EXPORT in proto/reads/backup.h). As in etcd,
 * it has the state of this node, and needs no quorum. */
#pragma once

#include "httpd/http/request.h"

void snapshot_serve(struct request *request);
