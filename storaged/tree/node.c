#include "storaged/tree/node.h"

#include "storaged/tree/origin.h"

#include <assert.h>
#include <sys/param.h>

static uint16_t heap_start(const uint8_t *page)
{
    return wire_load_u16(page + 24);
}

static uint16_t dead_bytes(const uint8_t *page)
{
    return wire_load_u16(page + 26);
}

static void set_head(uint8_t *page, unsigned count, unsigned heap, unsigned dead)
{
    wire_store_u16(page + 6, (uint16_t)count);
    wire_store_u16(page + 24, (uint16_t)heap);
    wire_store_u16(page + 26, (uint16_t)dead);
}

static uint16_t slot_offset(const uint8_t *page, unsigned slot)
{
    return wire_load_u16(page + PAGE_HEADER_BYTES + slot * SLOT_BYTES);
}

static uint32_t slot_head(const uint8_t *page, unsigned slot)
{
    return wire_load_u32(page + PAGE_HEADER_BYTES + slot * SLOT_BYTES + 2);
}

static void set_slot(uint8_t *page, unsigned slot, unsigned offset, uint32_t head)
{
    wire_store_u16(page + PAGE_HEADER_BYTES + slot * SLOT_BYTES, (uint16_t)offset);
    wire_store_u32(page + PAGE_HEADER_BYTES + slot * SLOT_BYTES + 2, head);
}

/* How many bytes all keys of the page begin with, and which the heads therefore leave out. */
static unsigned skipped_bytes(const uint8_t *page)
{
    return page[5];
}

static uint32_t head_of(struct bytes key, unsigned skipped)
{
    uint8_t bytes[4] = {0};
    if (key.length >= skipped + sizeof(bytes))
        memcpy(bytes, key.bytes + skipped, sizeof(bytes));
    else
        for (size_t i = skipped; i < key.length; i++)
            bytes[i - skipped] = key.bytes[i];
    return __builtin_bswap32(wire_load_u32(bytes));
}

/* ---- records ---- */

const uint8_t *node_record(const uint8_t *page, unsigned slot)
{
    return page + slot_offset(page, slot);
}

static size_t leaf_key_bytes(const uint8_t *record)
{
    return wire_load_u16(record) & ~LEAF_FLAGS;
}

static size_t record_bytes_of(const uint8_t *page, const uint8_t *record)
{
    if (page_type(page) == PAGE_BRANCH)
        return BRANCH_RECORD_BYTES + wire_load_u16(record + 16);
    return LEAF_RECORD_BYTES + leaf_key_bytes(record) + wire_load_u16(record + 2);
}

size_t node_record_bytes(const uint8_t *page, unsigned slot)
{
    return record_bytes_of(page, node_record(page, slot));
}

struct bytes node_key(const uint8_t *page, unsigned slot)
{
    const uint8_t *record = node_record(page, slot);
    if (page_type(page) == PAGE_BRANCH)
        return (struct bytes){record + BRANCH_RECORD_BYTES, wire_load_u16(record + 16)};
    return (struct bytes){record + LEAF_RECORD_BYTES, leaf_key_bytes(record)};
}

struct page_ref branch_child(const uint8_t *page, unsigned slot)
{
    const uint8_t *record = node_record(page, slot);
    return (struct page_ref){wire_load_u64(record), wire_load_u64(record + 8)};
}

void branch_set_child(uint8_t *page, unsigned slot, struct page_ref child)
{
    uint8_t *record = page + slot_offset(page, slot);
    wire_store_u64(record, child.number);
    wire_store_u64(record + 8, child.transaction);
}

void branch_record_write(uint8_t *record, struct page_ref child, struct bytes key)
{
    wire_store_u64(record, child.number);
    wire_store_u64(record + 8, child.transaction);
    wire_store_u16(record + 16, (uint16_t)key.length);
    if (key.length)
        memcpy(record + BRANCH_RECORD_BYTES, key.bytes, key.length);
}

/* ---- search ---- */

int node_compare(struct bytes a, struct bytes b)
{
    size_t common = a.length < b.length ? a.length : b.length;
    int order = common ? memcmp(a.bytes, b.bytes, common) : 0;
    return order ? order : (a.length > b.length) - (a.length < b.length);
}

/* Returns the first slot in [low, high) whose key prefix is >= `head`, or `high`. The loop has no
 * conditional jumps, because the processor could not predict them. */
static unsigned heads_search(const uint8_t *page, unsigned low, unsigned high, uint32_t head)
{
    const uint8_t *base = page + PAGE_HEADER_BYTES + low * SLOT_BYTES;
    unsigned count = high - low;
    while (count > 1) {
        unsigned half = count / 2;
        bool is_after = wire_load_u32(base + (half - 1) * SLOT_BYTES + 2) < head;
        base += (0u - is_after) & (half * SLOT_BYTES); /* "?:" would become a jump */
        count -= half;
    }
    unsigned at = (unsigned)(base - page - PAGE_HEADER_BYTES) / SLOT_BYTES;
    return at + (count && wire_load_u32(base + 2) < head);
}

