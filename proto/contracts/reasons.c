#include "proto/contracts/reasons.h"

#include <assert.h>
#include <fnmatch.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

const struct reason *reason_set(struct reason *reason, const char *code, const char *format, ...)
{
    va_list arguments;
    assert(code[0]);
    (void)snprintf(reason->code, sizeof(reason->code), "%s", code);
    va_start(arguments, format);
    (void)vsnprintf(reason->text, sizeof(reason->text), format, arguments);
    va_end(arguments);
    return reason;
}

/* The only place that reads our own sentences: the frozen messages between nodes have no codes. These
 * phrases never change, and test_reasons checks that the sentences keep them. */
static const struct {
    const char *pattern, *code;
} phrases[] = {
    {"*the members_file of the leader does not list it*", reason_not_listed},
    {"*Key was rejected*", reason_key_rejected},
    {"*TLS negotiation failed*", reason_tls_not_negotiated},
    {"unhealthy cluster: *", reason_unhealthy},
    {"the address belongs to another member*", reason_address_taken},
    {"the member is not a learner*", reason_not_learner},
    {"the learner has not caught up*", reason_learner_lags},
    {"* is in no cluster*", reason_peer_without_cluster},
    {"* supports message versions *", reason_versions_differ},
    {"* runs an earlier release, which cannot apply*", reason_release_ruled_out},
    {"known copy: *", reason_known_copy},
};

bool reason_is(const char *wanted, const char *code, const char *text)
{
    for (unsigned i = 0; !code[0] && i < sizeof(phrases) / sizeof(*phrases); i++)
        if (!strcmp(phrases[i].code, wanted))
            return !fnmatch(phrases[i].pattern, text, 0);
    return !strcmp(code, wanted);
}
