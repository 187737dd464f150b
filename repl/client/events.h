/* Assembles the server-sent events of a watch from the lines of its responses, and remembers where
 * the next request has to continue. An incomplete event is dropped, because that request repeats it. */
#pragma once

#include "common/buffer.h"
#include "proto/contracts/event_id.h"

#include <stdbool.h>

#define EVENT_ID_HEADER "Last-Event-ID: "

/* An event without data only carries an id, or is a heartbeat. */
struct event {
    char id[EVENT_ID_BYTES], type[16];
    struct buffer data;
};

struct events {
    /* Set by the owner. It may change the data. false: this is enough. */
    bool (*on_event)(void *context, struct event *event);
    void *context;
    /* Set here. */
    char header[sizeof(EVENT_ID_HEADER) + EVENT_ID_BYTES]; /* for the next request, or "" */
    char reason[256];   /* why the server has ended the response, or "" */
    struct event event; /* that is being read */
};

/* For lines.on_line. */
bool events_on_line(void *context, char *line, size_t length);
void events_free(struct events *events);
