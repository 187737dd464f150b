/* The files of the log while it is closed. */
#include "raftd/disk/log_private.h"

#include "common/entropy.h"
#include "common/file.h"
#include "common/wire.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define INSTALLED_PATH "raft/installed.log" /* not the name of a segment, so a start ignores it */

int log_list_files(uint64_t **ret_firsts, size_t *ret_count, struct error *error)
{
    DIR *directory = opendir("raft");
    if (!directory)
        return error_set_errno(error, -errno, "cannot read raft/");
    uint64_t *firsts = NULL;
    size_t count = 0;
    for (struct dirent *entry = readdir(directory); entry; entry = readdir(directory)) {
        unsigned long long first;
        int end = 0;
        if (sscanf(entry->d_name, "%20llu.log%n", &first, &end) != 1 || end != 24 ||
            entry->d_name[end])
            continue;
        firsts = memory_resize(firsts, (count + 1) * sizeof(*firsts));
        firsts[count++] = first;
    }
    (void)closedir(directory);
    if (count)
        qsort(firsts, count, sizeof(*firsts), wire_compare_u64);
    *ret_firsts = firsts;
    *ret_count = count;
    return 0;
}

int log_remove_files(void)
{
    uint64_t *firsts = NULL;
    size_t count = 0;
    struct error error;
    int code = log_list_files(&firsts, &count, &error);
    while (!code && count > 0) {
        char path[SEGMENT_NAME_BYTES];
        segment_path(path, firsts[--count]);
        code = file_unlink("log.remove", path);
        if (!code) /* one at a time, so that a crash leaves no gap */
            code = file_sync_directory("log.remove", "raft");
    }
    free(firsts);
    return code;
}

int log_create_file(const uint8_t cluster_id[16], uint64_t previous_index, uint64_t previous_term)
{
    struct segment_header header = {.first_index = previous_index + 1,
                                    .previous_term = previous_term,
                                    .salt = entropy_number()};
    uint8_t bytes[SEGMENT_HEADER_BYTES];
    char path[SEGMENT_NAME_BYTES];
    int fd = -1;
    memcpy(header.cluster_id, cluster_id, sizeof(header.cluster_id));
    segment_header_encode(bytes, &header);
    segment_path(path, header.first_index);
    int code = segment_prepare(INSTALLED_PATH, SEGMENT_BYTES);
    if (!code)
        code = file_open("log.make", INSTALLED_PATH, O_RDWR, 0, &fd);
    if (!code)
        code = file_write_at("log.make", fd, bytes, sizeof(bytes), 0);
    if (!code)
        code = file_sync("log.make", fd);
    if (fd >= 0)
        file_close(fd);
    if (!code)
        code = file_rename("log.make", INSTALLED_PATH, path);
    return code ? code : file_sync_directory("log.make", "raft");
}
