#include "repl/commands/functions.h"

#include "repl/client/request.h"

/* The id of a lease is the revision at which it was created. */
static int print_id(const struct invocation *invocation)
{
    struct buffer text = {0};
    if (invocation->options->json)
        return print_object(invocation);
    buffer_printf(&text, "%s\n", answer_revision(invocation));
    return print_result(invocation, &text);
}

static const struct action {
    const char *name, *method;
    const char *path; /* the operand follows */
    int (*print)(const struct invocation *invocation);
} actions[] = {
    {"create", "POST", "/leases?ttl=", print_id},
    {"renew", "POST", "/leases/", print_object},
    {"show", "GET", "/leases/", print_object},
    {"delete", "DELETE", "/leases/", print_ok},
};

static int run(const struct invocation *invocation, const struct action *action)
{
    struct client_request request = {.method = action->method,
                                     .path = action->path,
                                     .operand = invocation->words[2],
                                     .is_write = action->method[0] != 'G'};
    int exit_code = request_run(invocation, &request);
    return exit_code ? exit_code : action->print(invocation);
}

int command_lease(const struct invocation *invocation)
{
    if (invocation->words_count == 2 && word_is(&invocation->words[1], "list"))
        return command_lease_list(invocation);
    for (unsigned i = 0; i < sizeof(actions) / sizeof(*actions); i++)
        if (invocation->words_count == 3 && word_is(&invocation->words[1], actions[i].name))
            return run(invocation, &actions[i]);
    return FAIL(invocation, EXIT_CODE_USAGE,
                "expected create TTL, list, renew ID, show ID or delete ID");
}
