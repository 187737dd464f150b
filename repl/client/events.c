#include "repl/client/events.h"

#include <stdio.h>
#include <string.h>

static void clear(struct event *event)
{
    event->id[0] = event->type[0] = '\0';
    event->data.length = 0;
}

static bool end_event(struct events *events)
{
    bool continues = events->on_event(events->context, &events->event);
    if (events->event.id[0])
        snprintf(events->header, sizeof(events->header), EVENT_ID_HEADER "%s", events->event.id);
    clear(&events->event);
    return continues;
}

static bool read_field(const char *line, size_t length, const char *name, char *into,
                       size_t into_bytes)
{
    size_t name_bytes = strlen(name);
    if (length < name_bytes || memcmp(line, name, name_bytes) != 0)
        return false;
    snprintf(into, into_bytes, "%.*s", (int)(length - name_bytes), line + name_bytes);
    return true;
}

/* Ignores other comments and unknown fields. */
bool events_on_line(void *context, char *line, size_t length)
{
    static const char data[] = "data: ";
    const size_t name_bytes = sizeof(data) - 1;
    struct events *events = context;
    struct event *event = &events->event;
    if (!line) /* a new response */
        clear(event);
    else if (!length)
        return end_event(events);
    else if (length >= name_bytes && !memcmp(line, data, name_bytes))
        buffer_append(&event->data, line + name_bytes, length - name_bytes);
    else if (!read_field(line, length, "id: ", event->id, sizeof(event->id)) &&
             !read_field(line, length, "event: ", event->type, sizeof(event->type)))
        (void)read_field(line, length, ": unavailable: ", events->reason, sizeof(events->reason));
    return true;
}

void events_free(struct events *events)
{
    buffer_free(&events->event.data);
}
