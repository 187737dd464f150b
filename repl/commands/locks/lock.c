/* Asks for a lock, also when nodes fail in the meantime, and runs a program while it has the lock
 * (guard.h).
 *
 * All attempts to ask have the same Idempotency-Key until a node has answered, so the client keeps its
 * position among those that wait. If it is stopped by a signal, it asks once more, but waits only for
 * a moment: then the node either removes it from the queue, or answers that it is the owner, and it
 * releases the lock.
 *
 * Each request has a text that names this client for people. */
#include "repl/commands/functions.h"

#include "common/clock.h"
#include "common/config/config.h"
#include "common/text.h"
#include "repl/client/child.h"
#include "repl/client/interrupt.h"
#include "repl/client/request.h"
#include "repl/commands/locks/guard.h"
#include "repl/commands/locks/held_lock.h"

#include <limits.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

/* ---- asking ---- */

struct asking {
    struct held_lock *lock;
    struct client_request request;
    char key[CLIENT_KEY_BYTES];
    bool waits;
    uint64_t until_ms; /* 0: without end */
    struct error error;
};

static enum client_result ask(struct asking *asking, uint64_t wait_ms, uint64_t timeout_ms)
{
    const struct invocation *invocation = asking->lock->invocation;
    const struct options *options = invocation->options;
    char path[3 * LIMIT_LOCK_NAME_BYTES_MAX + 100];
    snprintf(path, sizeof(path), "%s?ttl=%llums&wait=%llums", (char *)asking->lock->path.bytes,
             (unsigned long long)asking->lock->ttl_ms, (unsigned long long)wait_ms);
    asking->request = (struct client_request){.method = "POST",
                                              .path = path,
                                              .query = (const char *)asking->lock->client.bytes,
                                              .is_write = true,
                                              .servers = &options->servers,
                                              .token = options->token,
                                              .header = asking->key,
                                              .wait_ms = wait_ms,
                                              .connect_ms = timeout_ms,
                                              .timeout_ms = wait_ms + timeout_ms};
    enum client_result result =
        client_call(&invocation->session->client, &asking->request, &asking->error);
    asking->request.path = asking->request.query = NULL;
    return result;
}

static bool read_lock(struct held_lock *lock)
{
    const struct exchange_answer *answer = &lock->invocation->session->client.answer;
    char text[100];
    snprintf(text, sizeof(text), "%.*s", (int)answer->body.length, answer->body.bytes);
    return answer->status == 200 &&
           sscanf(text, "{\"fence\":%llu,\"lease\":%llu}", &lock->fence, &lock->lease) == 2;
}

/* The answer may have arrived late, for example while the machine was suspended. */
static bool still_owns(struct held_lock *lock)
{
    uint64_t until_ms = clock_boot_ms() + lock->ttl_ms;
    while (!held_lock_renew(lock, lock->ttl_ms * 2 / 3))
        if (lock->has_ended || interrupt_requested || clock_boot_ms() >= until_ms ||
            !request_pause())
            return false;
    return true;
}

/* Whether to ask again: elect does not give up, and a client whose lease has expired while it waited
 * for an answer (410) must send a new request. */
static bool should_ask_again(const struct asking *asking, enum client_result result, long status)
{
    bool is_unavailable =
        result == CLIENT_UNAVAILABLE || result == CLIENT_UNKNOWN ||
        (result == CLIENT_ANSWERED && outcome_exit_code(status) == EXIT_UNAVAILABLE);
    return is_unavailable ||
           (result == CLIENT_ANSWERED && (status == 410 || (status == 409 && !asking->until_ms)));
}

static uint64_t time_to_wait(const struct asking *asking)
{
    uint64_t now_ms = clock_monotonic_ms();
    if (!asking->until_ms)
        return REPL_ELECT_WAIT_MS;
    if (!asking->waits)
        return 0;
    return asking->until_ms > now_ms ? asking->until_ms - now_ms : 1;
}

/* A second signal ends this, too. */
static void leave(struct asking *asking)
{
    interrupt_requested = 0;
    uint64_t wait_ms = asking->waits ? REPL_LEAVE_WAIT_MS : 0;
    if (ask(asking, wait_ms, REPL_LEAVE_MS_MAX) == CLIENT_ANSWERED && read_lock(asking->lock))
        held_lock_release(asking->lock);
}

/* Returns the exit code. */
static int acquire(struct asking *asking)
{
    const struct invocation *invocation = asking->lock->invocation;
    const struct options *options = invocation->options;
    long status = 0;
    for (;;) {
        if (!status || status == 200 || status == 409 || status == 410)
            client_make_key(asking->key); /* the former request has ended */
        enum client_result result = ask(asking, time_to_wait(asking), request_timeout_ms(options));
        status = result == CLIENT_ANSWERED ? invocation->session->client.answer.status : -1;
        bool is_owner = status == 200 && read_lock(asking->lock);
        if (is_owner && still_owns(asking->lock))
            return EXIT_CODE_OK;
        if (interrupt_requested)
            return EXIT_CODE_FAILURE;
        bool is_over = asking->until_ms && clock_monotonic_ms() >= asking->until_ms;
        if (!is_owner && (is_over || !should_ask_again(asking, result, status)))
            return request_check(invocation, &asking->request, result, &asking->error);
        (void)request_pause();
    }
}

