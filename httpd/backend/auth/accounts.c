#include "httpd/backend/auth/accounts.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define RIGHTS_CACHE_BYTES_MAX (32u << 20)

struct account {
    uint8_t kind;
    bool has_rights; /* a RECORD_NUMBER caches them */
    struct rights rights;
    struct bytes name, value;
    uint8_t bytes[];
};

/* ---- reading ---- */

static int compare(const struct account *record, unsigned kind, struct bytes name)
{
    return record->kind != kind ? record->kind - (int)kind : bytes_compare(record->name, name);
}

/* Where the record is or would be. */
static size_t position_of(const struct accounts *accounts, unsigned kind, struct bytes name)
{
    size_t low = 0, high = accounts->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (compare(accounts->records[middle], kind, name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool is_at(const struct accounts *accounts, size_t at, unsigned kind, struct bytes name)
{
    return at < accounts->count && !compare(accounts->records[at], kind, name);
}

static struct account *find(const struct accounts *accounts, unsigned kind, struct bytes name)
{
    size_t at = position_of(accounts, kind, name);
    return is_at(accounts, at, kind, name) ? accounts->records[at] : NULL;
}

bool accounts_user(const struct accounts *accounts, struct bytes name, struct user *ret_user)
{
    const struct account *record = find(accounts, RECORD_USER, name);
    return record && !user_decode(record->value.bytes, record->value.length, ret_user);
}

bool accounts_role(const struct accounts *accounts, struct bytes name,
                   struct bytes *ret_permissions)
{
    const struct account *record = find(accounts, RECORD_ROLE, name);
    *ret_permissions = record ? record->value : (struct bytes){0};
    return record != NULL;
}

void accounts_list(const struct accounts *accounts, enum user_record kind, struct buffer *into)
{
    size_t at = position_of(accounts, kind, (struct bytes){0});
    for (; at < accounts->count && accounts->records[at]->kind == kind; at++)
        buffer_append(into, &accounts->records[at]->name, sizeof(struct bytes));
}

/* ---- numbers ---- */

static struct account *find_number(const struct accounts *accounts, uint64_t number)
{
    uint64_t ordered = htobe64(number);
    struct bytes name = {(const uint8_t *)&ordered, sizeof(ordered)};
    return accounts->state.is_enabled ? find(accounts, RECORD_NUMBER, name) : NULL;
}

struct bytes accounts_name(const struct accounts *accounts, uint64_t number)
{
    const struct account *record = find_number(accounts, number);
    return record ? record->value : (struct bytes){0};
}

static void forget_rights(struct accounts *accounts)
{
    for (size_t i = 0; accounts->rights_bytes && i < accounts->count; i++) {
        struct account *record = accounts->records[i];
        accounts->rights_bytes -= record->has_rights + rights_bytes(&record->rights);
        rights_free(&record->rights);
        record->has_rights = false;
    }
}

static int get(void *accounts, enum user_record kind, struct bytes name, struct bytes *ret_value)
{
    const struct account *record = find(accounts, kind, name);
    if (record)
        *ret_value = record->value;
    return !record;
}

const struct rights *accounts_rights(struct accounts *accounts, uint64_t number)
{
    struct account *record = find_number(accounts, number);
    if (!record)
        return NULL;
    if (!record->has_rights) {
        if (accounts->rights_bytes > RIGHTS_CACHE_BYTES_MAX)
            forget_rights(accounts);
        (void)rights_of_user(record->value, get, NULL, accounts, &record->rights); /* or fewer */
        record->has_rights = true;
        accounts->rights_bytes += 1 + rights_bytes(&record->rights);
    }
    return &record->rights;
}

/* ---- changes ---- */

static struct account *copy_of(const struct users_record *record)
{
    struct account *copy =
        memory_new_zeroed(1, sizeof(*copy) + record->name_bytes + record->value_bytes + 1);
    uint8_t *value = copy->bytes + record->name_bytes;
    copy->kind = record->kind;
    copy->name = (struct bytes){copy->bytes, record->name_bytes};
    copy->value = (struct bytes){value, record->value_bytes};
    memcpy(copy->bytes, record->name, record->name_bytes);
    memcpy(value, record->value, record->value_bytes);
    return copy;
}

static void insert_at(struct accounts *accounts, size_t at, struct account *record)
{
    if (accounts->count == accounts->capacity) {
        accounts->capacity = 2 * accounts->capacity + 1;
        accounts->records =
            memory_resize(accounts->records, accounts->capacity * sizeof(struct account *));
    }
    struct account **slot = accounts->records + at;
    memmove(slot + 1, slot, (accounts->count++ - at) * sizeof(struct account *));
    *slot = record;
}

static void remove_at(struct accounts *accounts, size_t at)
{
    struct account **slot = accounts->records + at, *record = *slot;
    memmove(slot, slot + 1, (--accounts->count - at) * sizeof(struct account *));
    free(record);
}

static void set(struct accounts *accounts, const struct users_record *record)
{
    struct bytes name = {record->name, record->name_bytes};
    size_t at = position_of(accounts, record->kind, name);
    if (is_at(accounts, at, record->kind, name))
        remove_at(accounts, at);
    if (record->exists)
        insert_at(accounts, at, copy_of(record));
}

int accounts_update(struct accounts *accounts, struct wire_reader *body, bool keeps_records)
{
    struct users_head head;
    struct message_list list;
    struct users_record record;
    int code = users_decode(body, &head, &list);
    if (code || head.is_complete)
        accounts_clear(accounts);
    forget_rights(accounts);
    while (!code && users_next(&list, &record)) {
        if (record.kind == RECORD_AUTH)
            code = auth_state_decode(record.value, record.value_bytes, &accounts->state);
        else if (keeps_records)
            set(accounts, &record);
    }
    return code;
}

void accounts_clear(struct accounts *accounts)
{
    forget_rights(accounts);
    for (size_t i = 0; i < accounts->count; i++)
        free(accounts->records[i]);
    free(accounts->records);
    memset(accounts, 0, sizeof(*accounts));
}
