/* The limits of httpd, in addition to those of common/limits.h: the reason for each, and what
 * happens when it is reached. */
#pragma once

#include "common/limits.h"
#include "common/sizing.h"
#include "common/timeouts.h"

/* ---- the head of a request ---- */

/* Request headers, twice as large as common clients send. Larger ones fail with 431. */
#define HTTPD_HEADER_BYTES_MAX (16u << 10)
#define HTTPD_FIELDS_MAX 100u       /* header fields; browsers send about 20. More: 431 */
#define HTTPD_PARAMETERS_MAX 12u    /* query parameters; a range may have 12. More: 400 */
#define HTTPD_METHOD_BYTES_MAX 32u  /* no registered method is longer. Longer: 400 */
#define HTTPD_DETAIL_BYTES_MAX 512u /* the text of an error answer; truncated */

/* What is received at once. A client that sends its next requests early can fill this much memory; the
 * rest waits in its socket. With HTTP/2, a turn takes long bodies up to HTTPD_STREAM_WINDOW_BYTES. */
#define HTTPD_INPUT_BYTES_MAX (32u << 10)

/* How long a client may take for the TLS handshake, for the head after its first byte, and for the body: a fixed time plus
 * a time for each byte, with HTTP/2 also of the connection's other bodies. Then it gets 408, and a connection of HTTP/1.1
 * is closed. */
#define HTTPD_HEAD_MS_MAX 10000u
#define HTTPD_BODY_MS_MAX 20000u
#define HTTPD_BODY_BYTES_PER_S_MIN (16u << 10)

/* ---- connections ---- */

/* The connections of a node without connections_max. Its memory covers the worst case, clients with TLS
 * that do not read. Further ones get 503 (admission.h). */
#define HTTPD_CONNECTIONS_DEFAULT sizing_of(SIZING_CONNECTIONS)
/* The limit of one client (pool.h). Further ones get 429. */
#define HTTPD_CONNECTIONS_OF_ONE(all) ((all) - (all) / 4)
/* Connections that are being closed. While there are more, new ones may wait in the listen backlog. */
#define HTTPD_REFUSALS_MAX 32u
/* File descriptors for everything except regular connections, but at most half of all. If the process may
 * open too few, the default of connections_max is lower. */
#define HTTPD_SPARE_FDS 384u
/* The reserve of each process. It outlasts the two turns of accepts in which a probe shakes hands. */
#define HTTPD_RESERVE_OF(spare_fds) ((spare_fds) / 3)
/* Idle connections are closed after this time. Proxies and load balancers keep theirs for up to 600
 * seconds, and a request would be lost if this node closed one just when it is used again. */
#define HTTPD_IDLE_MS_MAX 620000u
/* When there are too many connections, a new one takes the place of one that is idle for so long. It
 * looks at so many. */
#define HTTPD_IDLE_MS_MIN 60000u
#define HTTPD_IDLE_SEARCH_MAX 256u
/* A connection is closed if its client receives nothing of an answer for so long, unless that is a watch
 * (stream.is_patient). */
#define HTTPD_SEND_MS_MAX 60000u
/* A quiet connection gets a TCP keep-alive after this time, because firewalls forget it after one to ten
 * minutes. If the client's machine acknowledges nothing for VANISHED, the connection is closed (tcp.h). That
 * outlasts the failover of a router. */
#define HTTPD_KEEP_ALIVE_S 30u
#define HTTPD_KEEP_ALIVE_RETRY_S 10u
#define HTTPD_VANISHED_S 90u
#define HTTPD_VANISHED_CHECK_MS 30000u
/* New connections that are accepted in one turn of the event loop, before others are served. */
#define HTTPD_ACCEPTS_MAX 64u
/* How long an httpd leaves new connections to another one that has fewer, and how many it then
 * accepts at once. */
#define HTTPD_POLITE_MS 2u
#define HTTPD_POLITE_ACCEPTS_MAX 8u
/* So long after it has begun to accept, it leaves them to processes that do not accept yet. That
 * covers a drain (HTTPD_DRAIN_IDLE_MS_MAX) and the spread of the delays after a crash. */
#define HTTPD_POLITE_START_MS 300u
/* After a restart, one httpd may have most connections. It checks this so often, and ignores so few
 * above the average. */
