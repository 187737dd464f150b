#include "storaged/offline/tools.h"

#include "common/buffer.h"
#include "common/datadir.h"
#include "common/json_writer.h"
#include "common/progress.h"
#include "common/text_file.h"
#include "proto/contracts/etcd_file.h"
#include "storaged/history/change_log.h"
#include "storaged/offline/later_entries.h"
#include "storaged/offline/ndjson.h"
#include "storaged/store/leases.h"
#include "storaged/store/lineage.h"
#include "storaged/store/system.h"
#include "storaged/store/verify.h"
#include "storaged/tree/reader.h"

#include <errno.h>
#include <libgen.h>
#include <string.h>
#include <unistd.h>

#define WRITE_BYTES (1u << 20)
/* The largest key and value, with each byte escaped with six characters, and the other members. */
#define LINE_BYTES_MAX (6u * (LIMIT_VALUE_BYTES_CAP + LIMIT_KEY_BYTES_CAP) + 256u)

int tools_lock(const char *path, struct error *error)
{
    char copy[LIMIT_PATH_BYTES_MAX], above[LIMIT_PATH_BYTES_MAX];
    int lock_fd;
    if (strlen(path) + sizeof("/..") > sizeof(copy))
        return error_set(error, -ENAMETOOLONG, "the path of the file is too long");
    strcpy(copy, path);
    const char *directory = dirname(copy);
    int code = datadir_lock_outside(directory, "storaged", &lock_fd, error);
    if (code || lock_fd >= 0)
        return code;
    snprintf(above, sizeof(above), "%s/..", directory); /* the file is in store/ */
    return datadir_lock_outside(above, "storaged", &lock_fd, error);
}

/* ---- --check ---- */

/* Reads all changes, which must be in order. Returns the number of findings. */
static long check_changes(const struct view *view, const struct meta *meta,
                          verify_report_fn *report, void *context)
{
    struct change_cursor cursor;
    struct change change = {.revision = 0}, last;
    int code = change_cursor_seek(&cursor, view, 0, 0);
    for (uint64_t count = 0; !code; count++) {
        progress_count("changes checked", count, 0);
        last = change;
        pager_trim_verified(view_pager(view), 0);
        code = change_cursor_next(&cursor, &change);
        if (!code)
            code = change_cursor_load(&cursor, &change);
        if (!code && (change.revision > meta->applied_index || change.revision < last.revision ||
                      (change.revision == last.revision && change.ordinal <= last.ordinal)))
            code = -EBADMSG;
    }
    if (code < 0)
        report(context, "the history is not valid");
    return code < 0;
}

void tools_count_pages(void *context, uint64_t done, uint64_t pages)
{
    (void)context;
    progress_count("pages checked", done, pages);
}

long tools_check(const char *path, verify_report_fn *report, verify_progress_fn *progress,
                 void *context, struct error *error)
{
    struct view *view;
    struct meta meta;
    int code = reader_open(&view, path, &meta, error);
    if (code)
        return code;
    long findings = verify_view(view, &meta, report, progress, context);
    findings += findings ? 0 : check_changes(view, &meta, report, context);
    reader_close(view);
    return findings;
}

long tools_check_records(const char *path, verify_report_fn *report, void *context,
                         struct error *error)
{
    struct view *view;
    int code = reader_open(&view, path, &(struct meta){0}, error);
    if (code)
        return code;
    long findings = store_verify_records(view, report, context);
    if (findings < 0)
        (void)error_set(error, (int)findings, "%s", pager_damage(view_pager(view)));
    reader_close(view);
    return findings;
}

/* ---- --dump ---- */

struct dump {
    FILE *out;
    struct buffer lines;
    uint64_t count, keys;
    bool shows_progress;
    const struct view *view;
    struct lineages lineages;
    bool lacks_lineages; /* a damaged system page must not keep the keys from being saved */
};

static int dump_flush(struct dump *dump)
{
    size_t written = fwrite(dump->lines.bytes, 1, dump->lines.length, dump->out);
    int code = written == dump->lines.length ? 0 : -EIO;
    buffer_clear(&dump->lines, 2 * WRITE_BYTES);
    return code;
}

/* Returns 0 if the record of the lease cannot be read. */
static uint64_t dump_ttl_ms(struct dump *dump, uint64_t lease)
{
    struct system_key key = system_key_of('L', &lease, nullptr);
    struct cursor cursor = cursor_of_tree(dump->view, TREE_SYSTEM);
    struct tree_record record;
    if (!cursor_seek(&cursor, system_bytes(&key), CURSOR_AT_OR_AFTER) &&
        !cursor_load(&cursor, &record) && !bytes_compare(record.key, system_bytes(&key)))
        return leases_decode(&record).ttl_ms;
    dump->lacks_lineages = true;
    return 0;
}

