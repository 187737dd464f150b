#include "httpd/http/output.h"

#include <assert.h>

void output_begin(struct output *output)
{
    output->bytes = output->copies.length = output->count = 0;
}

void output_copy(struct output *output, struct bytes bytes)
{
    assert(output->count < OUTPUT_PARTS_MAX || !output->parts[output->count - 1].iov_base);
    if (!output->count || output->parts[output->count - 1].iov_base)
        output->parts[output->count++] = (struct iovec){0};
    output->parts[output->count - 1].iov_len += bytes.length;
    output->bytes += bytes.length;
    buffer_append(&output->copies, bytes.bytes, bytes.length);
}

void output_borrow(struct output *output, struct bytes bytes)
{
    if (bytes.length < OUTPUT_BORROWED_BYTES_MIN || output->count + 2 > OUTPUT_PARTS_MAX) {
        output_copy(output, bytes);
        return;
    }
    output->parts[output->count++] = (struct iovec){(void *)bytes.bytes, bytes.length};
    output->bytes += bytes.length;
}

void output_finish(struct output *output)
{
    uint8_t *copy = output->copies.bytes;
    for (struct iovec *part = output->parts; part < output->parts + output->count; part++) {
        if (part->iov_base)
            continue;
        part->iov_base = copy;
        copy += part->iov_len;
    }
}

void output_keep_rest(const struct output *output, struct buffer *into)
{
    size_t bytes = 0;
    for (unsigned i = 0; i < output->count; i++)
        bytes += output->parts[i].iov_len;
    (void)buffer_reserve(into, bytes);
    for (unsigned i = 0; i < output->count; i++)
        buffer_append(into, output->parts[i].iov_base, output->parts[i].iov_len);
}
