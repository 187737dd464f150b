#include "storaged/salvage/salvage.h"

#include "common/datadir.h"
#include "common/file.h"
#include "common/progress.h"
#include "proto/contracts/differs_file.h"
#include "storaged/offline/replay.h"
#include "storaged/salvage/commit.h"
#include "storaged/salvage/entries.h"
#include "storaged/salvage/system_parts.h"
#include "storaged/store/system.h"
#include "storaged/tree/reader.h"

#include <errno.h>
#include <fcntl.h>

#define COMMITS (PAGE_METAS + 1)
#define SHOWN_LINES 30u
#define SYSTEM_PATH DATADIR_TREE_PATH ".system"

struct salvage {
    FILE *entries;
    struct page_reader reader;
    struct commit commits[COMMITS], *chosen;
    struct entries_reach reach; /* from the newest commit */
    bool keeps_history;
    struct bulk *bulk;
    struct cursor recent; /* the next record of the memtable */
    unsigned copies;      /* that were begun */
    uint64_t blocks;      /* of the memtable, in SYSTEM_PATH */
    bool is_verified;     /* the copy has the state hash of the commit */
    struct losses losses;
    struct buffer report;
    struct restored *restored;
    struct error *error;
};

/* ---- choosing a commit ---- */

static int open_source(struct salvage *salvage, const char *source)
{
    struct meta metas[PAGE_METAS] = {{0}};
    int code = file_open("salvage.open", source, O_RDONLY, 0, &salvage->reader.fd);
    if (!code)
        code = page_reader_metas(&salvage->reader, metas);
    if (code == -EPROTO)
        return error_set(salvage->error, TOOLS_FAILED, "a later release has written it");
    if (code == -EISDIR)
        return error_set(salvage->error, TOOLS_FAILED, "this is not the data directory of a node");
    if (code && !file_is_damaged(code))
        return error_set_errno(salvage->error, code, "cannot read it");
    for (unsigned i = 0; i < COMMITS; i++)
        salvage->commits[i] = (struct commit){&salvage->reader, salvage->commits,
                                              i < PAGE_METAS ? metas[i] : (struct meta){0}};
    code = entries_reach(salvage->entries, metas[0].applied_index, &salvage->reach, salvage->error);
    if (!code && !metas[0].transaction && !salvage->reach.index)
        return error_set(
            salvage->error, TOOLS_FAILED,
            "nothing can be verified: this is no conure.db, or both of its meta pages are "
            "damaged. Restore a backup, without --salvage");
    return code;
}

/* Of two damaged commits, the newer one is better unless it has lost most of its records. */
static int choose_commit(struct salvage *salvage)
{
    struct commit *newest = salvage->chosen = salvage->commits;
    for (struct commit *commit = newest; commit < newest + COMMITS; commit++) {
        struct entries_reach reach;
        int code =
            entries_reach(salvage->entries, commit->meta.applied_index, &reach, salvage->error);
        if (code)
            return code;
        if (reach.index < newest->meta.applied_index)
            break;
        code = commit_survey(commit, commit == newest ? "keys checked"
                                                      : "keys checked in the previous commit");
        if (code)
            return error_set_errno(salvage->error, code, "cannot read it");
        if (commit_is_intact(commit) || commit->records / 2 > salvage->chosen->records)
            salvage->chosen = commit;
        if (commit_is_intact(commit))
            break;
    }
    return 0;
}

static bool may_keep_history(const struct salvage *salvage)
{
    return commit_is_intact(salvage->chosen) && !salvage->reach.has_gap &&
           !salvage->chosen->lost[TREE_HISTORY].count;
}

/* ---- copying it ---- */

/* `code` is the result of adding the records. */
static int end_file(struct salvage *salvage, int code)
{
    const struct meta *meta = &salvage->chosen->meta;
    if (code) {
        bulk_abandon(salvage->bulk);
        return error_set_errno(salvage->error, code, "cannot copy it into data_dir");
    }
    salvage->is_verified =
        !memcmp(bulk_state_hash(salvage->bulk), meta->state_hash, sizeof(meta->state_hash));
    struct bulk_end end = {
        meta->applied_index, meta->applied_term, {meta->configuration, meta->configuration_bytes}};
    return bulk_finish(salvage->bulk, &end, salvage->error);
}

/* The blocks of the memtable get numbers without a gap. */
static int add_system_record(void *context, const struct tree_record *record)
{
    struct salvage *salvage = context;
    struct tree_record copy = *record;
    struct system_key block = system_key_of(MEMTABLE_LOG_KEY, &salvage->blocks, NULL);
    if (memtable_is_log(record->key)) {
        copy.key = system_bytes(&block);
        salvage->blocks++;
        bulk_allow_memtable(salvage->bulk);
    }
    int code = bulk_add(salvage->bulk, copy);
    return code == BULK_OUT_OF_ORDER ? 0 : code;
}

