/* conure-etcdd serves programs that were written for etcd. */
#include "httpd/backend/program.h"
#include "httpd/etcd/lifecycle.h"
#include "httpd/etcd/rpc/etcd.h"

static const struct config_address *address_of(const struct config *config)
{
    return &config->etcd_address;
}

int main(int argc, char **argv)
{
    static struct etcd etcd;
    static const struct program program = {
        .name = "etcdd",
        .config = {.name = "conure-etcdd",
                   .purpose = "Serves the etcd v3 API of a ConureDB node on etcd_addr, over gRPC "
                              "and the JSON gateway. conure-launch starts this daemon if "
                              "etcd_addr is set.",
                   .shown_settings = "--data-dir"},
        .kind = SHARE_ETCDD,
        .protocol = "etcd",
        .address_key = "etcd_addr",
        .address_of = address_of,
        .start = etcd_start,
        .end = etcd_end,
    };
    return program_run(&program, &etcd.front, argc, argv);
}
