/* How long a key or a lease exists: a duration, or for a key also the id of a lease. */
#pragma once

#include "common/json.h"
#include "httpd/http/problem.h"
#include "httpd/http/uri.h"
#include "proto/commands/command.h"

#define TTL_ALLOWED "a duration from 1s to 8784h (366 days), such as 30s"

/* Reads a duration as in the configuration; a number without a unit is in seconds. false: it is not
 * within the limits. */
bool ttl_read_duration(const void *text, size_t length, uint64_t ms_min, uint64_t ms_max,
                       uint64_t *ret_ms);
/* The same. false: it is not TTL_ALLOWED. */
bool ttl_read(const void *text, size_t length, uint64_t *ret_ttl_ms);
/* The same for a JSON string, or a number of seconds. */
bool ttl_read_json(struct json_reader *json, uint64_t *ret_ttl_ms);
/* Reads the query parameters ttl and lease. Without them, *ret_lease stays the same. Returns 0, or
 * the status in `problem`. */
int ttl_read_query(const struct uri *uri, struct key_lease *ret_lease, struct problem *problem);
