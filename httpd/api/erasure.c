#include "httpd/api/erasure.h"

#include "httpd/api/answer.h"
#include "httpd/api/range.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/auth/audit.h"
#include "httpd/backend/writes/write.h"
#include "httpd/http/reply.h"
#include "proto/message.h"

#include <stdlib.h>

struct erasure {
    struct write write;
    struct erase_history command;
};

static void encode_command(const struct request *request, struct buffer *into)
{
    erase_history_encode(into, &((const struct erasure *)request->data)->command);
}

static void answer(struct request *request, const struct result_record *record)
{
    unsigned status = write_result(record).status;
    struct problem problem;
    if (status == PROTO_STATUS_REFUSED) {
        problem_set(&problem, HTTP_CONFLICT, "that revision is in the future; nothing was erased");
        request_answer_problem(request, &problem);
    } else if (status) {
        answer_status(request, status, NULL);
    } else {
        request_answer(request, HTTP_OK, reply_ok());
    }
    audit_change(request, "erase-history", "", request->answer_status);
}

int erasure_prepare(struct request *request, struct problem *problem)
{
    static const struct write_kind kind = {.encode_command = encode_command, .answer = answer};
    struct erasure *erasure = memory_new_zeroed(1, sizeof(*erasure));
    erasure->write =
        (struct write){.kind = &kind, .operation = COMMAND_ERASE_HISTORY, .may_use_reserve = true};
    erasure->command.revision = ERASE_HISTORY_ALL;
    request_set_data(request, erasure, free);
    request->write = &erasure->write;
    const struct uri_parameter *until = uri_find(&request->uri, "until");
    if (!until)
        return problem_set(problem, HTTP_BAD_REQUEST, "add until=REVISION, or until=now");
    int status = uri_value_is(until, "now")
                     ? 0
                     : range_read_number(&request->uri, "until", "revision",
                                         &erasure->command.revision, problem);
    return status ? status : access_check_all(request, TOKEN_WRITE, problem);
}
