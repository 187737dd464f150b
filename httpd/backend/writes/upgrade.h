/* Finishes the upgrade to the previous release if the operator never did, because a front end needs the
 * commands of that release. A leader of this release does it unasked. An older one must be asked, and
 * agrees only while all members are up. So it is asked as soon as the front end starts, and not by the
 * first write that needs it: raftd is not ready before (raftd/catch_up.h), which keeps a rolling upgrade
 * from stopping the next member. */
#pragma once

#include "httpd/backend/front_state.h"

void upgrade_at_turn_end(struct front *front);
