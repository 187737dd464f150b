/* A library for LD_PRELOAD, with which each sync of a file takes 20 ms longer. */
#include <sys/syscall.h>
#include <unistd.h>

#define DELAY_US 20000u

int fsync(int fd)
{
    usleep(DELAY_US);
    return (int)syscall(SYS_fsync, fd);
}

int fdatasync(int fildes)
{
    usleep(DELAY_US);
    return (int)syscall(SYS_fdatasync, fildes);
}
