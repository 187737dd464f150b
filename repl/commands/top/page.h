/* The page that the command top shows. */
#pragma once

#include "repl/commands/top/nodes.h"

/* Its tables are shortened so that all of them fit into `height` lines, if possible. */
void page_append(const struct nodes *nodes, unsigned height, struct buffer *into);
