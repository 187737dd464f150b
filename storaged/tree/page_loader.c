#include "storaged/tree/page_loader.h"

#include "storaged/tree/pager_private.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>

/* Linux may cut a longer request to the size of its readahead. */
#define REQUEST_PAGES 32u
#define AHEAD_BYTES (4u << 20)

struct page_load page_load_of(const struct pager *pager)
{
    return (struct page_load){.fd = fcntl(pager->fd, F_DUPFD_CLOEXEC, 0)};
}

bool page_load_of_next_part(const struct pager *pager, uint64_t *at, uint64_t end,
                            struct page_load *ret_load)
{
    end = MIN(end, MIN(pager->committed_pages, pager->file_pages));
    if (*at >= end)
        return false;
    *ret_load = page_load_of(pager);
    ret_load->is_huge = pager->has_huge_pages;
    ret_load->runs[ret_load->count++] = (struct page_run){*at, MIN(PAGER_HUGE_PAGES, end - *at)};
    *at += ret_load->runs[0].pages;
    return true;
}

/* Only a page fault makes a huge page. Unlike an access, this one cannot raise SIGBUS. */
static void load_huge(int fd, struct page_run run)
{
    size_t bytes = run.pages * PAGE_BYTES;
    void *map = mmap(NULL, bytes, PROT_READ, MAP_SHARED, fd, (off_t)(run.number * PAGE_BYTES));
    if (map == MAP_FAILED)
        return;
    (void)madvise(map, bytes, MADV_RANDOM);
    (void)madvise(map, bytes, MADV_HUGEPAGE);
    (void)madvise(map, bytes, MADV_POPULATE_READ);
    (void)munmap(map, bytes);
}

static void request(int fd, uint64_t number, uint64_t pages)
{
    (void)posix_fadvise(fd, (off_t)(number * PAGE_BYTES), (off_t)(pages * PAGE_BYTES),
                        POSIX_FADV_WILLNEED);
}

static void await(int fd, uint64_t number, uint64_t pages)
{
    uint8_t last;
    (void)!pread(fd, &last, 1, (off_t)((number + pages) * PAGE_BYTES - 1));
}

static void for_each_request(int fd, const struct page_run *runs, size_t count,
                             void (*fn)(int, uint64_t, uint64_t))
{
    for (size_t i = 0; i < count; i++)
        for (uint64_t at = 0; at < runs[i].pages; at += REQUEST_PAGES)
            fn(fd, runs[i].number + at, MIN(REQUEST_PAGES, runs[i].pages - at));
}

static void load_runs(int fd, const struct page_run *runs, size_t count)
{
    for_each_request(fd, runs, count, request);
    for_each_request(fd, runs, count, await);
}

void page_load_run(const struct page_load *load)
{
    if (load->fd < 0)
        return;
    for (unsigned i = 0; load->is_huge && i < load->count; i++)
        load_huge(load->fd, load->runs[i]);
    load_runs(load->fd, load->runs, load->count);
    (void)close(load->fd);
}

/* Each round gets one level further. The one after the leaves has the large values. */
void page_load_range(const struct tree *tree, struct scout_range range)
{
    struct scout scout = {0};
    for (unsigned round = 0; round <= tree->depth && (!round || scout.missing.length); round++) {
        scout_begin(&scout, tree->pager, 2 * range.bytes / PAGE_BYTES);
        (void)scout_range(tree, range);
        scout_end(&scout, tree->pager);
        load_runs(tree->pager->fd, (const struct page_run *)scout.missing.bytes,
                  scout.missing.length / sizeof(struct page_run));
    }
    buffer_free(&scout.missing);
}

void page_load_ahead(const struct tree *tree, const struct tree_record *record, uint64_t *left)
{
    *left -= MIN(*left, record->key.length + record->value.length);
    if (*left)
        return;
    *left = AHEAD_BYTES;
    page_load_range(tree, (struct scout_range){record->key, .direction = FORWARD,
                                               .records = UINT32_MAX, .bytes = AHEAD_BYTES});
}
