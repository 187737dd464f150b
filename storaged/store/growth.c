#include "storaged/store/growth.h"

#include "proto/commands/envelope.h"
#include "storaged/store/context.h"
#include "storaged/store/once.h"
#include "storaged/store/private.h"

#include <sys/param.h>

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

/* A retry of an applied write must get its result, and not a refusal (invariant 14). */
struct growth growth_of(struct store *store, struct bytes entry)
{
    struct growth growth = {0};
    struct bytes command = envelope_decode(entry, &(struct envelope){0});
    struct bytes content = envelope_content(command);
    const struct handler *handler = apply_handler_of(content);
    if (handler && !once_is_repeated(store, command))
        handler->measure(store, content, &growth);
    return growth;
}
