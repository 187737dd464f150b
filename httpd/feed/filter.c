#include "httpd/feed/filter.h"

#include <string.h>

/* The length of the prefix of watch->key that all watched keys have. All keys from "a/" to "a0",
 * for example, begin with "a/". */
static size_t prefix_bytes(const struct watch *watch)
{
    size_t same = 0;
    if (watch->filter != WATCH_RANGE)
        return watch->key_bytes;
    while (same < watch->key_bytes && same < watch->end_bytes &&
           watch->key[same] == watch->end[same])
        same++;
    bool is_successor = same < watch->key_bytes && same + 1 == watch->end_bytes &&
                        watch->key[same] + 1 == watch->end[same];
    return same + is_successor;
}

bool filter_includes(const struct watch *all, const struct watch *watch)
{
    return watch->filter == WATCH_NOTHING ||
           ((all->filter == WATCH_PREFIX ||
             (all->filter == WATCH_KEY && watch->filter == WATCH_KEY)) &&
            watch_accepts(all, watch->key, prefix_bytes(watch)));
}

void filter_widen(struct filter *filter, const struct watch *watch)
{
    struct watch *all = &filter->watch;
    size_t same = 0, bytes = prefix_bytes(watch);
    all->with_replaced = all->with_replaced || watch->with_replaced;
    all->with_authors = all->with_authors || watch->with_authors;
    if (filter_includes(all, watch))
        return;
    if (all->filter == WATCH_NOTHING) {
        all->filter = watch->filter == WATCH_KEY ? WATCH_KEY : WATCH_PREFIX;
        all->key = bytes ? memcpy(filter->key, watch->key, bytes) : filter->key;
        all->key_bytes = bytes;
        return;
    }
    while (same < all->key_bytes && same < bytes && all->key[same] == watch->key[same])
        same++;
    all->filter = WATCH_PREFIX;
    all->key_bytes = same;
}
