/* The errors of both APIs for writes that exceed their key budget (proto/commands/key_budget.h). */
#pragma once

#include "proto/commands/command.h"

/* Names the limit, and why it is lower than usual if it is. Valid until the next call. */
const char *key_limits_text(enum key_limit limit, uint32_t budget, uint32_t short_budget);
