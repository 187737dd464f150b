/* An answer that storaged makes in parts, from a view of the state at one moment.
 *
 *   parts_open --first part--> begin: parts_answer --next part--> ... --last part--> end
 *
 * A part is requested when the client has received nearly all of the one before. So each client uses
 * the memory of one part, and a slow client delays only itself. The struct exists until storaged has
 * no view for it any more, even if the client has left. */
#pragma once

#include "httpd/backend/daemons/rpc.h"
#include "httpd/http/stream.h"

/* As long as storaged keeps the view of a backup that is not read. */
#define PARTS_OPEN_MS_MAX 3600000u
/* If there was nothing to send for this long, a client that has closed its side of the connection counts
 * as gone. */
#define PARTS_SILENT_MS_MAX HTTPD_PAST_READ_MS_MAX

struct parts;

struct parts_kind {
    uint16_t next, close; /* messages; their replies are a part, and nothing */
    enum rpc_class next_class;
    struct buffer *(*next_message)(uint64_t view, uint32_t number);
    struct buffer *(*close_message)(uint64_t view);
    /* Reads the part in `bytes`: sets `view` and `is_empty`, and returns the status. */
    unsigned (*read)(struct parts *parts);
    /* The first part has arrived, or `status` says why not: answers the request, with parts_answer if
     * the answer consists of parts. */
    void (*begin)(struct parts *parts);
    /* Appends text of the part to out.text. false: that was all. */
    bool (*render)(struct parts *parts);
    /* Appends the end of the answer, or the error `status`. */
    void (*end)(struct parts *parts);
    /* How long the answer may take. Then it is aborted. 0: any time. */
    uint64_t ms_max;
};

/* The first member of the struct of its owner. */
struct parts {
    struct stream out; /* first; its request is NULL if the client has left */
    /* Set by the owner. */
    const struct parts_kind *kind;
    enum rpc_class open_class;
    bool is_single;    /* storaged answers with one part or an error, and keeps no view */
    bool has_trailers; /* `end` has put the error there, so the answer does not break off */
    /* Until then, the answer does not begin with an empty part, so that it can still be an error. */
    uint64_t begin_by_ms;
    /* Set here, except `view` and `is_empty`. */
    struct front *front;
    TAILQ_ENTRY(parts) link;
    uint64_t view;       /* in storaged; 0: none, because this is the last part */
    uint64_t connection; /* on which the view is valid */
    uint32_t number;     /* of the next part */
    struct buffer bytes; /* the part, until it was rendered */
    size_t held;         /* its size in the budget */
    size_t expected;     /* the size of the last part, as an estimate for the next one */
    uint64_t deadline_ms;
    uint64_t silent_since_ms; /* all later parts were empty */
    unsigned status;          /* PROTO_STATUS: not OK if no more parts follow */
    bool is_empty;            /* the part only says that storaged is still searching */
    bool is_asked;            /* a call is in flight */
    bool has_begun, has_ended;
};

/* Asks storaged for the first part. `parts` was allocated, and is freed here. Only the reply names the
 * view that must be closed, so `ms_max` may exceed the timeout of the request. */
void parts_open(struct parts *parts, struct request *request, uint16_t type, struct buffer *message,
                uint64_t ms_max);
/* `reply` has parts->out as its stream. */
void parts_answer(struct parts *parts, struct reply reply);

/* How many views storaged may have for answers of this kind. */
unsigned parts_views(const struct front *front, const struct parts_kind *kind);
/* How many views storaged may still have for clients that have left. */
unsigned parts_abandoned(const struct front *front);
/* Requests the next parts, as far as there is memory for them. */
void parts_at_turn_end(struct front *front);
/* Aborts the answers of clients that may not read any more, or all if the process ends. */
void parts_check(struct front *front, bool is_end);
/* To be called when there are no connections any more. */
void parts_free(struct front *front);