#define HTTPD_BALANCE_MS 1000u
#define HTTPD_BALANCE_CONNECTIONS_MIN 4u
/* Turns of the event loop that only collect requests, before raftd and storaged get their messages. */
#define HTTPD_COLLECTING_TURNS_MAX 4u
/* If the machine has no free descriptors, no connections are accepted for this time. */
#define HTTPD_ACCEPT_PAUSE_MS 100u

/* Connections that wait until the client has read its last answer (connection.c). Above SOFT, each
 * replaces the oldest one; at MAX, it is closed immediately. */
#define HTTPD_LINGER_COUNT_SOFT 64u
#define HTTPD_LINGER_COUNT_MAX 128u
#define HTTPD_LINGER_MS_MAX 2000u
#define HTTPD_LINGER_BYTES_MAX (64u << 20)

/* ---- HTTP/2 ---- */

/* Requests in progress on one connection, for example watches. A client has to wait with further ones
 * (SETTINGS_MAX_CONCURRENT_STREAMS). */
#define HTTPD_STREAMS_MAX 16384u
/* The same on all connections of one client to one process (pool.h). Further ones are refused
 * (REFUSED_STREAM), and clients repeat them. */
#define HTTPD_ALL_STREAMS_CAP 65536u
#define HTTPD_ALL_STREAMS_MAX pool_streams_max()
/* Towards that limit, a stream counts once more for each so many bytes of its headers, which it keeps. */
#define HTTPD_STREAM_HEAD_BYTES 4096u
/* Ended requests whose memory is kept for the next ones, at most 10 KiB for each. */
#define HTTPD_SPARE_STREAMS_MAX 1024u
/* The bytes of a body, and of all bodies of a connection, that a client may send before the server has
 * taken them. */
#define HTTPD_STREAM_WINDOW_BYTES (256u << 10)
#define HTTPD_CONNECTION_WINDOW_BYTES (4u << 20)
/* The window of all streams of a connection that has sent a large request, enough for etcd's largest
 * value. libnghttp2 refills the connection's window when half is left, so more would not help. What
 * arrives counts towards HTTPD_BODIES_BYTES_MAX, whatever the window. */
#define HTTPD_WIDE_WINDOW_BYTES (HTTPD_CONNECTION_WINDOW_BYTES / 2)
/* What is sent at once, and how often in a row before others have their turn. Each write wakes the
 * client, and one of this size fills two TCP segments of 64 KiB. */
#define HTTPD_OUTPUT_BYTES_SOFT (112u << 10)
#define HTTPD_OUTPUTS_MAX 3u
/* From so many cores on, a second thread encrypts and writes outputs of at least LENT_BYTES_MIN (outbox.h). */
#define HTTPD_SENDER_CORES_MIN 4u
#define HTTPD_LENT_BYTES_MIN (64u << 10)
/* A connection gives it a further output while it has less than so much, so that it need not wait for one. */
#define HTTPD_LENT_BYTES_SOFT (2 * HTTPD_OUTPUT_BYTES_SOFT)
/* While all connections of the process hold more unsent frames, the event loop writes them itself, and each
 * keeps only one output (HTTPD_CONNECTIONS_DEFAULT). */
#define HTTPD_SENDER_BYTES_SOFT (8u << 20)
/* Each part of a response, and each complete request that waits for its response, explains so many control frames of
 * the client (flood.h): a reset, an empty end of the body, window updates, a priority, a ping and new settings. */
#define HTTPD_EXPLAINED_FRAMES 8u
/* So many bytes of a response explain a further one. A client may update two windows after each small read. */
#define HTTPD_EXPLAINING_BYTES 128u
/* The explained frames that a client can save up. They suffice to end all streams of the connection at once. */
#define HTTPD_CREDIT_FRAMES_MAX (8 * (uint64_t)HTTPD_EXPLAINED_FRAMES * HTTPD_STREAMS_MAX)
/* Unexplained resets that a client may send at once, and in each further second. More end the connection. */
#define HTTPD_RESETS_MAX (2 * HTTPD_STREAMS_MAX)
#define HTTPD_RESETS_PER_S_MAX 1000u
/* Other unexplained frames in one second: settings, pings, window updates, and empty or unknown
 * frames. More end the connection. */
