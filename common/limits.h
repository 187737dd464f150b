/* The limits of messages, replication and storage, and those that several processes share. Each
 * limit is defined once, with the reason for its value and what happens when it is reached
 * (invariant 10). Other limits are in httpd/http/limits.h, deploy/launch/launch_limits.h,
 * deploy/admin/node/admin_limits.h and repl/client/limits.h, or in the header of the only module that
 * uses them.
 *
 * Names end with the unit and MAX, MIN or another qualifier. A SOFT limit may be exceeded by one
 * record. */
#pragma once

/* ---- keys and values ---- */

/* The upper limits of key_bytes_max and value_bytes_max. Requests with longer keys or values fail
 * with 413. Four keys of this length fit into a page of 4 KiB, so every branch of the tree has at
 * least four children. One value of this length fits into a frame. */
#define LIMIT_KEY_BYTES_CAP 1024u
#define LIMIT_VALUE_BYTES_CAP (16u << 20)
/* The longest key that conure.db can store. A system record (storaged/store/system.h) about a key has a
 * longer key than that. */
#define LIMIT_STORED_KEY_BYTES_MAX (LIMIT_KEY_BYTES_CAP + 16u)

/* The defaults of value_bytes_max. With etcd_addr, it is etcd's limit for a whole request. */
#define LIMIT_VALUE_BYTES_DEFAULT (1u << 20)
#define LIMIT_ETCD_VALUE_BYTES_DEFAULT (1536u << 10)

/* The limits of `quota`, unless it is 0. A smaller number probably lacks its unit, and conure.db cannot be
 * larger. */
#define LIMIT_QUOTA_BYTES_MIN (64u << 10)
#define LIMIT_QUOTA_BYTES_CAP (1ull << 40)
/* From this part of the quota on, the log and the doctor warn. */
#define LIMIT_QUOTA_WARNING_PERCENT 80u

/* The default of `history`, and the upper limits of `history` and `history_max_age`. */
#define LIMIT_HISTORY_BYTES_DEFAULT (64u << 20)
#define LIMIT_HISTORY_BYTES_CAP (64ull << 30)
#define LIMIT_HISTORY_MS_CAP (366ull * 24 * 60 * 60 * 1000)
/* scrub_interval. A longer one is refused, because 0 says "never" more clearly. */
#define LIMIT_SCRUB_INTERVAL_MS_CAP (366ull * 24 * 60 * 60 * 1000)
/* remove_dead_after. A longer one is refused, because leaving it unset says "never" more clearly. */
#define LIMIT_REMOVE_DEAD_MS_CAP (366ull * 24 * 60 * 60 * 1000)
/* With etcd_addr and without `history`, uncompacted changes are kept up to etcd's default quota.
 * They use at most 1/SHARE of the disk space that other data leaves, because receiving a snapshot
 * needs as much again, and the Raft log must be able to grow. The oldest changes are dropped. */
#define LIMIT_UNCOMPACTED_BYTES_MAX (2ull << 30)
#define LIMIT_UNCOMPACTED_DISK_SHARE 3u
/* The upper limit of `backup_size`. */
#define LIMIT_BACKUP_BYTES_CAP (64ull << 40)

/* ---- messages between processes ---- */

/* The body of a frame: a full batch, and a change (proto/reads/watch.h) from the largest value to another
 * one of this size. The connection is closed if a frame is larger. */
#define LIMIT_FRAME_BODY_BYTES_MAX (34u << 20)
/* A batch ends with the record that exceeds this size, or after this many records, which is as much
 * as one turn of the event loop collects under full load. Further records wait for the next
 * turn. */
#define LIMIT_BATCH_BYTES_SOFT (1u << 20)
#define LIMIT_BATCH_RECORDS_MAX 4096u

/* Calls of one client in flight. Further calls fail with BUS_FULL, and the caller keeps its records
 * for a later batch. It exceeds the sum of the limits in httpd/backend/daemons/rpc.c. */
#define LIMIT_BUS_CALLS_MAX 72u
/* Replies that a client has not read. The server accepts no further calls from it until it has read
 * some. */
