/* Writes changes of keys, as many with one request as the server accepts. Each change names the
 * revision that it replaces, so a batch fails as a whole if another client has written one of its
 * keys in the meantime. */
#pragma once

#include "repl/client/request.h"

struct change {
    struct buffer key, value;
    bool is_delete;
    bool is_tied;        /* it belongs in the batch of the previous change, if that has space */
    uint64_t revision;   /* that the key must have; 0: it must not exist */
    uint64_t lease;      /* to which the key is attached; 0: none */
    uint64_t expires_ms; /* clock_boot_ms() at the end of the key's own TTL; 0: none */
    size_t json_bytes;   /* in a transaction, at most */
};

/* Copies the key and the value. Without a value, the key is deleted. */
struct change change_new(struct bytes key, const struct bytes *value, uint64_t revision);
void change_free(struct change *change);

/* How many of the first changes fit one request: at least one, unless there is none. */
size_t batch_length(const struct change *changes, size_t count);

/* These take a batch, and return an exit code after an error was printed. */

/* *ret_holds: the keys had the expected revisions, and were written. */
int batch_write(const struct invocation *invocation, const struct change *changes, size_t count,
                bool *ret_holds);
/* Fails if the token may not write one of the keys. Changes no key. */
int batch_check_rights(const struct invocation *invocation, const struct change *changes,
                       size_t count);

/* Asks whether the server accepts a key and a value of these sizes, because its limits are not
 * published. Changes no key. `ret_refusal` is "" if it does. */
int batch_check_size(const struct invocation *invocation, struct bytes key, struct bytes value,
                     struct error *ret_refusal);
