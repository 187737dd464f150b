#include "storaged/tree/verify.h"

#include "common/buffer.h"
#include "storaged/tree/memtable.h"
#include "storaged/tree/page_loader.h"
#include "storaged/tree/position.h"
#include "storaged/tree/state_hash.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define PROGRESS_PAGES 256u

struct check {
    struct tree *tree;
    uint8_t *reached; /* one bit for each page */
    uint64_t pages, pages_done, loaded_bytes;
    enum tree_kind kind;
    uint64_t records; /* in this tree */
    uint8_t hash[16];
    uint8_t last_key[LIMIT_STORED_KEY_BYTES_MAX];
    size_t last_key_bytes;
    long findings;
    verify_report_fn *report;
    verify_progress_fn *progress;
    void *context;
};

static const char *const record_names[TREES_COUNT] = {
    [TREE_KEYS] = "key", [TREE_SYSTEM] = "system record", [TREE_HISTORY] = "history record"};

static void check_find(struct check *check, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

static void check_find(struct check *check, const char *format, ...)
{
    char line[512];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line, sizeof(line), format, arguments);
    va_end(arguments);
    check->findings++;
    check->report(check->context, line);
}

static void check_reach(struct check *check, uint64_t number, uint32_t run)
{
    for (uint64_t at = number; at < number + run; at++) {
        if (check->reached[at / 8] >> (at % 8) & 1)
            check_find(check, "page %llu: used twice", (unsigned long long)at);
        check->reached[at / 8] |= (uint8_t)(1u << at % 8);
        if (freemap_is_unused(pager_freemap(check->tree->pager), at))
            check_find(check, "page %llu: in use, but the free map says it is free",
                       (unsigned long long)at);
    }
    uint64_t before = check->pages_done;
    check->pages_done += run;
    if (check->progress && before / PROGRESS_PAGES != check->pages_done / PROGRESS_PAGES)
        check->progress(check->context, check->pages_done, check->pages);
}

static int check_record(void *context, const struct tree_record *record)
{
    struct check *check = context;
    struct bytes last = {check->last_key, check->last_key_bytes};
    if (check->records && node_compare(last, record->key) >= 0)
        check_find(check, "%s %llu: not greater than the previous key", record_names[check->kind],
                   (unsigned long long)check->records);
    if (record->is_overflow && record_value_hash(record->value) != record->value_hash)
        check_find(check, "%s %llu: its overflow value does not match its hash",
                   record_names[check->kind], (unsigned long long)check->records);
    memcpy(check->last_key, record->key.bytes, record->key.length);
    check->last_key_bytes = record->key.length;
    check->records++;
    bool is_log = check->kind == TREE_SYSTEM && memtable_is_log(record->key);
    if (check->kind != TREE_HISTORY && !is_log)
        state_hash_add(check->hash, record);
    return 0;
}

/* The pages below a damaged page cannot be checked; the others are. */
static void check_page(struct check *check, struct page_ref ref, unsigned level)
{
    bool leaf = level + 1 == check->tree->depth;
    const uint8_t *page = pager_read(check->tree->pager, ref, leaf ? PAGE_LEAF : PAGE_BRANCH);
    if (!page) {
        check_find(check, "%s", pager_damage(check->tree->pager));
        return;
    }
    check_reach(check, ref.number, 1);
    uint64_t kept = pager_verified_pages(check->tree->pager);
    for (unsigned slot = 0; slot < node_count(page) && !leaf; slot++) {
        check_page(check, branch_child(page, slot), level + 1);
        pager_trim_verified(check->tree->pager, kept);
    }
    if (!leaf)
        return;
    struct tree_path path = {.found = true};
    path.refs[level] = ref;
    for (unsigned slot = 0; slot < node_count(page); slot++) {
        struct tree_record record;
        path.slots[level] = slot;
        pager_trim_verified(check->tree->pager, kept);
        if (tree_load(check->tree, &path, &record)) {
            check_find(check, "%s", pager_damage(check->tree->pager));
            continue;
        }
        if (record.is_overflow)
            check_reach(check, record_run(node_record(page, slot)).number,
                        record_run_pages(&record));
        (void)check_record(check, &record);
        page_load_ahead(check->tree, &record, &check->loaded_bytes);
    }
}

/* Returns the number of records. */
static uint64_t check_tree(struct check *check, struct tree *tree, enum tree_kind kind)
{
    check->tree = tree;
    check->kind = kind;
    check->records = 0;
    if (!tree->root.number)
        return 0;
    if (tree->depth > TREE_DEPTH_MAX)
        check_find(check, "the tree cannot have %u levels", tree->depth);
    else
        check_page(check, tree->root, 0);
    return check->records;
}

static void check_free(struct check *check, const struct meta *expected)
{
    if (expected->free_map.number) {
        const uint8_t *run = pager_read(check->tree->pager, expected->free_map, PAGE_FREE_MAP);
        if (run)
            check_reach(check, expected->free_map.number, page_run(run));
        else
            check_find(check, "%s", pager_damage(check->tree->pager));
        if (!run)
            return; /* every page counts as in use */
    }
    for (uint64_t at = PAGE_METAS; at < check->pages; at++) {
        bool reached = check->reached[at / 8] >> (at % 8) & 1;
        if (!reached && !freemap_is_unused(pager_freemap(check->tree->pager), at))
            check_find(check, "page %llu: neither in use nor free", (unsigned long long)at);
    }
}

/* A record in the memtable replaces the one in the tree. */
static int check_recent(struct check *check, struct tree *keys, const struct tree_record *record,
                        uint64_t *count)
{
    struct tree_record old;
    struct tree_path path;
    pager_trim_verified(keys->pager, 0);
    int code = tree_search(keys, record->key, &path);
    if (!code && path.found)
        code = tree_peek(keys, &path, &old);
    if (code)
        return code;
    if (path.found)
        state_hash_subtract(check->hash, &old);
    state_hash_add(check->hash, record);
    *count += !path.found;
    return 0;
}

static void check_memtable(struct check *check, const struct tree *recent, struct tree *keys,
                           uint64_t *count)
{
    struct tree_position position = position_in(recent);
    struct tree_record record;
    int code = position_edge(&position, FORWARD);
    while (!code && !(code = position_peek(&position, &record)) &&
           !(code = check_recent(check, keys, &record, count)))
        code = position_step(&position, FORWARD);
    if (code < 0)
        check_find(check, "the recent changes cannot be read");
}

long verify_view(const struct view *view, const struct meta *expected, verify_report_fn *report,
                 verify_progress_fn *progress, void *context)
{
    struct view_state state = *view_state(view);
    struct tree *trees = state.trees;
    struct check check = {.pages = pager_pages(view_pager(view)),
                          .report = report,
                          .progress = progress,
                          .context = context};
    check.reached = memory_new_zeroed(1, freemap_bytes(check.pages));
    uint64_t keys = 0;
    for (unsigned kind = 0; kind < TREES_COUNT; kind++) {
        uint64_t records = check_tree(&check, &trees[kind], kind);
        keys += kind == TREE_KEYS ? records : 0;
    }
    check_memtable(&check, &state.recent, &trees[TREE_KEYS], &keys);
    check_free(&check, expected);
    if (!check.findings && keys != expected->keys)
        check_find(&check, "%llu keys, but the meta page says %llu", (unsigned long long)keys,
                   (unsigned long long)expected->keys);
    if (!check.findings && memcmp(check.hash, expected->state_hash, sizeof(check.hash)))
        check_find(&check, "the state hash does not match the keys and values");
    free(check.reached);
    return check.findings;
}
