/* Refuses requests that a browser sends on behalf of a hostile web page. Programs such as curl
 * are not affected: they do not send the headers in question, and use an address or name of the
 * node. */
#pragma once

#include "common/config/config.h"
#include "httpd/http/head.h"

/* Returns 0, or the status in `problem`: 421 if Host is not a name of this node, 403 if a page of
 * another origin sends the request. `programs_use_any_name` is for servers whose GET requests show no
 * stored data, because the sign of a browser is weaker for those. */
int origin_check(const struct config *config, const char *machine_name, bool programs_use_any_name,
                 const struct head *head, const char *method, struct problem *problem);
