#include "repl/client/question.h"
#include "repl/client/request.h"
#include "repl/commands/functions.h"

int command_erase_history(const struct invocation *invocation)
{
    struct client_request request = {.method = "DELETE",
                                     .path = "/history?until=",
                                     .operand = invocation->words[1],
                                     .is_write = true};
    if (!question_is_settled(invocation))
        WARN(invocation, "this erases the earlier values of all keys, so that their changes can no "
                         "longer be undone");
    int exit_code = question_ask(invocation);
    if (!exit_code)
        exit_code = request_run(invocation, &request);
    return exit_code ? exit_code : print_ok(invocation);
}