#define HTTPD_EMPTY_FRAMES_MAX 10000u
/* CONTINUATION frames of one head. More end the connection. */
#define HTTPD_CONTINUATIONS_MAX 8u
/* Pings and settings that wait for their confirmation, because the client does not read. More end the
 * connection. */
#define HTTPD_CONFIRMATIONS_MAX 4096u
/* While the client does not read, and so many frames wait for it, nothing more is received. */
#define HTTPD_WAITING_FRAMES_MAX (2 * HTTPD_STREAMS_MAX)
/* How often the time limits of all requests are checked. */
#define HTTPD_CHECK_MS 5000u
/* If a client with requests in progress has sent and taken nothing for so long, it gets a ping. After the same time
 * without an answer, the connection is closed, unless it has a watch (stream.is_patient). */
#define HTTPD_PING_MS 60000u
/* A client's ping is confirmed after this time, or after so many bytes of responses. From 43 KB on, the delay
 * would make gRPC for Go enlarge its windows, and its older releases then reset a stream that they are opening. */
#define HTTPD_PING_DELAY_MS 100u
#define HTTPD_PING_BYTES (16u << 10)

/* ---- responses ---- */

/* Responses that clients have not read yet, in all front ends of the node (budget.h). At the limit,
 * work waits before it begins. */
#define HTTPD_RESPONSES_BYTES_MAX sizing_of(SIZING_RESPONSE_BYTES)
/* What each connection may hold even then, so that small requests are always served. */
#define HTTPD_RESPONSE_SMALL_BYTES (16u << 10)
/* Up to this size, the chunks of ranges and watches go ahead of large values. */
#define HTTPD_RESPONSE_CHUNK_BYTES (512u << 10)
/* Reserved for a page of leases, locks, tokens or samples, whose size is not known beforehand. */
#define HTTPD_RESPONSE_PAGE_BYTES (2u << 20)
/* A client that has taken nothing for so long does not read. Its request is aborted if others need its
 * memory or its view, and otherwise as HTTPD_SEND_MS_MAX says. */
#define HTTPD_STALL_MS 5000u
#define HTTPD_BUDGET_CHECK_MS 100u
/* Waiting requests that go on in one turn of the event loop. */
#define HTTPD_GRANTS_MAX 256u
/* What a socket takes beyond the bytes that are on their way. With the kernel's megabytes, a slow
 * client would seem not to read, and a short response would wait behind all of them. */
#define HTTPD_SOCKET_UNSENT_BYTES (128u << 10)
/* SO_RCVBUF on a node with little memory; the kernel doubles it. Otherwise each socket may grow to megabytes,
 * which count towards the limit of a cgroup v2. */
#define HTTPD_TIGHT_RECEIVE_BYTES (48 << 10)
/* The log names each limit once in this time (overrun.h). */
#define HTTPD_OVERRUN_LOG_MS 10000u

/* ---- bodies ---- */

/* The bodies that are being received or processed, of one client (pool.h): in each process, and in
 * all front ends of the node. Further requests fail with 503. */
#define HTTPD_BODIES_BYTES_MAX (128u << 20)
#define HTTPD_NODE_BODIES_BYTES_MAX sizing_of(SIZING_BODY_BYTES)
/* The node's limit never refuses so small a body, so leases are renewed during an overload. */
#define HTTPD_BODY_SMALL_BYTES 1024u
/* A stream with more unread messages than this is reset when half of that is in use. */
#define HTTPD_STREAM_BACKLOG_BYTES 512u
/* A line of "Transfer-Encoding: chunked", or all trailers. Longer: 400. */
#define HTTPD_CHUNK_LINE_BYTES_MAX 4096u
/* The body of a refused request is read and discarded if it is no longer than this, so that the
 * connection can be used again. Otherwise the connection is closed after the answer. */
#define HTTPD_SWALLOW_BYTES_MAX (64u << 10)
/* A larger value is received where it will be in the message to raftd, instead of being copied. */
#define HTTPD_BODY_COPY_BYTES_MAX (64u << 10)
/* A larger buffer of a connection is freed after the request. */
#define HTTPD_BODY_KEEP_BYTES_MAX 4096u
/* The JSON of a transaction. Larger: 413. A value of the largest size does not fit in base64 and
 * has to be stored with PUT. */
