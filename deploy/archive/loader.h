/* The programs of the archive name /proc/self/fd/LOADER_FD as their dynamic loader; see start.c. */
#pragma once

/* Scripts use small and round numbers, and bash uses 255. deploy/archive.sh reads this line. */
#define LOADER_FD 253
