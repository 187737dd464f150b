#include "storaged/offline/restore.h"

#include "common/datadir.h"
#include "common/progress.h"
#include "common/text.h"
#include "proto/contracts/backup_file.h"
#include "proto/contracts/etcd_file.h"
#include "storaged/backup/check.h"
#include "storaged/etcd/auth.h"
#include "storaged/etcd/import.h"
#include "storaged/tree/bulk.h"
#include "storaged/tree/cursor.h"
#include "storaged/tree/reader.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Enough to recognise the format: a conure.db has two meta pages, one of which may be empty. */
#define HEAD_BYTES (2 * PAGE_BYTES)

struct restore {
    const char *source, *path;
    FILE *in;
    struct bulk *bulk; /* NULL: the file is only checked */
    enum tree_kind tree;
    uint64_t keys;
    struct backup_check check; /* of a backup */
    struct restored restored;  /* what the source says about its state */
    struct bolt_reader bolt;   /* of a snapshot of etcd */
    struct imported imported;
    struct refusals refusals;
    bool is_trial; /* restore_try */
    struct error *error;
};

/* ---- records ---- */

static int fail(struct restore *restore, const char *why)
{
    return error_set(restore->error, TOOLS_FAILED, "%s", why);
}

static int fail_to_write(struct restore *restore, int code)
{
    return error_set_errno(restore->error, code, "cannot write");
}

static int add_record(void *context, const struct tree_record *record)
{
    struct restore *restore = context;
    restore->keys += restore->tree == TREE_KEYS;
    if (!restore->check.has_begun) /* a backup shows its own progress */
        progress_count("keys restored", restore->keys, restore->restored.keys);
    int code = restore->bulk ? bulk_add(restore->bulk, *record) : 0;
    if (code == BULK_OUT_OF_ORDER)
        return fail(restore, "the backup is invalid: its records are out of order");
    return code ? fail_to_write(restore, code) : 0;
}

static int begin_next_tree(void *context)
{
    struct restore *restore = context;
    restore->tree++;
    assert(restore->tree < TREES_COUNT);
    int code = restore->bulk ? bulk_next_tree(restore->bulk) : 0;
    return code ? fail_to_write(restore, code) : 0;
}

/* Creates the file `path` with the records that `read` adds. */
static int create(struct restore *restore, const char *path, int (*read)(struct restore *restore))
{
    int code = bulk_begin(&restore->bulk, path, BULK_NEW, BULK_PLAIN_RUNS, restore->error);
    if (code)
        return code;
    code = read(restore);
    if (code) {
        bulk_abandon(restore->bulk);
        return code;
    }
    struct bulk_end end = {.applied_index = restore->restored.index,
                           .applied_term = restore->restored.term};
    return bulk_finish(restore->bulk, &end, restore->error);
}

int restore_commit(struct store *store, struct error *error)
{
    if (!store_checkpoint_begin(store))
        return error_set(error, -EBADMSG, "the store cannot be written: %s", store_damage(store));
    int code = store_checkpoint_write(store);
    if (code)
        return error_set_errno(error, code, "cannot write " DATADIR_TREE_PATH);
    store_checkpoint_end(store);
    return 0;
}

/* ---- a backup ---- */

static int read_backup(struct restore *restore)
{
    struct backup_check *check = &restore->check;
    *check = (struct backup_check){
        .on_record = add_record, .on_next_tree = begin_next_tree, .context = restore};
    int code = backup_check_file(check, restore->in, restore->error);
    restore->restored = (struct restored){check->index, check->term, check->keys, check->time_ms};
    return code == -EBADMSG || code == -EPROTO ? TOOLS_FAILED : code;
}

/* ---- another conure.db ---- */

static int read_trees(struct restore *restore, const struct view *view)
{
    int code = 0;
    for (unsigned kind = 0; kind < TREES_COUNT && !code; kind++) {
        code = kind ? begin_next_tree(restore) : 0;
        if (!code)
            code = cursor_walk(view, (enum tree_kind)kind, add_record, restore);
    }
    return code == -EBADMSG
               ? error_set(restore->error, TOOLS_FAILED, "%s", pager_damage(view_pager(view)))
               : code;
}

