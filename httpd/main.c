/* conure-httpd serves the HTTP API of a node. */
#include "common/datadir.h"
#include "common/process/daemon.h"
#include "httpd/api/httpd.h"
#include "httpd/backend/program.h"
#include "httpd/lifecycle.h"
#include "httpd/report/sampling.h"

static const struct config_address *address_of(const struct config *config)
{
    return &config->http_address;
}

static int start(struct front *front, int listen_fd, int admin_fd, struct error *error)
{
    int code = lifecycle_start(front, listen_fd, admin_fd, error);
    if (!code && daemon_number() == 1)
        httpd_of(front)->sampling = sampling_new(front);
    return code;
}

int main(int argc, char **argv)
{
    static struct httpd httpd;
    static const struct program program = {
        .name = "httpd",
        .config = {.name = "conure-httpd",
                   .purpose = "Serves the HTTP API of a ConureDB node on http_addr. The socket "
                              "run/admin.sock in the data directory serves the same API to root "
                              "and to the node's user, without a token. conure-launch starts "
                              "this daemon.",
                   .shown_settings = "--data-dir"},
        .kind = SHARE_HTTPD,
        .protocol = "HTTP",
        .address_key = "http_addr",
        .address_of = address_of,
        .admin_path = DATADIR_ADMIN_PATH,
        .start = start,
        .end = lifecycle_end,
    };
    return program_run(&program, &httpd.front, argc, argv);
}
