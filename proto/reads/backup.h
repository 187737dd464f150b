/* httpd reads a backup of the complete state from its storaged, part by part, and passes the parts
 * on to a client without reading them. Together they are a file as in proto/contracts/backup_file.h.
 *
 * BACKUP_CLOSE closes the view with this number if it was not read to its end; the reply
 * BACKUP_CLOSED is empty. */
#pragma once

#include "proto/format.h"

struct backup_request {
    uint64_t view; /* 0 opens a view of the present state */
    uint32_t part; /* from 0 */
};
MESSAGE_FORMAT(backup, backup_request)

struct backup_part {
    uint16_t status; /* OK, BUSY (too many views), TIMEOUT (the view has expired), DAMAGED */
    bool is_last;    /* the view is then closed */
    uint64_t view;
    const uint8_t *part; /* of the file */
    size_t part_bytes;
};
MESSAGE_FORMAT(backup_part, backup_part)
/* Build the message without copying the part: backup_part_begin empties the buffer and leaves
 * space for the head, the caller appends the part of the file, and backup_part_finish writes the
 * head. */
void backup_part_begin(struct buffer *into);
void backup_part_finish(struct buffer *into, const struct backup_part *head);

NUMBER_FORMAT(backup_close)

/* ---- a snapshot in etcd's format ---- */

/* etcdd sends EXPORT and EXPORT_CLOSE, which have the formats of BACKUP and BACKUP_CLOSE. The first parts
 * of a large store are empty, and the last one is the checksum. */
struct export_part {
    uint16_t status;    /* as above, or NO_SPACE for sorting */
    uint64_t view;      /* 0: it was closed, and no part follows */
    uint64_t remaining; /* bytes between this part and the checksum */
    const uint8_t *part;
    size_t part_bytes;
};
MESSAGE_FORMAT(export_part, export_part)
