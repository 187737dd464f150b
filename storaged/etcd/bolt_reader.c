#include "storaged/etcd/bolt_reader.h"

#include "common/file.h"
#include "common/limits.h"
#include "common/progress.h"
#include "proto/contracts/etcd_file.h"
#include "storaged/etcd/bolt.h"
#include "storaged/store/sha256.h"

#include <errno.h>
#include <string.h>
#include <sys/file.h>
#include <sys/param.h>

#define SECTOR_BYTES 512u
#define MIB (1u << 20)
/* Of all pages from the root to a leaf. bbolt splits a page with more than four large values. */
#define PATH_BYTES_MAX (8ull * LIMIT_VALUE_BYTES_CAP)

int bolt_damaged(struct bolt_reader *reader, uint64_t offset, const char *why)
{
    return error_set(reader->error, -EBADMSG, "the snapshot is damaged at byte %llu: %s",
                     (unsigned long long)offset, why);
}

int bolt_read(struct bolt_reader *reader, uint64_t offset, size_t length, struct buffer *into)
{
    into->length = 0;
    int code = file_read_at("etcd.read", reader->fd, buffer_reserve(into, length), length, offset);
    into->length = length;
    if (code == -ENODATA)
        return error_set(reader->error, -EBADMSG, "the snapshot is incomplete: its end is missing");
    return code ? error_set_errno(reader->error, code, "cannot read it") : 0;
}

/* ---- opening ---- */

static int read_meta(struct bolt_reader *reader, uint64_t offset, struct buffer *page)
{
    int code = bolt_read(reader, offset, BOLT_META_BYTES, page);
    if (code)
        return code;
    const uint8_t *meta = page->bytes;
    uint32_t page_bytes = wire_load_u32(meta + BOLT_META_PAGE_BYTES);
    uint64_t transaction = wire_load_u64(meta + BOLT_META_TRANSACTION);
    if (!etcd_file_is_header(meta, page->length) ||
        wire_load_u64(meta + BOLT_META_CHECKSUM) != bolt_meta_checksum(meta))
        return bolt_damaged(reader, offset, "a meta page does not match its checksum");
    if (wire_load_u32(meta + BOLT_META_VERSION) != BOLT_VERSION || !page_bytes ||
        page_bytes % SECTOR_BYTES || page_bytes > MIB)
        return bolt_damaged(reader, offset, "the format version or the page size is unknown");
    if (transaction >= reader->transaction) {
        reader->transaction = transaction;
        reader->page_bytes = page_bytes;
        reader->root = wire_load_u64(meta + BOLT_META_ROOT);
        reader->pages = wire_load_u64(meta + BOLT_META_PAGES);
    }
    return 0;
}

static int verify_checksum(struct bolt_reader *reader, uint64_t bytes, struct buffer *block)
{
    gnutls_hash_hd_t hash = sha256_begin();
    uint8_t digest[SHA256_BYTES];
    int code = 0;
    for (uint64_t at = 0; at < bytes; at += MIB) {
        code = bolt_read(reader, at, MIN(MIB, bytes - at), block);
        if (code)
            break;
        sha256_add(hash, block->bytes, block->length);
        progress_count("MiB verified", at / MIB + 1, howmany(bytes, MIB));
    }
    gnutls_hash_deinit(hash, digest);
    if (!code)
        code = bolt_read(reader, bytes, sizeof(digest), block);
    if (!code && memcmp(digest, block->bytes, sizeof(digest)) != 0)
        return error_set(reader->error, -EBADMSG,
                         "the snapshot is damaged: it does not match its SHA-256 checksum");
    return code;
}

int bolt_open(struct bolt_reader *reader)
{
    struct buffer block = {0};
    uint64_t bytes;
    if (flock(reader->fd, LOCK_SH | LOCK_NB) < 0 && errno == EWOULDBLOCK)
        return error_set(
            reader->error, -EBUSY,
            "etcd is using this file: run etcdctl snapshot save, and restore the snapshot");
    int code = file_size(reader->fd, &bytes);
    if (code)
        return error_set_errno(reader->error, code, "cannot read it");
    reader->has_checksum = bytes % SECTOR_BYTES == SHA256_BYTES;
    code = read_meta(reader, 0, &block);
    if (!code)
        code = read_meta(reader, reader->page_bytes, &block);
    if (!code && reader->pages > bytes / reader->page_bytes)
        code = error_set(
            reader->error, -EBADMSG, "the snapshot is incomplete: it has %llu of %llu pages",
            (unsigned long long)(bytes / reader->page_bytes), (unsigned long long)reader->pages);
    if (!code && reader->has_checksum)
        code = verify_checksum(reader, bytes - SHA256_BYTES, &block);
    else if (!code && bytes % SECTOR_BYTES)
        code = bolt_damaged(reader, bytes, "it ends with neither a page nor a checksum");
    buffer_free(&block);
    return code;
}

/* ---- one B+tree ---- */

struct walk {
    struct bolt_reader *reader;
    bolt_visit_fn *fn;
    void *context;
    uint64_t pages;      /* visited; more than the file has means a cycle */
    uint64_t path_bytes; /* in memory */
    struct buffer last_key;
    unsigned depth;
    struct level {
        struct buffer page;
        uint64_t offset; /* of the page in the file */
        size_t next;     /* element */
        uint64_t used;   /* the end of the bytes of the element before */
    } levels[BOLT_DEPTH_MAX];
};

static size_t count_of(const struct level *level)
{
    return wire_load_u16(level->page.bytes + 10);
}

