/* Programs on a pseudo-terminal (forkpty), with which a test talks like a person. */
#pragma once

#include "tests/support/harness/node.h"

void type(int terminal, const char *line);
/* Reads the output of the terminal until it contains `part`. */
void expect(const struct node *node, int terminal, const char *part);