static int dump_record(void *context, const struct tree_record *record)
{
    struct dump *dump = context;
    struct tree_record complete = *record;
    struct lineage lineage;
    if (lineage_read(&dump->lineages, record, &lineage))
        dump->lacks_lineages = true;
    complete.origin = (struct origin){lineage.created, lineage.version};
    ndjson_add_record(&dump->lines, &complete, lineage.lease,
                      lineage.lease ? dump_ttl_ms(dump, lineage.lease) : 0);
    dump->count++;
    if (dump->shows_progress)
        progress_count("records written", dump->count, dump->keys);
    return dump->lines.length >= WRITE_BYTES ? dump_flush(dump) : 0;
}

int tools_dump(const char *path, FILE *out, struct error *error)
{
    struct view *view;
    struct meta meta;
    int code = reader_open(&view, path, &meta, error);
    if (code)
        return code;
    code = later_entries_check(path, meta.applied_index, error);
    if (code) {
        reader_close(view);
        return code;
    }
    struct dump dump = {.out = out,
                        .keys = meta.keys,
                        .shows_progress = !isatty(fileno(out)),
                        .view = view,
                        .lineages = lineages_of_view(view)};
    code = cursor_walk(view, TREE_KEYS, dump_record, &dump);
    if (!code)
        JSON_LINE(&dump.lines, "count", dump.count, "more", false, "revision", meta.applied_index);
    int written = dump_flush(&dump); /* includes the records before a damaged page */
    if (code == -EBADMSG)
        code = error_set(error, TOOLS_FAILED, "%s", pager_damage(view_pager(view)));
    else if (code || written || fflush(out))
        code = error_set(error, TOOLS_FAILED, "cannot write: %s", strerror(errno));
    else if (dump.lacks_lineages)
        code = error_set(error, TOOLS_FAILED,
                         "all keys were written, but versions and leases may be missing: %s",
                         pager_damage(view_pager(view)));
    buffer_free(&dump.lines);
    reader_close(view);
    return code;
}

/* ---- --load ---- */

struct load {
    struct text_file in;
    struct bulk *bulk;
    struct buffer text;
    uint64_t number;   /* of the current line */
    uint64_t expiring; /* keys that were left out */
    struct line end;
    bool has_origins;
};

static int load_fail(const struct load *load, const char *why, struct error *error)
{
    return error_set(error, TOOLS_FAILED, "line %llu: %s", (unsigned long long)load->number, why);
}

static int load_line(struct load *load, struct error *error)
{
    struct line line;
    const char *why;
    if (load->text.length > LINE_BYTES_MAX)
        return load_fail(load, "the line is too long", error);
    if (ndjson_parse(load->text.bytes, load->text.length, &line, &why))
        return load_fail(load, why, error);
    if (load->end.is_end)
        return load_fail(load, "there must be nothing after the line with \"count\"", error);
    if (line.is_end) {
        load->end = line;
        return 0;
    }
    if (line.expires) {
        load->expiring++;
        return 0;
    }
    struct tree_record record = record_of(line.key, line.revision, line.value);
    record.origin = line.origin;
    load->has_origins = load->has_origins || line.origin.version;
    int code = bulk_add(load->bulk, record);
    if (code == BULK_OUT_OF_ORDER)
        return load_fail(load, "the key is not greater than the previous key", error);
    if (code)
        return error_set_errno(error, code, "cannot write");
    progress_count("records read", load->number, 0);
    return 0;
}

static int load_lines(struct load *load, struct error *error)
{
    struct error reason;
    if (text_file_begin_unless_etcd(&load->in, &reason))
        return error_set(error, TOOLS_FAILED, "%s", reason.text);
    while (text_file_skip_space(&load->in) != EOF) {
        text_file_take_line(&load->in, LINE_BYTES_MAX + 1, &load->text);
        load->number = load->in.line;
        int code = load_line(load, error);
        if (code)
            return code;
    }
    if (ferror(load->in.file))
        return error_set(error, TOOLS_FAILED, "cannot read: %s", strerror(errno));
    if (!load->end.is_end)
        return error_set(
            error, TOOLS_FAILED,
            "the last line, with \"count\", is missing: the input ends after line %llu",
            (unsigned long long)load->number);
    uint64_t records = bulk_keys(load->bulk) + load->expiring;
    if (load->end.count != records)
        return error_set(error, TOOLS_FAILED, "there are %llu records, but the last line says %llu",
                         (unsigned long long)records, (unsigned long long)load->end.count);
    return 0;
}

static int load_begin_counting(struct load *load, struct error *error)
{
    int code = bulk_next_tree(load->bulk);
    if (!code)
        code = lineage_begin_in_bulk(load->bulk, load->end.revision, 0);
    return code ? error_set_errno(error, code, "cannot write") : 0;
}

int tools_load(struct bulk *bulk, FILE *in, uint64_t *ret_revision, uint64_t *ret_expiring,
               struct error *error)
{
    struct load load = {.in = {.file = in}, .bulk = bulk};
    int code = load_lines(&load, error);
    if (!code && load.has_origins)
        code = load_begin_counting(&load, error);
    *ret_revision = load.end.revision;
    *ret_expiring = load.expiring;
    buffer_free(&load.text);
    return code;
}

