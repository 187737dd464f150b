/* A library for LD_PRELOAD, which counts the bytes that a process copies in large pieces
 * (test_copies.c). */
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/mman.h>
#include <unistd.h>

#define PIECE_BYTES_MIN (256u << 10)

static atomic_ullong unused, *copied = &unused;

__attribute__((constructor)) static void begin(void)
{
    const char *path = getenv("COPIED_BYTES");
    int fd = path ? open(path, O_RDWR | O_CLOEXEC) : -1;
    void *memory = mmap(NULL, sizeof(*copied), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (memory != MAP_FAILED)
        copied = memory;
    if (fd >= 0)
        close(fd);
}

/* The C library's bcopy does the same as its memmove, which this function replaces. */
void *memmove(void *into, const void *from, size_t length)
{
    if (length >= PIECE_BYTES_MIN)
        atomic_fetch_add(copied, length);
    bcopy(from, into, length);
    return into;
}

void *memcpy(void *restrict into, const void *restrict from, size_t length)
{
    return memmove(into, from, length);
}

/* These two are called instead if the programs are built with _FORTIFY_SOURCE, as for packages. */
void *__memmove_chk(void *into, const void *from, size_t length, size_t space);
void *__memcpy_chk(void *into, const void *from, size_t length, size_t space);

void *__memmove_chk(void *into, const void *from, size_t length, size_t space)
{
    return length > space ? NULL : memmove(into, from, length);
}

void *__memcpy_chk(void *into, const void *from, size_t length, size_t space)
{
    return __memmove_chk(into, from, length, space);
}
