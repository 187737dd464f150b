#include "proto/applied_file.h"

#include "common/datadir.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#define PATH DATADIR_RUN_PATH "/applied"
#define FLAGS (O_CLOEXEC | O_NOFOLLOW)

/* With two slots, a process that is killed never leaves half of an entry. */
struct applied_file {
    uint64_t current;
    struct applied_entry slots[2];
};

static struct applied_file load(int fd)
{
    struct applied_file file;
    return pread(fd, &file, sizeof(file), 0) == sizeof(file) ? file : (struct applied_file){0};
}

/* Writing the content back allocates its block. Through the mapping, a full disk would be a signal. */
struct applied_file *applied_file_map(void)
{
    void *map = MAP_FAILED;
    int fd = open(PATH, O_RDWR | O_CREAT | FLAGS, 0600);
    if (fd < 0)
        return NULL;
    struct applied_file file = load(fd);
    if (pwrite(fd, &file, sizeof(file), 0) == sizeof(file))
        map = mmap(NULL, sizeof(file), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    (void)close(fd);
    return map == MAP_FAILED ? NULL : map;
}

void applied_file_unmap(struct applied_file *file)
{
    (void)munmap(file, sizeof(*file));
}

struct applied_entry applied_file_get(const struct applied_file *file)
{
    return file->slots[__atomic_load_n(&file->current, __ATOMIC_ACQUIRE) & 1];
}

void applied_file_set(struct applied_file *file, struct applied_entry entry)
{
    uint64_t other = ~file->current & 1;
    file->slots[other] = entry;
    __atomic_store_n(&file->current, other, __ATOMIC_RELEASE);
}

struct applied_entry applied_file_read(void)
{
    int fd = open(PATH, O_RDONLY | FLAGS);
    if (fd < 0)
        return (struct applied_entry){0};
    struct applied_file file = load(fd);
    (void)close(fd);
    return applied_file_get(&file);
}

int applied_file_clear(void)
{
    static const struct applied_file empty;
    int fd = open(PATH, O_WRONLY | FLAGS);
    if (fd < 0)
        return -errno;
    int code = pwrite(fd, &empty, sizeof(empty), 0) < 0 ? -errno : 0;
    (void)close(fd);
    return code;
}
