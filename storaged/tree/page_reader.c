#include "storaged/tree/page_reader.h"

#include "common/file.h"
#include "storaged/tree/pager_private.h"

#include <fcntl.h>
#include <sys/param.h>

#define EXPECTED_PAGES_MAX 32u /* of one run, so that the values of a leaf fit the memory */
/* A header that claims a longer run is damaged. The longest one is the free map of the largest file. */
#define RUN_PAGES_MAX (2 * PAGER_FILE_BYTES_MAX / PAGE_BYTES / 8 / PAGE_BYTES)
_Static_assert(LIMIT_VALUE_BYTES_CAP / PAGE_BYTES < RUN_PAGES_MAX, "each value has a shorter run");

int page_reader_fail(struct page_reader *reader, uint64_t number, const char *damage)
{
    reader->damaged_page = number;
    reader->damage = damage;
    return -EBADMSG;
}

void page_reader_expect(struct page_reader *reader, uint64_t number, uint32_t pages)
{
    if (number != reader->expected)
        (void)posix_fadvise(reader->fd, (off_t)(number * PAGE_BYTES),
                            MIN(pages, EXPECTED_PAGES_MAX) * PAGE_BYTES, POSIX_FADV_WILLNEED);
    reader->expected = number + pages;
}

int page_reader_raw(struct page_reader *reader, uint64_t number, uint32_t pages)
{
    size_t bytes = (size_t)pages * PAGE_BYTES;
    reader->pages += pages;
    int code = file_read_direct("tree.scrub", reader->fd, buffer_reserve(&reader->run, bytes),
                                bytes, number * PAGE_BYTES);
    if (!file_is_damaged(code))
        return code;
    return page_reader_fail(reader, number,
                            "it cannot be read: the file was truncated, or the disk failed");
}

int page_reader_page(struct page_reader *reader, struct page_ref ref, enum page_type type)
{
    int code = page_reader_raw(reader, ref.number, 1);
    uint32_t pages = code ? 1 : page_run(reader->run.bytes);
    if (pages > RUN_PAGES_MAX)
        return page_reader_fail(reader, ref.number, "its run is too long");
    if (pages > 1)
        code = page_reader_raw(reader, ref.number, pages);
    if (code)
        return code;
    const uint8_t *page = reader->run.bytes;
    if (!page_is_sealed(page, pages))
        return page_reader_fail(reader, ref.number, "its checksum does not match");
    if (page_number(page) != ref.number || page_transaction(page) != ref.transaction ||
        page_type(page) != type)
        return page_reader_fail(reader, ref.number, "its header differs from the reference to it");
    if ((type == PAGE_BRANCH || type == PAGE_LEAF) && !node_is_sound(page))
        return page_reader_fail(reader, ref.number, "its records are not valid");
    return 0;
}

int page_reader_record(struct page_reader *reader, const uint8_t *at,
                       struct tree_record *ret_record)
{
    record_decode(at, ret_record);
    if (!ret_record->is_overflow)
        return 0;
    struct page_ref ref = record_run(at);
    uint32_t pages = record_run_pages(ret_record);
    int code = ret_record->is_plain ? page_reader_raw(reader, ref.number, pages)
                                    : page_reader_page(reader, ref, PAGE_OVERFLOW);
    if (code)
        return code;
    ret_record->value.bytes = reader->run.bytes + (ret_record->is_plain ? 0 : PAGE_HEADER_BYTES);
    if (ret_record->is_plain ? record_value_hash(ret_record->value) == ret_record->value_hash
                             : page_run(reader->run.bytes) == pages)
        return 0;
    return page_reader_fail(reader, ref.number,
                            "its value does not match the hash in the reference to it");
}

int page_reader_metas(struct page_reader *reader, struct meta ret_metas[PAGE_METAS])
{
    struct meta metas[PAGE_METAS];
    for (unsigned number = 0; number < PAGE_METAS; number++) {
        uint32_t version;
        int code = page_reader_raw(reader, number, 1);
        if (!code)
            code = meta_decode(reader->run.bytes, number, PAGER_FILE_BYTES_MAX / PAGE_BYTES,
                               &metas[number], &version);
        if (code == META_DAMAGED || code == -EBADMSG)
            metas[number] = (struct meta){0};
        else if (code)
            return code == META_OTHER_VERSION ? -EPROTO : code;
    }
    bool is_second_newer = metas[1].transaction > metas[0].transaction;
    ret_metas[0] = metas[is_second_newer];
    ret_metas[1] = metas[!is_second_newer];
    return ret_metas[0].transaction ? 0 : page_reader_fail(reader, 0, "no meta page is valid");
}
