/* TCP ports that stay free for a test while its server is down. They are below those that the kernel
 * assigns, and a socket with the port in its name keeps other tests away. ports.py does the same. */
#pragma once

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/un.h>
#include <unistd.h>

#define PORT_MIN 10000u

static inline unsigned port_first_assigned(void)
{
    char line[32];
    FILE *file = fopen("/proc/sys/net/ipv4/ip_local_port_range", "re");
    unsigned long first = file && fgets(line, sizeof(line), file) ? strtoul(line, NULL, 10) : 0;
    if (file)
        (void)fclose(file);
    return first > 12000 ? (unsigned)first : 32768;
}

static inline bool port_try(uint16_t port)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port)};
    struct sockaddr_un name = {.sun_family = AF_UNIX};
    int length = snprintf(name.sun_path + 1, sizeof(name.sun_path) - 1, "conure-port-%u", port);
    socklen_t bytes = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)length);
    int reservation = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    int probe = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (reservation < 0 || probe < 0)
        abort();
    bool is_free = bind(reservation, (struct sockaddr *)&name, bytes) == 0 &&
                   bind(probe, (struct sockaddr *)&address, sizeof(address)) == 0;
    close(probe);
    if (!is_free)
        close(reservation);
    return is_free;
}

/* The port is reserved until this process ends. */
static inline uint16_t free_port(void)
{
    static unsigned next;
    unsigned count = port_first_assigned() - PORT_MIN;
    for (unsigned tries = 0; tries < count; tries++) {
        next = next ? next + 1 : (unsigned)getpid() * 37u;
        uint16_t port = (uint16_t)(PORT_MIN + next % count);
        if (port_try(port))
            return port;
    }
    (void)fputs("there is no free port\n", stderr);
    abort();
}
