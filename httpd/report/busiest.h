/* The busiest prefixes and clients of a period (http/busy.h), as JSON arrays for /status and /load. */
#pragma once

#include "httpd/http/busy.h"

#define BUSIEST_SHOWN_MAX 10u /* by work; half as many clients by operations, and by bytes */

/* Adds the members "busy_prefixes" and "busy_clients". */
void busiest_append(struct buffer *into, const struct busy_period *period);
