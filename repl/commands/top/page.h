/* The page that the command top shows. */
#pragma once

#include "repl/client/display.h"
#include "repl/commands/top/nodes.h"

/* Its tables are shortened so that all of them fit into this size, if possible. */
void page_append(const struct nodes *nodes, struct display_size size, struct buffer *into);
