#include "tests/support/harness/disk.h"

#include "tests/support/harness/node.h"

#include <check.h>
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

static int mount_image(const char *path, const char *type, unsigned mebibytes, char *output,
                       unsigned output_bytes)
{
    return run_command(output, output_bytes,
                       "PATH=$PATH:/usr/sbin:/sbin; image=%s.image; truncate -s %uM $image && "
                       "mkfs.%s -q $image 2>&1 >/dev/null && mount -t %s -o loop $image %s 2>&1; "
                       "code=$?; rm -f $image; exit $code", /* the mount still uses it */
                       path, mebibytes, type, type, path);
}

bool disk_mount(const char *path, const char *type, unsigned mebibytes)
{
    char output[512] = "";
    char options[32];
    snprintf(options, sizeof(options), "mode=0700,size=%um", mebibytes);
    if (unshare(CLONE_NEWNS) || mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) ||
        (!strcmp(type, "tmpfs") && mount("tmpfs", path, "tmpfs", 0, options)))
        snprintf(output, sizeof(output), "%s", strerror(errno));
    else if (!strcmp(type, "tmpfs") || !mount_image(path, type, mebibytes, output, sizeof(output)))
        return true;
    printf("skipped: cannot create a disk with %s: %s\n", type, output);
    return false;
}

void disk_unmount(const char *path)
{
    ck_assert_int_eq(umount(path), 0);
}

static void file_of(const char *path, char into[160])
{
    snprintf(into, 160, "%s/filled", path);
}

/* The content cannot be compressed. After a sync, btrfs may find more space. */
void disk_fill(const char *path)
{
    static char bytes[1 << 20];
    char file[160];
    for (size_t i = 0; i < sizeof(bytes); i++)
        bytes[i] = (char)rand();
    file_of(path, file);
    int fd = open(file, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    ck_assert_int_ge(fd, 0);
    for (unsigned round = 0; round < 2; round++) {
        for (size_t part = sizeof(bytes); part >= 4096; part /= 2)
            while (write(fd, bytes, part) > 0)
                ;
        (void)fsync(fd);
    }
    (void)close(fd);
}

void disk_free_space(const char *path)
{
    char file[160];
    file_of(path, file);
    ck_assert_int_eq(unlink(file), 0);
}
