/* Writes what happens in a scenario, one line for each event. */
#pragma once

#include "tests/unit/scenarios/scenario.h"

void script_line(const struct scenario *scenario, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* One line: "1 -> 2 APPEND term 1 after 3/1: 4/1 x, 5/1 y; commit 3". */
void script_packet(const struct scenario *scenario, const char *before, const struct packet *packet,
                   const char *after);
/* "  appends 4/1 x, 5/1 y" */
void script_entries(const struct scenario *scenario, const char *what, uint64_t first_index,
                    const struct model_entry *entries, uint32_t count);
/* "  leader in term 2" */
void script_role(const struct scenario *scenario, const struct raft *raft);
/* "  configuration {1 2 3-} of 4"; "-" marks a learner. */
void script_configuration(const struct scenario *scenario, const char *what,
                          const struct raft_configuration *configuration);
const char *script_outcome(enum raft_outcome outcome);
const char *script_message_type(enum raft_message_type type);
/* 0: unknown. */
enum raft_message_type script_message_type_of(const char *name);
/* The whole state of a node on one line. */
void script_status(const struct scenario *scenario, const struct node *node);
