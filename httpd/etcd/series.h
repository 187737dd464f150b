/* GET /metrics with etcd's names, for its alerts and dashboards. A series without a true equivalent
 * is absent. As in etcd, no token is needed, so no label names a key, a client or an address. */
#pragma once

#include "httpd/http/request.h"

void series_serve(struct request *request);
