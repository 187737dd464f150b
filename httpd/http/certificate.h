/* The certificate and the key of this node for HTTPS. They are read again when one of the files has
 * changed, so they can be replaced at any time: the next connection uses the new ones. If the new
 * files are invalid or do not belong together, the previous pair stays in use. The same applies to
 * tls_client_ca, independently of the pair. */
#pragma once

#include "common/config/config.h"
#include "common/loop.h"

#include <gnutls/gnutls.h>
#include <stdbool.h>
#include <stdint.h>

struct certificate; /* with its key */

/* Must be called once, before any other function. If HTTPS is not configured, it does nothing.
 * Errors: negative errno with a line. */
int certificate_open(const struct config *config, struct error *error);
void certificate_close(void); /* all connections must have released theirs */
bool certificate_is_used(void);
/* Whether tls_cert names this host. Wildcards do not count: others may own names that they match. */
bool certificate_has_name(const char *name, size_t length);
/* Whether a client that connects to this host accepts the names in tls_cert. */
bool certificate_is_valid_for(const char *host);
/* When the first of all certificates in tls_cert and tls_client_ca expires, in seconds since 1970.
 * 0: HTTPS is not used. */
int64_t certificate_expires_s(void);
/* Its subject and its file, until the next call. HTTPS must be used. */
const char *certificate_expiring(void);
/* The days until then, or -1 if there are more than CERTIFICATE_WARNING_DAYS or HTTPS is not used. */
#define CERTIFICATE_WARNING_DAYS 14
int certificate_days_left(void);
/* The same for any certificate. */
int certificate_days_until(int64_t expires_s, int64_t now_s);
/* From now on, logs a warning once a day if the certificate expires soon. */
void certificate_watch(struct loop *loop);
/* Whether clients need a certificate of the authorities in tls_client_ca. */
bool certificate_clients_need_one(void);
/* Whether the text has at least one certificate in PEM, and none that is damaged. */
bool certificate_is_list(const gnutls_datum_t *text);

/* For a new connection: the newest certificate, which stays valid until it is released, even if the
 * files are replaced in the meantime. */
struct certificate *certificate_take(void);
gnutls_certificate_credentials_t certificate_credentials(const struct certificate *certificate);
bool certificate_equals(const struct certificate *certificate, gnutls_x509_crt_t other);
void certificate_release(struct certificate *certificate);
