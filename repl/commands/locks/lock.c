/* Asks for a lock, also when nodes fail in the meantime, and runs a program while it has the lock
 * (guard.h). "End" means: release the lease, if there is one, and then exit.
 *
 *   state      SIGTERM, SIGINT    the lock is lost   the program exits  an outage
 *   ---------  -----------------  -----------------  -----------------  ---------------------------
 *   waiting    leave the queue,   ask again          (does not run)     ask again; lock ends with 5
 *              end by the signal                                        when --wait is over
 *   running    pass it on, and    SIGKILL; stopping  releasing, with    renew again; a third of the
 *              remember it                           its status         TTL before expiry: stopping
 *   stopping   pass it on, and    SIGKILL            releasing, with    SIGKILL before the lease can
 *              remember it                           the status 5       expire
 *   releasing  retry for only     done               (has exited)       retry for 10 s or a longer
 *              2 s more                                                 --timeout; 2 s if signalled
 *
 * After stopping, elect returns to waiting, unless it has had such a signal: then it ends by that.
 *
 * A lease does not age in an outage. So one whose program has ended or has never started is released
 * even if it seems to have expired, and a client never asks for the lock while it has such a lease.
 * In waiting, elect therefore retries the release without a limit.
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
#include "common/utf8.h"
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
    bool is_open; /* the request with this key has no final answer yet */
    bool waits;
    uint64_t until_ms;      /* 0: without end */
    uint64_t conflict_code; /* the value of --conflict-exit-code */
    bool is_refused;        /* another client has the lock, and that option applies */
    bool may_own;           /* it has given up without knowing the outcome */
    struct error error;
};

static enum client_result ask(struct asking *asking, uint64_t wait_ms, uint64_t timeout_ms)
{
    const struct invocation *invocation = asking->lock->invocation;
    const struct options *options = invocation->options;
    char path[3 * LIMIT_LOCK_NAME_BYTES_MAX + 100];
    snprintf(path, sizeof(path), "%s?ttl=%llums&wait=%llums", (char *)asking->lock->path.bytes,
             (unsigned long long)held_lock_lease_ms(asking->lock), (unsigned long long)wait_ms);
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
    lock->expires_ms = 0; /* unknown until the first renewal */
    return answer->status == 200 &&
           sscanf(text, "{\"fence\":%llu,\"lease\":%llu}", &lock->fence, &lock->lease) == 2;
}

