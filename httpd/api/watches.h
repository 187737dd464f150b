/* GET /watch: sends the changes of keys as server-sent events (WHATWG HTML, 9.2), in the order of
 * their revisions, each exactly once.
 *
 *   id: R                     event: put | delete
 *   data: {"key":"...","value":"...","revision":R}           (no value for a delete)
 *
 * A client that sends the id of an event as Last-Event-ID continues after this event. If a
 * transaction changed several keys that the client watches, all events except the last one have an
 * id of the form R.K, where K is the position of the change in the transaction. Ids also have a tag that
 * names the cluster (event_id.h). A client without such an id gets one as soon as it has all changes.
 *
 * After some time without an event, which it can shorten with X-Conure-Heartbeat, the client gets a
 * comment. If other keys have changed in the meantime, it also gets an id without an event, so that
 * it can continue from there even if its own keys change rarely. If a client reads so slowly that
 * the history no longer has the next change, it gets `event: gone`, and the answer ends.
 *
 * With initial=true, the answer begins as a scan (scans.h), and the watch continues from its revision:
 *
 *   id: 0, event: reset       event: put, without an id, for each key       id: R, event: synced
 *
 * The id 0 replaces any earlier one, so a client that has only some of the keys gets all of them again.
 * So does one whose id is no longer in the history. Any other id resumes the watch.
 *
 * An id of another cluster counts as missing in the history. It has another tag, or it is still above the
 * node's revision after the node has caught up with the leader (refresh.h).
 *
 * Every node answers from its own data. Each client uses the memory of one chunk of changes; the
 * next chunk is requested when the client has received it.
 *
 * If the node no longer learns of changes (backend/status/liveness.h), the answer ends with the comment
 * `: unavailable: REASON`. It is not an event, because released clients fail at unknown events. */
#pragma once

#include "httpd/backend/front_state.h"
#include "httpd/http/request.h"

int watches_prepare(struct request *request, struct problem *problem);
void watches_serve(struct request *request);

/* Ends the answers of clients that may not watch any more, and all if the process ends
 * (server_is_stopping): those after a complete event. */
void watches_check(struct front *front);
