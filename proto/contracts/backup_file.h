/* The format of a backup: a sequence of records with checksums, written and read from its beginning
 * to its end. All numbers are little-endian.
 *
 * OFFSET SIZE FIELD
 * 0      8    magic "CONUBKUP"
 * 8      4    format version (1)
 * 12     4    zero
 * 16     -    records
 *
 * A record:
 *
 * OFFSET SIZE FIELD
 * 0      4    length of the body
 * 4      4    CRC-32C of everything from offset 8 to the end of the body
 * 8      4    kind (enum backup_kind)
 * 12     -    body
 *
 * A complete backup has one BEGIN, any number of RECORDS, and one END (storaged/backup/check.h). Releases
 * 0.5 to 0.10 have also written empty FENCE records, which readers skip.
 *
 * The log files of a continuous backup contain BLOCKs (storaged/archive/log.h), and the output of conure-raftd
 * --entries-after only ENTRIES, as in APPLY. The files contain everything that a cluster knows, including
 * the hashes of its access tokens, so only their owner may read them. */
#pragma once

#include "common/buffer.h"
#include "common/error.h"

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#define BACKUP_FILE_HEADER_BYTES 16u
#define BACKUP_RECORD_HEADER_BYTES 12u
/* A log file of a continuous backup that has only its first block, and so no entries. */
#define BACKUP_EMPTY_LOG_BYTES 48
/* A longer body is damage. */
#define BACKUP_BODY_BYTES_MAX (64u << 20)

enum backup_kind {
    BACKUP_BEGIN = 1,
    BACKUP_RECORDS = 2,
    BACKUP_END = 3,
    BACKUP_ENTRIES = 4,
    BACKUP_BLOCK = 5,
    BACKUP_FENCE = 6,
};

struct backup_record {
    uint32_t kind;
    const uint8_t *body;
    size_t body_bytes;
};

/* ---- writing ---- */

/* Appends the header of the file. */
void backup_put_header(struct buffer *into);
/* Appends a record, whose body the caller appends between the two calls. The second one gets the
 * result of the first. */
size_t backup_begin_record(struct buffer *into, enum backup_kind kind);
void backup_end_record(struct buffer *into, size_t begin);

/* ---- reading ---- */

enum backup_outcome { BACKUP_SHORT = 1 /* there are too few bytes */ };

/* Whether a file that begins with these bytes is a backup. */
bool backup_is_header(const void *bytes, size_t length);
/* Returns 0; BACKUP_SHORT; -EPROTO if another version wrote the file; or -EBADMSG. */
int backup_check_header(const void *bytes, size_t length);
/* Decodes the record that begins at `bytes`. *ret_used is its length. Returns 0, BACKUP_SHORT or
 * -EBADMSG. */
int backup_decode_record(const void *bytes, size_t length, struct backup_record *ret_record,
                         size_t *ret_used);

/* Reads a file record by record. */
struct backup_reader {
    FILE *in;
    struct buffer bytes; /* the current record; freed by the caller */
    uint64_t offset;     /* of the next record */
};
enum { BACKUP_FILE_END = 1 };
/* Checks the header. Errors of both functions have a text, without the name of the file. */
int backup_read_header(struct backup_reader *reader, struct error *error);
/* Returns 0, BACKUP_FILE_END, or a negative errno. The record is valid until the next call. */
int backup_read_record(struct backup_reader *reader, struct backup_record *ret_record,
                       struct error *error);
