/* What the modules of etcdd share, in addition to struct httpd. lifecycle.c creates it. */
#pragma once

#include "httpd/backend/httpd.h"

struct etcd {
    struct identity *identity;    /* identity.h */
    struct counted *counted;      /* counted.h */
    TAILQ_HEAD(, call) calls;     /* call.h */
    TAILQ_HEAD(, duplex) streams; /* duplex.h */
    bool is_serving;              /* health.h: at the end of the last turn */
};
