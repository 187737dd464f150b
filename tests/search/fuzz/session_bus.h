/* The bus (common/bus/bus.h) without sockets and threads. fuzz_session acts as the other processes
 * and nodes.
 *
 * session_greet and session_send call servers directly. Calls of clients wait for session_answer,
 * which also connects clients. */
#pragma once

#include "common/bus/bus.h"

/* Writes the reply to a call of a client, or the body of the WELCOME to its greeting
 * (FRAME_TYPE_HELLO). Returns the type of the reply. */
typedef uint16_t session_answer_fn(const char *url, uint16_t type, struct wire_reader *body,
                                   struct buffer *reply);
/* Receives every reply of a server. */
typedef void session_reply_fn(const struct buffer *body);

void session_watch_replies(session_reply_fn *fn);

/* Sends a HELLO over a new connection to the server whose URL begins with `scheme`. Returns the
 * number of the connection, or 0 if the greeting was refused. */
uint64_t session_greet(const char *scheme, const struct buffer *hello);
/* Sends a message; does nothing if the connection is closed. */
void session_send(uint64_t link, uint16_t type, const struct buffer *body);
void session_hang_up(uint64_t link);

/* Connects all clients and answers all waiting calls, except those that are made meanwhile. */
void session_answer(session_answer_fn *fn);
/* Breaks the connections of the clients whose URL begins with `scheme`. */
void session_break(const char *scheme);
