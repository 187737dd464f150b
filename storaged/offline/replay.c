#include "storaged/offline/replay.h"

#include "proto/contracts/backup_file.h"

#include <errno.h>
#include <string.h>

static int apply_list(struct store *store, struct message_list *list, struct error *error)
{
    struct apply_entry entry;
    struct command_result ignored;
    while (apply_next(list, &entry)) {
        if (store_needs_later_release(store))
            return error_set(error, -EPROTONOSUPPORT, STORE_LATER_RELEASE_TEXT,
                             (unsigned long long)store_applied_index(store));
        int code = store_reserve(store, entry.data_bytes, 1);
        if (!code)
            code = store_apply(store, &entry, &ignored);
        if (code == -EBADMSG)
            return error_set(error, code, "%s", store_damage(store));
        if (code)
            return error_set_errno(error, code, "cannot apply the entry %llu",
                                   (unsigned long long)store_applied_index(store) + 1);
    }
    return 0;
}

static int apply_record(struct store *store, const struct backup_record *record,
                        struct error *error)
{
    struct wire_reader body = wire_reader_of(record->body, record->body_bytes);
    struct message_list list;
    struct apply_head head;
    if (record->kind != BACKUP_ENTRIES || apply_decode(&body, &head, &list) ||
        head.first_index != store_applied_index(store) + 1)
        return error_set(error, -EBADMSG, "the entries do not follow the state of the store");
    return apply_list(store, &list, error);
}

int replay_entries(struct store *store, FILE *in, struct error *error)
{
    struct backup_reader reader = {.in = in};
    struct backup_record record;
    int first = getc(in);
    if (first == EOF)
        return 0;
    (void)ungetc(first, in);
    int code = backup_read_header(&reader, error);
    while (!code && !(code = backup_read_record(&reader, &record, error)))
        code = apply_record(store, &record, error);
    buffer_free(&reader.bytes);
    return code == BACKUP_FILE_END ? 0 : code;
}
