/* Ranges of keys: the method Range, and what other methods need of it. */
#pragma once

#include "httpd/etcd/rpc/call.h"
#include "httpd/etcd/rpc/fetch.h"

void range_serve(struct request *request);
void range_serve_stream(struct request *request);

/* NULL, or why the request is refused. */
const struct etcd_error *range_check(const struct etcd_range_request *range);

/* Sets everything except the header, and makes `kvs` the gap for the records. */
void range_set_response(struct selection *selection, struct etcd_range_response *response);
/* The record of a key that LOOKUP has returned. */
struct etcd_key_value range_record(struct bytes key, const struct read_record *record);
