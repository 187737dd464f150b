/* /livez and /readyz with the checks and the output of etcd 3.6. They need no token, so the reasons
 * name no members, addresses or files. */
#pragma once

#include "httpd/http/request.h"

/* Serves both, and the paths of single checks below them. */
void probes_serve(struct request *request);
