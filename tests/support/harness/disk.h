/* A small disk of its own for a node, in a mount namespace of the test, so the kernel removes it
 * when the test's process ends. It needs the right to mount; other types than tmpfs also need loop
 * devices and the program mkfs.TYPE. */
#pragma once

#include <stdbool.h>

/* Mounts a new file system of the type tmpfs, btrfs or xfs on the directory `path`. False, with the
 * reason on stdout: the test must be skipped. */
bool disk_mount(const char *path, const char *type, unsigned mebibytes);
void disk_unmount(const char *path);
/* Uses all free space for a file, as another program would. */
void disk_fill(const char *path);
/* Deletes this file. */
void disk_free_space(const char *path);
