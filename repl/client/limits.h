/* The limits of the shell, each with its reason and what happens when it is reached. */
#pragma once

#include "common/limits.h"

/* --server: enough for the seeds of a node and the node itself. More are refused. */
#define REPL_SERVERS_MAX (LIMIT_SEEDS_MAX + 1u)
/* A token, "conure_ID_SECRET". Longer texts are refused. */
#define REPL_TOKEN_BYTES_MAX (LIMIT_NODE_ID_BYTES_MAX + 72u)
/* token create: prefixes of a token. A node accepts as many. */
#define REPL_PREFIXES_MAX 64u
/* Words in a line: commands need fewer than ten. More are refused. */
#define REPL_WORDS_MAX 64u
/* One redirect leads to the leader, an election may add some. After that, the request fails. */
#define REPL_REDIRECTS_MAX 5u
/* A write does not use a connection that has been idle for more whole seconds, but opens a new one.
 * A firewall may have dropped it silently, and the outcome of the write would then be unknown. */
#define REPL_WRITE_IDLE_S_MAX 1L

/* The default of --timeout is twice the time that a node needs at most for a write. */
#define REPL_TIMEOUT_MS 10000u
/* The same for a change of members or leader, which may take a node LIMIT_MEMBERS_MS_MAX. */
#define REPL_CHANGE_TIMEOUT_MS 75000u
/* The same for wait: nodes can start, and join one after the other. */
#define REPL_WAIT_TIMEOUT_MS 120000u
/* --timeout: larger values are refused. */
#define REPL_TIMEOUT_MS_MAX 3600000u
/* Tab: after this time, nothing is completed, so that the user can type again. */
#define REPL_COMPLETE_MS_MAX 1000u

/* Connecting, with the name lookup and TLS, may take all of --timeout. The next three times only begin
 * a comparison with the other servers (probes.h), so they are also right on a slow network.
 *
 * A server that has sent nothing is probed after this time, and the others after twice this time. It is
 * longer than most requests take, and doubles with each round. */
#define REPL_PATIENCE_MS 125u
/* A server that has answered before is probed after this silence, which is longer than that between
 * two heartbeats. */
#define REPL_QUIET_MS 3000u
/* The others follow after this time, which allows for a lost packet. Failed probes are repeated as often. */
#define REPL_PROBE_MS 1000u
/* After so long without a response, the next server is tried, whatever the probes say. A node answers
 * a write sooner. The last server of a round has the rest of --timeout. */
#define REPL_ANSWER_MS_MAX 6000u

/* backup waits so long for an election, and then saves a node without a quorum. It waits as long for
 * a server that lags behind, and then tries the next one. A request that has begun is not cut short. */
#define REPL_BACKUP_WAIT_MS 5000u

/* The command members shows a member as silent that is connected but has not answered the leader
 * for this long. The leader sends ten heartbeats a second unless heartbeat_interval is changed. */
#define REPL_SILENT_MEMBER_MS 5000u
/* If the leader does not answer members in this time, or in --timeout if that is given, the table
 * shows what another node knows. */
#define REPL_LEADER_TIMEOUT_MS 3000u
/* scrub repeats a request so often if a load balancer passes it to other nodes. A random choice among
 * five nodes misses the right one less than once in a billion times. */
static constexpr unsigned REPL_BALANCED_REQUESTS_MAX = 100;
/* wait repeats a refused token, which a new cluster may not have created yet. With this pause, it stays
 * below the rate at which a node blocks the address. */
#define REPL_TOKEN_RETRY_MS 1000u

/* The default of --ttl for locks: a new leader is elected in a fraction of this time. */
#define REPL_LOCK_TTL_MS 10000u
/* elect asks again after this time, because the server might not exist any more. */
#define REPL_ELECT_WAIT_MS 60000u
/* A lock is renewed so often, or in each third of --ttl if that is shorter: if a virtual machine was
 * paused, its clocks do not show it, and only a node knows that the lock was lost. */
#define REPL_RENEW_MS_MAX 1000u
/* Processes that a program under a lock leaves behind have this time to exit by themselves. Some
 * only have to write the last lines of its output. */
#define REPL_LEFT_MS 2000u
/* After SIGTERM, they have this time until SIGKILL. */
#define REPL_STOP_MS_MAX 5000u
/* A client that was stopped while it waits asks for the lock a last time, and waits only so long. The
 * node normally answers in a fraction of it. */
#define REPL_LEAVE_WAIT_MS 100u
/* If no node answers in this time, the client ends anyway, and its lease expires. The same applies to
 * the release of a lock after a signal. The guardian's own attempt to release it also ends then. */
#define REPL_LEAVE_MS_MAX 2000u

/* A watch asks for a heartbeat every two seconds. If the server agrees, the watch connects again after
 * twice that time without data. After a mere stall, that costs a connection, but no event. */
#define REPL_WATCH_HEARTBEAT "X-Conure-Heartbeat: 2"
#define REPL_WATCH_SILENCE_MS 4000u
/* The same for other streams, which then fail, and for servers that send a heartbeat only every ten
 * seconds. TCP has retransmitted several times by then. */
#define REPL_SILENCE_MS_MAX 30000u
/* The pause between two attempts to continue a watch. */
#define REPL_RETRY_MS 200u
/* pull and env: changes belong to one group until there is none for REPL_RETRY_MS, but at most for this
 * time. Later ones begin the next group. */
#define REPL_FOLLOW_GROUP_MS_MAX 2000u
/* Their pause between two failed attempts grows up to this time. It is also that of --retries. */
#define REPL_FOLLOW_PAUSE_MS_MAX 2000u
/* pull --watch reports a command that has run for this time, and again whenever the time has doubled. A
 * reload normally takes a fraction of it. */
