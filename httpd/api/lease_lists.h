/* GET /locks and GET /leases: all locks or leases, page by page (proto/reads/lease_list.h). */
#pragma once

#include "httpd/http/problem.h"
#include "httpd/http/request.h"
#include "proto/reads/lease_list.h"

/* These return 0, or the status in `problem`. */
int lease_lists_prepare_locks(struct request *request, struct problem *problem);
int lease_lists_prepare_leases(struct request *request, struct problem *problem);
void lease_lists_serve(struct request *request);

/* For locks.c: the member "owner" of a lock, or an element of its queue. */
void lease_lists_append_client(struct buffer *into, const struct listed_lease *lease,
                               bool is_owner);
/* Reads a LEASE_LISTED for this request, and returns the status. */
unsigned lease_lists_read(const struct request *request, unsigned status, struct wire_reader *body,
                          bool *ret_more, struct message_list *ret_leases);
