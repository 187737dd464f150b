#include "storaged/salvage/commit.h"

#include "common/progress.h"
#include "storaged/tree/memtable.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

struct orphan {
    struct page_ref ref; /* number 0: it was dropped */
    struct buffer first_key;
    bool is_ambiguous;
};

struct walk {
    struct commit *commit;
    enum tree_kind tree;
    cursor_visit_fn *fn;
    void *context;
    const char *label; /* of the progress line */
    uint8_t *reached;  /* a bit for each page; NULL after the survey */
};

static struct orphan *orphan_at(const struct commit *commit, size_t i)
{
    bool exists = i < commit->orphans.length / sizeof(struct orphan);
    return exists ? (struct orphan *)(void *)commit->orphans.bytes + i : NULL;
}

static struct bytes first_key_of(const struct orphan *orphan)
{
    return buffer_bytes(&orphan->first_key);
}

/* ---- the trees ---- */

static void mark(struct walk *walk, uint64_t number, uint32_t pages)
{
    for (; walk->reached && pages-- && number < walk->commit->meta.pages; number++)
        walk->reached[number / 8] |= (uint8_t)(1u << number % 8);
}

static int lose(struct walk *walk, int code, struct span span)
{
    if (code != -EBADMSG)
        return code;
    ranges_add(&walk->commit->lost[walk->tree], span);
    return 0;
}

/* The survey leaves most values to the copy. It reads those of system records, and those that have
 * failed in the newest commit, which the previous one usually shares. */
static bool must_read(const struct walk *walk, const uint8_t *at, struct tree_record *ret_record)
{
    record_decode(at, ret_record);
    return ret_record->is_overflow && (!walk->reached || walk->tree == TREE_SYSTEM ||
                                       ranges_intersect(&walk->commit->newest->lost[walk->tree],
                                                        span_of_key(ret_record->key)));
}

/* Whether the survey has included the record in `records`. */
static bool is_counted(const struct walk *walk, struct bytes key)
{
    return !walk->reached && walk->tree == TREE_KEYS &&
           !ranges_intersect(&walk->commit->lost[TREE_KEYS], span_of_key(key)) &&
           !ranges_intersect(&walk->commit->orphaned, span_of_key(key));
}

static int walk_leaf(struct walk *walk, struct page_ref ref, struct span span)
{
    struct page_reader *reader = walk->commit->reader;
    uint8_t page[PAGE_BYTES];
    int code = page_reader_page(reader, ref, PAGE_LEAF);
    if (code)
        return lose(walk, code, span);
    memcpy(page, reader->run.bytes, PAGE_BYTES);
    struct tree_record record;
    for (unsigned slot = 0; slot < node_count(page); slot++)
        if (must_read(walk, node_record(page, slot), &record))
            page_reader_expect(reader, record_run(node_record(page, slot)).number,
                               record_run_pages(&record));
    for (unsigned slot = 0; !code && slot < node_count(page); slot++) {
        if (must_read(walk, node_record(page, slot), &record))
            code = page_reader_record(reader, node_record(page, slot), &record);
        if (record.is_overflow)
            mark(walk, record_run(node_record(page, slot)).number, record_run_pages(&record));
        if (!span_contains(span, record.key))
            return 0; /* an outdated orphan */
        if (code == -EBADMSG && is_counted(walk, record.key))
            walk->commit->records--;
        code = code ? lose(walk, code, span_of_key(record.key)) : walk->fn(walk->context, &record);
    }
    return code;
}

static int walk_orphans(struct walk *walk, struct span span)
{
    const struct orphan *orphan;
    int code = 0;
    ranges_add(&walk->commit->orphaned, span);
    for (size_t i = 0; !code && (orphan = orphan_at(walk->commit, i)); i++)
        if (orphan->ref.number && span_contains(span, first_key_of(orphan)))
            code = walk_leaf(walk, orphan->ref, span);
    return code;
}

/* A leaf has one level. */
static int walk_node(struct walk *walk, struct page_ref ref, unsigned levels, struct span span)
{
    uint8_t page[PAGE_BYTES];
    mark(walk, ref.number, 1);
    if (levels == 1)
        return walk_leaf(walk, ref, span);
    int code = page_reader_page(walk->commit->reader, ref, PAGE_BRANCH);
    if (code == -EBADMSG && walk->tree == TREE_KEYS)
        return walk_orphans(walk, span);
    if (code)
        return lose(walk, code, span);
    memcpy(page, walk->commit->reader->run.bytes, PAGE_BYTES);
    for (unsigned slot = 0; slot < node_count(page); slot++)
        page_reader_expect(walk->commit->reader, branch_child(page, slot).number, 1);
    for (unsigned slot = 0; !code && slot < node_count(page); slot++) {
        struct span part = {slot ? node_key(page, slot) : span.start,
                            slot + 1 < node_count(page) ? node_key(page, slot + 1) : span.end};
        code = walk_node(walk, branch_child(page, slot), levels - 1, part);
    }
    return code;
}

static int walk_tree(struct walk *walk)
{
    const struct tree_root *root = &walk->commit->meta.trees[walk->tree];
    return root->page.number ? walk_node(walk, root->page, root->depth, SPAN_OF_ALL) : 0;
}

int commit_walk(struct commit *commit, enum tree_kind tree, cursor_visit_fn *fn, void *context)
{
    return walk_tree(&(struct walk){.commit = commit, .tree = tree, .fn = fn, .context = context});
}

/* ---- orphans ---- */

/* Keys of the history begin with a big-endian number. Those of system records begin with a capital letter, and
 * these records contain binary numbers or nothing. */
