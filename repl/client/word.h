/* Splits a command line into words.
 *
 * Words are separated by spaces and tabs. Within "..." and outside of quotes, backslash escapes
 * stand for bytes: \xNN \n \r \t \a \b \\ \" \' and "\ " (a space). Within '...' every byte stands for
 * itself. Adjacent quoted and unquoted text is one word; "" and '' are an empty word.
 * A valid JSON object or array is one word as it is, with its quotes, backslashes and spaces. */
#pragma once

#include "common/buffer.h"
#include "common/error.h"
#include "repl/client/limits.h"

#include <stdbool.h>
#include <stddef.h>

/* The end of each error about too many words. */
#define WORD_QUOTES_HINT " (if an operand contains spaces, put it in quotes: \"two words\")"

struct word {
    const char *bytes; /* followed by a NUL, and may contain others */
    size_t length;
    bool quoted;          /* contains a quote or an escape, so it cannot be an option */
    bool is_damaged_json; /* begins like JSON but is not valid, so it has lost its quotes */
};

/* For a part of a URL, which needs no NUL. */
static inline struct word word_of_bytes(struct bytes bytes)
{
    return (struct word){.bytes = bytes.length ? (const char *)bytes.bytes : "",
                         .length = bytes.length};
}

static inline struct bytes word_bytes(const struct word *word)
{
    return (struct bytes){(const uint8_t *)word->bytes, word->length};
}

/* Zero-initialised it is empty. It can be reused for the next line. */
struct word_list {
    struct buffer text; /* the memory of the words */
    struct word words[REPL_WORDS_MAX];
    unsigned count;
};

/* -EINVAL with the column, from 1, and the reason. */
int word_split(struct word_list *list, const char *line, size_t length, struct error *error);
void word_list_free(struct word_list *list);

/* Appends the bytes with their escapes replaced. Quotes have no meaning. -EINVAL as above. */
int word_unescape(const char *bytes, size_t length, struct buffer *into, struct error *error);

/* Appends the bytes with escapes, so that word_split reads them as one word. */
void word_escape(const char *bytes, size_t length, struct buffer *into);

bool word_is(const struct word *word, const char *text);

/* True if `name` is one of the names in `list`, which spaces separate. NULL is an empty list. */
bool word_is_listed(const char *name, const char *list);
