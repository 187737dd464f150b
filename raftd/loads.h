/* Keeps the report of this node's load, and collects those of all members on demand (proto/status/load.h). */
#pragma once

#include "common/bus/bus.h"
#include "proto/status/load.h"

struct raftd;
struct loads;

struct loads *loads_new(struct raftd *raftd);
/* To be called after peers_free. */
void loads_free(struct loads *loads);
/* httpd has sent LOAD. */
void loads_on_own(struct loads *loads, const struct load_report *report);
/* Answers MEMBER_LOAD. */
void loads_answer_member(struct loads *loads, const struct bus_route *route);
/* Answers LOADS, when the call of each connected member has ended. */
void loads_collect(struct loads *loads, const struct bus_route *route);
