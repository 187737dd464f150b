#include "common/config/token_text.h"

#include "common/config/config.h"
#include "common/config/secret.h"
#include "common/entropy.h"

#include <errno.h>
#include <string.h>

#define KEY "initial_token_file"
#define FILE_BYTES_MAX 1024u
#define SPACE " \t\r\n"

static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

void token_text_make_secret(char into[TOKEN_SECRET_BYTES + 1])
{
    uint64_t bits = 0;
    for (unsigned i = 0; i < TOKEN_SECRET_BYTES; i++, bits >>= 6) {
        if (i % 10 == 0)
            bits = entropy_number();
        into[i] = letters[bits & 63];
    }
    into[TOKEN_SECRET_BYTES] = '\0';
}

/* The id and the secret may contain underscores, so the secret is found by its length. Changes the word. */
static bool parse_word(char *word, struct token_text *ret_token)
{
    size_t length = strlen(word), prefix = strlen(TOKEN_TEXT_PREFIX);
    if (length <= prefix + TOKEN_SECRET_BYTES || strncmp(word, TOKEN_TEXT_PREFIX, prefix) != 0)
        return false;
    char *secret = word + length - TOKEN_SECRET_BYTES;
    if (secret[-1] != '_' || strspn(secret, letters) != TOKEN_SECRET_BYTES)
        return false;
    secret[-1] = '\0';
    memcpy(ret_token->secret, secret, sizeof(ret_token->secret));
    return !config_parse_node_id(word + prefix, ret_token->id, NULL);
}

static int parse(char *text, size_t length, const char *path, struct token_text *ret_token,
                 struct error *error)
{
    char *rest = NULL;
    char *word = strlen(text) == length ? strtok_r(text, SPACE, &rest) : NULL;
    if (word && !strtok_r(NULL, SPACE, &rest) && parse_word(word, ret_token))
        return 0;
    return error_set(error, -EINVAL,
                     KEY " %s: expected one token of the form " TOKEN_TEXT_PREFIX
                         "ID_SECRET, as \"conure-launch new-token\" creates it",
                     path);
}

int token_text_read(const char *path, struct token_text *ret_token, struct error *error)
{
    char text[FILE_BYTES_MAX];
    struct secret_text file = {.name = KEY, .path = path, .text = text, .bytes_max = sizeof(text)};
    int code = secret_read(&file, error);
    if (!code)
        code = parse(text, file.length, path, ret_token, error);
    explicit_bzero(text, sizeof(text));
    return code;
}

int token_text_check(const char *path, struct error *error)
{
    struct token_text token;
    int code = path[0] ? token_text_read(path, &token, error) : 0;
    explicit_bzero(&token, sizeof(token));
    return code;
}
