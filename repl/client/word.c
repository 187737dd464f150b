#include "repl/client/word.h"

#include "common/text.h"
#include "repl/client/display.h"

#include <cjson/cJSON.h>
#include <errno.h>
#include <string.h>

/* The bytes of all words go into one block of memory that is reserved first, so that the words can
 * point into it. */
struct splitter {
    const char *line;
    size_t length, at;
    char *into;
    struct word *word;
    struct error *error;
};

/* Reads the escape at `bytes`, without its backslash. Returns its length, or 0 if it is invalid. */
static size_t escape_read(const char *bytes, size_t length, char *ret_byte)
{
    static const char names[] = "nrtab\\\"' ", values[] = "\n\r\t\a\b\\\"' ";
    if (length == 0)
        return 0;
    if (bytes[0] == 'x') {
        int high = length >= 3 ? text_hex_digit((uint8_t)bytes[1]) : -1;
        int low = length >= 3 ? text_hex_digit((uint8_t)bytes[2]) : -1;
        if (high < 0 || low < 0)
            return 0;
        *ret_byte = (char)(unsigned char)(high << 4 | low);
        return 3;
    }
    const char *name = bytes[0] ? strchr(names, bytes[0]) : NULL;
    if (!name)
        return 0;
    *ret_byte = values[name - names];
    return 1;
}

static int escape_fail(struct error *error, size_t at)
{
    return error_set(
        error, -EINVAL,
        "column %zu: invalid escape: use \\xNN, \\n, \\r, \\t, \\\\, \\\", \\' or '\\ '", at + 1);
}

static int split_escape(struct splitter *splitter)
{
    char byte = 0;
    size_t start = splitter->at + 1;
    size_t taken = escape_read(splitter->line + start, splitter->length - start, &byte);
    if (taken == 0)
        return escape_fail(splitter->error, splitter->at);
    splitter->word->quoted = true;
    *splitter->into++ = byte;
    splitter->at = start + taken;
    return 0;
}

static int split_quoted(struct splitter *splitter)
{
    size_t begin = splitter->at;
    char quote = splitter->line[splitter->at++];
    splitter->word->quoted = true;
    while (splitter->at < splitter->length) {
        char byte = splitter->line[splitter->at];
        if (byte == '\\' && quote == '"') {
            int code = split_escape(splitter);
            if (code)
                return code;
            continue;
        }
        splitter->at++;
        if (byte == quote)
            return 0;
        *splitter->into++ = byte;
    }
    return error_set(splitter->error, -EINVAL, "column %zu: this quote is not closed", begin + 1);
}

static bool is_blank(char byte)
{
    return byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n';
}

static bool begins_json(char byte)
{
    return byte == '{' || byte == '[';
}

/* Copies a JSON object or array unchanged if it is valid and the word ends with it. */
static void split_json(struct splitter *splitter)
{
    const char *begin = splitter->line + splitter->at, *end = NULL;
    size_t rest = splitter->length - splitter->at;
    cJSON *json = begins_json(*begin) ? cJSON_ParseWithLengthOpts(begin, rest, &end, false) : NULL;
    if (json && (end == begin + rest || is_blank(*end))) {
        size_t length = (size_t)(end - begin);
        memcpy(splitter->into, begin, length);
        splitter->into += length;
        splitter->at += length;
    }
    cJSON_Delete(json);
}

static int split_word(struct splitter *splitter)
{
    char *begin = splitter->into;
    bool may_be_json = splitter->line[splitter->at] != '\'';
    split_json(splitter);
    while (splitter->at < splitter->length && !is_blank(splitter->line[splitter->at])) {
        char byte = splitter->line[splitter->at];
        bool is_quote = byte == '"' || byte == '\'';
        int code = 0;
        if (is_quote && may_be_json && splitter->into > begin && begins_json(*begin))
            splitter->word->is_damaged_json = true;
        if (byte == '\\')
            code = split_escape(splitter);
        else if (is_quote)
            code = split_quoted(splitter);
        else
            *splitter->into++ = splitter->line[splitter->at++];
        if (code)
            return code;
    }
    splitter->word->bytes = begin;
    splitter->word->length = (size_t)(splitter->into - begin);
    *splitter->into++ = '\0';
    return 0;
}

int word_split(struct word_list *list, const char *line, size_t length, struct error *error)
{
    buffer_clear(&list->text, 1u << 20);
    list->count = 0;
    /* An escape is longer than its byte, and each word adds a NUL. */
    struct splitter splitter = {.line = line, .length = length, .error = error};
    splitter.into = (char *)buffer_reserve(&list->text, length + REPL_WORDS_MAX);
    for (;;) {
        while (splitter.at < length && is_blank(line[splitter.at]))
            splitter.at++;
        if (splitter.at == length)
            return 0;
        if (list->count == REPL_WORDS_MAX)
            return error_set(error, -EINVAL,
                             "column %zu: too many words (limit %u)" WORD_QUOTES_HINT,
                             splitter.at + 1, REPL_WORDS_MAX);
        splitter.word = &list->words[list->count];
        *splitter.word = (struct word){0};
        int code = split_word(&splitter);
        if (code)
            return code;
        list->count++;
    }
}

void word_list_free(struct word_list *list)
{
    buffer_free(&list->text);
    list->count = 0;
}

int word_unescape(const char *bytes, size_t length, struct buffer *into, struct error *error)
{
    for (size_t at = 0; at < length;) {
        char byte = bytes[at];
        size_t taken = 1;
        if (byte == '\\') {
            taken = escape_read(bytes + at + 1, length - at - 1, &byte);
            if (taken == 0)
                return escape_fail(error, at);
            taken++;
        }
        buffer_append(into, &byte, 1);
        at += taken;
    }
    return 0;
}

void word_escape(const char *bytes, size_t length, struct buffer *into)
{
    size_t begin = 0;
    for (size_t i = 0; i < length; i++)
        if (bytes[i] && strchr(" \\\"'", bytes[i])) {
            display_append_escaped(bytes + begin, i - begin, false, into);
            buffer_append(into, "\\", 1);
            begin = i;
        }
    display_append_escaped(bytes + begin, length - begin, false, into);
}

bool word_is(const struct word *word, const char *text)
{
    return word->length == strlen(text) && !memcmp(word->bytes, text, word->length);
}

bool word_is_listed(const char *name, const char *list)
{
    while (list && *list) {
        size_t length = strcspn(list, " ");
        if (!strncmp(list, name, length) && !name[length])
            return true;
        list += length + (list[length] == ' ');
    }
    return false;
}
