#include "httpd/http/certificate.h"

#include "common/buffer.h"
#include "common/config/secret.h"
#include "common/file.h"
#include "common/logger.h"
#include "common/text_file.h"

#include <errno.h>
#include <fcntl.h>
#include <gnutls/x509.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#define FILE_BYTES_MAX (256u << 10)
#define SUBJECT_BYTES_MAX 256u
#define CHAIN_CERTIFICATES_MAX 16u /* GnuTLS ignores the rest of tls_cert */
#define DAY_S 86400

struct certificate {
    unsigned users; /* connections, and `own` */
    gnutls_certificate_credentials_t credentials;
    gnutls_x509_crt_t leaf; /* the first one in tls_cert */
    /* Of the certificate that expires first, in the chain or among the authorities of clients. */
    int64_t expires_s;
    const char *file;
    char subject[SUBJECT_BYTES_MAX];
};

/* Changes whenever a file is written or replaced. */
struct stamp {
    ino_t inode;
    struct timespec changed;
};

/* The contents of the files, in PEM. */
struct texts {
    gnutls_datum_t chain, key, client_authorities;
};

static struct {
    const struct config *config;
    struct certificate *newest; /* NULL: HTTPS is not used */
    struct texts texts; /* of `newest`, so that an invalid file does not hold back the others */
    struct stamp chain_stamp, key_stamp, authorities_stamp; /* when they were read last */
    struct loop *loop;
    struct loop_timer timer;
} own;

/* ---- reading ---- */

static int fail(struct error *error, const char *path, int gnutls_code)
{
    return error_set(error, -EINVAL, "cannot use %s: %s", path, gnutls_strerror(gnutls_code));
}

/* The text belongs to the caller, also after an error. */
static int read_text(const char *path, gnutls_datum_t *ret_text, struct error *error)
{
    struct error reason;
    size_t length = 0;
    int fd, code = file_open("certificate.read", path, O_RDONLY, 0, &fd);
    if (code)
        return error_explain(error, error_set_errno(error, code, "cannot read %s", path), path);
    char *text = memory_new(FILE_BYTES_MAX + 1);
    code = text_file_load(fd, text, FILE_BYTES_MAX + 1, &length, &reason);
    file_close(fd);
    *ret_text = (gnutls_datum_t){.data = (uint8_t *)text, .size = (unsigned)length};
    return code ? error_set(error, code, "cannot use %s: %s", path, reason.text) : 0;
}

static void note_expiry(struct certificate *into, gnutls_x509_crt_t one, const char *file)
{
    int64_t expires_s = (int64_t)gnutls_x509_crt_get_expiration_time(one);
    size_t length = sizeof(into->subject);
    if (into->expires_s && expires_s >= into->expires_s)
        return;
    into->expires_s = expires_s;
    into->file = file;
    if (gnutls_x509_crt_get_dn(one, into->subject, &length))
        into->subject[0] = '\0';
}

/* Parses the first `count` certificates in the text, and notes their expiry. Returns a code of GnuTLS.
 * Call it before GnuTLS reads the text as a list, because it then leaks one that it cannot parse. */
static int parse_each(struct certificate *into, const gnutls_datum_t *text, unsigned count,
                      const char *file)
{
    static const char *const labels[] = {"-----BEGIN CERTIFICATE", "-----BEGIN X509 CERTIFICATE"};
    int code = GNUTLS_E_NO_CERTIFICATE_FOUND;
    uint8_t *end = text->data + text->size;
    for (size_t i = 0; i < sizeof(labels) / sizeof(*labels); i++) {
        for (uint8_t *at = text->data;
             count && (at = memmem(at, (size_t)(end - at), labels[i], strlen(labels[i])));
             at++, count--) {
            gnutls_x509_crt_t one = NULL;
            gnutls_datum_t rest = {at, (unsigned)(end - at)};
            code = gnutls_x509_crt_init(&one);
            if (!code)
                code = gnutls_x509_crt_import(one, &rest, GNUTLS_X509_FMT_PEM);
            if (!code)
                note_expiry(into, one, file);
            gnutls_x509_crt_deinit(one);
            if (code)
                return code;
        }
    }
    return code;
}

bool certificate_is_list(const gnutls_datum_t *text)
{
    return !parse_each(&(struct certificate){0}, text, UINT_MAX, "");
}

