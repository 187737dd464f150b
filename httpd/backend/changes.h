/* Connects the feed (feed/feed.h) to storaged and to the event loop: sends its calls, and tells the owners of
 * watchers when there is news. */
#pragma once

#include "httpd/backend/front_state.h"
#include "httpd/feed/feed.h"

/* The message that asks storaged: WATCH; or EVENTS, for watchers of ranges and for the lineage of
 * records. */
struct watch_call {
    uint16_t type;
    const struct format *format, *reply;
};

/* Sets front->feed. */
struct changes *changes_new(struct front *front, const struct watch_call *call);
/* There must be no watcher. */
void changes_free(struct changes *changes);
/* At the end of each turn: before the streams are continued, and after them. */
void changes_tell(struct changes *changes);
void changes_ask(struct changes *changes);
/* For the functions of the feed that take a reply. */
uint64_t changes_epoch(const struct front *front);
