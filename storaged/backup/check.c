#include "storaged/backup/check.h"

#include "common/progress.h"
#include "proto/raft/snapshot.h"

#include <errno.h>
#include <string.h>

static int fail(struct error *error, const char *why)
{
    return error_set(error, -EBADMSG, "the backup is invalid: %s", why);
}

static int read_begin(struct backup_check *check, struct wire_reader *body, struct error *error)
{
    check->index = wire_get_u64_max(body, LIMIT_RAFT_NUMBER_MAX);
    check->term = wire_get_u64_max(body, LIMIT_RAFT_NUMBER_MAX);
    check->keys = wire_get_u64(body);
    check->time_ms = wire_get_u64(body);
    check->has_begun = true;
    return wire_finished(body) ? 0 : fail(error, "its beginning is missing");
}

static int add_record(struct backup_check *check, const struct install_record *found,
                      struct error *error)
{
    struct bytes key = {found->key, found->key_bytes};
    struct tree_record record =
        record_of(key, found->revision, (struct bytes){found->value, found->value_bytes});
    record.origin = (struct origin){found->created, found->version};
    if (node_compare((struct bytes){check->last_key, check->last_key_bytes}, key) >= 0)
        return fail(error, "its records are out of order");
    memcpy(check->last_key, key.bytes, key.length);
    check->last_key_bytes = key.length;
    check->keys_read += check->tree == TREE_KEYS;
    if (check->tree != TREE_HISTORY)
        state_hash_add(check->state_hash, &record);
    return check->on_record ? check->on_record(check->context, &record) : 0;
}

static int begin_next_tree(struct backup_check *check, struct error *error)
{
    if (++check->tree == TREES_COUNT)
        return fail(error, "it contains too many trees");
    check->last_key_bytes = 0;
    return check->on_next_tree ? check->on_next_tree(check->context) : 0;
}

static int read_records(struct backup_check *check, struct wire_reader *body, struct error *error)
{
    struct install_records records;
    struct install_record found;
    int code = 0;
    if (install_records_decode(body->at, body->left, &records))
        return fail(error, "a chunk cannot be decoded");
    if (!records.list.left)
        return begin_next_tree(check, error);
    while (!code && install_records_next(&records, &found))
        code = add_record(check, &found, error);
    return code;
}

static int read_end(struct backup_check *check, struct wire_reader *body, struct error *error)
{
    struct install_end end;
    if (install_end_decode(body, &end) || end.index != check->index || end.term != check->term ||
        end.keys != check->keys_read ||
        memcmp(end.state_hash, check->state_hash, sizeof(end.state_hash)) != 0)
        return fail(error, "its records do not match its checksum");
    check->is_complete = true;
    return 0;
}

int backup_check_record(struct backup_check *check, const struct backup_record *record,
                        struct error *error)
{
    struct wire_reader body = wire_reader_of(record->body, record->body_bytes);
    if (check->is_complete || check->has_begun == (record->kind == BACKUP_BEGIN))
        return fail(error, "its records are out of order");
    if (record->kind == BACKUP_BEGIN)
        return read_begin(check, &body, error);
    if (record->kind == BACKUP_RECORDS)
        return read_records(check, &body, error);
    if (record->kind == BACKUP_END)
        return read_end(check, &body, error);
    if (record->kind == BACKUP_FENCE || check->skips_unknown)
        return 0;
    return error_set(error, -EBADMSG, "the backup has an unknown record: a later release wrote it");
}

int backup_check_file(struct backup_check *check, FILE *in, struct error *error)
{
    struct backup_reader reader = {.in = in};
    struct backup_record record;
    int code = backup_read_header(&reader, error);
    while (!code && !check->is_complete) {
        code = backup_read_record(&reader, &record, error);
        if (code == BACKUP_FILE_END)
            code = error_set(error, -EBADMSG, "the backup is incomplete: its end is missing");
        else if (!code)
            code = backup_check_record(check, &record, error);
        progress_count("keys read from the backup", check->keys_read, check->keys);
    }
    buffer_free(&reader.bytes);
    return code;
}
