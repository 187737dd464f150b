/* The process of a front end: its configuration, sockets, sandbox and event loop. */
#pragma once

#include "httpd/backend/front_state.h"

struct program {
    const char *name; /* "httpd" */
    struct config_program config;
    enum share_kind kind;
    const char *protocol;    /* "HTTP" */
    const char *address_key; /* "http_addr" */
    const struct config_address *(*address_of)(const struct config *config);
    const char *admin_path; /* of the socket for administrators; NULL: there is none */
    /* lifecycle.c */
    int (*start)(struct front *front, int listen_fd, int admin_fd, struct error *error);
    void (*end)(struct front *front);
};

/* Returns the exit code. SIGTERM ends the process after the requests in progress. */
int program_run(const struct program *program, struct front *front, int argc, char **argv);
