#include "repl/client/advice.h"

#include <ctype.h>
#include <unistd.h>

void advice_append_quoted(struct bytes text, struct buffer *into)
{
    bool is_plain = text.length;
    for (size_t i = 0; i < text.length; i++)
        is_plain &= text.bytes[i] < 128 && (isalnum(text.bytes[i]) ||
                                            (text.bytes[i] && strchr("_./:,@%+-", text.bytes[i])));
    buffer_append(into, "'", !is_plain);
    for (size_t i = 0; i < text.length; i++)
        buffer_printf(into, text.bytes[i] == '\'' ? "'\\''" : "%c", text.bytes[i]);
    buffer_append(into, "'", !is_plain);
}

static bool needs_escapes(struct bytes text)
{
    struct buffer shown = {};
    display_append_escaped_for(STDERR_FILENO, (const char *)text.bytes, text.length, false, &shown);
    bool differs = shown.length != text.length;
    buffer_free(&shown);
    return differs;
}

/* The prompt replaces escapes outside of quotes, and the command line replaces them after sh has removed the quotes. */
static void append_word(struct bytes text, bool has_escapes, bool is_prompt, struct buffer *into)
{
    struct buffer escaped = {};
    if (has_escapes)
        word_escape((const char *)text.bytes, text.length, &escaped);
    buffer_append(into, " ", 1);
    if (has_escapes && is_prompt && text.length)
        buffer_append(into, escaped.bytes, escaped.length);
    else
        advice_append_quoted(has_escapes ? buffer_bytes(&escaped) : text, into);
    buffer_free(&escaped);
}

void advice_append_command(const struct invocation *invocation, const char *words,
                           const struct bytes *operands, unsigned count, struct buffer *into)
{
    const struct options *options = invocation->options;
    bool is_prompt = invocation->session->stdin_is_commands && !invocation->session->line_number;
    bool has_escapes = false, has_dash = false;
    buffer_printf(into, "%s", is_prompt ? words : "conure-repl");
    for (unsigned i = 0; options_row(i); i++) {
        const char *name = options_row(i)->name;
        if ((is_prompt ? options->typed : options->given) >> i & 1 &&
            word_is_listed(name,
                           "--settings --server --data-dir --token-file --cacert --cert --key")) {
            buffer_printf(into, " %s", name);
            append_word(bytes_of_text(options->values[i]), false, is_prompt, into);
        }
    }
    if (!is_prompt)
        buffer_printf(into, " %s", words);
    for (unsigned i = 0; i < count; i++) {
        has_escapes |= needs_escapes(operands[i]);
        has_dash |= operands[i].length && operands[i].bytes[0] == '-';
    }
    buffer_printf(into, "%s%s", has_escapes && !is_prompt ? " -e" : "", has_dash ? " --" : "");
    for (unsigned i = 0; i < count; i++)
        append_word(operands[i], has_escapes, is_prompt, into);
    buffer_append(into, "", 1);
}
