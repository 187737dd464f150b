#include "repl/commands/history/pattern.h"

#include <string.h>

enum { WILDCARD = -1, END = -2 };

struct pattern pattern_of(const struct options *options, struct word operand)
{
    bool is_folder = operand.length && operand.bytes[operand.length - 1] == '/';
    return (struct pattern){.text = operand,
                            .is_glob = options_have_patterns(options),
                            .is_prefix = options->prefix || is_folder};
}

bool pattern_is_likely(const struct word *key)
{
    int last = key->length ? (unsigned char)key->bytes[key->length - 1] : END;
    return last == '/' || last == ':' || memchr(key->bytes, '*', key->length);
}

const char *pattern_advise_on_author(const char *author)
{
    if (!author || strchr(author, ':') || word_is_listed(author, "admin anonymous expiry"))
        return "";
    return "; an author is written as token:ID, user:NAME or cert:NAME";
}

/* Returns the byte at *at, WILDCARD or END, and advances past it. */
static int next_symbol(const struct pattern *pattern, size_t *at)
{
    const struct word *text = &pattern->text;
    if (*at == text->length)
        return END;
    int byte = (unsigned char)text->bytes[(*at)++];
    if (pattern->is_glob && byte == '\\' && *at < text->length)
        return (unsigned char)text->bytes[(*at)++];
    return pattern->is_glob && byte == '*' ? WILDCARD : byte;
}

/* After a mismatch, the last wildcard takes one more byte. Earlier ones never need to. */
bool pattern_matches(const struct pattern *pattern, struct bytes key)
{
    const uint8_t *bytes = key.bytes;
    size_t at = 0, key_at = 0, retry_at = 0, retry_key_at = 0;
    for (;;) {
        int symbol = next_symbol(pattern, &at);
        if (symbol == END && (pattern->is_prefix || key_at == key.length))
            return true;
        if (symbol == WILDCARD) {
            retry_at = at;
            retry_key_at = key_at;
        } else if (key_at < key.length && symbol == bytes[key_at]) {
            key_at++;
        } else if (retry_at && retry_key_at < key.length) {
            at = retry_at;
            key_at = ++retry_key_at;
        } else {
            return false;
        }
    }
}

struct word pattern_prefix(const struct pattern *pattern, struct buffer *into)
{
    size_t at = 0;
    into->length = 0;
    for (int symbol; (symbol = next_symbol(pattern, &at)) >= 0;)
        buffer_append(into, &(uint8_t){(uint8_t)symbol}, 1);
    buffer_append(into, "", 1);
    return (struct word){.bytes = (const char *)into->bytes, .length = into->length - 1};
}
