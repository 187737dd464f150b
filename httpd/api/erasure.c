#include "httpd/api/erasure.h"

#include "common/text.h"
#include "httpd/api/answer.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/auth/audit.h"
#include "httpd/backend/writes/write.h"
#include "httpd/http/reply.h"
#include "proto/message.h"

#include <inttypes.h>
#include <stdio.h>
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
    uint64_t revision = ((const struct erasure *)request->data)->command.revision;
    char until[24] = "now";
    if (revision != ERASE_HISTORY_ALL)
        (void)snprintf(until, sizeof(until), "%" PRIu64, revision);
    audit_change(request, "erase-history", until, request->answer_status);
}

int erasure_prepare(struct request *request, struct problem *problem)
{
    static const struct write_kind kind = {.encode_command = encode_command, .answer = answer};
    struct erasure *erasure = memory_new_zeroed(1, sizeof(*erasure));
    erasure->write = (struct write){.kind = &kind,
                                    .operation = COMMAND_ERASE_HISTORY,
                                    .upgrades_to = COMMAND_ERASE_HISTORY_SINCE,
                                    .may_use_reserve = true};
    request_set_data(request, erasure, free);
    request->write = &erasure->write;
    const struct uri_parameter *until = uri_find(&request->uri, "until");
    uint64_t *revision = &erasure->command.revision;
    if (until && uri_value_is(until, "now"))
        *revision = ERASE_HISTORY_ALL;
    else if (!until || !text_read_number(until->value, until->value_bytes, revision) ||
             !*revision || *revision == ERASE_HISTORY_ALL)
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "query parameter until: use a revision, or now");
    return access_check_all(request, TOKEN_WRITE, problem);
}
