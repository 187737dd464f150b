/* The data of the store, and functions that the files of store/ share. No other folder includes this
 * header. */
#pragma once

#include "storaged/history/recorder.h"
#include "storaged/store/context.h"
#include "storaged/store/store.h"
#include "storaged/store/users.h"
#include "storaged/tree/memtable.h"

#define STORE_TRAILED_TREES 4u

/* live_size.h */
struct live_size {
    uint64_t bytes; /* of the keys up to `last` */
    bool is_complete;
    size_t last_bytes;
    uint8_t last[LIMIT_STORED_KEY_BYTES_MAX];
};

struct store {
    struct pager *pager;
    struct tree trees[TREES_COUNT];
    struct tree_trails trails[STORE_TRAILED_TREES]; /* for store_use_trails */
    struct memtable memtable; /* the latest changes of the keys; all others are in their tree */
    bool must_use_memtable;   /* store_use_memtable */
    bool avoids_memtable;     /* mirror.h */
    unsigned replacements;    /* store_replacements */
    uint64_t keys;
    uint64_t applied_index, applied_term;
    uint64_t found_index; /* applied_index of the file when it was opened */
    uint64_t durable_index, freezing_index;
    uint8_t state_hash[16];
    /* The last index with a state hash (STORE_MARK_ENTRIES) since the file was opened; 0: none. */
    uint64_t mark_index;
    uint8_t mark_hash[16];
    uint32_t configuration_bytes;
    uint8_t configuration[LIMIT_CONFIGURATION_BYTES_MAX];
    struct history *history;
    struct recorder recorder;           /* writes the tree of the history */
    struct buffer txn_result;           /* store_txn_result */
    const struct eval_readers *readers; /* eval.h; NULL: there are none */
    bool has_leased_keys; /* so that writes of other keys need not look for their leases */
    bool has_lease_clock;
    uint64_t lease_id_max;                        /* no lease has a greater id */
    bool counts_versions;                         /* lineage.h */
    uint64_t compacted;                           /* lineage.h */
    bool may_write_origins, has_separate_origins; /* lineage.h */
    bool names_expiry;                            /* as an author (proto/author.h) */
    uint16_t version_min; /* that the cluster requires as of the applied entry */
    store_lease_fn *on_lease;
    void *on_lease_context;
    users_record_fn *on_user_record;
    void *on_user_record_context;
    bool is_auth_enabled; /* users.h */
    store_progress_fn *on_progress;
    void *on_progress_context;
    unsigned progress;    /* calls of store_note_progress */
    uint64_t locks_index; /* of the last entry that changed the queue of a lock */
    bool has_tokens,
        has_owned_leases;    /* so that nothing is searched if there are none (tokens.h) */
    uint64_t tokens_index;   /* store_tokens_index */
    uint64_t admitted_token; /* this token exists; 0: unknown */
    uint64_t checked_leases[LIMIT_TXN_OPERATIONS_MAX]; /* space for struct apply_work */
    struct client_rights *clients;
    struct lease_verdicts *lease_verdicts;
    bool has_hash_key; /* shown_hash.h */
    uint8_t hash_key[32];
    uint64_t checkpoints;
    bool no_space;
    bool has_small_disk;      /* store_report_small_disk */
    bool needs_space;         /* an entry waits until a checkpoint has freed pages */
    bool has_postponed_entry; /* store_admit_leaves; until the next checkpoint begins */
    uint64_t disk_free_bytes; /* when it was determined last, which is not done for each entry */
    bool has_failed;          /* store_end_change */
    uint64_t entry_bytes_max; /* store_limit_entry_memory */
    uint64_t spill_bytes;     /* the same, plus the dirty pages from before this entry */
    struct compact compact;
    bool moved;              /* compaction has advanced since the last checkpoint began */
    uint64_t moved_bytes;    /* of the pages that it has copied since then */
    unsigned shrink_commits; /* remaining checkpoints that only make the file shorter */
    struct live_size live_size;
};

/* After the configuration has changed: begins to write what the release before cannot read, if no
 * member can return to it (proto/README.md). */
void store_choose_format(struct store *store);

/* Every change of the state is a task (tree/pager.h), which ends here. There is no rollback, so after
 * -EBADMSG the store has failed: it applies no entry and begins no checkpoint any more, and
 * store_damage gives the reason. */
int store_end_change(struct store *store, struct pager_task task, int code);

/* Call the handler of the command, or its scout. */
apply_fn apply_dispatch;
scout_fn scout_dispatch;
/* Changes one key, with its history, its watches, its lease and the state hash. */
int apply_key_command(struct apply *apply, const struct command *command,
                      struct command_result *result);
/* Its scout, which returns the same as a scout_fn. `lease` is the id that the key gets, or 0. */
uint64_t scout_key_command(struct store *store, struct bytes key, uint64_t lease);
/* Forgets all that was derived from tokens, users and roles, because one of them has changed. */
void store_forget_rights(struct store *store);
void store_tell_lease(struct store *store, uint64_t id, uint64_t ttl_ms);
/* A loop over many keys has handled one key or page. */
void store_note_progress(struct store *store);
/* The same at a point where neither the loop nor its callers use a page that they have read, so that
 * those pages can be released (pager_trim_verified). */
void store_next_round(struct store *store);
/* The same after a loop has deleted a key. Also keeps its changed pages within `spill_bytes`. */
void store_after_delete(struct store *store);
/* For a loop that deletes many keys in their order (struct tree_trails). */
void store_use_trails(struct store *store, bool is_on);
/* The leaves that change when so many leased keys are deleted. */
uint64_t store_leaves_of_leased(const struct store *store, uint64_t keys);
/* The leaves that change when a key is written or deleted: that of the key, two with records about
 * its lease, and one with a separate origin. This differs between nodes (lineage.h). */
uint64_t store_leaves_of_key(const struct store *store, bool has_lease);
/* An entry is about to change at most so many leaves. Returns -EBUSY if it must wait for the open
 * checkpoint. Then store_allowance_for admits no further attempt, each of which would count the keys again. */
int store_admit_leaves(struct store *store, uint64_t leaves);
/* The same for leaves that need more space than store_reserve expects. Returns 0 if a checkpoint will
 * fit the disk, or an error of store_apply. */
int store_reserve_leaves(struct store *store, uint64_t leaves);
/* Makes space in the memtable after an entry that has changed so many keys. -EBADMSG. */
int store_settle_entry(struct store *store, uint64_t keys);
/* Determines how much memory the latest changes may use. */
void store_limit_memtable(struct store *store);
/* Determines how much space the disk has left. */
void store_read_disk_space(struct store *store);
