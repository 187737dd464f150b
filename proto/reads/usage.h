/* The result of a scan that adds up the sizes of its keys (scan.h). Its chunks have no records, except
 * the last one: the value of the first record is a usage_summary, and that of each other record a
 * usage_row, the largest first. Their keys are folders or keys; that of the summary means nothing. */
#pragma once

#include "proto/author.h"
#include "proto/format.h"

/* `bytes` are the lengths of keys and values. */
struct usage_sum {
    uint64_t keys, bytes;
    uint64_t old_keys, old_bytes; /* at the earlier revision; 0 without `is_growth` */
};

struct usage_row {
    struct usage_sum sum;
    bool is_folder;
    uint64_t author_added; /* bytes that the author has added, at least */
    /* Who has added most. Empty: the row has not grown, or the history does not say who it was. */
    uint8_t author[AUTHOR_BYTES_MAX];
    size_t author_bytes;
};
COMMAND_FORMAT(usage_row, usage_row)

struct usage_summary {
    struct usage_row total;
    struct usage_sum other; /* the keys that are in no row */
    uint64_t omitted;       /* rows, because of the limit */
    uint64_t since;         /* the earlier revision; 0 without `is_growth` */
    uint64_t file_bytes, history_bytes, free_bytes; /* the last two are parts of the first */
};
COMMAND_FORMAT(usage_summary, usage_summary)

static inline int64_t usage_growth(const struct usage_sum *sum)
{
    return (int64_t)(sum->bytes - sum->old_bytes);
}
