/* The body of an answer that is made while it is sent. The text is rendered in steps, each when the
 * client has received the one before. server_run_streams does it, so that the requests of others need
 * not wait. */
#pragma once

#include "common/buffer.h"

#include <stdbool.h>
#include <sys/queue.h>

struct request;

enum stream_outcome {
    STREAM_TEXT, /* some text was rendered */
    STREAM_WAIT, /* there is nothing now; stream_wake follows */
    STREAM_END,
    STREAM_BROKEN, /* HTTP/1.1 closes the connection; for HTTP/2, see exchange_abort */
};

/* The first member of the struct of its owner. */
struct stream {
    struct request *request;
    enum stream_outcome (*render)(struct stream *stream); /* appends to `text`, which is empty */
    void (*free)(struct stream *stream);                  /* called when the answer ends */
    /* If it is set when a text was sent, the stream is freed, and the answer continues with the one
     * that this returns. */
    struct stream *(*make_next)(struct request *request);
    struct buffer text; /* may have content before the first step */
    bool has_lines;     /* with HTTP/1.1, each line of a text is a chunk of its own */
    /* It holds nothing but its text, so the client may take any time to read that, unless the memory is
     * short (budget.h). A slow client cannot be told from one that has stopped: its buffers may hold the
     * work of hours. */
    bool is_patient;
    bool is_waiting;
    bool is_ready; /* it is in the server's list `streaming` */
    TAILQ_ENTRY(stream) link;
};

TAILQ_HEAD(stream_list, stream);

/* There may be text again. Does nothing unless the stream is waiting. */
void stream_wake(struct stream *stream);

/* ---- for this folder ---- */

/* Replaces the text, which was sent, by the next one. */
enum stream_outcome stream_render(struct stream *stream);
/* The client has received the text, and the next one can be rendered. It may free the stream. */
void stream_on_sent(struct stream *stream);
/* Makes it wait for its turn in server_run_streams. */
void stream_continue(struct stream *stream);
void stream_stop(struct stream *stream);