/* Opens a temporary copy of the system tree alone. The keys of this view are the memtable's. */
static int open_system(struct salvage *salvage, struct view **ret_view)
{
    int code =
        bulk_begin(&salvage->bulk, SYSTEM_PATH, BULK_REPLACE, BULK_PLAIN_RUNS, salvage->error);
    if (code)
        return code;
    salvage->blocks = 0;
    code = bulk_next_tree(salvage->bulk);
    if (!code)
        code = commit_walk(salvage->chosen, TREE_SYSTEM, add_system_record, salvage);
    code = end_file(salvage, code);
    if (!code)
        code = reader_open(ret_view, SYSTEM_PATH, &(struct meta){0}, salvage->error);
    (void)file_unlink("salvage.unlink", SYSTEM_PATH);
    return code;
}

/* Adds the records of the memtable up to and including this key, or with an empty one, all. */
static int add_recent(struct salvage *salvage, struct bytes last)
{
    struct tree_record record;
    int code = 0;
    while (!code && !(code = cursor_peek(&salvage->recent, &record)) &&
           (!last.length || node_compare(record.key, last) <= 0)) {
        code = bulk_add(salvage->bulk, record);
        (void)cursor_next(&salvage->recent); /* the table is in memory */
    }
    return code == CURSOR_END ? 0 : code;
}

/* A record that the memtable hides is out of order. */
static int add_record(void *context, const struct tree_record *record)
{
    struct salvage *salvage = context;
    progress_count(salvage->copies > 1 ? "keys copied again" : "keys copied",
                   bulk_keys(salvage->bulk), salvage->chosen->meta.keys);
    int code = add_recent(salvage, record->key);
    if (!code)
        code = bulk_add(salvage->bulk, *record);
    return code == BULK_OUT_OF_ORDER ? 0 : code;
}

static int add_trees(struct salvage *salvage, const struct view *system)
{
    struct commit *commit = salvage->chosen;
    salvage->recent = cursor_of(system);
    int code = cursor_first(&salvage->recent);
    code = code == CURSOR_END ? 0 : code;
    for (enum tree_kind tree = TREE_KEYS; !code && tree < TREES_COUNT; tree++) {
        code = tree == TREE_KEYS ? 0 : bulk_next_tree(salvage->bulk);
        if (!code && (tree != TREE_HISTORY || may_keep_history(salvage)))
            code = tree == TREE_SYSTEM ? cursor_walk(system, tree, add_record, salvage)
                                       : commit_walk(commit, tree, add_record, salvage);
        if (!code)
            code = add_recent(salvage, (struct bytes){0});
    }
    salvage->keeps_history = may_keep_history(salvage);
    return code || salvage->keeps_history ? code : bulk_drop_history(salvage->bulk);
}

static int copy_commit(struct salvage *salvage)
{
    struct view *system = NULL;
    if (salvage->copies++) /* frees the space */
        (void)file_unlink("salvage.unlink", DATADIR_TREE_PATH);
    int code = open_system(salvage, &system);
    if (code)
        return code;
    code = bulk_begin(&salvage->bulk, DATADIR_TREE_PATH, BULK_REPLACE, BULK_PLAIN_RUNS,
                      salvage->error);
    if (!code)
        code = end_file(salvage, add_trees(salvage, system));
    reader_close(system);
    return code;
}

/* A copy may find damaged values, after which another commit is the better one. */
static int copy_best_commit(struct salvage *salvage)
{
    int code = choose_commit(salvage);
    for (struct commit *copied = NULL; !code && copied != salvage->chosen;) {
        copied = salvage->chosen;
        code = copy_commit(salvage);
        if (!code)
            code = choose_commit(salvage);
    }
    return code;
}

/* ---- changing the copy ---- */

static int mend(struct salvage *salvage, struct store *store)
{
    struct commit *commit = salvage->chosen;
    struct losses *losses = &salvage->losses;
    if (commit_is_intact(commit)) /* the data had changed before it got its checksums */
        ranges_add(&losses->uncertain, SPAN_OF_ALL);
    ranges_move(&losses->lost, &commit->lost[TREE_KEYS]);
    ranges_move(&losses->uncertain, &commit->orphaned);
    buffer_printf(&salvage->report, "Found %llu keys in conure.db, which had %llu.\n",
                  (unsigned long long)store_keys(store), (unsigned long long)commit->meta.keys);
    int code = system_parts_mend(store, commit, losses);
    return code ? error_set_errno(salvage->error, code, "cannot write the store") : 0;
}