static int read_store(struct restore *restore)
{
    struct view *view;
    struct meta meta;
    int code = tools_lock(restore->source, restore->error);
    if (!code)
        code = reader_open(&view, restore->source, &meta, restore->error);
    if (code)
        return code;
    restore->restored = (struct restored){meta.applied_index, meta.applied_term, meta.keys};
    restore->restored.version_min = apply_version_min(meta.configuration, meta.configuration_bytes);
    code = read_trees(restore, view);
    reader_close(view);
    return code;
}

/* ---- the output of --dump ---- */

static int read_dump(struct restore *restore)
{
    uint64_t expiring;
    int code =
        tools_load(restore->bulk, restore->in, &restore->restored.index, &expiring, restore->error);
    if (expiring)
        snprintf(restore->restored.notes, sizeof(restore->restored.notes),
                 "Warning: left out %" PRIu64
                 " %s with a lease or a TTL, which would never expire. "
                 "conure-repl import --if-absent adds such keys from this file with their TTL.\n",
                 expiring, expiring == 1 ? "key" : "keys");
    restore->restored.keys = bulk_keys(restore->bulk);
    return code;
}

int restore_dump(const char *path, FILE *in, struct error *error)
{
    struct restore restore = {.in = in, .error = error};
    int code = create(&restore, path, read_dump);
    if (!code)
        fputs(restore.restored.notes, stderr);
    return code;
}

/* ---- a snapshot of etcd ---- */

static int read_etcd(struct restore *restore)
{
    char *path = memory_copy_string(restore->path);
    restore->bolt = (struct bolt_reader){.fd = fileno(restore->in), .error = restore->error};
    int code = bolt_open(&restore->bolt);
    if (!code)
        code = import_records(&restore->bolt, dirname(path), restore->bulk, restore->is_trial,
                              &restore->refusals, &restore->imported);
    free(path);
    restore->restored.index = restore->imported.revision;
    restore->restored.longest_key_bytes = restore->imported.longest_key_bytes;
    restore->restored.keys = bulk_keys(restore->bulk);
    return code == -EBADMSG ? TOOLS_FAILED : code;
}

static void describe_etcd(struct restore *restore, const struct auth_state *auth)
{
    const struct imported *imported = &restore->imported;
    char history[192] = "";
    if (imported->history_cut_text)
        snprintf(history, sizeof(history),
                 "Warning: the history begins only at revision %llu, because %s. Clients that "
                 "watch from an earlier one must list again.\n",
                 (unsigned long long)imported->history_begin, imported->history_cut_text);
    snprintf(restore->restored.notes, sizeof(restore->restored.notes),
             "The etcd snapshot has %llu leases, %u users, %u roles and %llu tokens.\n%s%s%s",
             (unsigned long long)imported->leases, auth->users, auth->roles,
             (unsigned long long)imported->tokens,
             imported->tokens || auth->is_enabled
                 ? "Authentication is enabled.\n"
                 : "Authentication is off in this snapshot. If etcd required client certificates, "
                   "the nodes need tls_client_ca.\n",
             history,
             restore->bolt.has_checksum ? ""
                                        : "Warning: this file has no checksum, so damaged values "
                                          "go unnoticed. A copy of " ETCD_FILE_PATH
                                          " may also lack the last writes, which are only in "
                                          "etcd's WAL. Prefer etcdctl snapshot save.\n");
}

static int report_refusals(struct restore *restore)
{
    progress_end();
    return refusals_report(&restore->refusals, stderr, restore->error);
}

static int finish_etcd(struct restore *restore)
{
    struct store *store = NULL;
    struct auth_state auth = {0};
    int code = store_open(&store, restore->path, restore->error);
    if (!code)
        code = auth_import(&restore->bolt, store, &restore->refusals, &auth);
    if (!code)
        code = report_refusals(restore);
    if (!code && (auth.users || auth.roles))
        code = restore_commit(store, restore->error);
    store_close(store);
    if (code)
        (void)remove(restore->path);
    else
        describe_etcd(restore, &auth);
    return code == -EBADMSG ? TOOLS_FAILED : code;
}