#define LIMIT_BUS_ANSWERS_BYTES_MAX LIMIT_FRAME_BODY_BYTES_MAX
/* The slots in which storaged builds large replies (common/bus/bus_slots.h). A node has one for each so many
 * bytes of its memory, and its front ends share them evenly. A front end gets none rather than one, because
 * it reads a reply while the next is written, and it rarely has more than eight large replies in flight. A
 * slot takes a whole batch, and only its used pages are resident. A reply that finds no free slot, or
 * outgrows its slot, passes through the socket. */
#define LIMIT_BUS_MEMORY_BYTES_PER_SLOT (64u << 20)
#define LIMIT_BUS_SLOTS_MIN 2u
#define LIMIT_BUS_SLOTS_MAX 8u
#define LIMIT_BUS_SLOT_BYTES (2 * LIMIT_BATCH_BYTES_SOFT)
/* A smaller reply costs little in the socket, so it leaves the slots to others. */
#define LIMIT_BUS_SLOT_BODY_BYTES_MIN (16u << 10)
/* With a lower `ulimit -n`, there are no slots, because their descriptor for each front end could be the
 * one that a connection needs. */
#define LIMIT_BUS_SLOTS_OPEN_FILES_MIN 256u
/* Slots that were not used during one such period are returned to the system. After the system has refused
 * them, the next attempt waits as long. */
#define LIMIT_BUS_SLOTS_IDLE_MS 10000u
/* Connections of one server. A new connection then replaces the oldest of a stranger (bus.h). */
#define LIMIT_BUS_PEERS_MAX 80u
/* Before HELLO was accepted, a connection is closed if it sends a larger frame, and after this
 * time. This limits what unknown programs can occupy; a member needs under two round trips. */
#define LIMIT_GREETING_BYTES_MAX 4096
#define LIMIT_GREETING_MS_MAX 5000

/* When the key for connections between nodes has changed, a connection with the old key waits at
 * most this long for the replies to its calls, and new calls wait meanwhile. Then the outcome of
 * the remaining calls is unknown. Writes have ended by then, even if a message was lost because
 * another node changed its key at the same time: the leader repeats it after an election timeout.
 * It does not grow with that timeout, because a removed key must soon be useless. */
#define LIMIT_KEY_CHANGE_MS_MAX 3000u

/* Connecting to another process. The pause between two attempts doubles from MIN to MAX. It is
 * longer over TCP, because another machine may be down for hours. */
#define LIMIT_RECONNECT_MS_MIN 10
#define LIMIT_RECONNECT_MS_MAX 100
#define LIMIT_RECONNECT_TCP_MS_MAX 500
/* An attempt to connect that takes longer is cancelled and repeated. Over TCP, a new attempt finds
 * a repaired network sooner than an old one; a longer election_timeout replaces this limit. */
#define LIMIT_DIAL_MS_MAX 2000
#define LIMIT_DIAL_TCP_MS_MAX 1000
/* Over TCP, the limit doubles after each timeout, but only so often. Connecting doubles once, so
 * that the kernel still sends a SYN every second; the server limits a greeting, too. */
#define LIMIT_DIAL_DOUBLINGS_MAX 1u
#define LIMIT_GREETING_DOUBLINGS_MAX 2u
/* The same while there are other addresses that were not tried yet, so that one that does not answer
 * delays the connection only a little. Afterwards, each has the full time. */
#define LIMIT_DIAL_FIRST_MS_MAX 250

/* ---- Raft ---- */

/* Bytes queued for another node. Above the first limit, Raft messages are dropped, because Raft
 * repeats them. Above the second, entries and snapshots wait; it is large enough to fill a fast
 * network. */
#define LIMIT_PEER_CONTROL_BYTES_MAX (1u << 20)
#define LIMIT_PEER_UNSENT_BYTES_MAX (4u << 20)

/* Terms and indexes in messages of other nodes. Messages with larger numbers are refused. A correct
 * node never reaches this limit: with a million entries in each second, it takes 146,000 years.
 * Without the limit, a faulty node could send a number that overflows when the next one is
 * calculated. */
#define LIMIT_RAFT_NUMBER_MAX (1ull << 62)
/* Terms and indexes in files and in messages between the daemons of a node. It is twice as large,
 * because a node adds to the numbers that it has received. A daemon does not start if a file
 * contains a larger number. */
