/* Reads the cgroups of a process, in both versions. A daemon's sandbox hides them. */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

typedef void cgroup_fn(void *context, const char *directory, bool is_version_1);

/* Calls `fn` for the group of a process (0: this one), and then for each parent, whose limits apply
 * too. A directory may be missing: a container may see only the top, which is its own group. */
void cgroup_walk(pid_t pid, const char *controller, cgroup_fn *fn, void *context);
/* Returns the first (0) or second (1) number after the label. UINT64_MAX: the file is missing, or
 * says "max" or -1. */
uint64_t cgroup_read(const char *directory, const char *name, const char *label, unsigned index);
