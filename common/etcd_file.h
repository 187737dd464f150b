/* Recognises the files of etcd. storaged/etcd/ reads and writes them. */
#pragma once

#include "common/wire.h"

#define ETCD_FILE_MAGIC 0xed0cdaedu
#define ETCD_FILE_PATH "member/snap/db" /* in etcd's data directory */

static inline bool etcd_file_is_header(const void *head, size_t length)
{
    return length >= 20 && wire_load_u32((const uint8_t *)head + 16) == ETCD_FILE_MAGIC;
}