#define HTTPD_TXN_BYTES_MAX LIMIT_VALUE_BYTES_CAP
/* A message of etcd. In JSON, values are a third longer. Larger: "request is too large". */
#define ETCD_BODY_BYTES_MAX (LIMIT_VALUE_BYTES_CAP + LIMIT_VALUE_BYTES_CAP / 2)
/* A message that a client sends on a stream has at most two keys. Larger: the stream ends with
 * RESOURCE_EXHAUSTED. */
#define ETCD_STREAM_MESSAGE_BYTES_MAX (64u << 10)
/* The JSON of /join, /remove and /transfer: an id and an address. Larger: 413. */
#define HTTPD_JSON_BYTES_MAX 4096u
/* The JSON of a new token: 64 prefixes. Larger: 413. */
#define HTTPD_TOKEN_BYTES_MAX (16u << 10)

/* ---- clients ---- */

/* An address that has sent so many wrong tokens within 10 seconds gets 429 for further ones, for 10
 * seconds. Clients with a valid token are still served, because they may have the same address. */
#define HTTPD_WRONG_TOKENS_MAX 20u
#define HTTPD_WRONG_TOKENS_MS 10000u
/* Addresses that are counted at the same time. Further ones replace the oldest. */
#define HTTPD_WRONG_ADDRESSES_MAX 256u
/* Clients with a certificate that expires soon (backend/status/expiring.h). Of more, those that expire first are
 * reported. A client without a connection is forgotten after an hour, because it may have moved to
 * another address or node. A review looks at all connections, and writes at most one line to the log. */
#define HTTPD_EXPIRING_MAX 16u
#define HTTPD_EXPIRING_KEEP_S 3600
#define HTTPD_EXPIRING_REVIEW_MS 5000u
/* Refusals that the audit log contains for each second. Further ones are only counted. */
#define HTTPD_AUDIT_REFUSALS_MAX 20u
/* A request that takes this long is logged (backend/status/slow.h), but only so many in each period.
 * Further ones are only counted. */
#define HTTPD_SLOW_MS 500u
#define HTTPD_SLOW_LINES_MAX 10u
#define HTTPD_SLOW_PERIOD_MS 10000u
/* The longest header field with a token. */
#define HTTPD_CREDENTIALS_BYTES_MAX 160u
/* The longest name of a client (backend/auth/client_name.h). */
#define HTTPD_CLIENT_NAME_BYTES_MAX 261u
/* A client that has created or deleted a token is answered when this node itself knows of it, but
 * after this time in any case. */
#define HTTPD_TOKEN_CHANGE_MS_MAX 3000u
#define HTTPD_TOKEN_POLL_MS 2u /* until the other httpds of the node know it, too */
/* Only the leader knows when tokens expire. After this time, they are shown without the remaining time. */
#define HTTPD_TOKEN_TIMES_MS_MAX 1000u
/* A front end asks the leader at most this often on behalf of the requests that it would deny
 * (backend/auth/refresh.h). They wait for the next time. */
#define HTTPD_REFRESH_PACE_MS 5u

/* ---- calls to raftd and storaged ---- */

/* Calls in flight, of the LIMIT_BUS_CALLS_MAX of a connection; the table in backend/daemons/rpc.c has
 * those of all messages. While all are in use, requests accumulate, and the next message carries them
 * together: this is how batches are formed. */
#define HTTPD_PROPOSE_CALLS_MAX 4u
/* When this many writes have arrived in one turn of the event loop, they are sent before the turn
 * ends, so that raftd writes them to its log while httpd reads further requests. */
#define HTTPD_PROPOSE_EARLY_COUNT 128u
/* Larger writes have a queue of their own, so that small ones do not wait for them. While both
 * queues have requests, each gets half of the calls. Large writes always leave one call free. */
#define HTTPD_LARGE_WRITE_BYTES (16u << 10)
#define HTTPD_LARGE_CALLS_MAX (HTTPD_PROPOSE_CALLS_MAX - 1)
#define HTTPD_READ_INDEX_CALLS_MAX 1u /* with two, the batches are half the size */
#define HTTPD_READ_CALLS_MAX 4u
/* The results of a batch of writes. One more transaction than that still fits into a frame. */
#define HTTPD_RESULTS_BYTES_MAX (8u << 20)
/* Changes of the members or of the leader, of each kind. raftd makes one at a time, and refuses
 * others with 503. Further requests wait. */
