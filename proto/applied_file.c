#include "proto/applied_file.h"

#include "common/datadir.h"

#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <unistd.h>

#define PATH DATADIR_RUN_PATH "/applied"
#define FLAGS (O_CLOEXEC | O_NOFOLLOW)

int applied_file_open(void)
{
    int fd = open(PATH, O_WRONLY | O_CREAT | FLAGS, 0600);
    return fd < 0 ? -errno : fd;
}

int applied_file_write(int fd, struct applied_entry entry)
{
    return pwrite(fd, &entry, sizeof(entry), 0) < 0 ? -errno : 0;
}

struct applied_entry applied_file_read(void)
{
    struct applied_entry entry = {0};
    int fd = open(PATH, O_RDONLY | FLAGS);
    if (fd < 0)
        return entry;
    bool is_whole = pread(fd, &entry, sizeof(entry), 0) == sizeof(entry);
    (void)close(fd);
    return is_whole ? entry : (struct applied_entry){0};
}

int applied_file_clear(void)
{
    int fd = open(PATH, O_WRONLY | FLAGS);
    if (fd < 0)
        return -errno;
    int code = applied_file_write(fd, (struct applied_entry){0});
    (void)close(fd);
    return code;
}