#define LIMIT_RAFT_STORED_MAX (2 * LIMIT_RAFT_NUMBER_MAX)
/* A node ignores messages whose term exceeds its own by more than this, so that a single message of
 * a faulty member cannot use up all terms. With one election in each second, a correct cluster
 * needs 136 years for as many terms. New nodes, which have no term yet, accept every term. */
#define LIMIT_TERM_LEAP_MAX (1ull << 32)

/* The members of a cluster as one log entry: enough for 16 members with addresses of 65 characters
 * each. storaged stores them in its meta page. raftd refuses to propose a larger entry, and
 * storaged exits if it receives one. */
#define LIMIT_CONFIGURATION_BYTES_MAX 3840u

/* Entries that remain in the log although storaged has stored them durably, for followers that lag
 * a little. Segments with older entries are deleted; the smaller of the two limits applies. For a member
 * that lacks entries, the leader applies only the limit in bytes. */
#define LIMIT_LOG_KEPT_ENTRIES 10000u
#define LIMIT_LOG_KEPT_BYTES (128u << 20)
/* Entries that storaged has not applied yet are kept in memory up to this size. Further ones are
 * read from the log when they are needed. */
#define LIMIT_LOG_MEMORY_BYTES (64u << 20)
/* The log waits for the receiver of a snapshot up to this size, plus that of the snapshot. */
#define LIMIT_LOG_HELD_BYTES (1024u << 20)

/* ---- writes ---- */

/* Commands that raftd has accepted but storaged has not applied, and those that a follower has not
 * sent to the leader yet. Further ones are refused with BUSY, which clients see as 503 with
 * Retry-After. */
#define LIMIT_UNCOMMITTED_BYTES_MAX (64u << 20)
/* If a write is not committed after this time, the client gets 504 and the outcome is unknown.
 * It does not depend on the settings, because clients choose their timeouts by it: released shells leave
 * a node after 6 s. It allows round trips of 2 s, and the write itself continues. */
#define LIMIT_WRITE_MS_MAX 5000
/* On the etcd port, reads and writes wait as long as in etcd: so long, and longer with a higher election
 * timeout (timeouts_with_stall_ms). */
#define LIMIT_ETCD_WAIT_MS 7000
/* The same for a change of members or leader, because a new node may need a complete snapshot
 * first. Clients rely on it as well, and the change continues. */
#define LIMIT_MEMBERS_MS_MAX 60000

/* Space on the disk. While less than RESERVE is free, counting free pages of the tree, storaged
 * reports NO_SPACE: writes fail with 503, and only deletes may use the reserve. While less than
 * TIGHT is free, raftd accepts only TIGHT_UNCOMMITTED bytes of commands at a time and refuses
 * others with BUSY, so that the reserve is large enough for the commands that are in flight when
 * storaged reports NO_SPACE. */
#define LIMIT_DISK_RESERVE_BYTES (16u << 20)
#define LIMIT_DISK_TIGHT_BYTES (64u << 20)
#define LIMIT_DISK_TIGHT_UNCOMMITTED_BYTES (2u << 20)
/* While less than this is free, storaged deletes earlier values of the keys, so that conure.db does
 * not grow for them. */
#define LIMIT_DISK_HISTORY_BYTES (128u << 20)

/* Operations in each of the three lists of a transaction. Larger transactions fail with 413. A
 * transaction is applied without interruption, which takes storaged a few milliseconds at most. */
#define LIMIT_TXN_OPERATIONS_MAX 1024u
/* Keys that the range compares of a transaction may visit, about a tenth of a second. Each KiB of a
 * compared value counts as one more. Beyond it, the transaction is refused. */
#define LIMIT_TXN_COMPARED_KEYS_MAX 1000000u
/* Records in the result of a transaction (proto/commands/eval.h): for each read, and in all. Further ones are
 * streamed from a view. The results of a batch must fit into one message, so more would shrink batches. */
#define LIMIT_TXN_READ_BYTES_MAX (64u << 10)
#define LIMIT_TXN_RECORDS_BYTES_MAX (1u << 20)
/* Results in one reply to APPLY. storaged stops after the entry whose result exceeds this size, and
 * raftd sends the remaining entries again. Only transactions have results that are so large. */