#define HTTPD_MEMBERS_CALLS_MAX 2u
/* Batches of up to LIMIT_BATCH_RECORDS_MAX renewals. Those that clear deadlines get at most half. */
#define HTTPD_RENEW_CALLS_MAX 4u
/* Leases that are shown or ended. Further requests wait. If the leader's raftd is busy, httpd
 * repeats the call after a pause. */
#define HTTPD_LEASE_CALLS_MAX 8u
#define HTTPD_LEASE_PAUSE_MS 5u
/* Locks that are shown, and pages of leases and locks, of which each takes storaged up to 2 ms.
 * Further requests wait. */
#define HTTPD_LEASE_LISTS_MAX 3u

/* ---- locks ---- */

#define HTTPD_LOCK_WAITS_MAX 1024u      /* of one client (pool.h); more: 503 */
#define HTTPD_LOCK_WAIT_MS_MAX 3600000u /* longer times are refused with 400 */
/* storaged answers a call as soon as there is a new one with more clients. */
#define HTTPD_LOCK_WAIT_CALLS_MAX 2u
/* How long a wait that is over asks the leader whether it has got the lock; then it gets 409. */
#define HTTPD_LOCK_LEAVE_MS_MAX 1000u
#define HTTPD_LOCK_RETRY_MS 100u /* after a call that has failed */

/* ---- scans ---- */

#define HTTPD_SCAN_CALLS_MAX 5u /* that open a scan; further ones wait */
#define HTTPD_LIST_CALLS_MAX 2u /* the same with a delimiter or a search */
/* Parts of scans and backups that were requested. Their size is only estimated until they arrive, so
 * further ones wait. */
#define HTTPD_PARTS_ASKED_MAX 4u
/* Ranges of one connection that have a view in storaged (LIMIT_SCANS_MAX). Further ones wait. */
#define HTTPD_CONNECTION_VIEWS_MAX 16u
#define HTTPD_SCAN_CHUNK_MS_MAX 10000u
/* The complete answer: somewhat longer than storaged keeps the view. */
#define HTTPD_SCAN_MS_MAX (LIMIT_SCAN_MS_MAX + 30000u)
/* The text of a stream is rendered in steps of this size. */
#define HTTPD_STREAM_STEP_BYTES (16u << 10)
/* After this time, further steps wait for the next turn of the event loop. So the requests of others
 * wait for one or two steps at most, which take about 0.1 ms each. */
#define HTTPD_STREAMS_US 100u
/* While writes wait for their results, all scans together request one chunk in this time. Otherwise
 * a scan of all keys would take the processors away from the writes. */
#define HTTPD_SCAN_PACE_MS 10u
/* The same for the ranges of etcd. Their clients read all records of a kind and wait for the last one. */
#define ETCD_RANGE_PACE_MS 1u
/* That is about 260 MB/s. From so many cores on, writes have their own, and ranges do not wait. */
#define ETCD_RANGE_UNPACED_CORES_MIN 4u

/* While memory is spare, so much of a range of etcd is read in one pass. The rest is measured first, and
 * read again while it is sent. A message of RangeStream stays below what clients accept by default. */
#define ETCD_RANGE_KEPT_BYTES_SOFT (4u << 20)
#define ETCD_RANGE_MESSAGE_BYTES_SOFT (1u << 20)
/* The records that transactions hold while they read further ones, even if no memory is spare. They do not return
 * by themselves, so they must leave memory for those reads. Beyond this, each range is read again. */
#define ETCD_TXN_KEPT_BYTES_SOFT (sizing_of(SIZING_RESPONSE_BYTES) / 24)
/* A range that is not sorted by key is read once for each window of about this size. */
#define ETCD_SORT_WINDOW_BYTES (sizing_of(SIZING_RESPONSE_BYTES) / 12)
/* The largest message of gRPC. Larger ranges fail, and must be read in pages or with RangeStream. */
#define ETCD_RESPONSE_BYTES_MAX 2147483647u

/* ---- backups ---- */

#define HTTPD_BACKUPS_MAX 2u /* at the same time; more: 503 */
/* A part: 256 KiB, unless a single value is larger. */
#define HTTPD_BACKUP_PART_MS_MAX 10000u
/* While writes wait for their results, one part is requested in FACTOR times the duration of the last one,
 * but at least one in this time, as for scans. */
