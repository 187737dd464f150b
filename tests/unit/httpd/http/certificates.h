/* Certificates for tests with TLS. */
#pragma once

#include <gnutls/gnutls.h>

/* Replaces the file in one step, as tools that renew certificates do. */
void write_pem(const char *path, const gnutls_datum_t *pem);
/* A new key, and a certificate for `subject` that it signs itself. */
void make_certificate(const char *subject, const char *certificate_path, const char *key_path);
