#include "proto/status/raft_metrics.h"

#include "proto/format_table.h"

#define HISTOGRAM(type, name)                                                                      \
    FORMAT_ROW(type, name, .kind = FORMAT_BYTES, .bytes = sizeof(struct histogram))
#if __BYTE_ORDER__ != __ORDER_LITTLE_ENDIAN__
#error "histograms are copied as bytes"
#endif

static const struct format peer_format = {
    sizeof(struct peer_metrics),
    MEMBERS(MEMBER(peer_metrics, id), MEMBER(peer_metrics, bytes_sent),
            MEMBER(peer_metrics, bytes_received), MEMBER(peer_metrics, messages_dropped),
            HISTOGRAM(peer_metrics, round_trips))};

const struct format raft_metrics_format = {
    sizeof(struct raft_metrics),
    MEMBERS(MEMBER(raft_metrics, leaders), HISTOGRAM(raft_metrics, syncs)), &peer_format};
