/* GET /backup: the complete state of this node, as a file. storaged makes it part by part
 * (proto/reads/backup.h); a part is requested when the client has received the one before, so the memory is
 * bounded, and writes continue. If something fails, the connection is closed without the end of the
 * answer, and the file lacks its last record.
 *
 * The node first catches up with the leader. If it cannot, it still sends what it has, because it may be
 * the only survivor, and says so in a header. */
#pragma once

#include "httpd/http/request.h"

/* Route functions. The client must be allowed to read all keys. */
int backups_prepare(struct request *request, struct problem *problem);
void backups_serve(struct request *request);