/* GnuTLS refuses a key that does not belong to the certificate. */
static int fill(struct certificate *certificate, const struct texts *texts, struct error *error)
{
    int code = gnutls_certificate_allocate_credentials(&certificate->credentials);
    if (code)
        return fail(error, own.config->tls_cert, code);
    code = parse_each(certificate, &texts->chain, CHAIN_CERTIFICATES_MAX, own.config->tls_cert);
    if (!code)
        code = gnutls_certificate_set_x509_key_mem(certificate->credentials, &texts->chain,
                                                   &texts->key, GNUTLS_X509_FMT_PEM);
    if (code == GNUTLS_E_CERTIFICATE_KEY_MISMATCH)
        return error_set(error, -EINVAL, "tls_key %s does not belong to tls_cert %s",
                         own.config->tls_key, own.config->tls_cert);
    if (code < 0)
        return error_set(error, -EINVAL, "cannot use tls_cert %s with tls_key %s: %s",
                         own.config->tls_cert, own.config->tls_key, gnutls_strerror(code));
    code = gnutls_x509_crt_init(&certificate->leaf);
    if (!code)
        code = gnutls_x509_crt_import(certificate->leaf, &texts->chain, GNUTLS_X509_FMT_PEM);
    if (code)
        return fail(error, own.config->tls_cert, code);
    if (!texts->client_authorities.data)
        return 0;
    code = parse_each(certificate, &texts->client_authorities, UINT_MAX, own.config->tls_client_ca);
    if (code)
        return fail(error, own.config->tls_client_ca, code);
    code = gnutls_certificate_set_x509_trust_mem(certificate->credentials,
                                                 &texts->client_authorities, GNUTLS_X509_FMT_PEM);
    if (!code)
        code = GNUTLS_E_NO_CERTIFICATE_FOUND;
    return code < 0 ? fail(error, own.config->tls_client_ca, code) : 0;
}

static int check_key_mode(struct error *error)
{
    struct stat status;
    return stat(own.config->tls_key, &status)
               ? 0
               : secret_check("tls_key", own.config->tls_key, &status, true, error);
}

/* Frees the texts that `kept` does not have, too. */
static void free_texts(const struct texts *texts, const struct texts *kept)
{
    if (texts->chain.data != kept->chain.data)
        free(texts->chain.data);
    if (texts->client_authorities.data != kept->client_authorities.data)
        free(texts->client_authorities.data);
    if (texts->key.data && texts->key.data != kept->key.data) {
        gnutls_memset(texts->key.data, 0, texts->key.size);
        free(texts->key.data);
    }
}

typedef int read_fn(struct texts *into, struct error *error);

static int read_pair(struct texts *into, struct error *error)
{
    int code = read_text(own.config->tls_cert, &into->chain, error);
    if (!code)
        code = check_key_mode(error);
    return code ? code : read_text(own.config->tls_key, &into->key, error);
}

static int read_authorities(struct texts *into, struct error *error)
{
    return read_text(own.config->tls_client_ca, &into->client_authorities, error);
}

/* After an error, nothing has changed. */
static int read_newest(read_fn *read_files, struct error *error)
{
    struct texts texts = own.texts;
    struct certificate *certificate = memory_new_zeroed(1, sizeof(*certificate));
    certificate->users = 1;
    int code = read_files(&texts, error);
    if (!code)
        code = fill(certificate, &texts, error);
    if (code) {
        free_texts(&texts, &own.texts);
        certificate_release(certificate);
        return code;
    }
    free_texts(&own.texts, &texts);
    own.texts = texts;
    certificate_release(own.newest);
    own.newest = certificate;
    return 0;
}

/* ---- replacing ---- */

static bool has_changed(const char *path, struct stamp *stamp)
{
    struct stat status;
    struct stamp before = *stamp;
    *stamp =
        stat(path, &status) ? (struct stamp){0} : (struct stamp){status.st_ino, status.st_ctim};
    return stamp->inode != before.inode || stamp->changed.tv_sec != before.changed.tv_sec ||
           stamp->changed.tv_nsec != before.changed.tv_nsec;
}

static bool pair_has_changed(void)
{
    bool has_new_chain = has_changed(own.config->tls_cert, &own.chain_stamp);
    return has_changed(own.config->tls_key, &own.key_stamp) || has_new_chain;
}

static bool authorities_have_changed(void)
{
    return certificate_clients_need_one() &&
           has_changed(own.config->tls_client_ca, &own.authorities_stamp);
}

