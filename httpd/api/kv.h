/* The paths /kv and /kv/KEY: reads the key, the value and the conditions of a request, and passes
 * the request to reads.h, scans.h or writes.h. */
#pragma once

#include "httpd/http/request.h"

/* Finds the key in the path or the query, and checks its size and the client's right. Returns 0, or the
 * status in `problem`. */
int kv_read_key(struct request *request, uint8_t right, const uint8_t **ret_key,
                size_t *ret_key_bytes, struct problem *problem);

int kv_prepare_read(struct request *request, struct problem *problem);
int kv_prepare_delete(struct request *request, struct problem *problem);
int kv_prepare_put(struct request *request, struct problem *problem);
int kv_prepare_usage(struct request *request, struct problem *problem);
void kv_serve_read(struct request *request);
void kv_serve_put(struct request *request);
