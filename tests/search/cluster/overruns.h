/* A client that reaches a limit is refused or disconnected. If no fault and no client has caused that, the limit
 * hides a bug. The violation is reported at the end of the run, because a wrong response would say more. */
#pragma once

#include "tests/search/cluster/nodes.h"

/* What may delay requests in this step of the run. */
enum trouble { NO_TROUBLE, ONLY_RESTARTS, ANY_FAULTS };
extern enum trouble overruns_trouble;

/* `request` has the form of http_begin. */
void overruns_note_request(const struct node *node, const char *request);
void overruns_note_event(const struct node *node, const char *event);
void overruns_check(void);
