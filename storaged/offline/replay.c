#include "storaged/offline/replay.h"

#include "common/progress.h"
#include "proto/contracts/backup_file.h"
#include "storaged/offline/restore.h"

#include <errno.h>
#include <string.h>

int replay_commit(struct store *store, struct error *error)
{
    store_note_change(store);
    return restore_commit(store, error);
}

int replay_reserve(struct store *store, size_t bytes)
{
    int code = store_is_full(store) ? replay_commit(store, &(struct error){""}) : 0;
    pager_trim_verified(store_pager(store), 0);
    return code ? code : store_reserve(store, bytes, 1);
}

int replay_entry(struct store *store, const struct apply_entry *entry, struct error *error)
{
    struct command_result ignored;
    if (store_needs_later_release(store))
        return error_set(error, -EPROTONOSUPPORT, STORE_LATER_RELEASE_TEXT,
                         (unsigned long long)store_applied_index(store));
    progress_show("applying the log at revision %llu",
                  (unsigned long long)store_applied_index(store));
    int code = store_reserve(store, entry->data_bytes, 1);
    if (!code)
        code = store_apply(store, entry, &ignored);
    if (code == -EBADMSG)
        return error_set(error, code, "%s", store_damage(store));
    if (code)
        return error_set_errno(error, code, "cannot apply the entry %llu",
                               (unsigned long long)store_applied_index(store) + 1);
    return 0;
}

static int apply_list(void *store, uint64_t first_index, struct message_list list,
                      struct error *error)
{
    struct apply_entry entry;
    int code = 0;
    if (first_index != store_applied_index(store) + 1)
        return error_set(error, -EBADMSG, "the entries do not follow the state of the store");
    while (!code && apply_next(&list, &entry))
        code = replay_entry(store, &entry, error);
    return code;
}

static int visit_record(const struct backup_record *record, replay_fn *fn, void *context,
                        struct error *error)
{
    struct wire_reader body = wire_reader_of(record->body, record->body_bytes);
    struct message_list list;
    struct apply_head head;
    if (record->kind != BACKUP_ENTRIES || apply_decode(&body, &head, &list))
        return error_set(error, -EBADMSG, "the entries are invalid");
    return fn(context, head.first_index, list, error);
}

int replay_walk(FILE *in, replay_fn *fn, void *context, struct error *error)
{
    struct backup_reader reader = {.in = in};
    struct backup_record record;
    int first = getc(in);
    if (first == EOF)
        return 0;
    (void)ungetc(first, in);
    int code = backup_read_header(&reader, error);
    while (!code && !(code = backup_read_record(&reader, &record, error)))
        code = visit_record(&record, fn, context, error);
    buffer_free(&reader.bytes);
    return code == BACKUP_FILE_END ? 0 : code;
}

int replay_entries(struct store *store, FILE *in, struct error *error)
{
    return replay_walk(in, apply_list, store, error);
}
