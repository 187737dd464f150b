/* The views that storaged keeps for the ranges of this process. A range that needs more than one chunk
 * takes one, and waits if none is free. Meanwhile, clients that do not read lose theirs.
 *
 *   views_take --> (storaged has the view) --views_close--> SCAN_CLOSE --> free for the next range */
#pragma once

#include "httpd/backend/front_state.h"

/* The right of one request to a view. Zeroed: it has none. */
struct view_slot {
    struct request *request; /* NULL: it has left */
    TAILQ_ENTRY(view_slot) link;
    bool is_taken;
    void (*on_taken)(void *context); /* NULL: it does not wait */
    void *context;
    uint64_t scan;       /* in storaged; 0: none */
    uint64_t connection; /* on which `scan` is valid */
};

/* false: no view is free. */
bool views_take(struct view_slot *slot, struct request *request);
/* Waits for one, without a time limit. The request loses its reservation (budget.h), for which the
 * owners of the views may be waiting. */
void views_wait(struct view_slot *slot, struct request *request, void (*on_taken)(void *context),
                void *context);
/* Notes the scan that a reply has named, or 0 if it has ended. */
void views_set_scan(struct front *front, struct view_slot *slot, uint64_t scan);
/* A scan ends with the connection on which it was opened. */
bool views_has_scan(const struct front *front, const struct view_slot *slot);
/* The request ends, but storaged has yet to name the scan. */
void views_leave(struct view_slot *slot);
/* Ends the scan or the wait, if there is one, and zeroes the slot. */
void views_close(struct front *front, struct view_slot *slot);

/* How many are in use, also those that are being closed. */
unsigned views_count(const struct front *front);

struct views *views_new(void);
void views_at_turn_end(struct front *front);
void views_end(struct front *front);
