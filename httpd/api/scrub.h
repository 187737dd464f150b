/* /scrub: starts a scrub of this node (POST), and shows the last one that was started so (GET). */
#pragma once

#include "httpd/http/request.h"

void scrub_serve_start(struct request *request);
void scrub_serve_show(struct request *request);
