/* SHA-256 in steps. GnuTLS fails only for lack of memory, which ends the process.
 * Owner: storaged. */
#pragma once

#include "common/buffer.h"

#include <gnutls/crypto.h>

#define SHA256_BYTES 32u

/* gnutls_hash_deinit gives the digest, and frees the result. */
static inline gnutls_hash_hd_t sha256_begin(void)
{
    gnutls_hash_hd_t hash = NULL;
    if (gnutls_hash_init(&hash, GNUTLS_DIG_SHA256))
        memory_fail(0);
    return hash;
}

static inline void sha256_add(gnutls_hash_hd_t hash, const void *bytes, size_t length)
{
    if (gnutls_hash(hash, bytes, length))
        memory_fail(0);
}
