#include "proto/commands/token.h"

#include "proto/commands/command.h"
#include "proto/commands/once.h"
#include "proto/format_table.h"

#include <errno.h>
#include <stddef.h>
#include <string.h>

/* ---- a token ---- */

static bool prefix_is_valid(const void *value)
{
    const struct token_prefix *prefix = value;
    return prefix->right == TOKEN_READ || prefix->right == TOKEN_WRITE;
}

static const struct format prefix_format = {
    sizeof(struct token_prefix),
    MEMBERS(MEMBER(token_prefix, right), BLOB(token_prefix, prefix, 0, LIMIT_KEY_BYTES_CAP)),
    .is_valid = prefix_is_valid};

static bool token_is_valid(const void *value)
{
    const struct token *token = value;
    return !(token->rights & ~(TOKEN_CLUSTER | TOKEN_TOKENS));
}

/* Most of the struct is space for prefixes, which a decoder need not clear. */
static const struct format token_format = {
    offsetof(struct token, prefixes),
    MEMBERS(MEMBER(token, hash), MEMBER(token, rights), MEMBER_NOT_EMPTY(token, id)),
    .record = &prefix_format, .is_valid = token_is_valid};

void token_encode(struct buffer *into, const struct token *token)
{
    format_put(into, &token_format, token);
    wire_put_u32(into, token->prefixes_count);
    for (unsigned i = 0; i < token->prefixes_count; i++)
        format_put(into, &prefix_format, &token->prefixes[i]);
}

int token_decode(const uint8_t *bytes, size_t length, struct token *ret_token)
{
    struct wire_reader reader = wire_reader_of(bytes, length);
    struct message_list prefixes;
    int code = format_decode_list(&reader, &token_format, ret_token, &prefixes);
    if (code || length > TOKEN_BYTES_MAX || prefixes.left > TOKEN_PREFIXES_MAX)
        return -EPROTO;
    ret_token->prefixes_count = prefixes.left;
    for (unsigned i = 0; i < ret_token->prefixes_count; i++)
        (void)format_next(&prefixes, &prefix_format, &ret_token->prefixes[i]);
    return 0;
}

/* ---- commands ---- */

void token_create_encode(struct buffer *into, const struct token *token)
{
    wire_put_u8(into, COMMAND_CREATE_TOKEN);
    token_encode(into, token);
}

static int decode_after(uint8_t operation, struct bytes command, struct token *ret_token)
{
    return command_operation_of(command) == operation
               ? token_decode(command.bytes + 1, command.length - 1, ret_token)
               : -EPROTO;
}

int token_create_decode(const uint8_t *bytes, size_t length, struct token *ret_token)
{
    return decode_after(COMMAND_CREATE_TOKEN, (struct bytes){bytes, length}, ret_token);
}

void token_change_encode(struct buffer *into, const struct token *token)
{
    wire_put_u8(into, COMMAND_CHANGE_TOKEN);
    token_encode(into, token);
}

int token_change_decode(const uint8_t *bytes, size_t length, struct token *ret_token)
{
    return decode_after(COMMAND_CHANGE_TOKEN, (struct bytes){bytes, length}, ret_token);
}

static const struct format expiring_format = {
    sizeof(struct expiring_token),
    MEMBERS(TAG(COMMAND_CREATE_EXPIRING_TOKEN),
            MEMBER_FROM_TO(expiring_token, lease, TOKEN_LEASE_MIN, UINT64_MAX),
            MEMBER_FROM_TO(expiring_token, ttl_ms, LIMIT_TTL_MS_MIN, LIMIT_TTL_MS_MAX))};

void token_create_expiring_encode(struct buffer *into, const struct expiring_token *command)
{
    format_put(into, &expiring_format, command);
    token_encode(into, &command->token);
}

int token_create_expiring_decode(const uint8_t *bytes, size_t length,
                                 struct expiring_token *ret_command)
{
    struct wire_reader reader = wire_reader_of(bytes, length);
    return format_get(&reader, &expiring_format, ret_command)
               ? token_decode(reader.at, reader.left, &ret_command->token)
               : -EPROTO;
}

/* No client can send this Idempotency-Key. */
static const uint8_t initial_key[] = "\ninitial_token_file";

void token_initial_encode(struct buffer *into, const struct token *token)
{
    once_encode(into, &(struct once){.key = initial_key, .key_bytes = sizeof(initial_key)});
    token_create_encode(into, token);
}

bool token_is_initial(const uint8_t *bytes, size_t length)
{
    struct once once;
    return !once_decode(bytes, length, &once) && once.key_bytes == sizeof(initial_key) &&
           !memcmp(once.key, initial_key, sizeof(initial_key));
}

const struct format token_delete_format = {sizeof(struct token),
                                           MEMBERS(TAG(COMMAND_DELETE_TOKEN), MEMBER(token, id))};

/* ---- TOKENS ---- */

const struct format tokens_format = {sizeof(uint64_t), MEMBERS(NUMBER_UP_TO(UINT64_MAX))};

static bool record_is_valid(const void *value)
{
    const struct tokens_record *record = value;
    struct token token;
    return !token_decode(record->token, record->token_bytes, &token);
}

static const struct format record_format = {
    sizeof(struct tokens_record),
    MEMBERS(MEMBER(tokens_record, number), BLOB(tokens_record, token, 1, TOKEN_BYTES_MAX)),
    .is_valid = record_is_valid};

const struct format tokens_ok_format = {
    sizeof(struct tokens_head), MEMBERS(MEMBER(tokens_head, version)), .record = &record_format};

static bool newer_is_valid(const void *value)
{
    const struct newer_token *record = value;
    struct token token;
    return !token_decode(record->token, record->token_bytes, &token);
}

static const struct format newer_format = {
    sizeof(struct newer_token),
    MEMBERS(MEMBER(newer_token, number), MEMBER(newer_token, ttl_ms),
            MEMBER(newer_token, is_changed), BLOB(newer_token, token, 1, TOKEN_BYTES_MAX)),
    .is_valid = newer_is_valid};

const struct format newer_tokens_format = {0, NO_MEMBERS, .record = &newer_format};
