/* A call in which both sides send messages until one of them ends it: Watch and LeaseKeepAlive. With
 * JSON, the client has sent everything when the call begins. */
#pragma once

#include "httpd/etcd/codec/codec.h"
#include "httpd/etcd/codec/messages.h"
#include "httpd/etcd/rpc/errors.h"
#include "httpd/http/request.h"
#include "httpd/http/stream.h"

struct duplex;

struct duplex_kind {
    const struct schema *request, *response;
    bool needs_message; /* the call fails if the client ends its side without one */
    void (*on_message)(struct duplex *duplex, const void *message);
    /* Whether the last message has no answer yet. The next one waits for it. After the last answer, the
     * call ends if the client has ended its side. NULL: messages do not wait, and the call goes on. */
    bool (*is_busy)(const struct duplex *duplex);
    /* Whether the next message is read nevertheless. May be NULL. */
    bool (*reads_ahead)(const struct duplex *duplex);
    /* If it is not NULL, messages wait until duplex_allow is called with these `bytes`. */
    void (*on_arrival)(struct duplex *duplex, size_t bytes);
    /* The client can receive more: sends what has happened in the meantime. May be NULL. */
    void (*on_space)(struct duplex *duplex);
    /* Whether a client that has lost some permission may still read what the stream sends. NULL: each message is
     * checked. */
    bool (*is_permitted)(const struct duplex *duplex);
    /* This node ends the call, and the client may resume it elsewhere. May be NULL. */
    void (*on_dismissal)(struct duplex *duplex);
    void (*free)(struct duplex *duplex); /* may be NULL */
};

/* The first member of the struct of a method. */
struct duplex {
    struct stream out; /* first */
    const struct duplex_kind *kind;
    struct front *front;
    enum encoding encoding;
    struct arena arena;   /* of the message that is being read */
    struct buffer unsent; /* messages with their frames */
    size_t held;          /* their size in the budget */
    struct loop_timer deadline, drain_timer;
    TAILQ_ENTRY(duplex) link; /* in etcd.streams */
    bool has_message;         /* the client has sent one */
    size_t allowed_bytes;     /* duplex_allow */
    bool is_paused;           /* set by the method: no message is read until the next on_space */
    bool is_held;             /* the next message waits for duplex_is_current */
    size_t refreshed_bytes; /* of messages that had arrived then; request.knowledge is for these */
    uint64_t tokens_version; /* with which its keys were last checked (access_version) */
    bool has_ended;
    const struct etcd_error *error; /* with which it ends; NULL: none */
};

/* `bytes` is the size of the method's struct, which is zeroed. */
struct duplex *duplex_new(struct request *request, const struct duplex_kind *kind, size_t bytes);
/* Answers the request with the stream, and begins to read messages. It may free the duplex instead. */
void duplex_answer(struct duplex *duplex);

void duplex_send(struct duplex *duplex, const void *response);
/* For messages that the method frames itself, and perhaps sends in pieces. */
void duplex_send_bytes(struct duplex *duplex, const struct buffer *bytes);
/* Reads the messages in the next bytes of the body. */
void duplex_allow(struct duplex *duplex, size_t bytes);
/* For on_message, before it denies: whether the tokens and users are as new as the message (access_deny).
 * If not, the message comes again when they are, or the call ends with UNAVAILABLE. */
bool duplex_is_current(struct duplex *duplex);
/* Ends the call after what was sent. */
void duplex_end(struct duplex *duplex, const struct etcd_error *error);
/* Calls on_space soon. */
void duplex_wake(struct duplex *duplex);
/* Tokens, the leader or the health have changed, or the process ends (httpd.check_streams). */
void duplex_check_all(struct front *front);
