/* A library for LD_PRELOAD, with which each sync of a file takes 20 ms longer. It also hangs while
 * the file $SYNC_HANGS_IF exists. */
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#define DELAY_US 20000u

static void delay(void)
{
    const char *path = getenv("SYNC_HANGS_IF");
    do {
        usleep(DELAY_US);
    } while (path && !access(path, F_OK));
}

int fsync(int fd)
{
    delay();
    return (int)syscall(SYS_fsync, fd);
}

int fdatasync(int fildes)
{
    delay();
    return (int)syscall(SYS_fdatasync, fildes);
}