/* Whether the key comes before (-1) or after (1) all keys that begin as the one in `slot`. */
static int compare_skipped(const uint8_t *page, unsigned slot, struct bytes key)
{
    struct bytes all = {node_key(page, slot).bytes, skipped_bytes(page)};
    if (key.length > all.length)
        key.length = all.length;
    return node_compare(key, all);
}

/* Returns the first slot in [low, high) whose key is >= `key`, or > `key` if `above` is set. Sets
 * *is_equal if one of them has this key. */
static unsigned keys_search(const uint8_t *page, unsigned low, unsigned high, struct bytes key,
                            bool above, bool *is_equal)
{
    while (low < high) {
        unsigned middle = (low + high) / 2;
        __builtin_prefetch(node_record(page, (low + middle) / 2) + LEAF_RECORD_BYTES);
        __builtin_prefetch(node_record(page, (middle + high) / 2) + LEAF_RECORD_BYTES);
        int order = node_compare(node_key(page, middle), key);
        if (order == 0) {
            *is_equal = true;
            return middle + above;
        }
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* The same up to the end of the page. The heads, which are stored side by side, nearly always decide.
 * Only the record that the caller is going to read is needed, because it tells whether the key begins
 * as all others do; and those with equal heads. */
static unsigned node_search(const uint8_t *page, unsigned low, struct bytes key, bool above,
                            bool *is_equal)
{
    unsigned high = node_count(page), from = low, skipped = skipped_bytes(page);
    if (skipped == UINT8_MAX) /* the keys have even more in common, so the heads rarely differ */
        return keys_search(page, low, high, key, above, is_equal);
    uint32_t head = head_of(key, skipped);
    low = heads_search(page, from, high, head);
    if (skipped && from < high) {
        int side = compare_skipped(page, low == high || (above && low > from) ? low - 1 : low, key);
        if (side)
            return side < 0 ? from : high;
    }
    if (low == high || slot_head(page, low) != head)
        return low;
    if (head < UINT32_MAX)
        high = heads_search(page, low, high, head + 1);
    return keys_search(page, low, high, key, above, is_equal);
}

unsigned leaf_search(const uint8_t *page, struct bytes key, bool *ret_found)
{
    *ret_found = false;
    return node_search(page, 0, key, false, ret_found);
}

unsigned branch_search(const uint8_t *page, struct bytes key)
{
    bool is_equal;
    return node_search(page, 1, key, true, &is_equal) - 1; /* the first record has no lower limit */
}

/* ---- changes ---- */

static unsigned common_bytes(struct bytes a, struct bytes b)
{
    size_t most = MIN(MIN(a.length, b.length), UINT8_MAX);
    unsigned i = 0;
    while (i + 8 <= most && wire_load_u64(a.bytes + i) == wire_load_u64(b.bytes + i))
        i += 8;
    while (i < most && a.bytes[i] == b.bytes[i])
        i++;
    return i;
}

static void set_skipped_bytes(uint8_t *page, unsigned skipped)
{
    if (skipped == skipped_bytes(page))
        return;
    page[5] = (uint8_t)skipped;
    for (unsigned slot = 0; slot < node_count(page); slot++)
        set_slot(page, slot, slot_offset(page, slot), head_of(node_key(page, slot), skipped));
}

/* The first key of a branch is empty and never compared. */
void node_skip_common(uint8_t *page)
{
    unsigned first = page_type(page) == PAGE_BRANCH, count = node_count(page);
    if (count > first)
        set_skipped_bytes(page, common_bytes(node_key(page, first), node_key(page, count - 1)));
}

size_t node_used_bytes(const uint8_t *page)
{
    return PAGE_BYTES - heap_start(page) - dead_bytes(page) + (size_t)node_count(page) * SLOT_BYTES;
}

static void node_compact(uint8_t *page)
{
    uint8_t copy[PAGE_BYTES];
    unsigned count = node_count(page), heap = PAGE_BYTES;
    memcpy(copy, page, PAGE_BYTES);
    for (unsigned slot = 0; slot < count; slot++) {
        size_t bytes = node_record_bytes(copy, slot);
        heap -= (unsigned)bytes;
        memcpy(page + heap, node_record(copy, slot), bytes);
        set_slot(page, slot, heap, slot_head(copy, slot));
    }
    set_head(page, count, heap, 0);
}

uint8_t *node_insert(uint8_t *page, unsigned slot, size_t record_bytes, struct bytes key)
{
    unsigned count = node_count(page);
    assert(slot <= count && record_bytes <= RECORD_BYTES_MAX + ORIGIN_BYTES_MAX);
    if (node_used_bytes(page) + record_bytes + SLOT_BYTES > PAGE_CONTENT_BYTES)
        return NULL;
    if (skipped_bytes(page) && key.length) {
        unsigned common = common_bytes(key, node_key(page, count - 1));
        if (common < skipped_bytes(page))
            set_skipped_bytes(page, common);
    }
    size_t slots_end = PAGE_HEADER_BYTES + (count + 1) * (size_t)SLOT_BYTES;
    if (slots_end + record_bytes > heap_start(page))
        node_compact(page);
    unsigned heap = heap_start(page) - (unsigned)record_bytes;
    uint8_t *slots = page + PAGE_HEADER_BYTES;
    memmove(slots + (slot + 1) * SLOT_BYTES, slots + slot * SLOT_BYTES,
            (count - slot) * SLOT_BYTES);
    set_slot(page, slot, heap, head_of(key, skipped_bytes(page)));
    set_head(page, count + 1, heap, dead_bytes(page));
    return page + heap;
}

void node_remove(uint8_t *page, unsigned slot)
{
    unsigned count = node_count(page);
    assert(slot < count);
    unsigned bytes = (unsigned)node_record_bytes(page, slot);
    unsigned heap = heap_start(page), dead = dead_bytes(page);
    if (slot_offset(page, slot) == heap)
        heap += bytes;
    else
        dead += bytes;
    uint8_t *slots = page + PAGE_HEADER_BYTES;
    memmove(slots + slot * SLOT_BYTES, slots + (slot + 1) * SLOT_BYTES,
            (count - slot - 1) * SLOT_BYTES);
    if (count == 1) {
        heap = PAGE_BYTES;
        dead = 0;
        page[5] = 0;
    }
    set_head(page, count - 1, heap, dead);
}

void node_clear(uint8_t *page)
{
    page[5] = 0;
    set_head(page, 0, PAGE_BYTES, 0);
    memset(page + PAGE_HEADER_BYTES, 0, PAGE_CONTENT_BYTES);
}

void node_append(uint8_t *into, const uint8_t *from, unsigned first, unsigned last)
{
    for (unsigned slot = first; slot < last; slot++) {
        size_t bytes = node_record_bytes(from, slot);
        uint8_t *record = node_insert(into, node_count(into), bytes, node_key(from, slot));
        assert(record);
        memcpy(record, node_record(from, slot), bytes);
    }
}

/* ---- pages from disk ---- */

/* The record lies within its page. */
static bool leaf_sizes_are_sound(const uint8_t *record)
{
    unsigned run_flags = wire_load_u16(record) & LEAF_RUN_FLAGS;
    size_t key_end = LEAF_RECORD_BYTES + leaf_key_bytes(record), rest = wire_load_u16(record + 2);
    if (wire_load_u16(record) & LEAF_ORIGIN) {
        if (!rest || rest < origin_bytes_at(record + key_end))
            return false;
        rest -= origin_bytes_at(record + key_end);
    }
    if (run_flags)
        return run_flags != LEAF_PLAIN_RUN && rest == OVERFLOW_REFERENCE_BYTES;
    return key_end + rest <= RECORD_BYTES_MAX;
}

static bool record_is_sound(const uint8_t *page, unsigned slot, unsigned heap)
{
    bool branch = page_type(page) == PAGE_BRANCH;
    unsigned offset = slot_offset(page, slot);
    size_t fixed = branch ? BRANCH_RECORD_BYTES : LEAF_RECORD_BYTES;
    if (offset < heap || offset + fixed > PAGE_BYTES)
        return false;
    size_t bytes = record_bytes_of(page, page + offset);
    if (offset + bytes > PAGE_BYTES || (!branch && !leaf_sizes_are_sound(page + offset)))
        return false;
    size_t key_bytes = node_key(page, slot).length;
    if (slot_head(page, slot) != head_of(node_key(page, slot), skipped_bytes(page)))
        return false;
    if (key_bytes > LIMIT_STORED_KEY_BYTES_MAX || (key_bytes == 0) != (branch && slot == 0))
        return false;
    return slot == 0 || node_compare(node_key(page, slot - 1), node_key(page, slot)) < 0;
}

bool node_is_sound(const uint8_t *page)
{
    unsigned count = node_count(page), heap = heap_start(page);
    size_t slots_end = PAGE_HEADER_BYTES + (size_t)count * SLOT_BYTES;
    if (slots_end > heap || heap > PAGE_BYTES || heap + dead_bytes(page) > PAGE_BYTES)
        return false;
    if (page_type(page) == PAGE_BRANCH && count == 0)
        return false;
    size_t record_bytes = 0;
    for (unsigned slot = 0; slot < count; slot++) {
        if (!record_is_sound(page, slot, heap))
            return false;
        record_bytes += node_record_bytes(page, slot);
    }
    if (heap + dead_bytes(page) + record_bytes != PAGE_BYTES) /* the records overlap */
        return false;
    unsigned first = page_type(page) == PAGE_BRANCH;
    return !skipped_bytes(page) || count <= first ||
           common_bytes(node_key(page, first), node_key(page, count - 1)) >= skipped_bytes(page);
}
