#include "deploy/admin/init/authority.h"

#include "common/entropy.h"
#include "deploy/admin/init/init_limits.h"
#include "proto/contracts/limited_purpose.h"

#include <arpa/inet.h>
#include <errno.h>
#include <gnutls/crypto.h>
#include <stdio.h>
#include <string.h>

/* Unless an earlier step has failed, does this one. GnuTLS returns a negative `code` for errors. */
#define STEP(call) (code = code < 0 ? code : (call))

static int append_certificate(gnutls_x509_crt_t certificate, struct buffer *into)
{
    gnutls_datum_t pem = {0};
    int code = gnutls_x509_crt_export2(certificate, GNUTLS_X509_FMT_PEM, &pem);
    buffer_append(into, pem.data, pem.size);
    gnutls_free(pem.data);
    return code;
}

static int append_key(gnutls_x509_privkey_t key, struct buffer *into)
{
    gnutls_datum_t pem = {0};
    int code =
        gnutls_x509_privkey_export2_pkcs8(key, GNUTLS_X509_FMT_PEM, NULL, GNUTLS_PKCS_PLAIN, &pem);
    buffer_append(into, pem.data, pem.size);
    gnutls_free(pem.data);
    return code;
}

/* Creates the key, and what all certificates have in common. */
static int begin(struct identity *identity, const struct subject *subject, bool is_authority)
{
    uint8_t serial[16] = {0}, key_id[64];
    size_t key_id_bytes = sizeof(key_id);
    int code = gnutls_x509_crt_init(&identity->certificate);
    gnutls_x509_crt_t certificate = identity->certificate;
    STEP(gnutls_x509_privkey_init(&identity->key));
    STEP(gnutls_x509_privkey_generate(identity->key, GNUTLS_PK_ECDSA,
                                      GNUTLS_CURVE_TO_BITS(GNUTLS_ECC_CURVE_SECP256R1), 0));
    STEP(gnutls_rnd(GNUTLS_RND_NONCE, serial, sizeof(serial)));
    serial[0] = (serial[0] & 0x3f) | 0x40; /* DER needs it positive and without leading zeros */
    STEP(gnutls_x509_crt_set_version(certificate, 3));
    STEP(gnutls_x509_crt_set_serial(certificate, serial, sizeof(serial)));
    STEP(gnutls_x509_crt_set_dn_by_oid(certificate, GNUTLS_OID_X520_COMMON_NAME, 0, subject->name,
                                       (unsigned)strlen(subject->name)));
    STEP(gnutls_x509_crt_set_key(certificate, identity->key));
    STEP(gnutls_x509_crt_set_activation_time(certificate, time(NULL) - INIT_BACKDATE_S));
    STEP(gnutls_x509_crt_set_expiration_time(certificate, subject->expires));
    STEP(gnutls_x509_crt_set_basic_constraints(certificate, is_authority, is_authority ? 0 : -1));
    /* Python 3.13 refuses a CA without a key usage, and some clients refuse a server whose key
     * usage lacks digitalSignature. */
    STEP(gnutls_x509_crt_set_key_usage(certificate,
                                       is_authority ? GNUTLS_KEY_KEY_CERT_SIGN | GNUTLS_KEY_CRL_SIGN
                                                    : GNUTLS_KEY_DIGITAL_SIGNATURE));
    STEP(gnutls_x509_crt_get_key_id(certificate, 0, key_id, &key_id_bytes));
    return STEP(gnutls_x509_crt_set_subject_key_id(certificate, key_id, key_id_bytes));
}

static int finish(struct identity *identity, const struct identity *issuer, int code,
                  struct error *error)
{
    STEP(gnutls_x509_crt_sign2(identity->certificate, issuer->certificate, issuer->key,
                               GNUTLS_DIG_SHA256, 0));
    STEP(append_certificate(identity->certificate, &identity->certificate_pem));
    STEP(append_key(identity->key, &identity->key_pem));
    return code < 0
               ? error_set(error, -EIO, "cannot create a certificate: %s", gnutls_strerror(code))
               : 0;
}

static int add_host(gnutls_x509_crt_t certificate, const char *host)
{
    uint8_t address[16];
    bool is_ipv6 = strchr(host, ':');
    if (inet_pton(is_ipv6 ? AF_INET6 : AF_INET, host, address) == 1)
        return gnutls_x509_crt_set_subject_alt_name(certificate, GNUTLS_SAN_IPADDRESS, address,
                                                    is_ipv6 ? 16 : 4, GNUTLS_FSAN_APPEND);
    return gnutls_x509_crt_set_subject_alt_name(certificate, GNUTLS_SAN_DNSNAME, host,
                                                (unsigned)strlen(host), GNUTLS_FSAN_APPEND);
}

