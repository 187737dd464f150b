/* What a daemon knows about its own process and disk. It is part of its status (status.h), because
 * the sandbox of httpd hides other processes. */
#pragma once

#include <stdint.h>

struct process {
    uint64_t restarts;     /* after the daemon ended by itself, since the launcher was started */
    uint64_t memory_bytes; /* resident */
    uint64_t cpu_us;
    uint64_t disk_free_bytes; /* of its directory; both are 0 for httpd */
    uint64_t disk_bytes;
    uint64_t log_lines_lost;
};

/* Describes the calling process. `directory` is that of its files, or NULL. */
void process_describe(const char *directory, struct process *ret_process);
