/* Finds only the end of an answer. A complete HTTP library would use as much CPU time as some of
 * the servers. */
#include "tests/bench/dialect.h"

#include "common/base64.h"
#include "common/entropy.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* ---- requests ---- */

__attribute__((format(printf, 2, 3))) static void add(struct buffer *into, const char *format, ...)
{
    char text[512];
    va_list arguments;
    va_start(arguments, format);
    int length = vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    buffer_append(into, text, (size_t)length);
}

static void add_text(struct buffer *into, const char *text)
{
    buffer_append(into, text, strlen(text));
}

/* With CONURE_TOKEN in the environment, each request has this token. */
static void add_token(struct buffer *into)
{
    static const char *token;
    token = token ? token : getenv("CONURE_TOKEN");
    token = token ? token : "";
    if (token[0])
        add(into, "Authorization: Bearer %s\r\n", token);
}

static void add_get(struct buffer *into, const char *path, const char *key, const char *query)
{
    add_text(into, "GET ");
    add_text(into, path);
    add_text(into, key);
    add_text(into, query);
    add_text(into, " HTTP/1.1\r\nHost: localhost\r\n");
    add_token(into);
    add_text(into, "\r\n");
}

/* The caller appends the body. */
static void add_head(struct buffer *into, const char *method, const char *path, const char *key,
                     const char *type, size_t body_bytes)
{
    add(into,
        "%s %s%.16s HTTP/1.1\r\nHost: localhost\r\nContent-Type: %s\r\n"
        "Content-Length: %zu\r\n",
        method, path, key, type, body_bytes);
    add_token(into);
    add_text(into, "\r\n");
}

/* Inserts a random key before the empty line. */
static void add_idempotency_key(struct buffer *into)
{
    into->length -= 2;
    add(into, "Idempotency-Key: %016lx%016lx\r\n\r\n", entropy_unrepeatable_number(),
        entropy_unrepeatable_number());
}

static void conure_request(struct buffer *into, enum operation operation, const char *key,
                           const char *value, size_t value_bytes)
{
    if (operation == OPERATION_GET || operation == OPERATION_STALE) {
        add_get(into, "/kv?key=", key, operation == OPERATION_STALE ? "&stale=true" : "");
        return;
    }
    bool is_put = operation == OPERATION_PUT || operation == OPERATION_PUT_ONCE;
    add_head(into, is_put ? "PUT" : "POST", is_put ? "/kv?key=" : "/kv?increment=1&key=", key,
             "application/octet-stream", is_put ? value_bytes : 0);
    if (operation >= OPERATION_PUT_ONCE)
        add_idempotency_key(into);
    if (is_put)
        buffer_append(into, value, value_bytes);
}

static void etcd2_request(struct buffer *into, enum operation operation, const char *key,
                          const char *value, size_t value_bytes)
{
    if (operation != OPERATION_PUT) {
        add_get(into, "/v2/keys/", key, operation == OPERATION_GET ? "?quorum=true" : "");
        return;
    }
    add_head(into, "PUT", "/v2/keys/", key, "application/x-www-form-urlencoded", value_bytes + 6);
    add(into, "value=");
    buffer_append(into, value, value_bytes);
}

static void etcd3_request(struct buffer *into, enum operation operation, const char *key,
                          const char *value, size_t value_bytes)
{
    static struct buffer body;
    body.length = 0;
    add(&body, "{\"key\":\"");
    base64_append(&body, (const uint8_t *)key, DIALECT_KEY_BYTES);
    if (operation == OPERATION_PUT) {
        add(&body, "\",\"value\":\"");
        base64_append(&body, (const uint8_t *)value, value_bytes);
    }
    add(&body, operation == OPERATION_STALE ? "\",\"serializable\":true}" : "\"}");
    add_head(into, "POST", operation == OPERATION_PUT ? "/v3/kv/put" : "/v3/kv/range", "",
             "application/json", body.length);
    buffer_append(into, body.bytes, body.length);
}

static void redis_request(struct buffer *into, enum operation operation, const char *key,
                          const char *value, size_t value_bytes)
{
    if (operation == OPERATION_INCREMENT) {
        add(into, "*2\r\n$4\r\nINCR\r\n$16\r\n%.16s\r\n", key);
        return;
    }
    if (operation != OPERATION_PUT) {
        add(into, "*2\r\n$3\r\nGET\r\n$16\r\n%.16s\r\n", key);
        return;
    }
    add(into, "*3\r\n$3\r\nSET\r\n$16\r\n%.16s\r\n$%zu\r\n", key, value_bytes);
    buffer_append(into, value, value_bytes);
    add(into, "\r\n");
}

/* ---- answers ---- */

/* The value of this header field, or NULL. */
static const char *header(const char *head, const char *end, const char *name)
{
    size_t length = strlen(name);
    for (const char *line = head; (line = memchr(line, '\n', (size_t)(end - line)));)
        if ((size_t)(end - ++line) > length && !strncasecmp(line, name, length))
            return line + length;
    return NULL;
}

/* The length of a chunked body, or 0 if it is incomplete. The servers send no trailers. */
static size_t chunked(const char *bytes, size_t length)
{
    size_t at = 0;
    for (;;) {
        const char *line_end = memmem(bytes + at, length - at, "\r\n", 2);
        if (!line_end)
            return 0;
        size_t chunk = strtoul(bytes + at, NULL, 16);
        at = (size_t)(line_end - bytes) + 2 + chunk + 2;
        if (at > length)
            return 0;
        if (!chunk)
            return at;
    }
}

static size_t http_answer(const char *bytes, size_t length, bool *ret_good)
{
    const char *head_end = memmem(bytes, length, "\r\n\r\n", 4);
    if (!head_end)
        return 0;
    size_t head = (size_t)(head_end - bytes) + 4;
    const char *content_length = header(bytes, head_end, "Content-Length:");
    *ret_good = length > 9 && bytes[9] == '2';
    if (content_length) {
        size_t whole = head + strtoul(content_length, NULL, 10);
        return whole <= length ? whole : 0;
    }
    if (!header(bytes, head_end, "Transfer-Encoding:"))
        return head;
    size_t body = chunked(bytes + head, length - head);
    return body ? head + body : 0;
}

static size_t redis_answer(const char *bytes, size_t length, bool *ret_good)
{
    const char *line_end = memmem(bytes, length, "\r\n", 2);
    if (!line_end)
        return 0;
    size_t line = (size_t)(line_end - bytes) + 2;
    *ret_good = bytes[0] == '+' || bytes[0] == ':' || (bytes[0] == '$' && bytes[1] != '-');
    if (bytes[0] != '$' || bytes[1] == '-')
        return line;
    size_t whole = line + strtoul(bytes + 1, NULL, 10) + 2;
    return whole <= length ? whole : 0;
}

static const struct dialect dialects[] = {
    {"conure", conure_request, http_answer},
    {"etcd2", etcd2_request, http_answer},
    {"etcd3", etcd3_request, http_answer},
    {"redis", redis_request, redis_answer},
};

const struct dialect *dialect_of(const char *name)
{
    for (size_t i = 0; i < sizeof(dialects) / sizeof(*dialects); i++)
        if (!strcmp(dialects[i].name, name))
            return &dialects[i];
    return NULL;
}
