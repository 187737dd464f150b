/* What httpd reads from strangers: heads, targets, queries, conditions, chunked bodies, and the JSON
 * of /txn and of /join. Any bytes give a result or a problem, and what a head is taken for is what
 * it says to a strict reader. The first byte chooses. */
#include "tests/search/fuzz/scratch.h"

#include "httpd/api/condition.h"
#include "httpd/api/fields.h"
#include "httpd/api/range.h"
#include "httpd/api/transaction_read.h"
#include "httpd/http/chunks.h"
#include "httpd/http/head.h"
#include "httpd/http/origin.h"
#include "httpd/http/uri.h"

#include <stdlib.h>
#include <string.h>

static volatile uint64_t sink; /* bytes given out are read, so that the sanitizer sees them */

static void touch(const void *bytes, size_t length)
{
    for (size_t i = 0; i < length; i++)
        sink += ((const uint8_t *)bytes)[i];
}

static void target(const char *text, size_t length)
{
    uint8_t *scratch = malloc(length + 1);
    uint8_t *path = malloc(length + 1);
    struct uri uri;
    struct error error;
    struct problem problem = {0};
    struct range *range = malloc(sizeof(*range));
    struct kv_read read = {0};
    size_t path_bytes;
    if (!uri_parse(text, length, scratch, &uri, &error)) {
        for (unsigned i = 0; i < uri.parameters_count; i++) {
            touch(uri.parameters[i].name, uri.parameters[i].name_bytes);
            touch(uri.parameters[i].value, uri.parameters[i].value_bytes);
        }
        if (!uri_decode(uri.path, uri.path_bytes, false, path, &path_bytes))
            touch(path, path_bytes);
        if (!range_read_moment(&uri, &read, &problem))
            sink += read.at;
        if (range_is_asked(&uri) && !range_read(&uri, range, &problem)) {
            touch(range->open.start, range->open.start_bytes);
            touch(range->open.end, range->open.end_bytes);
            touch(range->open.after, range->open.after_bytes);
        }
    }
    free(range);
    free(path);
    free(scratch);
}

/* An accepted head has only lines that end with CR LF, and none that begins with a blank. */
static void expect_strict(const char *raw, size_t length)
{
    for (size_t i = 0; i < length; i++) {
        bool is_feed = raw[i] == '\n', follows_cr = i > 0 && raw[i - 1] == '\r';
        bool begins_line = i > 0 && raw[i - 1] == '\n';
        if (raw[i] == '\0' || is_feed != follows_cr ||
            (begins_line && (raw[i] == ' ' || raw[i] == '\t')))
            abort();
    }
}

static void head(const char *raw, size_t length)
{
    static const struct config config = {.http_hosts = {"a"}, .http_hosts_count = 1};
    struct head head;
    struct problem problem = {0};
    struct command command = {0};
    size_t end = head_find_end(raw, length);
    char *text = malloc(end + 1);
    memcpy(text, raw, end);
    int status = end ? head_parse(text, end, &head, &problem) : 400;
    if (!end || status) {
        if (end &&
            (!problem.close || (status != 400 && status != 414 && status != 431 && status != 505)))
            abort();
        free(text);
        return;
    }
    expect_strict(raw, end);
    status = origin_check(&config, "", false, &head, head.method, &problem);
    if (status && status != 403 && status != 421)
        abort();
    if (!condition_parse(head.if_match, head.if_none_match, &command, &problem))
        sink += command.revision;
    target(head.target, head.target_bytes);
    free(text);
}

/* The result must not depend on how the bytes are divided among packets. */
static size_t read_chunks(const uint8_t *bytes, size_t length, size_t step, uint64_t *ret_sum,
                          enum chunks_outcome *ret_outcome)
{
    struct chunks chunks = {0};
    size_t left = 0, total = 0;
    const uint8_t *at = bytes, *data = NULL;
    size_t data_bytes = 0;
    *ret_sum = 0;
    *ret_outcome = CHUNKS_MORE;
    while (*ret_outcome == CHUNKS_MORE && at + left < bytes + length) {
        left = (size_t)(bytes + length - at) < step ? (size_t)(bytes + length - at) : step;
        while ((*ret_outcome = chunks_read(&chunks, &at, &left, &data, &data_bytes)) == CHUNKS_DATA)
            for (size_t i = 0; i < data_bytes; i++, total++)
                *ret_sum = *ret_sum * 31 + data[i];
    }
    return total;
}

static void chunked(const uint8_t *bytes, size_t length)
{
    uint64_t sums[2];
    enum chunks_outcome outcomes[2];
    size_t whole = read_chunks(bytes, length, length, &sums[0], &outcomes[0]);
    size_t single = read_chunks(bytes, length, 1, &sums[1], &outcomes[1]);
    if (whole != single || sums[0] != sums[1] || outcomes[0] != outcomes[1])
        abort();
}

static void transaction(const uint8_t *bytes, size_t length)
{
    static const struct config limits = {.key_bytes_max = 1024, .value_bytes_max = 65536};
    struct transaction read = {.has_puts = false};
    struct problem problem = {0};
    struct buffer command = {0};
    struct txn txn;
    uint8_t *body = malloc(length + 1);
    memcpy(body, bytes, length);
    if (!transaction_read(body, length, &limits, &read, &problem)) {
        txn_encode(&command, &read.lists);
        if (txn_decode(command.bytes, command.length, &txn))
            abort(); /* what httpd lets through, storaged takes */
    }
    buffer_free(&command);
    transaction_free_lists(&read);
    free(body);
}

static int take(const char *text, void *into, struct error *error)
{
    (void)into, (void)error;
    sink += strlen(text);
    return 0;
}

static void members(const uint8_t *bytes, size_t length)
{
    struct problem problem = {0};
    struct field fields[] = {{.name = "ID", .parse = take, .description = "a name"},
                             {.name = "RaftAddr", .parse = take, .description = "an address"}};
    (void)fields_read(bytes, length, fields, 2, &problem);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t length)
{
    if (length == 0)
        return 0;
    uint8_t *exact = malloc(length); /* so that a byte too far is seen */
    memcpy(exact, bytes + 1, length - 1);
    switch (bytes[0] % 5) {
    case 0:
        head((const char *)exact, length - 1);
        break;
    case 1:
        target((const char *)exact, length - 1);
        break;
    case 2:
        transaction(exact, length - 1);
        break;
    case 3:
        members(exact, length - 1);
        break;
    case 4:
        chunked(exact, length - 1);
        break;
    }
    free(exact);
    return 0;
}
