/* A token as a client sends it, and as initial_token_file contains it: "conure_ID_SECRET". The secret has
 * 43 random characters of 6 bits each: letters, digits, '-' and '_'. */
#pragma once

#include "common/error.h"
#include "common/limits.h"

#define TOKEN_TEXT_PREFIX "conure_"
#define TOKEN_SECRET_BYTES 43u

struct token_text {
    char id[LIMIT_NODE_ID_BYTES_MAX + 1];
    char secret[TOKEN_SECRET_BYTES + 1];
};

void token_text_make_secret(char into[TOKEN_SECRET_BYTES + 1]);
/* Reads initial_token_file. -EINVAL with a line that contains nothing of the file's content. */
int token_text_read(const char *path, struct token_text *ret_token, struct error *error);
/* The same check without a result. An empty path is valid. */
int token_text_check(const char *path, struct error *error);
