#include "httpd/http/distrust.h"

#include "common/logger.h"
#include "httpd/http/limits.h"
#include "proto/contracts/reasons.h"

#include <gnutls/gnutls.h>

#define MISSING "the client has sent no certificate"
#define FLAW "the client certificate or one of its CAs "

/* The first one that matches is reported. */
static const struct {
    unsigned status;
    const char *name, *reason;
} causes[DISTRUSTS_COUNT] = {
    [DISTRUST_MISSING] = {0, "missing", MISSING},
    [DISTRUST_UNKNOWN_CA] = {GNUTLS_CERT_SIGNER_NOT_FOUND | GNUTLS_CERT_SIGNATURE_FAILURE,
                             "unknown_ca", "no CA in tls_client_ca has signed the certificate"},
    [DISTRUST_EXPIRED] = {GNUTLS_CERT_EXPIRED, "expired", FLAW "has expired"},
    [DISTRUST_NOT_YET_VALID] = {GNUTLS_CERT_NOT_ACTIVATED, "not_yet_valid",
                                FLAW "is not valid yet"},
    [DISTRUST_WRONG_PURPOSE] = {GNUTLS_CERT_PURPOSE_MISMATCH, "wrong_purpose",
                                FLAW "lacks the extended key usage clientAuth"},
    [DISTRUST_INVALID] = {~0u, "invalid", FLAW "is invalid or uses an insecure algorithm"},
};

enum distrust distrust_of(unsigned status)
{
    for (enum distrust cause = DISTRUST_NONE; cause < DISTRUSTS_COUNT; cause++)
        if (status & causes[cause].status)
            return cause;
    return DISTRUST_NONE;
}

const char *distrust_reason(enum distrust cause)
{
    return causes[cause].reason;
}

int distrust_describe(enum distrust cause, struct problem *problem)
{
    problem_set(problem, HTTP_FORBIDDEN, sentence_certificate_refused,
                cause == DISTRUST_MISSING ? MISSING "; see deploy/docs/security.md#mtls"
                                          : distrust_reason(cause));
    problem->code =
        cause > DISTRUST_UNKNOWN_CA ? reason_certificate_flawed : reason_certificate_refused;
    return HTTP_FORBIDDEN;
}

void distrust_log(enum distrust cause, const char *address, const char *name, uint64_t now_ms)
{
    static uint64_t next_line_ms[DISTRUSTS_COUNT], totals[DISTRUSTS_COUNT];
    char quoted[256];
    totals[cause]++;
    if (now_ms < next_line_ms[cause])
        return;
    next_line_ms[cause] = now_ms + HTTPD_OVERRUN_LOG_MS;
    logger_warning("client_certificate_refused",
                   "cause=%s address=%s name=%s total=%llu reason=\"%s\"", causes[cause].name,
                   address, logger_quoted(quoted, sizeof(quoted), name),
                   (unsigned long long)totals[cause], causes[cause].reason);
}
