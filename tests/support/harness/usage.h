/* The resources that a process uses, from /proc. */
#pragma once

#include <sys/types.h>

/* A figure of /proc/PID/status: "VmRSS", "VmHWM" (its maximum) or "RssAnon" in KiB, or
 * "voluntary_ctxt_switches", which tells how often the main thread has waited. 0: there is no such
 * process or figure. */
unsigned usage_figure(pid_t pid, const char *figure);
/* Resets VmHWM to the current value. */
void usage_forget_peak(pid_t pid);
/* The CPU time in ticks of sysconf(_SC_CLK_TCK). Fails the test if the process has ended. */
unsigned long usage_cpu_ticks(pid_t pid);
/* The number of open descriptors. Fails the test if the process has ended. */
unsigned usage_descriptors(pid_t pid);
