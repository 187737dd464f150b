/* Why the certificate of a client is refused (tls_client_ca), for the response and for the log. */
#pragma once

#include "httpd/http/problem.h"

#include <stdint.h>

enum distrust {
    DISTRUST_NONE,
    DISTRUST_MISSING,
    DISTRUST_UNKNOWN_CA,
    DISTRUST_EXPIRED, /* from here on, the certificate itself has a flaw */
    DISTRUST_NOT_YET_VALID,
    DISTRUST_WRONG_PURPOSE,
    DISTRUST_INVALID,
    DISTRUSTS_COUNT,
};

/* `status` is the result of gnutls_certificate_verify_peers. */
enum distrust distrust_of(unsigned status);
const char *distrust_reason(enum distrust cause);
/* Returns the status in `problem`. */
int distrust_describe(enum distrust cause, struct problem *problem);
/* Logs each cause at most once in HTTPD_OVERRUN_LOG_MS. `name` is the certificate's common name. */
void distrust_log(enum distrust cause, const char *address, const char *name, uint64_t now_ms);
