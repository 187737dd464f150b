/* HTTP requests with libcurl. A client has one connection, which it keeps open. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct client;

struct answer {
    int status; /* 0: no answer; see curl_code */
    int curl_code;
    bool sent; /* false: no byte of the request was sent, so it was not carried out */
    uint64_t ms;
    char *body; /* ends with a NUL; valid until the client's next request */
    size_t body_bytes;
    char etag[32], content_type[64], allow[64], retry_after[16], revision[32], applied_index[32],
        location[256];
};

struct client *client_new(const char *base_url, unsigned timeout_ms);
void client_free(struct client *client);
/* Sends each write only once: libcurl repeats a request without a body if a kept connection turns
 * out to be closed, so from now on each of them gets a new connection. */
void client_send_once(struct client *client);
/* `target` is the encoded path and query. `body` may be NULL; `header` is one more header line, or
 * NULL. */
struct answer client_do(struct client *client, const char *method, const char *target,
                        const void *body, size_t body_bytes, const char *header);

/* "/kv?key=" and the percent-encoded key. */
void key_target(char *into, size_t into_bytes, const void *key, size_t key_bytes);