#define REPL_PULL_SLOW_MS 10000u
/* pull syncs so many files and folders one by one. For more, one sync of the file system is faster. */
#define REPL_PULL_SYNCS_MAX 64u
/* env: NAME=VALUE with its NUL, and all variables and arguments. Linux accepts no more, and less with
 * a small stack. Larger environments are refused. */
#define REPL_VARIABLE_BYTES_MAX (128u << 10)
#define REPL_ENVIRONMENT_BYTES_MAX (6u << 20)

/* A line of a script: the largest value with each byte as \xNN, and its key. A longer line stops
 * the script. */
#define REPL_LINE_BYTES_MAX (4u * (LIMIT_VALUE_BYTES_CAP + LIMIT_KEY_BYTES_CAP) + 256u)
/* An answer: the largest value, or a status page. The request fails if the answer is longer. */
#define REPL_ANSWER_BYTES_MAX (LIMIT_VALUE_BYTES_CAP + (64u << 10))
/* The status of a server, when their clusters are compared. A longer one is ignored. */
#define REPL_STATUS_BYTES_MAX (1u << 20)
/* A page of scan or export with a single key: JSON needs up to six bytes for one. */
#define REPL_LARGE_ANSWER_BYTES_MAX                                                                \
    (6u * (LIMIT_VALUE_BYTES_CAP + 2u * LIMIT_KEY_BYTES_CAP) + 4096u)
/* The URL of a server with the longest path and query that a node accepts. */
#define REPL_URL_BYTES_MAX (LIMIT_URL_BYTES_MAX + LIMIT_HTTP_URI_BYTES_MAX)
/* The keys that scan requests at once. It requests fewer if the answer would be too large. */
#define REPL_PAGE_KEYS 1000u
/* The same with --at, because the server reads the history again for each answer. */
#define REPL_PAGE_KEYS_AT 16000u
/* A request costs about as much as listing so many keys. So if only some keys are sought, a page has at most so
 * many for each key that was sought in the last page. */
#define REPL_SEEK_KEYS 100u
/* If that was a single key, the next one is probably as far away. So many keys show whether it is not. */
#define REPL_SEEK_KEYS_ALONE 32u

/* import: a configuration file is checked before the first write, so it is held in memory. A larger
 * file is refused, and so is one whose keys and values are larger, for example because of YAML's
 * aliases. Each name counts with REPL_PLAN_KEY_BYTES besides its key and value. */
#define REPL_IMPORT_DOCUMENT_BYTES_MAX (64u << 20)
/* import: a YAML mapping that merges one that merges another, and so on. More levels are refused,
 * because a mapping can merge itself. */
#define REPL_IMPORT_MERGES_MAX 64u
/* import: YAML's mappings and lists within each other. More names and slashes do not fit in a key.
 * Further levels are refused at once: libyaml's time for each token grows with the depth. */
constexpr unsigned REPL_IMPORT_DEPTH_MAX = LIMIT_KEY_BYTES_CAP / 2;

/* A plan: keys and bytes of one transaction, the most that a server accepts. Further keys are written
 * by further transactions, and larger values alone. */
#define REPL_BATCH_KEYS LIMIT_TXN_OPERATIONS_MAX
#define REPL_BATCH_BYTES (LIMIT_VALUE_BYTES_CAP - (64u << 10))
/* A plan shows so many lines of each kind to a person, and so many errors. Further ones are counted. */
#define REPL_PLAN_LINES 100u
/* diff: the removed and added lines within which it looks for the shortest difference. Beyond them, it continues
 * from the best place that it has found, so a difference may be longer than necessary. */
constexpr int REPL_DIFF_EDITS_MAX = 1024;
/* import without --delete counts so many stored keys that its file lacks. It does not read further ones. */
#define REPL_EXTRA_KEYS_MAX 1000u
/* push: links can repeat a folder without end, so more is refused. Each file counts with REPL_PLAN_KEY_BYTES
 * besides its name and content. */
#define REPL_PUSH_BYTES_MAX (256u << 20)
#define REPL_PLAN_KEY_BYTES 128u

/* Up to so many bytes of keys and values are sorted in memory. More go to a temporary file. */
#define REPL_SORT_BYTES (4u << 20)

/* log: the newest versions of a key, and the beginning of each value. Older ones are not shown. */
#define REPL_LOG_VERSIONS_MAX 10000u
#define REPL_LOG_VALUE_BYTES 60u
/* log --prefix: the changes that it shows without --since or --limit, and the revisions that it reads
 * first. If they have too few changes, it reads more. */
#define REPL_LOG_CHANGES_DEFAULT 40u
#define REPL_LOG_FIRST_REVISIONS 4u
/* A response is crowded if it has so many more changes than are shown. log then asks for fewer. */
constexpr unsigned REPL_LOG_SURPLUS_CHANGES = 1024;

/* Older lines of the history are deleted, and longer lines are not stored. */
#define REPL_HISTORY_LINES_MAX 1000
#define REPL_HISTORY_LINE_BYTES_MAX 4096u

_Static_assert(REPL_ANSWER_MS_MAX > LIMIT_WRITE_MS_MAX && REPL_ANSWER_MS_MAX < REPL_TIMEOUT_MS,
               "the shell must not give up a working node, and needs time to try the next one");
_Static_assert(REPL_CHANGE_TIMEOUT_MS > LIMIT_MEMBERS_MS_MAX + 10000u,
               "the shell must wait until the node knows the outcome of a change");
