/* GET /backup: the complete state of this node, as a file. storaged makes it part by part
 * (proto/reads/backup.h); a part is requested when the client has received the one before, so the memory is
 * bounded, and writes continue. If something fails, the connection is closed without the end of the
 * answer, and the file lacks its last record. */
#pragma once

#include "httpd/http/request.h"

/* Route functions. The client must be allowed to read all keys. */
int backups_prepare(struct request *request, struct problem *problem);
void backups_serve(struct request *request);