static int replay(struct salvage *salvage, struct store *store)
{
    struct losses *losses = &salvage->losses;
    int code = entries_apply(salvage->entries, store, losses, salvage->error);
    if (code)
        return code;
    if (!salvage->reach.is_complete)
        losses_miss_entry(losses, salvage->reach.index + 1);
    /* A conure.db without its node stands for its last commit, as in any restore. */
    bool is_only_file = ftell(salvage->entries) == 0 && salvage->commits[1].meta.transaction;
    losses->must_lock |= losses->missing_index && !is_only_file;
    if (losses->missing_index)
        buffer_printf(&salvage->report,
                      "Writes from revision %llu on may be lost, including changes of tokens and "
                      "users: check these.\n",
                      (unsigned long long)losses->missing_index);
    *salvage->restored = (struct restored){store_applied_index(store), store_applied_term(store),
                                           store_keys(store), store_clock_ms(store)};
    code = system_parts_finish(store, losses, &salvage->report);
    return code ? error_set_errno(salvage->error, code, "cannot write the store") : 0;
}

/* Each step opens the store again, because that derives its flags from the system records. */
static int change_store(struct salvage *salvage, const struct config *config,
                        int (*step)(struct salvage *, struct store *))
{
    struct store *store;
    int code = store_open(&store, DATADIR_TREE_PATH, salvage->error);
    if (code)
        return code;
    store_configure_history(store, config);
    if (!salvage->keeps_history)
        store_limit_history(store, 0, 0);
    struct pager_task task = pager_begin_task(store_pager(store));
    code = step(salvage, store);
    if (!code && pager_end_task(task, 0))
        code = error_set(salvage->error, -EBADMSG, "%s", store_damage(store));
    if (!code)
        code = replay_commit(store, salvage->error);
    store_close(store);
    return code;
}

/* ---- the report ---- */

static int write_report(struct salvage *salvage)
{
    struct buffer *report = &salvage->report;
    const struct losses *losses = &salvage->losses;
    size_t shown = 0;
    if (!salvage->keeps_history)
        buffer_printf(report, "The history was dropped.\n");
    if (ranges_intersect(&losses->lost, SPAN_OF_ALL))
        buffer_printf(report, "Lost keys are missing unless the log had them.\n");
    if (ranges_intersect(&losses->uncertain, SPAN_OF_ALL))
        buffer_printf(report, "Uncertain keys may be missing, outdated or undeleted.\n");
    if (!losses_concern(losses, SPAN_OF_ALL))
        buffer_printf(report, "No key is lost or uncertain.\n");
    ranges_describe(&losses->lost, "lost", report);
    ranges_describe(&losses->uncertain, "uncertain", report);
    ranges_describe(&losses->unleased, "without lease", report);
    for (unsigned lines = 0; shown < report->length && lines < SHOWN_LINES; shown++)
        lines += report->bytes[shown] == '\n';
    progress_end();
    fprintf(stderr,
            "%.*s%sThe whole report is " SALVAGE_REPORT_PATH " in the new data directory.\n",
            (int)shown, (const char *)report->bytes, shown < report->length ? "...\n" : "");
    int code = file_replace("salvage.report", SALVAGE_REPORT_PATH, report->bytes, report->length);
    return code ? error_set_errno(salvage->error, code, "cannot write the report") : 0;
}

int salvage_store(const struct config *config, const char *source, FILE *entries,
                  struct restored *ret_restored, struct error *error)
{
    struct salvage salvage = {
        .entries = entries, .reader.fd = -1, .restored = ret_restored, .error = error};
    if (differs_file_marks(source))
        buffer_printf(&salvage.report, "Forced: " DIFFERS_FILE_TEXT ".\n");
    int code = open_source(&salvage, source);
    if (!code)
        code = copy_best_commit(&salvage);
    if (!code && !salvage.is_verified && commit_drop_ambiguous(salvage.chosen))
        code = copy_commit(&salvage);
    if (!code && !salvage.is_verified)
        code = change_store(&salvage, config, mend);
    if (!code)
        code = change_store(&salvage, config, replay);
    if (!code)
        code = write_report(&salvage);
    for (unsigned i = 0; i < COMMITS; i++)
        commit_free(&salvage.commits[i]);
    if (salvage.reader.fd >= 0)
        file_close(salvage.reader.fd);
    ranges_clear(&salvage.losses.lost);
    ranges_clear(&salvage.losses.uncertain);
    ranges_clear(&salvage.losses.unleased);
    buffer_free(&salvage.reader.run);
    buffer_free(&salvage.report);
    return code;
}