/* Waits until `until_ms`; 0: without end. */
static int acquire_or_leave(struct held_lock *lock, bool waits, uint64_t until_ms)
{
    struct asking asking = {.lock = lock, .waits = waits, .until_ms = until_ms};
    interrupt_catch();
    int exit_code = acquire(&asking);
    if (interrupt_requested)
        leave(&asking);
    int stopped_by = interrupt_release();
    if (!stopped_by)
        return exit_code;
    (void)raise(stopped_by); /* usually ends this process */
    return 128 + stopped_by;
}

/* ---- the name of this client ---- */

/* The same texts as those that nodes accept. */
static bool is_allowed(const char *text)
{
    size_t length = strlen(text);
    return length <= LIMIT_LOCK_CLIENT_BYTES_MAX && text_is_readable((const uint8_t *)text, length);
}

/* "" if the names of the user and the host are no text. */
static void describe_process(char into[LIMIT_LOCK_CLIENT_BYTES_MAX + 1])
{
    char host[HOST_NAME_MAX + 1] = "";
    const struct passwd *user = getpwuid(geteuid());
    (void)gethostname(host, sizeof(host) - 1);
    snprintf(into, LIMIT_LOCK_CLIENT_BYTES_MAX + 1, "%.100s@%s pid %ld",
             user ? user->pw_name : "unknown", host, (long)getpid());
    if (!is_allowed(into))
        into[0] = '\0';
}

static int name_client(struct held_lock *lock)
{
    char text[LIMIT_LOCK_CLIENT_BYTES_MAX + 1];
    const char *given = lock->invocation->options->client;
    if (given && !is_allowed(given))
        return FAIL(lock->invocation, EXIT_CODE_USAGE,
                    "--client: allowed: a text of at most %u bytes in UTF-8, without control "
                    "characters",
                    LIMIT_LOCK_CLIENT_BYTES_MAX);
    if (!given)
        describe_process(text);
    url_append_parameter(&lock->client, "client", given ? given : text);
    buffer_append(&lock->client, "", 1);
    return EXIT_CODE_OK;
}

/* ---- commands ---- */

static int begin(struct held_lock *lock, const struct invocation *invocation)
{
    const struct word *name = &invocation->words[1];
    const char *ttl = invocation->options->ttl;
    *lock = (struct held_lock){.invocation = invocation, .ttl_ms = REPL_LOCK_TTL_MS};
    if (ttl && (config_parse_time_ms(ttl, &lock->ttl_ms, NULL) || lock->ttl_ms < LIMIT_TTL_MS_MIN ||
                lock->ttl_ms > LIMIT_TTL_MS_MAX))
        return FAIL(invocation, EXIT_CODE_USAGE,
                    "--ttl: invalid value \"%.200s\": allowed: 1s to 366d", ttl);
    if (!name->length || name->length > LIMIT_LOCK_NAME_BYTES_MAX)
        return FAIL(invocation, EXIT_CODE_USAGE, "the name of a lock must have 1 to %u bytes",
                    LIMIT_LOCK_NAME_BYTES_MAX);
    buffer_printf(&lock->path, "/locks/");
    url_append_encoded(&lock->path, name->bytes, name->length);
    buffer_append(&lock->path, "", 1);
    return name_client(lock);
}

static void end(struct held_lock *lock)
{
    buffer_free(&lock->path);
    buffer_free(&lock->client);
}

static struct guard_result run(struct held_lock *lock)
{
    const struct invocation *invocation = lock->invocation;
    char *arguments[REPL_WORDS_MAX + 1] = {NULL};
    for (unsigned i = 2; i < invocation->words_count; i++)
        arguments[i - 2] = (char *)(uintptr_t)invocation->words[i].bytes;
    return guard_run(lock, arguments);
}

int command_lock(const struct invocation *invocation)
{
    struct held_lock lock;
    uint64_t wait_ms = invocation->options->wait_ms;
    int exit_code = begin(&lock, invocation);
    if (!exit_code)
        exit_code = acquire_or_leave(&lock, wait_ms > 0, clock_monotonic_ms() + wait_ms);
    if (!exit_code) {
        struct guard_result result = run(&lock);
        exit_code = result.is_lost ? EXIT_UNAVAILABLE : child_end_like(invocation, result.status);
    }
    end(&lock);
    return exit_code;
}

int command_elect(const struct invocation *invocation)
{
    struct held_lock lock;
    struct guard_result result = {.is_lost = true};
    int exit_code = begin(&lock, invocation);
    while (!exit_code && result.is_lost) {
        exit_code = acquire_or_leave(&lock, true, 0);
        if (!exit_code)
            result = run(&lock);
    }
    end(&lock);
    return exit_code ? exit_code : child_end_like(invocation, result.status);
}
