/* One call of a method of etcd's API: a request with one message, and an answer with one message or an
 * error. gRPC and JSON differ only here and in frame.h.
 *
 *   call_begin --> the method --+--> call_answer
 *                               +--> call_fail
 *
 * The struct is the data of its request (request.h), so it ends with it. */
#pragma once

#include "httpd/backend/reads/reads.h"
#include "httpd/backend/writes/writes.h"
#include "httpd/etcd/codec/codec.h"
#include "httpd/etcd/codec/messages.h"
#include "httpd/etcd/rpc/errors.h"
#include "httpd/etcd/rpc/fetch.h"
#include "proto/status/status.h"

/* The first member of the struct of a method. */
struct call {
    struct request *request;
    TAILQ_ENTRY(call) link;           /* in etcd.calls */
    struct loop_timer deadline, late; /* of the client, and of DO_HURRY */
    struct read read; /* what the method reads and writes: request->read and request->write */
    struct write write;
    bool has_changed_members; /* so no error may say that nothing was done */
    bool is_queued;           /* it has had to wait for another client's lock */
    enum encoding encoding;
    enum request_kind kind;
    struct buffer body;  /* of the request; the message points into it */
    struct arena arena;  /* the rest of the message, and what else the method needs */
    const void *message; /* a struct of codec/messages.h */
    struct etcd_response_header header;
    struct fetch *fetch;             /* what the method reads with fetch_begin; NULL: nothing */
    void (*free)(struct call *call); /* what the method has allocated; may be NULL */
    bool (*is_permitted)(
        const struct call *call); /* with request.waits_long: checks its keys again */
    void (*on_status)(struct call *call, const struct raft_status *status); /* identity_ask */
};

/* Whether the client uses gRPC or JSON. */
enum encoding call_encoding(const struct request *request);
/* False if the method needs a token, and that of the request was deleted since it began. */
bool call_has_access(const struct request *request);
/* The error for that case. */
const struct etcd_error *call_lost_access(const struct request *request);
/* Whether etcd's users decide about the client, and no token of the HTTP API. */
bool call_is_of_user(const struct request *request);
/* A user who loses any permission gets a new number (proto/commands/user.h). Returns whether the request has
 * got that one. The caller must then check its keys again. */
bool call_identify_again(struct request *request);

/* Reads the message of the request. `bytes` is the size of the method's struct, which is zeroed. NULL:
 * the request was refused. If the request is served again (waiting.h), it begins again. */
void *call_begin(struct request *request, const struct schema *schema, size_t bytes);

/* For answers: the header with the revision of the store that the client has seen. */
const struct etcd_response_header *call_header(struct call *call, uint64_t revision);
/* `answer` is a struct of codec/messages.h. */
void call_answer(struct call *call, const struct schema *schema, const void *answer);
/* The same with a message in its frame. Takes the memory of the buffer. */
void call_answer_encoded(struct call *call, struct buffer *body);
/* False if the client may no longer see the response. */
bool call_may_answer(const struct call *call);
/* Answers with nothing but the header. */
void call_answer_header(struct call *call, uint64_t revision);
/* Whether the tokens and users are as new as the call, so that it may be denied (access_deny). If not, it
 * begins again when they are, or fails with UNAVAILABLE. */
bool call_is_current(struct call *call);
/* With etcd_no_permission, only if call_is_current. */
void call_fail(struct call *call, const struct etcd_error *error);
void call_fail_status(struct call *call, unsigned status);
/* For timeouts: ends what the method still waits for, and answers. */
void call_give_up(struct call *call, unsigned status);
/* Ends the calls that wait for other clients (request.waits_long) if they have lost their permission or the
 * process ends. */
void call_check_waiting(struct front *front);

/* Answers any request with an error. For httpd.answer_status, server.answer_problem, and requests that
 * have no call yet. */
void etcd_answer_error(struct request *request, const struct etcd_error *error);
void etcd_answer_status(struct request *request, unsigned status, const struct leader_hint *hint);
void etcd_answer_problem(struct request *request, const struct problem *problem);
