/* Makes the fixture a complete etcdd: these functions take the place of httpd's. */
#include "httpd/etcd/lifecycle.h"
#include "httpd/http/share.h"
#include "httpd/lifecycle.h"

int lifecycle_start(struct front *front, int listen_fd, int admin_fd, struct error *error)
{
    static bool is_shared; /* a test may open the fixture several times */
    if (!is_shared)
        share_open(SHARE_ETCDD);
    is_shared = true;
    return etcd_start(front, listen_fd, admin_fd, error);
}

void lifecycle_end(struct front *front)
{
    etcd_end(front);
}