#define LIMIT_APPLIED_BYTES_SOFT (128u << 10)
/* The same if applying the entries takes longer than this, for example because many large leases
 * have expired at the same time. Otherwise raftd would think that storaged hangs. */
#define LIMIT_APPLY_MS_SOFT 100u

/* ---- reads ---- */

/* Read views of the tree that are open at the same time. No further view is opened. Scans leave
 * the last ones to backups and snapshots. */
#define LIMIT_VIEWS_MAX (LIMIT_SCAN_VIEWS_MAX + LIMIT_RESULT_VIEWS_MAX + 128u)
#define LIMIT_SCAN_VIEWS_MAX (2 * LIMIT_FRONTS_MAX * LIMIT_SCANS_MIN)
/* Views for large results of transactions, and how long one waits for its front end. Beyond either,
 * the records are read from the history. */
#define LIMIT_RESULT_VIEWS_MAX 1024u
#define LIMIT_RESULT_VIEW_MS_MAX 30000u
/* Old pages that views keep from being reused: 64 MiB, or half of the pages in use if that is more.
 * Then the view of the oldest scan expires, and its reader gets an error. A backup or a snapshot may
 * hold as many pages again as the tree has, while the disk has space (view_allow_all). In memory,
 * all views together may hold one memtable and 64 MiB. */
#define LIMIT_VIEWS_HELD_PAGES_MIN 16384u
#define LIMIT_VIEWS_HELD_SHARE 2u

/* Scans of one front end that need several messages; each one keeps a view open. httpd has no more
 * than these at the same time, so if there is another one, it has forgotten the least recently used
 * scan, and storaged ends that one. After the time limit, a scan ends, and the client is
 * told where to continue; for a pinned scan (proto/reads/scan.h) and one that adds up sizes, the time
 * begins again with each chunk.
 * The processes of a front end divide MAX among them, but each gets MIN, the limit of release 0.3. */
#define LIMIT_SCANS_MAX 256u
#define LIMIT_SCANS_MIN 32u
#define LIMIT_SCAN_MS_MAX 120000u
/* Between two chunks of a pinned scan, a slow client may have to read 20 MiB. Its front end closes the
 * scan if it stops reading. */
#define LIMIT_SCAN_PINNED_MS_MAX 3600000u
/* One message of a scan. It ends with the record that exceeds the size, or after this many records,
 * so that it occupies storaged for less than a millisecond. Counting keys is faster, because it
 * counts complete pages. */
#define LIMIT_SCAN_CHUNK_BYTES_SOFT (256u << 10)
#define LIMIT_SCAN_CHUNK_RECORDS_MAX 2048u
#define LIMIT_SCAN_CHUNK_COUNT_MAX 65536u
/* Levels of folders and rows of a scan that adds up sizes, so that it needs about 1 MiB at most. A
 * request for more is refused. */
#define LIMIT_USAGE_DEPTH_MAX 16u
#define LIMIT_USAGE_ROWS_MAX 1000u

/* ---- HTTP ---- */

/* The path and query of a request. A key of 1 KiB has 3 KiB if every byte is escaped, and a page of
 * a range names three keys. Longer ones fail with 414. httpd/http/limits.h has the other limits of
 * requests and connections. */
#define LIMIT_HTTP_URI_BYTES_MAX (10u << 10)
/* Connections that the kernel queues until httpd accepts them. */
#define LIMIT_LISTEN_BACKLOG 4096
/* The range of connections_max. By default, Linux allows a process 1,048,576 descriptors. */
#define LIMIT_CONNECTIONS_MIN 32u
#define LIMIT_CONNECTIONS_CAP 1000000u

/* ---- names and texts ---- */

/* Longer texts in flags, files and requests are refused. Sizes include the final NUL, except that
 * of the node id. A DNS name has at most 253 bytes. */
