/* The leases follow the keys in the file, as two kinds of system records (storaged/store/leases.h): 'A' has
 * the lease of a key, and 'L' the time to live of a lease. None of these need fit into memory, so they
 * are joined by sorting: first both kinds by the lease, and then the result and the keys by the key. */
#include "repl/commands/import/import_backup.h"

#include "common/wire.h"
#include "repl/client/spool.h"
#include "storaged/backup/check.h"

#include <endian.h>
#include <errno.h>
#include <sys/param.h>

/* The number of an item in either sorter. A time to live precedes the items to which it applies. */
enum : uint64_t { ITEM_TTL, ITEM_KEY };

struct backup {
    struct backup_check check;
    struct bytes only;
    struct sorter *by_lease; /* lease -> its time to live, then each of its keys */
    struct sorter *by_key;   /* key -> its time to live if it has one, then its value */
    uint64_t ttl_ms, lease;  /* of the last ITEM_TTL */
    int (*fn)(void *context, const struct import_entry *entry);
    void *context;
    struct error *error;
};

static int add(struct backup *backup, struct sorter *sorter, struct sorter_item item)
{
    int code = sorter_add(sorter, item);
    return code ? spool_explain(code, backup->error) : 0;
}

static int take_record(void *context, const struct tree_record *record)
{
    struct backup *backup = context;
    if (backup->check.tree == TREE_KEYS && bytes_begin_with(record->key, backup->only))
        return add(backup, backup->by_key,
                   (struct sorter_item){record->key, record->value, ITEM_KEY});
    if (backup->check.tree != TREE_SYSTEM || record->value.length < 8)
        return 0;
    struct bytes name = {record->key.bytes + 1, record->key.length - 1};
    uint64_t lease = htobe64(wire_load_u64(record->value.bytes)); /* as in the name of an 'L' */
    if (*record->key.bytes == 'A' && bytes_begin_with(name, backup->only))
        return add(backup, backup->by_lease,
                   (struct sorter_item){{(const uint8_t *)&lease, 8}, name, ITEM_KEY});
    if (*record->key.bytes == 'L')
        return add(backup, backup->by_lease,
                   (struct sorter_item){name, {record->value.bytes, 8}, ITEM_TTL});
    return 0;
}

static int join_lease(void *context, const struct sorter_item *item)
{
    struct backup *backup = context;
    uint8_t expiry[16]; /* the time to live, then the lease as in the name of an 'L' */
    if (item->number == ITEM_TTL) {
        backup->ttl_ms = wire_load_u64(item->value.bytes);
        return 0;
    }
    /* A lease that is just ending has less than a client may choose. */
    wire_store_u64(expiry, MAX(backup->ttl_ms, LIMIT_TTL_MS_MIN));
    memcpy(expiry + 8, item->key.bytes, 8);
    return sorter_add(backup->by_key,
                      (struct sorter_item){item->value, {expiry, sizeof(expiry)}, ITEM_TTL});
}

static int pass_on_key(void *context, const struct sorter_item *item)
{
    struct backup *backup = context;
    struct import_entry entry = {.key = {item->key.bytes, item->key.length},
                                 .value = {item->value.bytes, item->value.length},
                                 .has_value = true,
                                 .expires = backup->ttl_ms > 0,
                                 .ttl_ms = backup->ttl_ms,
                                 .lease = backup->lease};
    backup->lease = item->number == ITEM_TTL ? be64toh(wire_load_u64(item->value.bytes + 8)) : 0;
    backup->ttl_ms = item->number == ITEM_TTL ? wire_load_u64(item->value.bytes) : 0;
    return item->number == ITEM_KEY ? backup->fn(backup->context, &entry) : 0;
}

static int walk(struct backup *backup, struct sorter *sorter,
                int (*fn)(void *context, const struct sorter_item *item))
{
    backup->ttl_ms = 0;
    int code = sorter_walk(sorter, fn, backup);
    return code < 0 ? spool_explain(code, backup->error) : code;
}

int import_backup_read(FILE *file, struct bytes only,
                       int (*fn)(void *context, const struct import_entry *entry), void *context,
                       uint64_t *ret_keys, struct error *error)
{
    struct backup backup = {.check = {.on_record = take_record, .context = &backup},
                            .only = only,
                            .by_lease = spool_new(),
                            .by_key = spool_new(),
                            .fn = fn,
                            .context = context,
                            .error = error};
    int code = backup_check_file(&backup.check, file, error);
    if (!code && getc(file) != EOF)
        code = error_set(error, -EBADMSG, "the file continues after the end of the backup");
    if (!code)
        code = walk(&backup, backup.by_lease, join_lease);
    sorter_free(backup.by_lease);
    if (!code)
        code = walk(&backup, backup.by_key, pass_on_key);
    sorter_free(backup.by_key);
    *ret_keys = backup.check.keys_read;
    return code;
}
