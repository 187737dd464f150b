/* The frames of HTTP/2 for one write. Long parts of responses are not copied, but sent from where they
 * are. Only for http2.c and outbox.c. */
#pragma once

#include "common/buffer.h"
#include "httpd/http/limits.h"

#include <sys/uio.h>

/* Copying less than this is cheaper than two more parts are for the kernel. */
#define OUTPUT_BORROWED_BYTES_MIN 1024u
#define OUTPUT_PARTS_MAX (2 * (HTTPD_OUTPUT_BYTES_SOFT / OUTPUT_BORROWED_BYTES_MIN + 2))

struct output {
    size_t bytes;
    unsigned count;
    struct iovec parts[OUTPUT_PARTS_MAX]; /* until output_finish, those in `copies` have no base */
    struct buffer copies;
};

void output_begin(struct output *output);
void output_copy(struct output *output, struct bytes bytes);
/* The bytes must remain until the parts were sent. */
void output_borrow(struct output *output, struct bytes bytes);
void output_finish(struct output *output);
/* Appends what channel_drop_sent has left of the parts. */
void output_keep_rest(const struct output *output, struct buffer *into);