static bool fits_other_tree(const uint8_t *at)
{
    struct tree_record record;
    record_decode(at, &record);
    struct bytes key = record.key, value = record.value;
    if (!key.bytes[0] || key.bytes[0] == UINT8_MAX)
        return key.length <= 2 * sizeof(uint64_t);
    return ((key.bytes[0] >= 'A' && key.bytes[0] <= 'Z') || memtable_is_log(key)) &&
           !record.origin.version &&
           (record.is_overflow || !value.length || value.length == sizeof(uint64_t) ||
            memchr(key.bytes, 0, key.length) || memchr(value.bytes, 0, value.length));
}

static int add_if_leaf(struct commit *commit, uint64_t number)
{
    struct page_reader *reader = commit->reader;
    int code = page_reader_raw(reader, number, 1);
    struct orphan orphan = {.ref = {number, code ? 0 : page_transaction(reader->run.bytes)}};
    if (!code &&
        (page_type(reader->run.bytes) != PAGE_LEAF || page_number(reader->run.bytes) != number))
        return 0;
    if (!code)
        code = page_reader_page(reader, orphan.ref, PAGE_LEAF);
    if (code || orphan.ref.transaction > commit->meta.transaction || !node_count(reader->run.bytes))
        return code == -EBADMSG ? 0 : code;
    struct bytes key = node_key(reader->run.bytes, 0);
    buffer_append(&orphan.first_key, key.bytes, key.length);
    orphan.is_ambiguous = true;
    for (unsigned slot = 0; slot < node_count(reader->run.bytes); slot++)
        orphan.is_ambiguous &= fits_other_tree(node_record(reader->run.bytes, slot));
    buffer_append(&commit->orphans, &orphan, sizeof(orphan));
    return 0;
}

/* The newest version of a leaf comes first. */
static int compare_orphans(const void *a, const void *b)
{
    const struct orphan *one = a, *other = b;
    int order = bytes_compare(first_key_of(one), first_key_of(other));
    return order ? order : wire_compare_u64(&other->ref.transaction, &one->ref.transaction);
}

static int mark_free_pages(struct walk *walk)
{
    const struct meta *meta = &walk->commit->meta;
    int code = page_reader_page(walk->commit->reader, meta->free_map, PAGE_FREE_MAP);
    if (code)
        return code == -EBADMSG ? 0 : code;
    const uint8_t *run = walk->commit->reader->run.bytes;
    size_t bytes = (size_t)page_run(run) * PAGE_BYTES - PAGE_HEADER_BYTES;
    mark(walk, meta->free_map.number, page_run(run));
    for (size_t i = 0; i < MIN(bytes, freemap_bytes(meta->pages)); i++)
        walk->reached[i] |= run[PAGE_HEADER_BYTES + i];
    return 0;
}

static int find_orphans(struct walk *walk)
{
    struct commit *commit = walk->commit;
    const struct meta *meta = &commit->meta;
    int code = meta->free_map.number ? mark_free_pages(walk) : 0;
    for (uint64_t number = PAGE_METAS; !code && number < meta->pages; number++) {
        if (walk->reached[number / 8] >> number % 8 & 1)
            continue;
        progress_count("pages searched for lost keys", number, meta->pages);
        commit->may_have_memtable = true;
        code = commit->orphaned.count ? add_if_leaf(commit, number) : 0;
    }
    if (commit->orphans.length)
        qsort(commit->orphans.bytes, commit->orphans.length / sizeof(struct orphan),
              sizeof(struct orphan), compare_orphans);
    return code;
}

bool commit_drop_ambiguous(struct commit *commit)
{
    struct orphan *orphan;
    bool has_dropped = false;
    for (size_t i = 0; (orphan = orphan_at(commit, i)); i++) {
        if (orphan->is_ambiguous) {
            orphan->ref.number = 0;
            has_dropped = true;
        }
    }
    return has_dropped;
}

/* ---- the survey ---- */

static int count_record(void *context, const struct tree_record *record)
{
    struct walk *walk = context;
    walk->commit->may_have_memtable |= walk->tree == TREE_SYSTEM && memtable_is_log(record->key);
    walk->commit->records += walk->tree != TREE_HISTORY;
    progress_count(walk->label, MIN(walk->commit->records, walk->commit->meta.keys),
                   walk->commit->meta.keys);
    return 0;
}

int commit_survey(struct commit *commit, const char *label)
{
    if (commit->is_surveyed)
        return 0;
    commit->is_surveyed = true;
    uint8_t *reached = memory_new_zeroed(1, commit->meta.pages / 8 + 8);
    struct walk walk = {
        .commit = commit, .fn = count_record, .context = &walk, .reached = reached, .label = label};
    int code = 0;
    for (; !code && walk.tree < TREES_COUNT; walk.tree++)
        code = walk_tree(&walk);
    if (!code && !commit_is_intact(commit))
        code = find_orphans(&walk);
    free(reached);
    return code;
}

bool commit_is_intact(const struct commit *commit)
{
    return !commit->lost[TREE_KEYS].count && !commit->lost[TREE_SYSTEM].count &&
           !commit->orphaned.count;
}

void commit_free(struct commit *commit)
{
    for (size_t i = 0; orphan_at(commit, i); i++)
        buffer_free(&orphan_at(commit, i)->first_key);
    buffer_free(&commit->orphans);
    for (unsigned tree = 0; tree < TREES_COUNT; tree++)
        ranges_clear(&commit->lost[tree]);
    ranges_clear(&commit->orphaned);
}
