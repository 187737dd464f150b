/* Decoded text is never longer than the original, so a scratch space as long as the target is
 * enough for all parameters, followed by the path. */
#include "httpd/http/uri.h"

#include "common/text.h"

#include <errno.h>
#include <string.h>

int uri_decode(const uint8_t *text, size_t length, bool is_query, uint8_t *into, size_t *ret_length)
{
    size_t written = 0;
    for (size_t i = 0; i < length; i++) {
        uint8_t byte = text[i];
        if (byte == '+' && is_query) {
            byte = ' ';
        } else if (byte == '%') {
            if (length - i < 3)
                return -EINVAL;
            int high = text_hex_digit(text[i + 1]), low = text_hex_digit(text[i + 2]);
            if (high < 0 || low < 0)
                return -EINVAL;
            byte = (uint8_t)(high << 4 | low);
            i += 2;
        }
        into[written++] = byte;
    }
    *ret_length = written;
    return 0;
}

static bool parameter_is(const struct uri_parameter *parameter, const char *name)
{
    return parameter->name_bytes == strlen(name) &&
           !memcmp(parameter->name, name, parameter->name_bytes);
}

const struct uri_parameter *uri_find(const struct uri *uri, const char *name)
{
    for (unsigned i = 0; i < uri->parameters_count; i++)
        if (parameter_is(&uri->parameters[i], name))
            return &uri->parameters[i];
    return NULL;
}

bool uri_value_is(const struct uri_parameter *parameter, const char *text)
{
    return parameter->value_bytes == strlen(text) &&
           !memcmp(parameter->value, text, parameter->value_bytes);
}

bool uri_has(const struct uri *uri, const char *name, const char *value)
{
    for (unsigned i = 0; i < uri->parameters_count; i++)
        if (parameter_is(&uri->parameters[i], name) && uri_value_is(&uri->parameters[i], value))
            return true;
    return false;
}

const struct uri_parameter *uri_find_unknown(const struct uri *uri, const char *const *names)
{
    for (unsigned i = 0; names && i < uri->parameters_count; i++) {
        const char *const *name = names;
        while (*name && !parameter_is(&uri->parameters[i], *name))
            name++;
        if (!*name)
            return &uri->parameters[i];
    }
    return NULL;
}

/* Decodes one `name=value` into the next parameter. */
static int uri_add(struct uri *uri, const uint8_t *text, size_t length, struct error *error)
{
    if (length == 0)
        return error_set(error, -EINVAL, "the query has an empty parameter");
    if (uri->parameters_count == HTTPD_PARAMETERS_MAX)
        return error_set(error, -EINVAL, "the query has more than %u parameters",
                         HTTPD_PARAMETERS_MAX);
    const uint8_t *equals = memchr(text, '=', length);
    size_t name_length = equals ? (size_t)(equals - text) : length;
    size_t value_length = equals ? length - name_length - 1 : 0;
    struct uri_parameter new = {0};
    uint8_t *value = uri->scratch;
    if (uri_decode(text, name_length, true, uri->scratch, &new.name_bytes))
        return error_set(error, -EINVAL,
                         "invalid percent-encoding in the name of a query parameter");
    new.name = uri->scratch;
    value += new.name_bytes;
    if (equals && uri_decode(equals + 1, value_length, true, value, &new.value_bytes))
        return error_set(error, -EINVAL, "invalid percent-encoding in query parameter '%.*s'",
                         (int)new.name_bytes, (const char *)new.name);
    new.value = value;
    bool is_list = parameter_is(&new, "exclude"); /* of etcd's probes */
    for (unsigned i = 0; i < uri->parameters_count && !is_list; i++)
        if (uri->parameters[i].name_bytes == new.name_bytes &&
            !memcmp(uri->parameters[i].name, new.name, new.name_bytes))
            return error_set(error, -EINVAL, "query parameter '%.*s' is given twice",
                             (int)new.name_bytes, (const char *)new.name);
    uri->scratch = value + new.value_bytes;
    uri->parameters[uri->parameters_count++] = new;
    return 0;
}

static int uri_split_query(struct uri *uri, const uint8_t *query, size_t length,
                           struct error *error)
{
    if (length == 0)
        return 0;
    for (;;) {
        const uint8_t *end = memchr(query, '&', length);
        size_t part = end ? (size_t)(end - query) : length;
        int code = uri_add(uri, query, part, error);
        if (code || !end)
            return code;
        query += part + 1;
        length -= part + 1;
    }
}

int uri_parse(const char *target, size_t target_bytes, uint8_t *scratch, struct uri *ret_uri,
              struct error *error)
{
    const uint8_t *text = (const uint8_t *)target;
    const uint8_t *mark = memchr(text, '?', target_bytes);
    struct uri uri = {
        .path = text,
        .path_bytes = mark ? (size_t)(mark - text) : target_bytes,
        .scratch = scratch,
    };
    if (mark) {
        int code = uri_split_query(&uri, mark + 1, target_bytes - uri.path_bytes - 1, error);
        if (code)
            return code;
    }
    *ret_uri = uri;
    return 0;
}
