#include "httpd/api/node_status.h"

#include "common/logger.h"
#include "httpd/api/httpd.h"
#include "httpd/backend/question.h"
#include "proto/message.h"

#include <stdlib.h>
#include <string.h>

/* A question, and the findings that its reply has. */
struct part {
    uint16_t type;
    const struct format *format; /* of the reply; NULL: raft_status_decode */
    void *into;
    bool *is_known; /* the process has answered */
    struct node_status *status;
};

struct node_status {
    struct front *front;
    struct request_list waiting; /* for the next questions */
    struct request_list asked;   /* for the questions in flight */
    struct part parts[5];
    unsigned questions; /* in flight */
    bool needs_history;
    struct status_findings findings;
};

/* The data of a request. */
struct page {
    status_page_fn *answer;
    bool needs_processes;
};

static void answer(struct request *request)
{
    const struct page *page = request->data;
    page->answer(request, &httpd_of(request->front)->node_status->findings);
}

static void ask(struct node_status *status, struct part part);
static void ask_all(struct node_status *status);

/* This follows the other questions, because the connection has no call to spare for it. */
static void ask_history(struct node_status *status)
{
    struct status_findings *found = &status->findings;
    status->needs_history = false;
    ask(status, (struct part){PROTO_HISTORY_STATUS, &history_status_format, &found->history,
                              &found->has_history});
}

static void on_end(struct node_status *status)
{
    if (--status->questions)
        return;
    if (status->needs_history && status->findings.storaged_up) {
        ask_history(status);
        return;
    }
    while (!TAILQ_EMPTY(&status->asked))
        answer(TAILQ_FIRST(&status->asked));
    ask_all(status);
}

/* An earlier release refuses some of the questions. */
static void on_reply(void *context, unsigned code, struct wire_reader *body)
{
    const struct part *part = context;
    *part->is_known = !code && !(part->format ? format_decode(body, part->format, part->into)
                                              : raft_status_decode(body, part->into));
    if (!code && !*part->is_known)
        logger_error("message_damaged", "reply_to=%s", proto_entry_of(part->type)->name);
    on_end(part->status);
}

static void ask(struct node_status *status, struct part part)
{
    struct part *asked = &status->parts[status->questions++];
    *asked = part;
    asked->status = status;
    question_ask(status->front, &(struct question_options){
                                    .type = part.type, .on_end = on_reply, .context = asked});
}

/* Asks for all requests that wait. */
static void ask_all(struct node_status *status)
{
    struct request *request;
    struct status_findings *found = &status->findings;
    bool needs_processes = false;
    if (status->questions || TAILQ_EMPTY(&status->waiting))
        return;
    while ((request = TAILQ_FIRST(&status->waiting))) {
        needs_processes = needs_processes || ((const struct page *)request->data)->needs_processes;
        request_move(request, &status->asked);
    }
    memset(found->has_process, 0, sizeof(found->has_process));
    found->has_history = false;
    status->needs_history = needs_processes && status->front->config->etcd_address.port;
    ask(status, (struct part){PROTO_RAFT_STATUS, NULL, &found->raft, &found->raftd_up});
    ask(status, (struct part){PROTO_STORE_STATUS, &store_status_format, &found->store,
                              &found->storaged_up});
    if (status->front->config->backup_dir[0])
        ask(status, (struct part){PROTO_ARCHIVE_STATUS, &archive_status_format, &found->archive,
                                  &found->has_archive});
    if (!needs_processes)
        return;
    ask(status,
        (struct part){PROTO_RAFTD_PROCESS, &process_format, &found->processes[UPSTREAM_RAFTD],
                      &found->has_process[UPSTREAM_RAFTD]});
    ask(status,
        (struct part){PROTO_STORAGED_PROCESS, &process_format, &found->processes[UPSTREAM_STORAGED],
                      &found->has_process[UPSTREAM_STORAGED]});
}

void node_status_ask(struct request *request, status_page_fn *page_fn, bool needs_processes)
{
    struct page *page = memory_new(sizeof(*page));
    *page = (struct page){page_fn, needs_processes};
    request_set_data(request, page, free);
    request_move(request, &httpd_of(request->front)->node_status->waiting);
    request_set_timeout(request, 2 * HTTPD_NODE_STATUS_MS_MAX + HTTPD_CALL_SLACK_MS, answer);
    ask_all(httpd_of(request->front)->node_status);
}

struct node_status *node_status_new(struct front *front)
{
    struct node_status *status = memory_new_zeroed(1, sizeof(*status));
    status->front = front;
    TAILQ_INIT(&status->waiting);
    TAILQ_INIT(&status->asked);
    return status;
}

void node_status_free(struct node_status *status)
{
    free(status);
}