int authority_issue(const struct authority *authority, const struct subject *subject,
                    struct identity *identity, struct error *error)
{
    uint8_t key_id[64];
    size_t key_id_bytes = sizeof(key_id);
    int code = begin(identity, subject, false);
    gnutls_x509_crt_t certificate = identity->certificate;
    if (gnutls_x509_crt_get_subject_key_id(authority->own.certificate, key_id, &key_id_bytes,
                                           NULL) >= 0)
        STEP(gnutls_x509_crt_set_authority_key_id(certificate, key_id, key_id_bytes));
    STEP(gnutls_x509_crt_set_key_purpose_oid(
        certificate, subject->is_limited ? LIMITED_PURPOSE_OID : GNUTLS_KP_TLS_WWW_CLIENT, 0));
    if (subject->hosts)
        STEP(gnutls_x509_crt_set_key_purpose_oid(certificate, GNUTLS_KP_TLS_WWW_SERVER, 0));
    for (const char *const *host = subject->hosts; host && *host; host++)
        STEP(add_host(certificate, *host));
    return finish(identity, &authority->own, code, error);
}

/* Each CA has another name, because clients look for an issuer by name. */
int authority_create(struct authority *authority, struct error *error)
{
    char name[32];
    snprintf(name, sizeof(name), "ConureDB CA %08x", (unsigned)entropy_number());
    struct subject subject = {.name = name, .expires = time(NULL) + INIT_CA_DAYS * INIT_DAY_S};
    return finish(&authority->own, &authority->own, begin(&authority->own, &subject, true), error);
}

static int read_key(gnutls_x509_privkey_t *ret_key)
{
    gnutls_datum_t pem = {0};
    int code = gnutls_load_file(AUTHORITY_KEY_PATH, &pem);
    STEP(gnutls_x509_privkey_init(ret_key));
    STEP(gnutls_x509_privkey_import2(*ret_key, &pem, GNUTLS_X509_FMT_PEM, NULL, 0));
    gnutls_free(pem.data);
    return code;
}

static bool has_key(gnutls_x509_crt_t certificate, gnutls_x509_privkey_t key)
{
    uint8_t ids[2][64] = {{0}};
    size_t bytes[2] = {sizeof(ids[0]), sizeof(ids[1])};
    return gnutls_x509_crt_get_key_id(certificate, 0, ids[0], &bytes[0]) >= 0 &&
           gnutls_x509_privkey_get_key_id(key, 0, ids[1], &bytes[1]) >= 0 &&
           !memcmp(ids[0], ids[1], sizeof(ids[0]));
}

int authority_read(struct authority *authority, bool needs_key, struct error *error)
{
    struct identity *own = &authority->own;
    gnutls_datum_t pem = {0};
    gnutls_x509_crt_t *list = NULL;
    unsigned count = 0;
    int code = read_key(&own->key);
    bool is_key_read = code >= 0;
    code = needs_key ? code : 0;
    const char *path = code < 0 ? AUTHORITY_KEY_PATH : AUTHORITY_BUNDLE_PATH;
    STEP(gnutls_load_file(path, &pem));
    STEP(gnutls_x509_crt_list_import2(&list, &count, &pem, GNUTLS_X509_FMT_PEM, 0));
    for (unsigned i = 0; list && i < count; i++) {
        bool is_own = is_key_read && !own->certificate && has_key(list[i], own->key);
        STEP(append_certificate(list[i], is_own ? &own->certificate_pem : &authority->former_pem));
        if (is_own)
            own->certificate = list[i];
        else
            gnutls_x509_crt_deinit(list[i]);
    }
    gnutls_free(list);
    gnutls_free(pem.data);
    if (code == GNUTLS_E_FILE_ERROR)
        return error_set(error, -EIO, "%s is missing or not readable%s", path,
                         needs_key && !is_key_read ? "; if it is lost, begin with --new-ca" : "");
    if (code < 0)
        return error_set(error, -EIO, "%s is not in PEM format, or has a password", path);
    if (!own->certificate && needs_key)
        return error_set(error, -EIO, AUTHORITY_KEY_PATH " belongs to no certificate in %s", path);
    return 0;
}

void authority_append_bundle(const struct authority *authority, struct buffer *into)
{
    const struct buffer *own = &authority->own.certificate_pem;
    buffer_append(into, own->bytes, own->length);
    buffer_append(into, authority->former_pem.bytes, authority->former_pem.length);
}

bool authority_has_signed(const struct authority *authority, const char *path)
{
    gnutls_datum_t pem = {0};
    gnutls_x509_crt_t certificate = NULL;
    int code = gnutls_load_file(path, &pem);
    STEP(gnutls_x509_crt_init(&certificate));
    STEP(gnutls_x509_crt_import(certificate, &pem, GNUTLS_X509_FMT_PEM));
    STEP((int)gnutls_x509_crt_check_issuer(certificate, authority->own.certificate));
    gnutls_x509_crt_deinit(certificate);
    gnutls_free(pem.data);
    return code > 0;
}

void identity_free(struct identity *identity)
{
    gnutls_x509_crt_deinit(identity->certificate);
    gnutls_x509_privkey_deinit(identity->key);
    buffer_free(&identity->certificate_pem);
    buffer_free(&identity->key_pem);
}

void authority_free(struct authority *authority)
{
    identity_free(&authority->own);
    buffer_free(&authority->former_pem);
}
