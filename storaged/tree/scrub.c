#include "storaged/tree/scrub.h"

#include "storaged/tree/pager_private.h"
#include "storaged/tree/record.h"

#include <assert.h>
#include <sys/stat.h>

/* A header that claims a longer run is damaged. The longest one is the free map of the largest file. */
#define RUN_PAGES_MAX (2 * PAGER_FILE_BYTES_MAX / PAGE_BYTES / 8 / PAGE_BYTES)
_Static_assert(LIMIT_VALUE_BYTES_CAP / PAGE_BYTES < RUN_PAGES_MAX, "each value has a shorter run");

struct walk {
    int fd;
    struct scrub_position *position;
    uint64_t pages;    /* read in this step */
    struct buffer run; /* the last page or run that was read */
};

static int fail(struct walk *walk, uint64_t number, const char *damage)
{
    walk->position->damaged_page = number;
    walk->position->damage = damage;
    return -EBADMSG;
}

static int read_run(struct walk *walk, uint64_t number, uint32_t pages)
{
    size_t bytes = (size_t)pages * PAGE_BYTES;
    walk->pages += pages;
    int code = file_read_direct("tree.scrub", walk->fd, buffer_reserve(&walk->run, bytes), bytes,
                                number * PAGE_BYTES);
    return code
               ? fail(walk, number, "it cannot be read: the file was truncated, or the disk failed")
               : 0;
}

static int check_page(struct walk *walk, struct page_ref ref, enum page_type type)
{
    int code = read_run(walk, ref.number, 1);
    uint32_t pages = code ? 1 : page_run(walk->run.bytes);
    if (pages > RUN_PAGES_MAX)
        return fail(walk, ref.number, "its run is too long");
    if (pages > 1)
        code = read_run(walk, ref.number, pages);
    if (code)
        return code;
    const uint8_t *page = walk->run.bytes;
    if (!page_is_sealed(page, pages))
        return fail(walk, ref.number, "its checksum does not match");
    if (page_number(page) != ref.number || page_transaction(page) != ref.transaction ||
        page_type(page) != type)
        return fail(walk, ref.number, "its header differs from the reference to it");
    if ((type == PAGE_BRANCH || type == PAGE_LEAF) && !node_is_sound(page))
        return fail(walk, ref.number, "its records are not valid");
    return 0;
}

static int check_value(struct walk *walk, struct page_ref ref, const struct tree_record *record)
{
    if (!record->is_plain)
        return check_page(walk, ref, PAGE_OVERFLOW);
    int code = read_run(walk, ref.number, record_run_pages(record));
    struct bytes value = {walk->run.bytes, record->value.length};
    if (!code && record_value_hash(value) != record->value_hash)
        return fail(walk, ref.number, "its value does not match the hash in the reference to it");
    return code;
}

static int check_record(struct walk *walk, const uint8_t *at)
{
    struct tree_record record;
    record_decode(at, &record);
    int code = record.is_overflow ? check_value(walk, record_run(at), &record) : 0;
    if (code || walk->pages < SCRUB_STEP_PAGES)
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
    int code = check_page(walk, ref, is_leaf ? PAGE_LEAF : PAGE_BRANCH);
    if (code)
        return code;
    memcpy(page, walk->run.bytes, PAGE_BYTES);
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
        code = read_run(walk, number, 1);
        if (!code && memcmp(walk->run.bytes, pager->metas[number], PAGE_BYTES) != 0)
            code = fail(walk, number, "it is not the meta page that was written");
    }
    return code;
}

static int check_commit(struct walk *walk, const struct pager *pager, bool is_durable)
{
    struct scrub_position *position = walk->position;
    struct meta meta;
    uint32_t version;
    int code =
        meta_decode(pager->metas[pager->last_meta], pager->last_meta, UINT64_MAX, &meta, &version);
    assert(!code); /* it was decoded when the file was opened, or encoded since */
    if (!position->has_begun && is_durable) {
        code = check_metas(walk, pager);
        if (!code && meta.free_map.number)
            code = check_page(walk, meta.free_map, PAGE_FREE_MAP);
    }
    position->has_begun = true;
    while (!code && position->tree < TREES_COUNT) {
        const struct tree_root *root = &meta.trees[position->tree];
        code = root->page.number ? check_node(walk, root->page, root->depth) : 0;
        if (!code)
            *position = (struct scrub_position){.has_begun = true, .tree = position->tree + 1};
    }
    return code;
}

static bool is_same_file(int fd, int other_fd)
{
    struct stat one, other;
    return !fstat(fd, &one) && !fstat(other_fd, &other) && one.st_ino == other.st_ino;
}

int scrub_step(const struct pager *pager, bool is_durable, struct scrub_position *position)
{
    struct walk walk = {.position = position};
    int code = file_open_direct("tree.scrub.open", pager->path, &walk.fd);
    if (code)
        return file_is_damaged(code) ? fail(&walk, 0, "the file is missing or unreadable") : code;
    code = is_same_file(walk.fd, pager->fd) ? check_commit(&walk, pager, is_durable)
                                            : fail(&walk, 0, "another file has taken the name");
    file_close(walk.fd);
    buffer_free(&walk.run);
    return code;
}

void scrub_note_damage(struct pager *pager, const struct scrub_position *position)
{
    (void)pager_set_damage(pager, position->damaged_page, position->damage);
}
