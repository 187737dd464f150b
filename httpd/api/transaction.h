/* POST /txn: several changes in one step. The JSON becomes a command (proto/commands/txn.h), and its result
 * becomes JSON.
 *
 *   {"if":[C, ...], "then":[O, ...], "else":[O, ...]}        each of the three is optional
 *   C: {"key":"k", "exists":true, "revision":R, "value":"v"} the key and at least one comparison;
 *                                                            revision 0: the key does not exist
 *   O: {"put":{"key":"k","value":"v"}}, {"delete":{"key":"k"}}, {"get":{"key":"k"}}
 *      A put may also have "ttl":"30s" or "lease":ID.
 *      {"increment":{"key":"k"}} may also have "by":-5 and "ttl":"30s".
 *
 *   {"succeeded":true, "revision":R, "results":[...]}        one result for each operation:
 *   {"put":{"revision":R,"existed":false}}, {"delete":{"existed":true}},
 *   {"increment":{"revision":R,"existed":true,"value":"7"}},
 *   {"get":{"key":"k","exists":true,"value":"v","revision":R}}, {"get":{"key":"k","exists":false}}
 *
 * Bytes that are not valid UTF-8 are given as key_base64 and value_base64. */
#pragma once

#include "httpd/http/request.h"

void transaction_serve(struct request *request);
