/* The commands of a scenario. README.md describes them. */
#pragma once

#include "tests/unit/scenarios/scenario.h"

/* Runs one line, and writes what happens to scenario->out. Returns NULL, or a static text with the
 * error. Changes that were made before the error remain. */
const char *command_run(struct scenario *scenario, const char *line);
