#include "deploy/admin/node/place.h"

#include "common/process/listen.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

int place_enter_parent(const char *data_dir, struct error *error)
{
    char path[LIMIT_PATH_BYTES_MAX];
    snprintf(path, sizeof(path), "%s", data_dir);
    while (chdir(path) < 0) {
        char *end = strrchr(path, '/');
        if (errno != ENOENT)
            return error_set_errno(error, -errno, "cannot use data directory %s", data_dir);
        if (!end)
            return 0; /* the working directory */
        end[end == path] = '\0';
    }
    return 0;
}

unsigned place_try_ports(const struct config *config, struct place_port ret[PLACE_PORTS_MAX])
{
    unsigned count = config->etcd_address.port ? PLACE_PORTS_MAX : PLACE_PORTS_MAX - 1;
    ret[0] = (struct place_port){"http_addr", &config->http_address};
    ret[1] = (struct place_port){"raft_addr", &config->raft_address};
    ret[2] = (struct place_port){"etcd_addr", &config->etcd_address};
    for (struct place_port *port = ret; port < ret + count; port++) {
        int fd;
        config_address_format(port->address, port->text, sizeof(port->text));
        port->code = listen_open(port->address, "", &fd, NULL);
        if (!port->code)
            (void)close(fd);
    }
    return count;
}