static int descend(struct walk *walk, uint64_t offset, uint64_t bytes)
{
    walk->path_bytes += bytes;
    if (walk->depth == BOLT_DEPTH_MAX || walk->path_bytes > PATH_BYTES_MAX ||
        bytes < BOLT_HEADER_BYTES)
        return bolt_damaged(walk->reader, offset, "a page has an impossible size or depth");
    struct level *level = &walk->levels[walk->depth++];
    *level = (struct level){.offset = offset};
    int code = bolt_read(walk->reader, offset, bytes, &level->page);
    if (code)
        return code;
    unsigned type = wire_load_u16(level->page.bytes + 8);
    level->used = BOLT_HEADER_BYTES + count_of(level) * BOLT_ELEMENT_BYTES;
    if ((type != BOLT_LEAF && (type != BOLT_BRANCH || !count_of(level))) || level->used > bytes)
        return bolt_damaged(walk->reader, offset, "a page is neither a branch nor a leaf");
    return 0;
}

/* `from` is the offset of the reference. */
static int descend_to_page(struct walk *walk, uint64_t number, uint64_t from)
{
    struct bolt_reader *reader = walk->reader;
    struct buffer header = {0};
    if (number >= reader->pages)
        return bolt_damaged(reader, from, "it refers to a page that does not exist");
    uint64_t offset = number * reader->page_bytes;
    int code = bolt_read(reader, offset, BOLT_HEADER_BYTES, &header);
    uint64_t pages = code ? 0 : 1ull + wire_load_u32(header.bytes + 12);
    if (!code && (wire_load_u64(header.bytes) != number || pages > reader->pages - number))
        code = bolt_damaged(reader, offset, "a page has a wrong header");
    buffer_free(&header);
    walk->pages += pages;
    if (!code && walk->pages > reader->pages)
        code = bolt_damaged(reader, offset, "pages are used twice");
    return code ? code : descend(walk, offset, pages * reader->page_bytes);
}

static int visit_element(struct walk *walk, struct level *level)
{
    size_t at = BOLT_HEADER_BYTES + level->next++ * BOLT_ELEMENT_BYTES;
    const uint8_t *page = level->page.bytes, *element = page + at;
    bool is_leaf = wire_load_u16(page + 8) == BOLT_LEAF;
    const uint8_t *place = is_leaf ? element + 4 : element;
    uint64_t key = (uint64_t)at + wire_load_u32(place), value = key + wire_load_u32(place + 4);
    uint64_t end = value + (is_leaf ? wire_load_u32(place + 8) : 0);
    if (key != level->used || key == value || end > level->page.length)
        return bolt_damaged(walk->reader, level->offset + at, "a record is out of place");
    level->used = end;
    if (!is_leaf)
        return descend_to_page(walk, wire_load_u64(element + 8), level->offset + at);
    struct bolt_entry entry = {.key = {page + key, value - key},
                               .value = {page + value, end - value},
                               .offset = level->offset + value,
                               .is_bucket = wire_load_u32(element) & BOLT_IS_BUCKET};
    struct buffer *last = &walk->last_key;
    if (last->length && bytes_compare((struct bytes){last->bytes, last->length}, entry.key) >= 0)
        return bolt_damaged(walk->reader, entry.offset, "records are out of order");
    last->length = 0;
    buffer_append(last, entry.key.bytes, entry.key.length);
    return walk->fn(walk->context, &entry);
}

/* `code` is the result of descending to the root. */
static int finish_walk(struct walk *walk, int code)
{
    while (walk->depth) {
        struct level *level = &walk->levels[walk->depth - 1];
        if (!code && level->next < count_of(level)) {
            code = visit_element(walk, level);
            continue;
        }
        walk->path_bytes -= level->page.length;
        buffer_free(&level->page);
        walk->depth--;
    }
    buffer_free(&walk->last_key);
    return code;
}

/* ---- buckets ---- */

struct search {
    struct bytes name;
    struct walk bucket;
};

static int enter_bucket(void *context, const struct bolt_entry *entry)
{
    struct search *search = context;
    if (!entry->is_bucket || entry->value.length < BOLT_BUCKET_BYTES)
        return bolt_damaged(search->bucket.reader, entry->offset, "a bucket is invalid");
    if (bytes_compare(entry->key, search->name) != 0)
        return 0;
    uint64_t root = wire_load_u64(entry->value.bytes);
    return root ? descend_to_page(&search->bucket, root, entry->offset)
                : descend(&search->bucket, entry->offset + BOLT_BUCKET_BYTES,
                          entry->value.length - BOLT_BUCKET_BYTES);
}

static int walk_bucket(struct bolt_reader *reader, const char *bucket, bool is_required,
                       bolt_visit_fn *fn, void *context)
{
    struct search search = {.name = {(const uint8_t *)bucket, strlen(bucket)},
                            .bucket = {.reader = reader, .fn = fn, .context = context}};
    struct walk buckets = {.reader = reader, .fn = enter_bucket, .context = &search};
    int code = finish_walk(&buckets, descend_to_page(&buckets, reader->root, 0));
    if (!code && !search.bucket.depth && is_required)
        return error_set(reader->error, -EBADMSG,
                         "this bbolt file is damaged, or not from etcd: it has no bucket \"%s\"",
                         bucket);
    return finish_walk(&search.bucket, code);
}

int bolt_walk(struct bolt_reader *reader, const char *bucket, bolt_visit_fn *fn, void *context)
{
    return walk_bucket(reader, bucket, true, fn, context);
}

int bolt_walk_if_present(struct bolt_reader *reader, const char *bucket, bolt_visit_fn *fn,
                         void *context)
{
    return walk_bucket(reader, bucket, false, fn, context);
}
