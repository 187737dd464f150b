#include "httpd/backend/writes/write.h"

#include "common/entropy.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/auth/client_name.h"
#include "proto/author.h"
#include "proto/commands/envelope.h"
#include "proto/commands/work.h"
#include "proto/hello.h"
#include "proto/message.h"

#include <assert.h>
#include <string.h>

_Static_assert(HTTPD_CLIENT_NAME_BYTES_MAX <= AUTHOR_BYTES_MAX, "each name can be an author");

static struct once once_of(const struct request *request)
{
    const char *key = request->head.idempotency_key;
    if (!key)
        return (struct once){0};
    size_t length = strlen(key);
    while (length > 0 && (key[length - 1] == ' ' || key[length - 1] == '\t'))
        length--;
    return (struct once){.is_stored = true, .key = (const uint8_t *)key, .key_bytes = length};
}

bool write_has_valid_key(const struct request *request)
{
    size_t length = once_of(request).key_bytes;
    return !request->head.idempotency_key || (length > 0 && length <= ONCE_KEY_BYTES_MAX);
}

static struct envelope envelope_of(const struct request *request)
{
    const struct write *write = request->write;
    assert(request->credentials || !write->has_author);
    struct bytes author = write->has_author ? client_name(request) : (struct bytes){0};
    return (struct envelope){
        .work_limit = write->work_limit,
        .author = author.bytes,
        .author_bytes = author.length,
        .short_key_budget = write->short_key_budget,
        .key_budget = write->key_budget,
        .token = request->token,
        .checks_keys = write->checks_keys,
        .lease_seed = write->lease_seed,
        .client = {.client = write->client.bytes, .client_bytes = write->client.length},
        .once = once_of(request)};
}

struct propose_head write_needs(const struct request *request)
{
    const struct write *write = request->write;
    struct envelope envelope = envelope_of(request);
    struct propose_head head = envelope_needs(&envelope, (uint8_t)write->operation);
    if (write->upgrades_to && write->upgrades_to >= head.since)
        return (struct propose_head){.since = write->upgrades_to};
    /* An application must not end the operator's chance to downgrade. */
    head.is_optional |= head.since == MESSAGES_VERSION;
    return head;
}

void write_declare(const struct request *request)
{
    const struct node_state *node = &request->front->node_state;
    struct write *write = request->write;
    if (write->needs_key_budget) {
        write->key_budget = node->key_budget;
        write->short_key_budget = write->is_open_ended ? node->short_key_budget : 0;
        /* storaged checks the rights of a user for each lease that gets a key. */
        write->is_open_ended |= user_is_number(request->token) && !access_rights(request)->is_root;
    }
    if (write->is_open_ended || write->steps > WORK_PLAIN)
        write->work_limit = write->steps + (write->is_open_ended ? WRITE_FIRST_STEPS_MIN : 0);
    /* The front end's own writes have no credentials. */
    write->has_author = request->credentials;
    if (write->operation == COMMAND_GRANT_LEASE || write->operation == COMMAND_ACQUIRE_LOCK)
        write->lease_seed = entropy_unrepeatable_number();
    write->head = write_needs(request);
}

/* The head was derived from write->operation. With another command, replicas could diverge. */
static void encode(const struct request *request, const struct envelope *envelope,
                   struct buffer *into)
{
    const struct write *write = request->write;
    envelope_encode(into, envelope);
    size_t start = into->length;
    write->kind->encode_command(request, into);
    uint8_t operation = command_operation_of(
        envelope_content((struct bytes){into->bytes + start, into->length - start}));
    assert(write->operation == (operation == COMMAND_PUT_WITH_LEASE ? COMMAND_PUT : operation));
}

/* A command that leaves no space for its author has none. */
void write_encode(const struct request *request, struct buffer *into)
{
    struct envelope envelope = envelope_of(request);
    size_t start = into->length;
    encode(request, &envelope, into);
    if (into->length - start > PROPOSE_BLOB_BYTES_MAX) {
        into->length = start;
        envelope.author_bytes = 0;
        encode(request, &envelope, into);
    }
}

struct command_result write_result(const struct result_record *record)
{
    struct command_result result;
    if (command_result_decode(record->result, record->result_bytes, &result))
        result.status = PROTO_STATUS_UNKNOWN;
    return result;
}

bool write_is_too_new(const struct request *request, unsigned status)
{
    return status == PROTO_STATUS_BAD_REQUEST && request->write && request->write->head.since &&
           (!request->write->head.is_optional || request->write->head.since == MESSAGES_VERSION);
}
