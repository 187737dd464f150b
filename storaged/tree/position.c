/* A position consists of the path to its record. To move, it goes up to the first branch that has a
 * neighbour in this direction, and down again along the edge. Leaves can be empty if their branch
 * has no other child; they are skipped. */
#include "storaged/tree/position.h"

#include <errno.h>

static const uint8_t *position_page(struct tree_position *position, unsigned level)
{
    return pager_read(position->tree.pager, position->path.refs[level],
                      level + 1 == position->tree.depth ? PAGE_LEAF : PAGE_BRANCH);
}

static int position_check(const struct tree_position *position)
{
    if (!position->tree.root.number)
        return CURSOR_END;
    return position->tree.depth > TREE_DEPTH_MAX ? -EBADMSG : 0;
}

/* Goes down from the page at `level`, whose reference is set, to the first or last record. */
static int position_descend(struct tree_position *position, unsigned level,
                            enum direction direction)
{
    unsigned leaf = position->tree.depth - 1;
    for (;; level++) {
        const uint8_t *page = position_page(position, level);
        if (!page)
            return -EBADMSG;
        unsigned count = node_count(page);
        position->path.slots[level] = direction == FORWARD || count == 0 ? 0 : count - 1;
        if (level == leaf)
            return count ? 0 : CURSOR_END;
        position->path.refs[level + 1] = branch_child(page, position->path.slots[level]);
    }
}

/* Moves to the nearest record of the next leaf in this direction. */
static int position_next_leaf(struct tree_position *position, enum direction direction)
{
    unsigned level = position->tree.depth - 1;
    while (level > 0) {
        const uint8_t *parent = position_page(position, --level);
        if (!parent)
            return -EBADMSG;
        unsigned slot = position->path.slots[level];
        if (direction == FORWARD ? slot + 1 >= node_count(parent) : slot == 0)
            continue;
        position->path.slots[level] = direction == FORWARD ? slot + 1 : slot - 1;
        position->path.refs[level + 1] = branch_child(parent, position->path.slots[level]);
        int code = position_descend(position, level + 1, direction);
        if (code != CURSOR_END)
            return code;
        level = position->tree.depth - 1; /* an empty leaf: continue with the next one */
    }
    return CURSOR_END;
}

static int position_end_at(struct tree_position *position, int code)
{
    position->is_on_record = code == 0;
    return code;
}

int position_edge(struct tree_position *position, enum direction direction)
{
    int code = position_check(position);
    if (code)
        return position_end_at(position, code);
    position->path.refs[0] = position->tree.root;
    code = position_descend(position, 0, direction);
    if (code == CURSOR_END)
        code = position_next_leaf(position, direction);
    return position_end_at(position, code);
}

int position_step(struct tree_position *position, enum direction direction)
{
    int code = position_check(position);
    if (code || !position->is_on_record)
        return position_end_at(position, code ? code : CURSOR_END);
    unsigned leaf = position->tree.depth - 1;
    unsigned *slot = &position->path.slots[leaf];
    const uint8_t *page = position_page(position, leaf);
    if (!page)
        return position_end_at(position, -EBADMSG);
    if (direction == FORWARD && *slot + 1 < node_count(page))
        ++*slot;
    else if (direction == BACKWARD && *slot > 0)
        --*slot;
    else
        code = position_next_leaf(position, direction);
    return position_end_at(position, code);
}

/* tree_search returns the slot of the first key >= `key`, which may be after the last slot of the
 * leaf. */
int position_seek(struct tree_position *position, struct bytes key, enum cursor_position where)
{
    int code = position_check(position);
    if (!code)
        code = tree_search(&position->tree, key, &position->path);
    if (code)
        return position_end_at(position, code);
    unsigned leaf = position->tree.depth - 1;
    unsigned *slot = &position->path.slots[leaf];
    bool found = position->path.found;
    if (where == CURSOR_AT_OR_AFTER || where == CURSOR_AFTER) {
        const uint8_t *page = position_page(position, leaf);
        if (!page)
            return position_end_at(position, -EBADMSG);
        *slot += found && where == CURSOR_AFTER;
        if (*slot >= node_count(page))
            code = position_next_leaf(position, FORWARD);
    } else if (!found || where == CURSOR_BEFORE) {
        if (*slot > 0)
            --*slot;
        else
            code = position_next_leaf(position, BACKWARD);
    }
    return position_end_at(position, code);
}

static int position_get(struct tree_position *position, struct tree_record *ret_record,
                        int (*get)(struct tree *, const struct tree_path *, struct tree_record *))
{
    int code = position_check(position);
    if (code)
        return code;
    return position->is_on_record ? get(&position->tree, &position->path, ret_record) : CURSOR_END;
}

int position_load(struct tree_position *position, struct tree_record *ret_record)
{
    return position_get(position, ret_record, tree_load);
}

int position_peek(struct tree_position *position, struct tree_record *ret_record)
{
    return position_get(position, ret_record, tree_peek);
}

/* Counts the following leaves of the same branch without reading them, as long as the pager knows them
 * and they end before `until`. position_next_leaf must follow. */
static void pass_known_leaves(struct tree_position *position, struct bytes until,
                              uint64_t records_max, uint64_t *counted)
{
    unsigned level = position->tree.depth - 2;
    const uint8_t *branch = position->tree.depth > 1 ? position_page(position, level) : NULL;
    if (!branch)
        return;
    unsigned *slot = &position->path.slots[level];
    unsigned last = until.length ? branch_search(branch, until) : node_count(branch);
    for (; *slot + 1 < last && *counted < records_max; ++*slot) {
        unsigned records =
            pager_known_records(position->tree.pager, branch_child(branch, *slot + 1));
        if (!records)
            return;
        *counted += records;
    }
}

int position_count(struct tree_position *position, struct bytes until, uint64_t records_max,
                   uint64_t *count)
{
    uint64_t counted = 0;
    int code = position_check(position);
    if (!code && !position->is_on_record)
        code = CURSOR_END;
    while (!code && counted < records_max) {
        unsigned leaf = position->tree.depth - 1, from = position->path.slots[leaf];
        const uint8_t *page = position_page(position, leaf);
        if (!page)
            return position_end_at(position, -EBADMSG);
        unsigned to = node_count(page), end = to;
        bool found;
        if (until.length && node_compare(node_key(page, to - 1), until) >= 0)
            end = leaf_search(page, until, &found);
        counted += end > from ? end - from : 0;
        if (end == to && position->only_counts)
            pass_known_leaves(position, until, records_max, &counted);
        code = end < to ? CURSOR_END : position_next_leaf(position, FORWARD);
    }
    *count += counted;
    return position_end_at(position, code);
}