#define HTTPD_BACKUP_PACE_MS 10u
#define HTTPD_BACKUP_PACE_FACTOR 4u

/* ---- watches ---- */

/* Of one client of etcd (pool.h). Further ones are canceled. A watch of httpd is limited as a connection. */
#define ETCD_WATCHES_MAX sizing_of(SIZING_WATCHES)
#define HTTPD_WATCH_CALLS_MAX 4u
/* For each of the two classes of WATCH in etcdd: one more than can wait for changes (FEED_TAILS_MAX). */
#define ETCD_WATCH_CALLS_MAX 3u
/* The changes in one reply. A larger revision is read twice for etcd (etcd/watch/events.h). */
#define HTTPD_WATCH_CHUNK_BYTES_SOFT (256u << 10)
/* The cache for each of the two kinds (feed/feed.h). Older changes are read from storaged again. */
#define HTTPD_WATCH_CACHE_BYTES_MAX (4u << 20)
#define HTTPD_WATCH_CACHE_CHUNKS_MAX 256u
/* Watches that are told of their changes in one turn of the event loop, and for how long further
 * changes wait for that. */
#define HTTPD_WATCH_NEWS_MAX 32u
#define HTTPD_WATCH_PAUSE_MS_MAX 100u
/* After so long without a change, a watch gets a comment. Its client can ask for a shorter time. */
#define HTTPD_WATCH_BEAT_MS 10000u
#define HTTPD_WATCH_CALL_MS_MAX 5000u

/* ---- waiting ---- */

#define HTTPD_STALE_READ_MS_MAX 3000u /* then 503 */
/* The same at a given revision: until storaged has applied it and searched the history. */
#define HTTPD_PAST_READ_MS_MAX 8000u
#define HTTPD_PAGE_MS 60000u           /* requests are forwarded after a write of a web page */
#define HTTPD_POLL_PAUSE_MS 500u       /* a refused long poll is repeated, but not in a busy loop */
#define HTTPD_AVAILABILITY_MS 60000u   /* the call that waits for raftd's news is renewed */
#define HTTPD_NODE_STATUS_MS_MAX 1000u /* then the answer shows only what is known */
/* Calls have a later deadline than their requests, so the timeout of the request decides. */
#define HTTPD_CALL_SLACK_MS 1000u
/* For a call that begins again at the end of its time limit. With less, a write would be sent only to time out. */
#define HTTPD_ATTEMPT_MS_MIN 1000u

/* ---- start and end of the process ---- */

/* Requests are served as soon as raftd and storaged are connected, so that clients see a restart as
 * a delay and not as an error. After this time they are served in any case, with 503. */
#define HTTPD_HOLD_MS_MAX 500u

/* While clients are sent away, a new HTTP/2 connection gets its SETTINGS so late. A refused request must be
 * retried elsewhere before, and a probe with a timeout of one second must still get its response. */
#define HTTPD_GREETING_DELAY_MS 500u

/* Before a planned restart, a client has so long after its last response to use its HTTP/1.1
 * connection once more (server_retire). The restart takes longer by at most this time. */
#define HTTPD_RETIRE_MS_MAX 1000u

/* At the end, idle connections are closed after a short time; a little later if they never carried
 * a request, because one may be on its way. */
#define HTTPD_DRAIN_POLL_MS 50u
#define HTTPD_DRAIN_IDLE_MS_MAX 200u
#define HTTPD_DRAIN_FRESH_MS_MAX 1000u
#define HTTPD_DRAIN_MS_MAX 2000u
#define HTTPD_DRAIN_STREAMS_US 200000u /* the last lines of all streams */

_Static_assert(HTTPD_RESULTS_BYTES_MAX + LIMIT_VALUE_BYTES_CAP + (2u << 20) <
                   LIMIT_FRAME_BODY_BYTES_MAX,
               "the results of a batch fit into a frame");
_Static_assert(HTTPD_LINGER_COUNT_MAX + HTTPD_REFUSALS_MAX + HTTPD_RESERVE_OF(HTTPD_SPARE_FDS) <
                   HTTPD_SPARE_FDS,
               "sockets that are being closed take no descriptor from a client");
