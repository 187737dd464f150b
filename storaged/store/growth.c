#include "storaged/store/growth.h"

#include "proto/commands/envelope.h"
#include "storaged/store/context.h"
#include "storaged/store/leases.h"
#include "storaged/store/once.h"
#include "storaged/store/private.h"
#include "storaged/tree/cursor.h"

#include <sys/param.h>

/* A delete of so many bytes frees several times what its stored result takes (proto/commands/once.h). */
#define LARGE_DELETE_BYTES 4096u
#define KEY_OVERHEAD_BYTES 32u /* that a key counts beyond its name and value */

void growth_add_put(struct store *store, struct bytes key, size_t bytes, struct growth *growth)
{
    struct tree_record old;
    if (store_peek(store, key, &old)) {
        growth->adds_key = true;
    } else if (bytes > old.value.length) {
        growth->bytes += bytes - old.value.length;
        growth->adds_kib |= bytes > roundup(old.value.length, (size_t)1024);
    }
}

static void subtract(const struct tree_record *record, struct growth *growth)
{
    uint64_t bytes = record->key.length + record->value.length + KEY_OVERHEAD_BYTES;
    growth->unfreed_bytes -= MIN(growth->unfreed_bytes, bytes);
}

void growth_add_delete(struct store *store, struct bytes key, struct growth *growth)
{
    struct tree_record record;
    if (growth->unfreed_bytes && !store_peek(store, key, &record))
        subtract(&record, growth);
}

void growth_add_range(struct store *store, struct bytes start, struct bytes end,
                      struct growth *growth)
{
    if (!growth->unfreed_bytes)
        return;
    struct view *view = store_borrow_view(store);
    struct cursor cursor = cursor_of(view);
    struct tree_record record;
    int code =
        start.length ? cursor_seek(&cursor, start, CURSOR_AT_OR_AFTER) : cursor_first(&cursor);
    while (!code && growth->unfreed_bytes && !cursor_peek(&cursor, &record) &&
           (!end.length || node_compare(record.key, end) < 0)) {
        subtract(&record, growth);
        code = cursor_next(&cursor);
    }
    view_close(view);
}

struct measured_lease {
    struct store *store;
    struct growth *growth;
};

static void add_leased_key(void *context, struct bytes key)
{
    struct measured_lease *lease = context;
    growth_add_delete(lease->store, key, lease->growth);
}

void growth_add_lease(struct store *store, uint64_t id, struct growth *growth)
{
    if (growth->unfreed_bytes)
        (void)leases_walk_keys(store, id, LARGE_DELETE_BYTES / KEY_OVERHEAD_BYTES, add_leased_key,
                               &(struct measured_lease){store, growth});
}

/* A retry of an applied write must get its result, and not a refusal (invariant 14). */
static struct growth measure(struct store *store, struct bytes command, uint64_t unfreed_bytes)
{
    struct growth growth = {0};
    struct bytes content = envelope_content(command);
    const struct handler *handler = apply_handler_of(content);
    if (handler && !once_is_repeated(store, command)) {
        growth.unfreed_bytes = unfreed_bytes;
        handler->measure(store, content, &growth);
    }
    return growth;
}

struct growth growth_of(struct store *store, struct bytes entry)
{
    return measure(store, envelope_decode(entry, &(struct envelope){0}), 0);
}

bool growth_has_unpaid_result(struct store *store, struct bytes entry)
{
    struct bytes command = envelope_decode(entry, &(struct envelope){0});
    return command_operation_of(command) == COMMAND_ONCE &&
           measure(store, command, LARGE_DELETE_BYTES).unfreed_bytes;
}
