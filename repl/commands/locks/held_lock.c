#include "repl/commands/locks/held_lock.h"

#include "common/clock.h"

#include <stdio.h>
#include <sys/param.h>

/* Sends a request whose repetition does no harm, even if its outcome is unknown. A silent
 * connection leaves time for another attempt. A slow name lookup would only begin again. */
static long ask(const struct held_lock *lock, const char *method, const char *path,
                uint64_t timeout_ms)
{
    const struct options *options = lock->invocation->options;
    struct client *client = &lock->invocation->session->client;
    uint64_t most_ms = MAX(options->timeout_ms, REPL_TIMEOUT_MS); /* signals wait meanwhile */
    struct client_request request = {.method = method,
                                     .path = path,
                                     .servers = &options->servers,
                                     .token = options->token,
                                     .timeout_ms = MIN(timeout_ms, most_ms),
                                     .silence_ms = lock->ttl_ms / 4};
    struct error error = {""};
    return client_call(client, &request, &error) == CLIENT_ANSWERED ? client->answer.status : 0;
}

bool held_lock_renew(struct held_lock *lock, uint64_t timeout_ms)
{
    char path[64];
    uint64_t now_ms = clock_boot_ms();
    snprintf(path, sizeof(path), "/leases/%llu", lock->lease);
    long status = ask(lock, "POST", path, timeout_ms);
    if (status == 200)
        lock->renewed_ms = now_ms;
    lock->has_ended = status == 404;
    return status == 200;
}

void held_lock_release(const struct held_lock *lock)
{
    char path[3 * LIMIT_LOCK_NAME_BYTES_MAX + 100];
    snprintf(path, sizeof(path), "%s?lease=%llu", (char *)lock->path.bytes, lock->lease);
    (void)ask(lock, "DELETE", path, lock->ttl_ms);
}
