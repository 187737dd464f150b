#include "httpd/backend/auth/hash_access.h"

#include "httpd/backend/auth/access.h"
#include "httpd/backend/auth/accounts.h"

static bool is_privileged(const struct token *token)
{
    for (unsigned i = 0; i < token->prefixes_count; i++)
        if (token->prefixes[i].right == TOKEN_READ && !token->prefixes[i].prefix_bytes)
            return true;
    return token->rights & (TOKEN_CLUSTER | TOKEN_TOKENS);
}

bool hash_access_is_allowed(const struct request *request)
{
    const struct accounts *accounts = access_accounts(request->front);
    const struct access_token *token;
    struct user root;
    for (unsigned i = 0; (token = access_token_at(request->front, i)); i++)
        if (is_privileged(&token->token))
            return true;
    return access_may_read_all(request) ||
           (accounts->state.is_enabled && accounts_user(accounts, USER_ROOT, &root) &&
            root.hash_bytes);
}
