/* A library for LD_PRELOAD, which changes the wall clock of a process by hours while it runs, but
 * not CLOCK_MONOTONIC (wall_clock.h). The clock of each process is wrong by another number of
 * hours, or those of a node by the same number of seconds. $WALL_CLOCK_ERROR_S is for
 * processes without a node's configuration.
 *
 * Only the functions that read the clock are replaced. A program that waits until a time of the
 * wall clock waits for hours, as after a real change. */
#include "tests/support/harness/wall_clock_shared.h"

#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#define HOURS_MAX 12

static const volatile struct wall_clock_shared *shared;
static uint32_t pid;
static uint64_t config; /* the inode of the node's configuration; 0: unknown */

/* The launcher passes --config to the daemons. */
static uint64_t find_config(void)
{
    char words[4096];
    struct stat status;
    int fd = open("/proc/self/cmdline", O_RDONLY | O_CLOEXEC);
    ssize_t length = fd < 0 ? 0 : read(fd, words, sizeof(words) - 1);
    if (fd >= 0)
        close(fd);
    words[length < 0 ? 0 : length] = '\0';
    for (char *word = words; word < words + length; word += strlen(word) + 1)
        if (!strcmp(word, "--config"))
            return stat(word + strlen(word) + 1, &status) ? 0 : status.st_ino;
    return 0;
}

__attribute__((constructor)) static void begin(void)
{
    const char *path = getenv("WALL_CLOCK_CHANGES");
    int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    void *memory = mmap(NULL, sizeof(*shared), PROT_READ, MAP_SHARED, fd, 0);
    pid = (uint32_t)getpid();
    config = find_config();
    shared = memory == MAP_FAILED ? NULL : memory;
    if (fd >= 0)
        close(fd);
}

static time_t error_of_node_s(void)
{
    for (unsigned i = 0; shared && config && i < WALL_CLOCK_NODES_MAX; i++)
        if (shared->nodes[i].config == config)
            return shared->nodes[i].error_s;
    const char *fixed = getenv("WALL_CLOCK_ERROR_S");
    return fixed ? strtoll(fixed, NULL, 10) : 0;
}

/* At least one hour, forward or back. */
static time_t error_s(void)
{
    if (!shared || !shared->changes)
        return error_of_node_s();
    uint32_t random = (shared->changes * 31u + pid) * 2654435761u >> 16;
    time_t hours = 1 + random % HOURS_MAX;
    return 3600 * (random & 0x8000u ? -hours : hours);
}

int clock_gettime(clockid_t id, struct timespec *ret_now)
{
    int code = (int)syscall(SYS_clock_gettime, id, ret_now);
    if (!code && (id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE))
        ret_now->tv_sec += error_s();
    return code;
}

int gettimeofday(struct timeval *ret_now, void *zone)
{
    int code = (int)syscall(SYS_gettimeofday, ret_now, zone);
    if (!code)
        ret_now->tv_sec += error_s();
    return code;
}

time_t time(time_t *ret_now)
{
    struct timespec now = {0};
    (void)clock_gettime(CLOCK_REALTIME, &now);
    if (ret_now)
        *ret_now = now.tv_sec;
    return now.tv_sec;
}