static void warn_of_expiry(void)
{
    char subject[SUBJECT_BYTES_MAX + 8];
    if (certificate_days_left() >= 0)
        logger_warning("certificate_expires", "days_left=%d file=%s subject=%s",
                       certificate_days_left(), own.newest->file,
                       logger_quoted(subject, sizeof(subject), own.newest->subject));
}

static bool read_again(read_fn *read_files)
{
    struct error error = {""};
    char reason[ERROR_TEXT_BYTES + 8];
    int code = read_newest(read_files, &error);
    if (code)
        logger_error("certificate_refused", "reason=%s",
                     logger_quoted(reason, sizeof(reason), error.text));
    else
        warn_of_expiry();
    return !code;
}

/* ---- connections ---- */

struct certificate *certificate_take(void)
{
    if (pair_has_changed() && read_again(read_pair))
        logger_info("certificate_replaced", "expires_s=%lld", (long long)own.newest->expires_s);
    if (authorities_have_changed() && read_again(read_authorities))
        logger_info("client_ca_replaced", "file=%s", own.config->tls_client_ca);
    own.newest->users++;
    return own.newest;
}

gnutls_certificate_credentials_t certificate_credentials(const struct certificate *certificate)
{
    return certificate->credentials;
}

bool certificate_equals(const struct certificate *certificate, gnutls_x509_crt_t other)
{
    return gnutls_x509_crt_equals(certificate->leaf, other);
}

void certificate_release(struct certificate *certificate)
{
    if (!certificate || --certificate->users)
        return;
    if (certificate->credentials)
        gnutls_certificate_free_credentials(certificate->credentials);
    gnutls_x509_crt_deinit(certificate->leaf);
    free(certificate);
}

bool certificate_clients_need_one(void)
{
    return own.config && own.config->tls_client_ca[0];
}

/* ---- start and end ---- */

int certificate_open(const struct config *config, struct error *error)
{
    if (!config->tls_cert[0])
        return 0;
    own.config = config;
    (void)pair_has_changed();
    (void)authorities_have_changed();
    int code = read_newest(read_pair, error);
    return code || !certificate_clients_need_one() ? code : read_newest(read_authorities, error);
}

int certificate_days_until(int64_t expires_s, int64_t now_s)
{
    int64_t left_s = expires_s - now_s;
    if (left_s >= CERTIFICATE_WARNING_DAYS * DAY_S)
        return -1;
    return left_s > 0 ? (int)(left_s / DAY_S) : 0;
}

int certificate_days_left(void)
{
    return certificate_is_used() ? certificate_days_until(certificate_expires_s(), time(NULL)) : -1;
}

static void on_day(void *context)
{
    struct loop *loop = context;
    warn_of_expiry();
    loop_timer_set(loop, &own.timer, loop_now_ms(loop) + DAY_S * 1000u, on_day, loop);
}

void certificate_watch(struct loop *loop)
{
    own.loop = loop;
    if (certificate_is_used())
        on_day(loop);
}

void certificate_close(void)
{
    if (own.loop)
        loop_timer_cancel(own.loop, &own.timer);
    certificate_release(own.newest);
    free_texts(&own.texts, &(struct texts){0});
    memset(&own, 0, sizeof(own));
}

bool certificate_is_used(void)
{
    return own.newest != NULL;
}

bool certificate_has_name(const char *name, size_t length)
{
    char text[LIMIT_HOST_BYTES_MAX];
    if (!own.newest || length >= sizeof(text))
        return false;
    snprintf(text, sizeof(text), "%.*s", (int)length, name);
    return gnutls_x509_crt_check_hostname2(own.newest->leaf, text,
                                           GNUTLS_VERIFY_DO_NOT_ALLOW_WILDCARDS);
}

bool certificate_is_valid_for(const char *host)
{
    return own.newest && gnutls_x509_crt_check_hostname(own.newest->leaf, host);
}

int64_t certificate_expires_s(void)
{
    return own.newest ? own.newest->expires_s : 0;
}

const char *certificate_expiring(void)
{
    static char text[LIMIT_PATH_BYTES_MAX + SUBJECT_BYTES_MAX + 16];
    char subject[SUBJECT_BYTES_MAX + 8];
    snprintf(text, sizeof(text), "%s in %s",
             logger_quoted(subject, sizeof(subject), own.newest->subject), own.newest->file);
    return text;
}
