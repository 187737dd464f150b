/* The busiest prefixes and clients of a period (http/busy.h), as JSON arrays for /status and /load. */
#pragma once

#include "httpd/http/busy.h"

#define BUSIEST_SHOWN_MAX 10u /* by work; half as many clients by operations, and by bytes */

void busiest_append_prefixes(struct buffer *into, const struct busy_period *period);
void busiest_append_clients(struct buffer *into, const struct busy_period *period);
