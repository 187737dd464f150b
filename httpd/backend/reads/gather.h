/* Lets reads wait for each other, so that one READ_INDEX confirms more of them.
 *
 * Many clients send their next request as soon as they have an answer. After a batch of reads was
 * answered, the next reads of these clients arrive in quick succession. If the first of them started
 * a READ_INDEX at once, the others would need a second one. So the reads wait until all these clients
 * have sent something to read, or GATHER_COUNT_MAX reads have arrived.
 *
 * This must not delay clients that send their requests at other times. So nobody waits for a client
 * that has not returned quickly several times in succession, nor for more than GATHER_GAP_US until the
 * next client returns, nor for more than GATHER_MS_MAX after the last answer. */
#pragma once

#include "httpd/http/request.h"

#include <stdbool.h>

#define GATHER_COUNT_MAX 64u
#define GATHER_GAP_US 300u
#define GATHER_MS_MAX 2u
#define GATHER_RETURNS_MIN 4u  /* from then on, others wait for the client */
#define GATHER_RETURNS_MAX 32u /* so that a client is forgotten after a few slow requests */

struct gather;

struct gather *gather_new(struct loop *loop);
void gather_free(struct gather *gather);
/* A read was answered. */
void gather_on_answer(struct gather *gather, struct request *request);
/* A read has arrived. */
void gather_on_arrival(struct gather *gather, struct request *request);
/* The client has sent a request that is not such a read, so nobody has to wait for it. */
void gather_stop_expecting(struct gather *gather, struct request *request);
/* Whether the reads that have arrived, and could be sent now, must wait for others. */
bool gather_must_wait(struct gather *gather);
/* The reads that have arrived were sent. */
void gather_on_sent(struct gather *gather);
