/* The map of conure.db, from which unchanged pages are copied (pager_verify.c).
 *
 * Each request for a random key of a large store reads other pages. For each of them, the processor
 * must find out where in memory that part of the map is; after a start, it must even ask the kernel.
 * This takes much less time with huge pages of 2 MiB. ext4 has them since Linux 6.16, and XFS since
 * 5.18.
 *
 * The kernel then also reads 2 MiB from the disk at a time, so the file must easily fit the memory.
 * It only makes a huge page of a part that is not in its memory yet. So a part is read before
 * something is written there (pager_load_part). With pages of 16 or 64 KiB, the kernel would read 32
 * or 512 MiB at a time, so huge pages are not used. */
#include "storaged/tree/pager_private.h"

#include "common/buffer.h"
#include "common/memory_limit.h"

#include <errno.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <unistd.h>

#define HUGE_FILE_PAGES_MIN ((32u << 20) / PAGE_BYTES)
#define HUGE_MEMORY_SHARE 4u  /* the file may fill this part of the memory */
#define HUGE_READS_MAX 2u     /* for each huge page of the file */
#define HUGE_PAGES_PER_KEY 2u /* at most, on average */

#define CACHED_CALL_PAGES 64u

/* A file may take this part of the addresses. A process maps two files while it installs a snapshot,
 * and its program and libraries split the free addresses. */
#define MAP_ADDRESS_SHARE 8u

/* ---- the maps ---- */

/* ARM kernels may have as few as 39 address bits. The bytes of AT_RANDOM are on the first stack,
 * which is in the upper half of the addresses. */
static uint64_t address_bytes(void)
{
    struct rlimit limit = {.rlim_cur = RLIM_INFINITY};
    uint64_t bytes = 1ull << (64 - __builtin_clzll(getauxval(AT_RANDOM)));
#ifdef __SANITIZE_THREAD__ /* it keeps most addresses for itself */
    bytes = MIN(bytes, 1ull << 36);
#endif
    (void)getrlimit(RLIMIT_AS, &limit);
    return limit.rlim_cur < bytes ? limit.rlim_cur : bytes;
}

/* Returns the length of a file of at most so many bytes (pager_file_length). */
static uint64_t file_bytes_within(uint64_t bytes)
{
    const uint64_t step = (uint64_t)PAGER_HUGE_PAGES * PAGE_BYTES;
    return bytes < PAGER_FILE_BYTES_MAX ? bytes - bytes % step : PAGER_FILE_BYTES_MAX;
}

uint64_t pager_file_bytes_max(void)
{
    return file_bytes_within(address_bytes() / MAP_ADDRESS_SHARE);
}

/* An array for all page numbers; only the parts that are used take memory. */
static void *map_numbers(size_t bytes)
{
    void *map = mmap(NULL, bytes, PROT_READ | PROT_WRITE,
                     MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (map == MAP_FAILED)
        memory_fail(bytes);
    return map;
}

/* Pages in memory can be more than the file may have, but not more than the addresses. */
void pager_map_numbers(struct pager *pager)
{
    pager->numbers_count = file_bytes_within(address_bytes()) / PAGE_BYTES;
    pager->frames = map_numbers(pager->numbers_count * sizeof(*pager->frames));
    pager->sound = map_numbers(pager->numbers_count);
}

int pager_map_file(struct pager *pager)
{
    void *map = mmap(NULL, pager->map_bytes, PROT_READ, MAP_SHARED | MAP_NORESERVE, pager->fd, 0);
    if (map == MAP_FAILED)
        return -errno;
    (void)madvise(map, pager->map_bytes, MADV_RANDOM);
    pager->map = map;
    pager_map_numbers(pager);
    pager_guard(pager);
    return 0;
}

void pager_unmap(struct pager *pager)
{
    pager_unguard(pager);
    if (pager->map)
        (void)munmap((void *)(uintptr_t)pager->map, pager->map_bytes);
    if (!pager->frames)
        return;
    (void)munmap(pager->frames, pager->numbers_count * sizeof(*pager->frames));
    (void)munmap(pager->sound, pager->numbers_count);
}

/* The kernel's pages may be larger than ours. */
bool pager_is_cached(const struct pager *pager, uint64_t number, uint64_t pages)
{
    const uint64_t unit = (uint64_t)getpagesize(), end = (number + pages) * PAGE_BYTES;
    unsigned char is_cached[CACHED_CALL_PAGES];
    for (uint64_t at = number * PAGE_BYTES / unit * unit; at < end;
         at += CACHED_CALL_PAGES * unit) {
        size_t count = MIN(CACHED_CALL_PAGES, (end - at + unit - 1) / unit);
        if (mincore((void *)(uintptr_t)(pager->map + at), count * unit, is_cached) < 0)
            return true;
        for (size_t i = 0; i < count; i++)
            if (!(is_cached[i] & 1))
                return false;
    }
    return true;
}

/* ---- huge pages ---- */

uint64_t pager_file_length(uint64_t pages)
{
    uint64_t rest = pages >= HUGE_FILE_PAGES_MIN ? pages % PAGER_HUGE_PAGES : 0;
    return rest ? pages + PAGER_HUGE_PAGES - rest : pages;
}

static uint64_t disk_reads(void)
{
    struct rusage usage = {0};
    (void)getrusage(RUSAGE_SELF, &usage);
    return (uint64_t)usage.ru_majflt;
}

/* If the file fits the memory, each huge page is read once. But other programs may need the memory,
 * so that the kernel has to read the same parts again and again. Small pages are then faster. They
 * are also as good if most of the file is large values, because there are few other pages. */
void pager_choose_map(struct pager *pager, uint64_t keys)
{
    uint64_t reads = disk_reads(), huge_pages = pager->file_pages / PAGER_HUGE_PAGES;
    bool is_large = pager->file_pages >= HUGE_FILE_PAGES_MIN;
    if (is_large && !pager->disk_reads)
        pager->disk_reads = reads;
    bool is_huge = is_large && sysconf(_SC_PAGESIZE) == PAGE_BYTES &&
                   pager->file_pages <= HUGE_PAGES_PER_KEY * keys &&
                   pager->file_pages * PAGE_BYTES <= memory_limit_bytes() / HUGE_MEMORY_SHARE &&
                   reads - pager->disk_reads <= HUGE_READS_MAX * huge_pages;
    if (is_huge == pager->has_huge_pages)
        return;
    pager->has_huge_pages = is_huge;
    (void)madvise((void *)(uintptr_t)pager->map, pager->map_bytes,
                  is_huge ? MADV_HUGEPAGE : MADV_NOHUGEPAGE);
}

void pager_load_part(const struct pager *pager, uint64_t offset, size_t bytes)
{
    if (!pager->has_huge_pages)
        return;
    (void)*(const volatile uint8_t *)(pager->map + offset);
    (void)*(const volatile uint8_t *)(pager->map + offset + bytes - 1);
}
