/* Clients of the feed itself, like GET /watch, waits for a lock and reads of a future revision. They take
 * single changes, may begin within a revision, and may have a last one. */
#include "httpd/backend/daemons/rpc.h"
#include "proto/message.h"
#include "tests/search/sim/watch/sim.h"

#define OWNERS_ACTIVE 6u /* the others come only as a crowd */

static struct owner {
    struct watcher watcher;
    struct expectation expected;
    struct rpc *rpc; /* for its first changes */
    bool has_news, is_paused;
} owners[OWNERS_ACTIVE + HTTPD_WATCH_NEWS_MAX + 4];

#define EACH_OWNER for (struct owner *owner = owners; owner < owners + COUNT_OF(owners); owner++)

static void end(struct owner *owner)
{
    TRACE("owner %td: ends", owner - owners);
    if (owner->rpc)
        rpc_cancel(owner->rpc);
    watcher_end(&owner->watcher);
    *owner = (struct owner){0};
}

static void on_news(void *context)
{
    ((struct owner *)context)->has_news = true;
}

static void on_first_reply(void *context, unsigned status, struct wire_reader *body)
{
    struct owner *owner = context;
    struct wire_reader copy = body ? *body : wire_reader_of(NULL, 0);
    struct watch_head head;
    struct message_list list;
    if (status || watch_ok_decode(&copy, &head, &list) || head.status) {
        end(owner);
        return;
    }
    if (!owner->expected.watch.from)
        owner->expected.watch.from = head.applied + 1;
    owner->has_news = true;
    watcher_begin_with(sim.etcd.front.feed, &owner->watcher, body, store.epoch);
}

static void set_watch(struct owner *owner, struct watch watch, uint64_t until)
{
    owner->expected = (struct expectation){.watch = watch, .until = until};
    owner->watcher =
        (struct watcher){.watch = watch, .until = until, .on_news = on_news, .context = owner};
}

static void begin(struct owner *owner)
{
    struct watch watch = expect_any_watch();
    uint64_t until = one_in(4) ? (watch.from ? watch.from : store.applied) + below(8) : 0;
    if (watch.filter == WATCH_KEY && one_in(3)) {
        watch.filter = WATCH_PREFIX;
        watch.key_bytes = below(watch.key_bytes + 1);
    }
    if (watch.from && one_in(4))
        watch.skip = 1 + below(4);
    if (until && one_in(4))
        watch = (struct watch){.from = until};
    TRACE("owner %td: from %lu.%u until %lu, filter %u \"%.*s\", replaced %d", owner - owners,
          watch.from, watch.skip, until, watch.filter, (int)watch.key_bytes,
          watch.key ? (const char *)watch.key : "", watch.with_replaced);
    set_watch(owner, watch, until);
    watch.with_lineage = watch.hides_compacted = true;
    if (watch.from && one_in(2))
        watcher_begin(sim.etcd.front.feed, &owner->watcher);
    else
        rpc_call(&sim.etcd.front, &(struct rpc_options){.type = PROTO_WATCH,
                                                        .body = watch_message(&watch),
                                                        .on_end = on_first_reply,
                                                        .context = owner,
                                                        .slot = &owner->rpc});
}

void owners_act(void)
{
    struct owner *owner = &owners[below(1 + below(OWNERS_ACTIVE))];
    if (!owner->watcher.context)
        begin(owner);
    else if (one_in(3))
        end(owner);
    else
        owner->is_paused = one_in(2);
}

/* More watchers than are told in one turn, all of which get each change. */
void owners_add_crowd(void)
{
    struct watch watch = {.from = store.applied + 1, .filter = WATCH_PREFIX};
    EACH_OWNER
    {
        if (owner->watcher.context)
            continue;
        set_watch(owner, watch, watch.from + 2);
        watcher_begin(sim.etcd.front.feed, &owner->watcher);
    }
}

static void take(struct owner *owner)
{
    struct watcher *watcher = &owner->watcher;
    struct expectation *expected = &owner->expected;
    struct feed_event event;
    owner->has_news = watcher_peek(watcher, &event);
    if (owner->has_news) {
        TRACE("owner %td: takes %lu.%u", owner - owners, event.change.index, event.change.ordinal);
        const struct watch_change *change = expect_event(expected, &event.change);
        CHECK(event.change.ordinal ? event.change.ordinal == change->ordinal
                                   : expect_has_revision(expected, change->index),
              "an event names a wrong place to resume");
        watcher_take(watcher, &event);
    } else if (watcher->gone_oldest) {
        TRACE("owner %td: gone", owner - owners);
        CHECK(expect_may_end(expected), "a watcher is ended although its changes are there");
        end(owner);
    } else if (watcher_has_all(watcher)) {
        CHECK(!expect_next(expected), "a watcher ends before its last change");
        CHECK(expected->until <= store.newest || expected->is_replaced,
              "a watcher ends before its last revision");
        end(owner);
    }
}

bool owners_run(void)
{
    bool has_more = false, is_slow = !one_in(3);
    EACH_OWNER
    {
        if (!owner->watcher.feed)
            continue;
        for (unsigned i = is_slow ? below(8) : CHANGES_MAX;
             i && owner->has_news && !owner->is_paused; i--)
            take(owner);
        has_more |= owner->has_news && !owner->is_paused;
        if (owner->watcher.feed && owner->watcher.watch.from && !owner->expected.is_replaced &&
            one_in(4))
            expect_progress(&owner->expected, watcher_progress(&owner->watcher));
    }
    return has_more;
}

void owners_resume(void)
{
    EACH_OWNER
    {
        owner->is_paused = false;
    }
}

bool owners_are_paused(void)
{
    bool is_any = false;
    EACH_OWNER
    {
        is_any |= owner->is_paused;
    }
    return is_any;
}

void owners_check_settled(void)
{
    EACH_OWNER
    {
        if (!owner->watcher.feed || owner->is_paused)
            continue;
        TRACE("owner %td: has settled", owner - owners);
        expect_settled(&owner->expected);
        CHECK(!owner->expected.until || owner->expected.until > store.applied,
              "a watcher outlives its last revision");
        CHECK(watcher_progress(&owner->watcher) == store.applied, "progress stays behind");
    }
}

void owners_on_replaced(void)
{
    EACH_OWNER
    {
        expect_replaced(&owner->expected);
    }
}

void owners_close(void)
{
    EACH_OWNER
    {
        if (owner->watcher.context)
            end(owner);
    }
}
