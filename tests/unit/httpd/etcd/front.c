/* Makes the fixture a complete etcdd: these functions take the place of httpd's. */
#include "httpd/etcd/lifecycle.h"
#include "httpd/http/share.h"
#include "httpd/lifecycle.h"
#include "proto/commands/key_budget.h"
#include "tests/unit/httpd/fixture.h"

/* The cluster has finished its upgrade, so transactions are sent as EVAL. */
static const struct node_state node_state = {.cluster = 0x0123456789abcdef,
                                             .term = 1,
                                             .version_min = MESSAGES_VERSION,
                                             .key_budget = KEY_BUDGET_MAX};

int lifecycle_start(struct front *front, int listen_fd, int admin_fd, struct error *error)
{
    static bool is_shared; /* a test may open the fixture several times */
    struct fixture *fixture = (struct fixture *)((char *)front - offsetof(struct fixture, front));
    fixture->node_state = node_state;
    if (!is_shared)
        share_open(SHARE_ETCDD);
    is_shared = true;
    return etcd_start(front, listen_fd, admin_fd, error);
}

void lifecycle_end(struct front *front)
{
    etcd_end(front);
}