/* The answer may have arrived late, for example while the machine was suspended. */
static bool still_owns(struct held_lock *lock)
{
    uint64_t until_ms = clock_boot_ms() + lock->ttl_ms;
    while (!held_lock_renew(lock, lock->ttl_ms * 2 / 3))
        if (!lock->lease || interrupt_requested || clock_boot_ms() >= until_ms || !request_pause())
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

static bool is_over(const struct asking *asking)
{
    return asking->until_ms && clock_monotonic_ms() >= asking->until_ms;
}

/* Returns an exit code that is not 0. With --conflict-exit-code, a held lock is no error, and any
 * output would make cron send a mail. */
static int give_up(struct asking *asking, enum client_result result, long status)
{
    const struct invocation *invocation = asking->lock->invocation;
    asking->is_refused = status == 409 && invocation->options->conflict_exit_code;
    if (asking->is_refused)
        return EXIT_CODE_FAILURE;
    if (status == 410)
        return FAIL(invocation, EXIT_UNAVAILABLE,
                    "unavailable: the lock was granted, but expired before the response arrived");
    asking->may_own = result == CLIENT_UNKNOWN || status == 504;
    int exit_code = request_check(invocation, &asking->request, result, &asking->error);
    return exit_code ? exit_code : request_fail_malformed(invocation);
}

/* Returns the exit code. */
static int acquire(struct asking *asking)
{
    struct held_lock *lock = asking->lock;
    const struct invocation *invocation = lock->invocation;
    for (;;) {
        while (lock->lease && !interrupt_requested && !is_over(asking))
            held_lock_release(lock, false);
        if (interrupt_requested)
            return EXIT_CODE_FAILURE;
        if (lock->lease)
            return FAIL(invocation, EXIT_UNAVAILABLE,
                        "unavailable: the lock was granted, but its lease cannot be renewed");
        if (!asking->is_open)
            client_make_key(asking->key);
        enum client_result result =
            ask(asking, time_to_wait(asking), request_timeout_ms(invocation->options));
        long status = result == CLIENT_ANSWERED ? invocation->session->client.answer.status : -1;
        asking->is_open = status != 200 && status != 409 && status != 410;
        bool is_owner = status == 200 && read_lock(lock);
        if (is_owner && still_owns(lock))
            return EXIT_CODE_OK;
        if (interrupt_requested)
            return EXIT_CODE_FAILURE;
        if (status == 409 && asking->waits && invocation->options->conflict_exit_code)
            asking->waits = false; /* a wait also ends with 409 in an outage, but this cannot */
        else if (!is_owner && (is_over(asking) || !should_ask_again(asking, result, status)))
            return give_up(asking, result, status);
        (void)request_pause();
    }
}

/* A signal shortens this, and a second one ends it. */
static void leave(struct asking *asking)
{
    struct held_lock *lock = asking->lock;
    if (!interrupt_requested)
        held_lock_release(lock, false);
    if (interrupt_requested) {
        interrupt_requested = 0;
        uint64_t wait_ms = asking->waits ? REPL_LEAVE_WAIT_MS : 0;
        if (asking->is_open && ask(asking, wait_ms, REPL_LEAVE_MS_MAX) == CLIENT_ANSWERED)
            (void)read_lock(lock);
        held_lock_release(lock, true);
    }
    if (lock->lease)
        WARN(lock->invocation, HELD_LOCK_REMAINS);
    else if (asking->may_own && lock->hold_ms)
        WARN(lock->invocation, "the command was not run, but the lock may stay held for --hold; to "
                               "free it, see locks and lease delete");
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

static int read_duration(const struct invocation *invocation, const char *option, const char *text,
                         uint64_t *ret_ms)
{
    if (text && (config_parse_time_ms(text, ret_ms, NULL) || *ret_ms < LIMIT_TTL_MS_MIN ||
                 *ret_ms > LIMIT_TTL_MS_MAX))
        return FAIL(invocation, EXIT_CODE_USAGE,
                    "%s: invalid value \"%.200s\": allowed: 1s to 366d", option, text);
    return EXIT_CODE_OK;
}

static int begin(struct asking *asking, const struct invocation *invocation)
{
    struct held_lock *lock = asking->lock;
    const struct options *options = invocation->options;
    const struct word *name = &invocation->words[1];
    const char *code = options->conflict_exit_code;
    *lock = (struct held_lock){.invocation = invocation, .ttl_ms = REPL_LOCK_TTL_MS};
    if (read_duration(invocation, "--ttl", options->ttl, &lock->ttl_ms) ||
        (asking->until_ms && read_duration(invocation, "--hold", options->hold, &lock->hold_ms)))
        return EXIT_CODE_USAGE;
    if (code && (!text_read_number((const uint8_t *)code, strlen(code), &asking->conflict_code) ||
                 asking->conflict_code > UINT8_MAX))
        return FAIL(invocation, EXIT_CODE_USAGE,
                    "--conflict-exit-code: invalid value \"%.200s\": allowed: 0 to 255", code);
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

static bool run(struct held_lock *lock, struct guard_result *ret_result)
{
    const struct invocation *invocation = lock->invocation;
    char *arguments[REPL_WORDS_MAX + 1] = {NULL};
    for (unsigned i = 2; i < invocation->words_count; i++)
        arguments[i - 2] = (char *)(uintptr_t)invocation->words[i].bytes;
    return guard_run(lock, arguments, ret_result);
}

/* Goes through the states of the table. Only elect waits without end. */
static int run_locked(struct asking *asking)
{
    struct guard_result result = {0};
    bool must_ask = true;
    interrupt_catch();
    int exit_code = EXIT_CODE_OK;
    while (!exit_code && must_ask) {
        exit_code = acquire(asking);
        if (!exit_code && !run(asking->lock, &result))
            exit_code = EXIT_CODE_FAILURE;
        must_ask = result.is_lost && !asking->until_ms;
    }
    leave(asking);
    int stopped_by = interrupt_release();
    if (!exit_code) /* the program has run, and its result counts */
        return result.is_lost ? EXIT_UNAVAILABLE
                              : child_end_like(asking->lock->invocation, result.status);
    if (!stopped_by)
        return asking->is_refused ? (int)asking->conflict_code : exit_code;
    (void)raise(stopped_by); /* usually ends this process */
    return 128 + stopped_by;
}

/* Waits until `until_ms`; 0: without end. */
static int run_command(const struct invocation *invocation, bool waits, uint64_t until_ms)
{
    struct held_lock lock;
    struct asking asking = {.lock = &lock, .waits = waits, .until_ms = until_ms};
    int exit_code = begin(&asking, invocation);
    if (!exit_code)
        exit_code = run_locked(&asking);
    end(&lock);
    return exit_code;
}

int command_lock(const struct invocation *invocation)
{
    uint64_t wait_ms = invocation->options->wait_ms;
    return run_command(invocation, wait_ms > 0, clock_monotonic_ms() + wait_ms);
}

int command_elect(const struct invocation *invocation)
{
    return run_command(invocation, true, 0);
}
