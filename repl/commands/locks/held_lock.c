#include "repl/commands/locks/held_lock.h"

#include "common/clock.h"
#include "repl/client/interrupt.h"
#include "repl/client/request.h"

#include <stdio.h>
#include <sys/param.h>

static uint64_t longest_request_ms(const struct held_lock *lock)
{
    return MAX(lock->invocation->options->timeout_ms, REPL_TIMEOUT_MS);
}

/* Sends a request whose repetition does no harm, even if its outcome is unknown. A silent
 * connection leaves time for another attempt. A slow name lookup would only begin again. Returns
 * the status, which is 503 if no server has answered, and 0 if a retry would not help. */
static long ask(const struct held_lock *lock, const char *method, const char *path,
                uint64_t timeout_ms)
{
    const struct options *options = lock->invocation->options;
    struct client *client = &lock->invocation->session->client;
    uint64_t most_ms = longest_request_ms(lock); /* signals wait meanwhile */
    struct client_request request = {.method = method,
                                     .path = path,
                                     .servers = &options->servers,
                                     .token = options->token,
                                     .timeout_ms = MIN(timeout_ms, most_ms),
                                     .silence_ms = lock->ttl_ms / 4};
    struct error error = {""};
    enum client_result result = client_call(client, &request, &error);
    if (result == CLIENT_ANSWERED)
        return client->answer.status;
    return result == CLIENT_FAILED || result == CLIENT_FOREIGN ? 0 : 503;
}

static long ask_lease(struct held_lock *lock, const char *method, uint64_t timeout_ms)
{
    char path[64];
    snprintf(path, sizeof(path), "/leases/%llu", lock->lease);
    long status = ask(lock, method, path, timeout_ms);
    if (status == 404)
        lock->lease = 0;
    return status;
}

/* Of the lease in the last answer. It is less than expected if a virtual machine was paused. */
static uint64_t remaining_ms(const struct held_lock *lock)
{
    cJSON *lease = client_json(&lock->invocation->session->client.answer);
    double ms = 1000 * cJSON_GetNumberValue(cJSON_GetObjectItem(lease, "remaining_s"));
    cJSON_Delete(lease);
    return ms > 0 ? (uint64_t)MIN(ms, (double)LIMIT_TTL_MS_MAX) : 0;
}

uint64_t held_lock_lease_ms(const struct held_lock *lock)
{
    return MAX(lock->ttl_ms, lock->hold_ms);
}

bool held_lock_renew(struct held_lock *lock, uint64_t timeout_ms)
{
    uint64_t now_ms = clock_boot_ms();
    bool is_due = lock->expires_ms <= now_ms + lock->ttl_ms;
    if (ask_lease(lock, is_due ? "POST" : "GET", timeout_ms) != 200)
        return false;
    if (is_due)
        lock->expires_ms = now_ms + held_lock_lease_ms(lock);
    else /* if little is left, the next call renews the lease */
        lock->expires_ms = MIN(lock->expires_ms, now_ms + MAX(remaining_ms(lock), lock->ttl_ms));
    return true;
}

/* A lease never expires early, so the hold does not depend on an answer. */
static void keep(struct held_lock *lock, uint64_t timeout_ms)
{
    if (!lock->lease || ask_lease(lock, "GET", timeout_ms) == 404)
        WARN(lock->invocation, "the lock was lost before the time of --hold had passed");
    lock->lease = 0;
    lock->kept_until_ms = 0;
}

void held_lock_try_release(struct held_lock *lock, uint64_t timeout_ms)
{
    char path[3 * LIMIT_LOCK_NAME_BYTES_MAX + 100];
    if (clock_boot_ms() < lock->kept_until_ms)
        keep(lock, timeout_ms);
    if (!lock->lease)
        return;
    snprintf(path, sizeof(path), "%s?lease=%llu", (char *)lock->path.bytes, lock->lease);
    long status = ask(lock, "DELETE", path, timeout_ms);
    if (outcome_exit_code(status) == EXIT_UNAVAILABLE)
        return;
    if (status != 200 && status != 404)
        WARN(lock->invocation, HELD_LOCK_REMAINS);
    lock->lease = 0;
}

void held_lock_release(struct held_lock *lock, bool is_in_hurry)
{
    uint64_t now_ms = clock_boot_ms();
    uint64_t until_ms = now_ms + (is_in_hurry ? REPL_LEAVE_MS_MAX : longest_request_ms(lock));
    do
        held_lock_try_release(lock, until_ms - now_ms);
    while (lock->lease && !interrupt_requested && request_pause() &&
           (now_ms = clock_boot_ms()) < until_ms);
}
