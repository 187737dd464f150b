#include "deploy/admin/listener.h"

#include "common/buffer.h"
#include "common/limits.h"
#include "common/process/inherit.h"
#include "common/process/listen.h"

#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define NAME_BYTES (LIMIT_ADDRESS_BYTES_MAX + 8)

/* The name of a stored socket is its address, so that a socket is not used after the configuration has
 * changed. */
static void make_name(const struct config_address *address, char name[NAME_BYTES])
{
    config_address_format(address, name, NAME_BYTES);
    for (char *colon; (colon = strchr(name, ':'));)
        *colon = '_';
}

/* Returns KINDS_COUNT if no daemon uses this address. */
static unsigned kind_of(const struct config *config, const char *stored)
{
    char name[NAME_BYTES];
    unsigned kind = 0;
    for (; kind < KINDS_COUNT; kind++) {
        const struct config_address *address = kinds_address(&kinds[kind], config);
        if (!address)
            continue;
        make_name(address, name);
        if (!strcmp(name, stored))
            break;
    }
    return kind;
}

void listener_inherit(const struct config *config, int ret_fds[KINDS_COUNT])
{
    const char *listed = getenv("LISTEN_FDNAMES");
    char *names = memory_copy_string(listed ? listed : ""), *rest = names;
    int end = INHERIT_LISTEN_FD + (int)inherit_listen_fds();
    for (unsigned kind = 0; kind < KINDS_COUNT; kind++)
        ret_fds[kind] = -1;
    for (int fd = INHERIT_LISTEN_FD; fd < end; fd++) {
        const char *name = strsep(&rest, ":");
        unsigned kind = kind_of(config, name ? name : "");
        if (kind < KINDS_COUNT && ret_fds[kind] < 0) {
            ret_fds[kind] = fd;
            continue;
        }
        if (kind == KINDS_COUNT)
            (void)shutdown(fd, SHUT_RDWR); /* systemd then closes its copy, too */
        (void)close(fd);
    }
    free(names);
}

int listener_open(const struct config *config, int fds[KINDS_COUNT], struct error *error)
{
    int code = 0;
    for (unsigned kind = 0; kind < KINDS_COUNT && !code; kind++) {
        const struct config_address *address = kinds_address(&kinds[kind], config);
        if (address && fds[kind] < 0)
            code = listen_open(address, kinds[kind].protocol, &fds[kind], error);
    }
    return code;
}

void listener_store(const struct config *config, const int fds[KINDS_COUNT])
{
    char name[NAME_BYTES];
    for (unsigned kind = 0; kind < KINDS_COUNT; kind++) {
        if (fds[kind] < 0)
            continue;
        make_name(kinds_address(&kinds[kind], config), name);
        inherit_store_fd(fds[kind], name);
    }
}