#define LIMIT_NODE_ID_BYTES_MAX 64u
#define LIMIT_HOST_BYTES_MAX 256u
#define LIMIT_ADDRESS_BYTES_MAX 264u
#define LIMIT_URL_BYTES_MAX 512u
#define LIMIT_PATH_BYTES_MAX 4096u
/* Processes that serve clients (http_processes). Each has its own connections to storaged and raftd,
 * and with more, these are the limit. */
#define LIMIT_FRONTS_MAX 16u
/* Entries of the configuration keys seeds and http_hosts. More are refused. Each request is
 * compared with all host names. */
#define LIMIT_SEEDS_MAX 16u
#define LIMIT_HTTP_HOSTS_MAX 16u
/* In longer log lines, values are cut (logger.h). */
#define LIMIT_LOG_LINE_BYTES_MAX 2048u
/* Log lines of a process that wait for the reader (log_queue.h). From SOFT on, a front end with
 * `audit: writes` sends no further writes; MAX leaves space for the lines of those in flight. Further
 * lines are lost. */
#define LIMIT_LOG_QUEUE_BYTES_SOFT (1u << 20)
#define LIMIT_LOG_QUEUE_BYTES_MAX (32u << 20)
/* A reader that has taken nothing for this long is stalled, and nothing waits for it any more. */
#define LIMIT_LOG_STALL_MS 1000u
/* How long a process that exits waits for the reader. Then its remaining lines are lost. */
#define LIMIT_LOG_EXIT_MS_MAX 5000u

/* A daemon that starts waits this long for the lock of its predecessor, which may still be closing
 * its files. Then it exits with an error. */
#define LIMIT_LOCK_WAIT_MS 5000

/* Keys of one lease, and keys that one command deletes. More: 413, and nothing is deleted. storaged
 * serves nothing else meanwhile, and keeps the keys in memory for watches. */
#define LIMIT_BUDGET_KEYS_MAX 262144u
/* Keys that the ranges of one transaction delete on a full disk, or without a key budget
 * (proto/commands/key_budget.h). */
#define LIMIT_TXN_DELETED_KEYS_MAX 16384u

/* Leases. A shorter time to live would often end while a new leader is being elected. Other values
 * are refused with 400. */
#define LIMIT_TTL_MS_MIN 1000u
#define LIMIT_TTL_MS_MAX (366ull * 24 * 60 * 60 * 1000)
/* The leader's storaged needs up to 50 bytes of memory for each lease. Further leases are refused
 * with 507. */
#define LIMIT_LEASES_MAX 10000000u
/* Keys of one lease without a key budget, and leased keys that one command deletes then, or on a full
 * disk. The records about them are scattered over the whole tree, and the changed pages must fit the
 * reserve. */
#define LIMIT_LEASE_KEYS_MAX LIMIT_TXN_OPERATIONS_MAX
/* Access tokens of a cluster. httpd keeps all of them in memory. More: 507. */
#define LIMIT_TOKENS_MAX 1000u
/* The name of a lock. Its length is stored in one byte. Longer names are refused with 400. */
#define LIMIT_LOCK_NAME_BYTES_MAX 255u
/* The text that names the client of a lock. This is enough for a user, a host and a process, and a page
 * of the clients that have a lock or wait for one fits into a message. Longer ones are refused with
 * 400. */
#define LIMIT_LOCK_CLIENT_BYTES_MAX 255u

_Static_assert(LIMIT_BATCH_BYTES_SOFT + 2 * LIMIT_VALUE_BYTES_CAP + LIMIT_STORED_KEY_BYTES_MAX +
                       64u * LIMIT_BATCH_RECORDS_MAX <
                   LIMIT_FRAME_BODY_BYTES_MAX,
               "a full batch that ends with a change of the largest value must fit into a frame");
_Static_assert(LIMIT_BATCH_RECORDS_MAX * 16u < LIMIT_APPLIED_BYTES_SOFT,
               "the results of a batch of simple commands must fit into one reply");
_Static_assert(4 * LIMIT_DISK_TIGHT_UNCOMMITTED_BYTES < LIMIT_DISK_RESERVE_BYTES &&
                   2 * LIMIT_DISK_RESERVE_BYTES < LIMIT_DISK_TIGHT_BYTES,
               "the reserve must be several times larger than the commands in flight, because they "
               "are stored in the log and in the tree");
