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

/* The only place that reads our own sentences: release 0.5 has no codes, and tells reasons apart by these
 * phrases. They never change, and test_reasons checks that our sentences keep them for its sake. */
static const struct {
    const char *pattern, *code;
} phrases[] = {
    /* Frozen messages between nodes. These rows outlive 0.5. */
    {"*the members_file of the leader does not list it*", reason_not_listed},
    {"*Key was rejected*", reason_key_rejected},
    {"unhealthy cluster: *", reason_unhealthy},
    {"the address belongs to another member*", reason_address_taken},
    {"the member is not a learner*", reason_not_learner},
    {"the learner has not caught up*", reason_learner_lags},
    {"* is in no cluster*", reason_peer_without_cluster},
    {"known copy: *", reason_known_copy},
    /* HTTP errors. */
    {"*this port uses TLS: use https:// instead of http://*", reason_needs_https},
    {"*the client certificate or one of its CAs *", reason_certificate_flawed},
    {"*a certificate of its authority*", reason_certificate_refused},
    {"etcdd of this node was stopped*", reason_front_end_stopped},
    /* Lines of /readyz?verbose. */
    {"raftd: *", reason_raftd_down},
    {"leader: *", reason_no_leader},
    {"storaged: *does not answer*", reason_storaged_down},
    {"storaged: *", reason_store_unhealthy},
    {"state_hash: *", reason_state_differs},
    {"accepting_requests: *initial_token_file*", reason_awaits_token},
    {"accepting_requests: *", reason_shutting_down},
    {"certificate: *", reason_certificate_expires},
    /* The reasons of raftd. The first match counts. */
    {"this node is catching up: *", reason_catching_up},
    {"there is no leader*", reason_no_leader},
    {"storaged does not answer*", reason_leader_without_storaged},
    {"*bootstrap is false on this node*", reason_first_seed_without_bootstrap},
    {"*bootstrap is false*", reason_no_bootstrap},
    {"*different list of seeds*", reason_seeds_differ},
    {"*there is no leader*", reason_cluster_without_leader},
    {"*cannot be asked*", reason_seed_tls_fails},
    {"*needs a certificate*", reason_seed_needs_certificate},
    {"*cluster_key_file*", reason_seed_refuses},
    {"*cannot connect to*", reason_node_unreachable},
    {"*has not created the cluster*", reason_first_seed_waits},
    {"*answer*", reason_seed_silent},
    {"*catching up*", reason_learning},
    {"*waiting for its leader*", reason_added},
    {"*delete its data directory and add it*", reason_removed},
    {"*returns through its seeds*", reason_removed_until_listed},
    {"*a cluster of its own*", reason_displaced},
    {"this node belongs to no cluster yet, but one may exist: *", reason_cluster_may_exist},
    {"*belongs to no cluster*", reason_no_cluster},
    {NULL, ""},
};

bool reason_is(const char *wanted, const char *code, const char *text)
{
    unsigned i = 0;
    while (phrases[i].pattern && strcmp(phrases[i].code, wanted) != 0)
        i++;
    assert(phrases[i].pattern); /* a reason that 0.5 lacks needs only strcmp */
    return code[0] ? !strcmp(code, wanted) : !fnmatch(phrases[i].pattern, text, 0);
}

const char *reason_of_previous(const char *text)
{
    unsigned i = 0;
    while (phrases[i].pattern && fnmatch(phrases[i].pattern, text, 0))
        i++;
    return phrases[i].code;
}
