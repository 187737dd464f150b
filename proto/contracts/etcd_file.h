/* Recognises the files of etcd. storaged/etcd/ reads and writes them. */
#pragma once

#include "common/text_file.h"
#include "common/wire.h"

#include <errno.h>

#define ETCD_FILE_MAGIC 0xed0cdaedu
#define ETCD_FILE_PATH "member/snap/db" /* in etcd's data directory */

static inline bool etcd_file_is_header(const void *head, size_t length)
{
    return length >= 20 && wire_load_u32((const uint8_t *)head + 16) == ETCD_FILE_MAGIC;
}

/* text_file_begin, with advice for someone who has given a snapshot instead of a text. */
static inline int text_file_begin_unless_etcd(struct text_file *file, struct error *error)
{
    (void)text_file_peek(file);
    if (etcd_file_is_header(file->bytes, file->end))
        return error_set(
            error, -EINVAL,
            "this is a snapshot of etcd: create a cluster from it with conure-launch restore");
    return text_file_begin(file, error);
}
