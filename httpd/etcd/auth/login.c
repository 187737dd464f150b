#include "httpd/etcd/auth/login.h"

#include "common/base64.h"
#include "httpd/backend/auth/access.h"
#include "proto/format_table.h"

#include <gnutls/gnutls.h>
#include <string.h>

#define PREFIX "user."

static const struct format login_format = {
    sizeof(struct login), MEMBERS(MEMBER(login, serial), MEMBER(login, secret), COPY(login, name))};

void login_encode(struct buffer *into, const struct login *login)
{
    struct buffer bytes = {0};
    format_put(&bytes, &login_format, login);
    buffer_printf(into, PREFIX);
    base64_append(into, bytes.bytes, bytes.length);
    buffer_free(&bytes);
}

bool login_decode(const char *text, struct login *ret_login)
{
    uint8_t bytes[2 * sizeof(*ret_login)];
    size_t length = strcspn(text, " \t");
    if (strncmp(text, PREFIX, strlen(PREFIX)) || length > sizeof(bytes))
        return false;
    length -= strlen(PREFIX);
    memcpy(bytes, text + strlen(PREFIX), length);
    if (!base64_decode(bytes, length, &length))
        return false;
    struct wire_reader reader = wire_reader_of(bytes, length);
    return !format_decode(&reader, &login_format, ret_login);
}

bool login_is_of(const struct login *login, const struct user *user)
{
    uint8_t hash[TOKEN_HASH_BYTES];
    access_hash_secret((const char *)login->secret, sizeof(login->secret), hash);
    return !gnutls_memcmp(hash, user->login_hash, sizeof(hash));
}
