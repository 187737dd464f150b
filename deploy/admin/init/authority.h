/* The cluster's CA, and the certificates that it signs. All keys are ECDSA P-256. */
#pragma once

#include "common/buffer.h"
#include "common/error.h"

#include <gnutls/x509.h>
#include <stdbool.h>
#include <time.h>

#define AUTHORITY_BUNDLE_PATH "admin/ca.pem"
#define AUTHORITY_KEY_PATH "admin/ca.key"

/* A certificate and its private key. */
struct identity {
    gnutls_x509_crt_t certificate;
    gnutls_x509_privkey_t key;
    struct buffer certificate_pem, key_pem;
};

struct authority {
    struct identity own;
    struct buffer former_pem; /* the CAs that are still trusted, but sign nothing */
};

struct subject {
    const char *name;
    const char *const *hosts; /* of a server, which is also a client; NULL: only a client */
    time_t expires;
    bool is_limited; /* a client (proto/contracts/limited_purpose.h) */
};

/* Both need a zero-initialised `authority`, which must be freed even after an error. */
int authority_create(struct authority *authority, struct error *error);
/* Unless it `needs_key`, the key may be missing or unusable: then all CAs are former ones. */
int authority_read(struct authority *authority, bool needs_key, struct error *error);
void authority_free(struct authority *authority);

/* Appends the PEM of all trusted CAs. */
void authority_append_bundle(const struct authority *authority, struct buffer *into);
/* Whether the CA has signed the certificate in this file. */
bool authority_has_signed(const struct authority *authority, const char *path);

/* Needs a zero-initialised `identity`, which must be freed even after an error. */
int authority_issue(const struct authority *authority, const struct subject *subject,
                    struct identity *identity, struct error *error);
void identity_free(struct identity *identity);
