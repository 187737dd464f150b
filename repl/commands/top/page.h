/* The page that the command top shows. */
#pragma once

#include "repl/commands/top/nodes.h"

void page_append(const struct nodes *nodes, struct buffer *into);
