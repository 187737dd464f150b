/* The commands ttl and renew. */
#include "repl/commands/functions.h"

#include "repl/client/key_ttl.h"
#include "repl/client/request.h"

#include <inttypes.h>

static int ask(const struct invocation *invocation, const char *method)
{
    struct client_request request = {.method = method,
                                     .path = "/ttl?key=",
                                     .operand = invocation->words[1],
                                     .is_write = method[0] != 'G'};
    struct key_ttl ttl;
    struct buffer text = {};
    int exit_code = request_run(invocation, &request);
    if (!exit_code)
        exit_code = key_ttl_parse(invocation, &ttl);
    if (exit_code || invocation->options->json)
        return exit_code ? exit_code : print_object(invocation);
    if (ttl.kind == KEY_TTL_NONE)
        buffer_printf(&text, "never\n");
    else
        buffer_printf(&text, "%" PRIu64 "\n", (ttl.remaining_ms + 999) / 1000);
    return print_result(invocation, &text);
}

int command_ttl(const struct invocation *invocation)
{
    return ask(invocation, "GET");
}

int command_renew(const struct invocation *invocation)
{
    return ask(invocation, "POST");
}