/* ---- --stat ---- */

struct counts {
    uint64_t branches, leaves, overflow_pages, overflow_values;
    uint64_t leaf_used_bytes, key_bytes, value_bytes;
};

static int count_page(struct tree *tree, struct page_ref ref, unsigned level, struct counts *counts)
{
    bool is_leaf = level + 1 == tree->depth;
    const uint8_t *page = pager_read(tree->pager, ref, is_leaf ? PAGE_LEAF : PAGE_BRANCH);
    if (!page)
        return -EBADMSG;
    int code = 0;
    counts->branches += !is_leaf;
    counts->leaves += is_leaf;
    progress_count("leaves counted", counts->leaves, 0);
    counts->leaf_used_bytes += is_leaf ? node_used_bytes(page) : 0;
    uint64_t kept = pager_verified_pages(tree->pager);
    for (unsigned slot = 0; slot < node_count(page) && !code; slot++) {
        pager_trim_verified(tree->pager, kept);
        if (!is_leaf) {
            code = count_page(tree, branch_child(page, slot), level + 1, counts);
            continue;
        }
        struct tree_path path = {.found = true};
        struct tree_record record;
        path.refs[level] = ref;
        path.slots[level] = slot;
        code = tree_peek(tree, &path, &record);
        counts->overflow_values += record.is_overflow;
        counts->overflow_pages += record.is_overflow ? record_run_pages(&record) : 0;
    }
    return code;
}

static int count_tree(struct tree *tree, struct counts *counts)
{
    if (!tree->root.number)
        return 0;
    return tree->depth > TREE_DEPTH_MAX ? -EBADMSG : count_page(tree, tree->root, 0, counts);
}

/* A cursor also sees the records in the memtable. */
static int count_bytes(const struct view *view, struct counts *counts)
{
    struct cursor cursor = cursor_of(view);
    struct tree_record record;
    int code = cursor_first(&cursor);
    for (; !code && !(code = cursor_peek(&cursor, &record)); code = cursor_next(&cursor)) {
        counts->key_bytes += record.key.length;
        counts->value_bytes += record.value.length;
        progress_count("MB counted", (counts->key_bytes + counts->value_bytes) / 1000000, 0);
        pager_trim_verified(view_pager(view), 0);
    }
    return code == CURSOR_END ? 0 : code;
}

static uint64_t pages_of(const struct counts *counts)
{
    return counts->branches + counts->leaves + counts->overflow_pages;
}

static void print_number(FILE *out, const char *name, uint64_t number)
{
    fprintf(out, "%-20s %llu\n", name, (unsigned long long)number);
}

int tools_stat(const char *path, FILE *out, struct error *error)
{
    struct view *view;
    struct meta meta;
    struct counts all[TREES_COUNT] = {0}, counts;
    int code = reader_open(&view, path, &meta, error);
    if (code)
        return code;
    struct pager *pager = view_pager(view);
    struct view_state state = *view_state(view);
    for (unsigned kind = 0; kind < TREES_COUNT; kind++)
        if (count_tree(&state.trees[kind], &all[kind]))
            code = error_set(error, TOOLS_FAILED, "%s", pager_damage(pager));
    counts = all[TREE_KEYS];
    if (count_bytes(view, &counts))
        code = error_set(error, TOOLS_FAILED, "%s", pager_damage(pager));
    progress_end();
    print_number(out, "format_version", meta.version);
    print_number(out, "transaction", meta.transaction);
    print_number(out, "applied_index", meta.applied_index);
    print_number(out, "applied_term", meta.applied_term);
    print_number(out, "keys", meta.keys);
    print_number(out, "depth", meta.trees[TREE_KEYS].depth);
    print_number(out, "page_bytes", PAGE_BYTES);
    print_number(out, "pages", meta.pages);
    print_number(out, "pages_free", pager_freemap(pager)->unused_count);
    print_number(out, "pages_branch", counts.branches);
    print_number(out, "pages_leaf", counts.leaves);
    print_number(out, "pages_overflow", counts.overflow_pages);
    print_number(out, "pages_system", pages_of(&all[TREE_SYSTEM]));
    print_number(out, "pages_history", pages_of(&all[TREE_HISTORY]));
    print_number(out, "values_overflow", counts.overflow_values);
    print_number(out, "key_bytes", counts.key_bytes);
    print_number(out, "value_bytes", counts.value_bytes);
    print_number(out, "leaf_fill_percent",
                 counts.leaves ? counts.leaf_used_bytes * 100 / (counts.leaves * PAGE_CONTENT_BYTES)
                               : 0);
    fprintf(out, "%-20s ", "state_hash");
    for (unsigned i = 0; i < sizeof(meta.state_hash); i++)
        fprintf(out, "%02x", meta.state_hash[i]);
    fprintf(out, "\n");
    reader_close(view);
    return code;
}
