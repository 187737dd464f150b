/* Connects the feed (feed/feed.h) to storaged and to the event loop: sends its calls, and tells the owners of
 * watchers when there is news. */
#pragma once

#include "httpd/backend/front_state.h"
#include "httpd/feed/feed.h"

/* Sets front->feed. */
struct changes *changes_new(struct front *front);
/* There must be no watcher. */
void changes_free(struct changes *changes);
/* At the end of each turn: before the streams are continued, and after them. */
void changes_tell(struct changes *changes);
void changes_ask(struct changes *changes);
/* For the functions of the feed that take a reply. */
uint64_t changes_epoch(const struct front *front);
