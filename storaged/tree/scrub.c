#include "storaged/tree/scrub.h"

#include "storaged/tree/page_reader.h"
#include "storaged/tree/pager_private.h"

#include <assert.h>
#include <sys/stat.h>

struct walk {
    struct page_reader reader;
    struct scrub_position *position;
};

static int check_record(struct walk *walk, const uint8_t *at)
{
    struct tree_record record;
    int code = page_reader_record(&walk->reader, at, &record);
    if (code || walk->reader.pages < SCRUB_STEP_PAGES)
        return code;
    assert(record.key.length && record.key.length <= sizeof(walk->position->key));
    memcpy(walk->position->key, record.key.bytes, record.key.length);
    walk->position->key_bytes = record.key.length;
    return SCRUB_HAS_MORE;
}

/* Checks the page, and all below it that is before the position. A leaf has one level. */
static int check_node(struct walk *walk, struct page_ref ref, unsigned levels)
{
    struct bytes key = {walk->position->key, walk->position->key_bytes};
    uint8_t page[PAGE_BYTES];
    bool is_leaf = levels == 1, is_found;
    int code = page_reader_page(&walk->reader, ref, is_leaf ? PAGE_LEAF : PAGE_BRANCH);
    if (code)
        return code;
    memcpy(page, walk->reader.run.bytes, PAGE_BYTES);
    unsigned slot = node_count(page);
    if (key.length)
        slot = is_leaf ? leaf_search(page, key, &is_found) : branch_search(page, key) + 1;
    while (!code && slot-- > 0)
        code = is_leaf ? check_record(walk, node_record(page, slot))
                       : check_node(walk, branch_child(page, slot), levels - 1);
    return code;
}

static int check_metas(struct walk *walk, const struct pager *pager)
{
    int code = 0;
    for (unsigned number = 0; number < PAGE_METAS && !code; number++) {
        code = page_reader_raw(&walk->reader, number, 1);
        if (!code && memcmp(walk->reader.run.bytes, pager->metas[number], PAGE_BYTES) != 0)
            code =
                page_reader_fail(&walk->reader, number, "it is not the meta page that was written");
    }
    return code;
}

static int check_trees(struct walk *walk, const struct meta *meta)
{
    struct scrub_position *position = walk->position;
    int code = 0;
    position->has_begun = true;
    while (!code && position->tree < TREES_COUNT) {
        const struct tree_root *root = &meta->trees[position->tree];
        code = root->page.number ? check_node(walk, root->page, root->depth) : 0;
        if (!code)
            *position = (struct scrub_position){
                .has_begun = true, .tree = position->tree + 1, .pages = position->pages};
    }
    return code;
}

static bool is_same_file(int fd, int other_fd)
{
    struct stat one, other;
    return !fstat(fd, &one) && !fstat(other_fd, &other) && one.st_ino == other.st_ino;
}

static int check_commit(struct walk *walk, const struct pager *pager, bool is_durable)
{
    struct meta meta;
    uint32_t version;
    if (!is_same_file(walk->reader.fd, pager->fd))
        return page_reader_fail(&walk->reader, 0, "another file has taken the name");
    int code =
        meta_decode(pager->metas[pager->last_meta], pager->last_meta, UINT64_MAX, &meta, &version);
    assert(!code); /* it was decoded when the file was opened, or encoded since */
    if (!walk->position->has_begun && is_durable) {
        code = pager->has_unknown_meta ? 0 : check_metas(walk, pager);
        if (!code && meta.free_map.number)
            code = page_reader_page(&walk->reader, meta.free_map, PAGE_FREE_MAP);
    }
    return code ? code : check_trees(walk, &meta);
}

static int check_unopened(struct walk *walk)
{
    struct meta metas[PAGE_METAS];
    int code = page_reader_metas(&walk->reader, metas);
    if (!code) /* a truncated file cannot be opened, even if it has lost only free pages */
        code = page_reader_raw(&walk->reader, metas[0].pages - 1, 1);
    return code ? code : check_trees(walk, &metas[0]);
}

static int step(const char *path, const struct pager *pager, bool is_durable,
                struct scrub_position *position)
{
    struct walk walk = {.position = position};
    int code = file_open_direct("tree.scrub.open", path, &walk.reader.fd);
    if (file_is_damaged(code)) {
        code = page_reader_fail(&walk.reader, 0, "the file is missing or unreadable");
    } else if (!code) {
        code = pager ? check_commit(&walk, pager, is_durable) : check_unopened(&walk);
        file_close(walk.reader.fd);
    }
    buffer_free(&walk.reader.run);
    position->pages += walk.reader.pages;
    position->damaged_page = walk.reader.damaged_page;
    position->damage = walk.reader.damage;
    return code;
}

int scrub_step(const struct pager *pager, bool is_durable, struct scrub_position *position)
{
    return step(pager->path, pager, is_durable, position);
}

int scrub_step_unopened(const char *path, struct scrub_position *position)
{
    return step(path, NULL, false, position);
}

void scrub_note_damage(struct pager *pager, const struct scrub_position *position)
{
    (void)pager_set_damage(pager, position->damaged_page, position->damage);
}
