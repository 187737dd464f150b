/* The figures of this process that the other front ends of the node need, because any of them may
 * have to answer for all (http/share.h). */
#pragma once

#include "httpd/backend/front_state.h"

/* To be called at the end of each turn. */
void figures_publish(const struct front *front);
/* Publishes the memory and CPU time of the process now, and not only once a second. */
void figures_publish_process(void);
/* For server.count_load. */
void figures_count_load(const struct request *request, const struct bytes *key,
                        struct busy_load load);
