#include "httpd/etcd/rpc/deadline.h"

#include "common/clock.h"
#include "common/text.h"

#include <string.h>

#define DIGITS_MAX 8u

/* Returns false if the text is not a Timeout of "gRPC over HTTP2". */
static bool read_timeout(const char *text, uint64_t *ret_us)
{
    static const char units[] = "HMSmun";
    static const uint64_t unit_us[] = {3600000000, 60000000, 1000000, 1000, 1, 1};
    size_t digits = strspn(text, "0123456789");
    const char *unit = strlen(text) == digits + 1 ? strchr(units, text[digits]) : NULL;
    uint64_t count = 0;
    if (!unit || digits > DIGITS_MAX || !text_read_number(text, digits, &count))
        return false;
    *ret_us = *unit == 'n' ? count / 1000 : count * unit_us[unit - units];
    return true;
}

/* The timer is rounded up, so that the client's own deadline is over first. */
const struct etcd_error *deadline_set(const struct request *request, struct loop_timer *timer,
                                      loop_fn *on_deadline, void *context)
{
    static const struct etcd_error invalid = {
        ETCD_INTERNAL, "malformed grpc-timeout: use 1 to 8 digits and one of H, M, S, m, u, n"};
    uint64_t timeout_us = 0;
    if (!request->head.timeout)
        return NULL;
    if (!read_timeout(request->head.timeout, &timeout_us))
        return &invalid;
    uint64_t due_us = request->started_us + timeout_us;
    if (clock_monotonic_us() >= due_us)
        return &etcd_deadline_exceeded;
    loop_timer_set(request->server->loop, timer, due_us / 1000 + 1, on_deadline, context);
    return NULL;
}
