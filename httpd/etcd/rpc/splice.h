/* Responses with the records of call.fetch. The message is encoded with a gap for each range
 * (codec/gaps.h), and the records are spliced in while it is sent. */
#pragma once

#include "httpd/etcd/rpc/call.h"

/* As call_answer, which it calls if there is no fetch. Each selection has its `member`. */
void splice_answer(struct call *call, const struct schema *schema, const void *response);
/* For RangeStream: messages with records. The last one also has the rest of `response`, because
 * Kubernetes stops reading when it has enough records. */
void splice_answer_in_parts(struct call *call, const struct etcd_range_response *response);
