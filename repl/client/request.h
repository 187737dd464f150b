/* What the commands share: sending a request to the cluster and printing its result. */
#pragma once

#include "repl/client/client.h"
#include "repl/client/session.h"

/* Sends the request, and prints an error unless the answer is a success. Returns the exit code.
 * Servers and timeout come from the options if the request has none. */
int request_run(const struct invocation *invocation, struct client_request *request);
/* The two halves of request_run, for commands that treat some results differently. */
enum client_result request_send(const struct invocation *invocation, struct client_request *request,
                                struct error *error);
int request_check(const struct invocation *invocation, const struct client_request *request,
                  enum client_result result, const struct error *error);

/* If nothing answers at the default address, the user has often forgotten to name the cluster. Returns
 * the end of an error message that says so, or "". */
const char *request_advise_on_default(const struct invocation *invocation);
/* The same for a response that asks for a token or a certificate. */
const char *request_advise_on_credentials(const struct options *options,
                                          const struct exchange_answer *answer);

/* --timeout, or its default. */
uint64_t request_timeout_ms(const struct options *options);

/* Reads a key at a moment, or now if `at` is nullptr. If the key exists, the answer is its value. */
int request_key(const struct invocation *invocation, struct bytes key, const char *at,
                bool *ret_exists);
/* Prints that the server's answer cannot be understood. */
int request_fail_malformed(const struct invocation *invocation);

/* Waits REPL_RETRY_MS. False if a signal interrupted it. */
bool request_pause(void);

/* These print a result to stdout and return the exit code. This one frees the text. */
int print_result(const struct invocation *invocation, struct buffer *text);
/* The same, but the progress line stays. */
int print_part(const struct invocation *invocation, struct buffer *text);
/* "OK", for a write. */
int print_ok(const struct invocation *invocation);
/* The JSON object in the server's answer, one line for each member. */
int print_object(const struct invocation *invocation);
/* The same, but a terminal gets these members last, so that they stay on the screen. NULL ends the names. */
int print_object_summary(const struct invocation *invocation, const char *const *names);

/* The revision in the server's answer, or "null". */
const char *answer_revision(const struct invocation *invocation);
