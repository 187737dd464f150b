/* Reads of httpd (READ_INDEX) that wait for their index. Each has a number that is never used
 * again, so a late answer cannot reach the wrong call. */
#pragma once

#include "raftd/requests/request.h"
#include "raftd/status/availability.h"

struct reads;

struct reads *reads_new(struct consensus *consensus, const struct availability *availability);
void reads_free(struct reads *reads);
void reads_add(struct reads *reads, const struct request *request);
void reads_refuse(const struct request *request, uint16_t status);
void reads_on_index(struct reads *reads, uint64_t read, uint64_t index);
/* This node is not the leader any more: the next one answers the waiting requests. */
void reads_on_leadership_lost(struct reads *reads, struct request_queue *returned);
