#include "deploy/admin/ready.h"

#include "common/clock.h"
#include "common/datadir.h"
#include "deploy/admin/base/fail.h"
#include "deploy/admin/base/fetch.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

/* The default of --timeout: the node can start, join its cluster and receive a snapshot. */
#define WAIT_MS 120000u
#define PAUSE_US 100000u

static const char *waits, *timeout;
static const struct config_flag flags[] = {
    {"wait", NULL, "wait until the node is ready, even if it has not started yet", &waits},
    {"timeout", "DURATION", "wait at most so long (default 2m); implies --wait", &timeout},
    {NULL},
};
const struct config_program ready_program = {
    .name = "conure-launch ready",
    .purpose =
        "Exits with 0 if the node can serve clients, as /readyz reports it. Otherwise, it prints "
        "the reason and exits with 1. With a URL, it asks the node at that URL instead, and "
        "verifies its certificate with tls_ca. To wait for the whole cluster, use \"conure-repl "
        "wait\".",
    .operands = "[URL]",
    .flags = flags,
    .has_late_flags = true,
    .finds_node = true,
    .shown_settings = "--data-dir --tls-ca",
};

/* -EAGAIN or -ENOENT if the node may still become ready. */
static int ask(const struct config *config, const char *url, struct error *error)
{
    static bool has_entered; /* data_dir may be a relative path */
    int code = url || has_entered ? 0 : datadir_visit(config->data_dir, error);
    if (code)
        return code;
    has_entered = true;
    struct fetched answer = fetch(config, (struct fetch_call){.url = url, .path = "/readyz"});
    fetched_free(&answer);
    return answer.status == 200 ? 0 : error_set(error, -EAGAIN, "%s", answer.reason);
}

int ready_run(const struct config *config, int words_count, char **words)
{
    struct error error = {""};
    const char *url = words_count > 1 ? words[1] : NULL;
    uint64_t began_ms = clock_monotonic_ms(), wait_ms = waits ? WAIT_MS : 0;
    if (words_count > 2)
        return fail(EXIT_CODE_USAGE, "ready: name at most one URL");
    if (timeout && config_parse_time_ms(timeout, &wait_ms, &error))
        return fail(EXIT_CODE_USAGE, "--timeout: invalid value \"%s\": %s", timeout, error.text);
    for (int code; (code = ask(config, url, &error)); (void)usleep(PAUSE_US)) {
        if (!wait_ms || (code != -EAGAIN && code != -ENOENT))
            return fail(EXIT_CODE_FAILURE, "%s", error.text);
        if (clock_monotonic_ms() - began_ms >= wait_ms)
            return fail(EXIT_CODE_FAILURE, "timed out: %s", error.text);
    }
    printf("ready\n");
    return EXIT_CODE_OK;
}
