/* Verified copies of the pages in the file.
 *
 * The kernel may evict a page of the map at any moment, and read it from the disk again, where it may
 * have gone bad. So the map is never used in place: a page is copied to a frame, and the frame is
 * verified. Pages that are needed again and again cost nothing more, because the frames are kept for
 * a moment. A value that only goes into a reply needs no frame: it is copied there, and verified there.
 *
 * A reference always means the same content, so a frame never becomes outdated. The frames form a
 * stack, and a hash table finds them by reference. The top of the stack is the first one of its
 * bucket. */
#include "storaged/tree/pager_private.h"

#include "storaged/tree/record.h"

#include <assert.h>

/* ---- the frames ---- */

static struct frame **bucket_of(struct pager *pager, uint64_t number)
{
    return &pager->verified.buckets[number % PAGER_VERIFIED_PAGES_SOFT];
}

static struct frame *copy_from_map(struct pager *pager, uint64_t number, size_t bytes)
{
    struct frame *frame =
        frame_new(pager, number, (uint32_t)((bytes + PAGE_BYTES - 1) / PAGE_BYTES));
    frame->plain_transaction = 0;
    memcpy(frame->bytes, pager->map + number * PAGE_BYTES, bytes);
    return frame;
}

static const uint8_t *keep_unless(struct pager *pager, struct frame *frame, const char *flaw)
{
    uint64_t number = frame->number;
    if (flaw) {
        frame_release(pager, frame);
        return pager_set_damage(pager, number, flaw);
    }
    frame->next = *bucket_of(pager, number);
    *bucket_of(pager, number) = frame;
    frames_add(&pager->verified.stack, frame);
    pager->verified.pages += frame->pages;
    return frame->bytes;
}

void pager_release_verified(struct pager *pager, uint64_t kept_pages)
{
    struct verified *verified = &pager->verified;
    while (verified->pages > kept_pages) {
        struct frame *frame = verified->stack.frames[--verified->stack.count];
        assert(*bucket_of(pager, frame->number) == frame);
        *bucket_of(pager, frame->number) = frame->next;
        verified->pages -= frame->pages;
        frame_release(pager, frame);
    }
}

void pager_release_value(struct pager *pager, const uint8_t *value)
{
    const struct frame_list *stack = &pager->verified.stack;
    const struct frame *last = stack->count ? stack->frames[stack->count - 1] : NULL;
    if (last && last->bytes == value)
        pager_release_verified(pager, pager->verified.pages - last->pages);
}

void pager_release_short_value(struct pager *pager, struct bytes value)
{
    if (value.length <= PAGER_SHORT_VALUE_BYTES)
        pager_release_value(pager, value.bytes);
}

uint64_t pager_verified_pages(const struct pager *pager)
{
    return pager->verified.pages;
}

void pager_trim_verified(struct pager *pager, uint64_t kept_pages)
{
    if (pager->verified.pages > kept_pages + PAGER_VERIFIED_PAGES_SOFT)
        pager_release_verified(pager, kept_pages);
}

void pager_expire_verified(struct pager *pager, uint64_t now_ms)
{
    pager_trim_verified(pager, 0);
    if (now_ms < pager->verified.expires_ms)
        return;
    pager->verified.expires_ms = now_ms + PAGER_VERIFIED_MS;
    pager_release_verified(pager, 0);
}

/* ---- verifying ---- */

void pager_set_sound(struct pager *pager, const struct frame *frame)
{
    unsigned records = page_type(frame->bytes) == PAGE_LEAF ? node_count(frame->bytes) : 0;
    pager->sound[frame->number] = (uint8_t)(records < UINT8_MAX ? records + 1 : 1);
}

unsigned pager_known_records(const struct pager *pager, struct page_ref leaf)
{
    unsigned known = leaf.number < pager->freemap.pages ? pager->sound[leaf.number] : 0;
    return known ? known - 1 : 0;
}

/* The layout takes much longer to check than the checksum, and cannot change while that matches. */
static const char *flaw_of(struct pager *pager, const struct frame *frame, struct page_ref ref)
{
    const uint8_t *page = frame->bytes;
    if (page_run(page) != frame->pages || !page_is_sealed(page, frame->pages))
        return "its checksum does not match";
    if (page_number(page) != ref.number)
        return "it contains the number of another page";
    if (page_transaction(page) != ref.transaction)
        return "its transaction differs from the reference to it";
    bool is_node = page_type(page) == PAGE_BRANCH || page_type(page) == PAGE_LEAF;
    if (!is_node || pager->sound[ref.number])
        return NULL;
    if (!node_is_sound(page))
        return "its records are not valid";
    pager_set_sound(pager, frame);
    return NULL;
}

const uint8_t *pager_find_verified(struct pager *pager, struct page_ref ref)
{
    for (struct frame *frame = *bucket_of(pager, ref.number); frame; frame = frame->next)
        if (frame->number == ref.number && !frame->plain_transaction &&
            page_transaction(frame->bytes) == ref.transaction)
            return frame->bytes;
    return NULL;
}

const uint8_t *pager_verify(struct pager *pager, struct page_ref ref)
{
    const uint8_t *mapped = pager->map + ref.number * PAGE_BYTES;
    uint32_t pages = page_run(mapped);
    if (!pager_contains(pager, ref.number, pages))
        return NULL;
    if (pages > 1 && !page_is_sealed(mapped, pages)) /* a wrong length may exceed the memory */
        return pager_set_damage(pager, ref.number, "its checksum does not match");
    struct frame *frame = copy_from_map(pager, ref.number, (size_t)pages * PAGE_BYTES);
    return keep_unless(pager, frame, flaw_of(pager, frame, ref));
}

static const char *flaw_of_value(struct bytes copy, uint64_t hash)
{
    return record_value_hash(copy) == hash
               ? NULL
               : "its value does not match the hash in the reference to it";
}

bool pager_copy_verified(struct pager *pager, struct page_ref ref, size_t bytes, uint64_t hash,
                         uint8_t *into)
{
    memcpy(into, pager->map + ref.number * PAGE_BYTES, bytes);
    const char *flaw = flaw_of_value((struct bytes){into, bytes}, hash);
    if (flaw)
        (void)pager_set_damage(pager, ref.number, flaw);
    return !flaw;
}

const uint8_t *pager_verify_value(struct pager *pager, struct page_ref ref, size_t bytes,
                                  uint64_t hash)
{
    uint32_t pages = page_plain_run_of_bytes(bytes);
    struct frame *frame = *bucket_of(pager, ref.number);
    for (; frame; frame = frame->next)
        if (frame->number == ref.number && frame->plain_transaction == ref.transaction &&
            frame->pages == pages)
            return frame->bytes;
    frame = copy_from_map(pager, ref.number, bytes);
    frame->plain_transaction = ref.transaction;
    return keep_unless(pager, frame, flaw_of_value((struct bytes){frame->bytes, bytes}, hash));
}
