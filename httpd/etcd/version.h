/* /version and /health, which clients and monitoring programs of etcd ask first. Neither needs a
 * leader. */
#pragma once

#include "httpd/http/request.h"

/* Kubernetes requests the progress of watches only from 3.5.13 on. With RejectOldCluster, etcd's Go
 * client refuses a server that is more than one minor version older than the client. */
#define VERSION_OF_ETCD "3.7.0"

void version_serve(struct request *request);
/* 503 if this node cannot serve clients. `serializable=true`: reads of its own data are enough. */
void version_serve_health(struct request *request);
