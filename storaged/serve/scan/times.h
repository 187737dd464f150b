/* Finds the revision for a scan that names a time. Owner: storaged. */
#pragma once

#include "storaged/history/change_log.h"
#include "storaged/store/store.h"

/* The oldest one is forgotten, and begins again if it is needed. */
#define SCAN_TIMES_MAX 64u

/* The searches of scans that have ended with BUSY. Their clients ask again. */
struct scan_times {
    struct change_search interrupted[SCAN_TIMES_MAX];
    unsigned next;
};

/* One step. Returns the same as change_search_step, or -EINVAL if the time is in the future. */
int scan_times_find(struct scan_times *times, struct change_search *search, struct store *store,
                    const struct view *view);
/* The next search for the same time continues this one. */
void scan_times_keep(struct scan_times *times, const struct change_search *search);
