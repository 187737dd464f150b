/* Reads and verifies pages of conure.db without a pager. It uses system calls instead of a map, so an
 * unreadable page is an error and not a signal. Owner: storaged.
 *
 * Functions return 0, -EBADMSG for damage, or an errno that says nothing about the file. */
#pragma once

#include "storaged/tree/meta.h"
#include "storaged/tree/record.h"

/* The caller sets `fd`, and frees `run`. */
struct page_reader {
    int fd;
    uint64_t pages;    /* read so far */
    struct buffer run; /* the last page or run that was read */
    uint64_t expected; /* the end of the last pages given to page_reader_expect */
    uint64_t damaged_page;
    const char *damage; /* what is wrong with that page */
};

/* Notes the damage, and returns -EBADMSG. */
int page_reader_fail(struct page_reader *reader, uint64_t number, const char *damage);
/* Begins to read the pages into the page cache. Contiguous ones are left to the kernel's read-ahead,
 * which makes larger requests. */
void page_reader_expect(struct page_reader *reader, uint64_t number, uint32_t pages);
/* Verifies nothing. */
int page_reader_raw(struct page_reader *reader, uint64_t number, uint32_t pages);
int page_reader_page(struct page_reader *reader, struct page_ref ref, enum page_type type);
/* Decodes the record at `at`, which must not point into `run`, and reads its overflow value. */
int page_reader_record(struct page_reader *reader, const uint8_t *at,
                       struct tree_record *ret_record);
/* The newer one comes first. If the other one is invalid, its transaction is 0. -EPROTO: a later release
 * has written the file. */
int page_reader_metas(struct page_reader *reader, struct meta ret_metas[PAGE_METAS]);
