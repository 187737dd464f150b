#include "httpd/etcd/lifecycle.h"

#include "common/cores.h"
#include "common/entropy.h"
#include "common/worker.h"
#include "httpd/backend/drain.h"
#include "httpd/backend/front.h"
#include "httpd/etcd/auth/auth.h"
#include "httpd/etcd/auth/bcrypt.h"
#include "httpd/etcd/grpc_series.h"
#include "httpd/etcd/health.h"
#include "httpd/etcd/lock/withdrawal.h"
#include "httpd/etcd/routes.h"
#include "httpd/etcd/rpc/call.h"
#include "httpd/etcd/rpc/duplex.h"
#include "httpd/etcd/rpc/etcd.h"
#include "httpd/etcd/rpc/etcd_writes.h"
#include "httpd/etcd/rpc/identity.h"
#include "httpd/http/http2.h"
#include "proto/message.h"
#include "proto/reads/read.h"

#include <stdlib.h>

/* Asks for the ids in the header of each answer early, so that the first one has them. */
static void check_streams(struct front *front)
{
    (void)identity_header(front, 0);
    duplex_check_all(front);
    call_check_waiting(front);
}

/* Calls may begin to wait after the drain has begun. */
static void at_turn_end(struct front *front)
{
    health_at_turn_end(front);
    if (drain_ends_waits(front))
        call_check_waiting(front);
}

/* An operator who has lowered barrier_timeout wants reads to fail early. */
static void set_time_limits(struct front *front)
{
    front->write_ms_max =
        timeouts_with_stall_ms(front->config->election_timeout_ms, LIMIT_ETCD_WAIT_MS);
    if (front->config->barrier_timeout_ms >= TIMEOUTS_BARRIER_MS)
        front->read_ms_max = front->write_ms_max;
}

/* If the thread cannot start, the event loop does its work. */
static void start_sender(struct server *server, struct loop *loop)
{
    server->sender_takes_all = getenv("CONURE_TEST_SENDER") != NULL;
    if (server->sender_takes_all ||
        (server_uses_tls(server) && cores_count() >= HTTPD_SENDER_CORES_MIN))
        (void)worker_new(&server->sender, loop);
}

int etcd_start(struct front *front, int listen_fd, int admin_fd, struct error *error)
{
    struct etcd *etcd = etcd_of(front);
    front->hello = hello_of(PROTO_ROLE_HTTPD, entropy_number(), front->config->node_id);
    front->routes = etcd_routes;
    front->server.http2 = &http2_functions;
    front->server.programs_use_any_name = true;
    front->needs_lineage = true;
    front->answer_status = etcd_answer_status;
    front->server.answer_problem = etcd_answer_problem;
    front->check_streams = check_streams;
    front->at_turn_end = at_turn_end;
    front->always_forwards = true;
    front->identify = auth_identify;
    front->keeps_accounts = true;
    set_time_limits(front);
    etcd->identity = identity_new(front);
    etcd->bcrypt = bcrypt_new(front->loop);
    etcd->writes = etcd_writes_new(front);
    TAILQ_INIT(&etcd->calls);
    TAILQ_INIT(&etcd->streams);
    grpc_series_end_lost_calls(&share_own()->figures.metrics);
    start_sender(&front->server, front->loop);
    return front_open(front, listen_fd, admin_fd, error);
}

void etcd_end(struct front *front)
{
    front_close(front);
    worker_free(front->server.sender);
    withdrawals_free(front);
    bcrypt_free(etcd_of(front)->bcrypt);
    etcd_writes_free(etcd_of(front)->writes);
    identity_free(etcd_of(front)->identity);
    front_free(front);
}
