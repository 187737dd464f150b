#include "tests/support/harness/wall_clock.h"

#include "tests/support/harness/wall_clock_shared.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

static volatile struct wall_clock_shared *shared; /* with the daemons */

void wall_clock_prepare(void)
{
    char path[64], *library = realpath(binary("tests/support/harness/wall_clock_preload.so"), NULL);
    int fd = memfd_create("wall_clock", MFD_CLOEXEC);
    ck_assert_ptr_nonnull(library);
    ck_assert_int_eq(ftruncate(fd, sizeof(*shared)), 0);
    shared = mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    ck_assert_ptr_ne((void *)(uintptr_t)shared, MAP_FAILED);
    snprintf(path, sizeof(path), "/proc/%d/fd/%d", getpid(), fd);
    setenv("WALL_CLOCK_CHANGES", path, 1);
    setenv("LD_PRELOAD", library, 1);
    setenv("ASAN_OPTIONS", "verify_asan_link_order=0", 0); /* for a sanitized build */
    free(library);
}

void wall_clock_change(void)
{
    ++shared->changes;
}

void wall_clock_set(const struct node *node, int error_s)
{
    struct stat status;
    unsigned slot = 0;
    ck_assert_int_eq(stat(node->config, &status), 0);
    while (shared->nodes[slot].config && shared->nodes[slot].config != status.st_ino)
        ck_assert_uint_lt(++slot, WALL_CLOCK_NODES_MAX);
    shared->nodes[slot].error_s = error_s;
    shared->nodes[slot].config = status.st_ino;
}

void wall_clock_spare_others(void)
{
    unsetenv("LD_PRELOAD");
}

long long wall_clock_error_s(const struct node *node)
{
    char line[1000];
    struct tm logged = {0};
    (void)run_command(line, sizeof(line), "tail -n 1 %s", node->log);
    const char *logged_at = strstr(line, "time=");
    ck_assert_msg(logged_at && strptime(logged_at, "time=%Y-%m-%dT%H:%M:%S", &logged), "%s", line);
    return llabs(timegm(&logged) - time(NULL));
}