/* ---- formats ---- */

/* Whatever an editor has added; UTF-16 gets a clear error later. */
static bool is_dump(const void *head, size_t length)
{
    const char *text = head;
    size_t at;
    if (!text_find_begin(head, length, &at))
        return !memcmp(head, "\xff\xfe", 2) || !memcmp(head, "\xfe\xff", 2);
    while (at < length && text[at] && strchr(" \t\r\n", text[at]))
        at++;
    return at < length && text[at] == '{';
}

static bool is_store(const void *head, size_t length)
{
    static const char magic[] = PAGE_MAGIC;
    for (size_t at = PAGE_HEADER_BYTES; at + sizeof(magic) <= length; at += PAGE_BYTES)
        if (!memcmp((const char *)head + at, magic, sizeof(magic) - 1))
            return true;
    return false;
}

static const struct source {
    const char *name; /* NULL: conure.db */
    bool (*fits)(const void *head, size_t length);
    int (*read)(struct restore *restore);
    int (*finish)(struct restore *restore); /* when the file exists; may be NULL */
} sources[] = {
    {"a backup", backup_is_header, read_backup},
    {NULL, is_store, read_store},
    {"a snapshot of etcd", etcd_file_is_header, read_etcd, finish_etcd},
    {"the output of --dump", is_dump, read_dump},
};

/* Returns NULL if it is none of them. */
static const struct source *find_source(FILE *in)
{
    char head[HEAD_BYTES];
    size_t length = fread(head, 1, sizeof(head), in);
    rewind(in);
    for (unsigned i = 0; i < sizeof(sources) / sizeof(*sources); i++)
        if (sources[i].fits(head, length))
            return &sources[i];
    return NULL;
}

static int read_file(struct restore *restore, struct restored *ret_restored)
{
    restore->in = fopen(restore->source, "re");
    if (!restore->in)
        return error_set_errno(restore->error, -errno, "cannot open it");
    const struct source *format = find_source(restore->in);
    int code = format
                   ? create(restore, restore->path, format->read)
                   : fail(restore, "this is neither a backup nor a conure.db nor "
                                   "the output of conure-storaged --dump nor a snapshot of etcd");
    if (!code && format->finish)
        code = format->finish(restore);
    refusals_free(&restore->refusals);
    (void)fclose(restore->in);
    *ret_restored = restore->restored;
    return code;
}

int restore_file(const char *source, const char *path, struct restored *ret_restored,
                 struct error *error)
{
    return read_file(&(struct restore){.source = source, .path = path, .error = error},
                     ret_restored);
}

int restore_try(const char *source, struct restored *ret_restored, struct error *error)
{
    struct buffer path = {0};
    buffer_printf(&path, "%s.%d%c", source, getpid(), '\0');
    struct restore restore = {
        .source = source, .path = (char *)path.bytes, .is_trial = true, .error = error};
    int code = read_file(&restore, ret_restored);
    if (!code)
        (void)remove(restore.path);
    buffer_free(&path);
    return code;
}

static const struct source *find_source_of(const char *path)
{
    FILE *in = fopen(path, "re");
    const struct source *format = in ? find_source(in) : NULL;
    if (in)
        (void)fclose(in);
    return format;
}

bool restore_is_backup(const char *path)
{
    return find_source_of(path) == &sources[0];
}

const char *restore_other_format(const char *path)
{
    const struct source *format = find_source_of(path);
    return format ? format->name : NULL;
}

int restore_check(const char *path, struct error *error)
{
    struct restore restore = {.in = fopen(path, "re"), .error = error};
    if (!restore.in)
        return error_set_errno(error, -errno, "cannot open it");
    int code = read_backup(&restore);
    (void)fclose(restore.in);
    return code;
}
