/* What one watch must get, according to the list of changes: invariants 15, 17 and 18. */
#include "tests/search/sim/watch/sim.h"

#include <sys/param.h>

static uint64_t any_start(void)
{
    if (one_in(3))
        return 0;
    if (one_in(3))
        return store.applied + 1 + below(one_in(4) ? 100 : 4);
    return store.applied - below(one_in(3) ? store.applied : MIN(store.applied, 4));
}

struct watch expect_any_watch(void)
{
    const char *key = store_any_key(), *end = one_in(4) ? "" : store_any_key();
    struct watch watch = {.filter = one_in(2) ? WATCH_KEY : WATCH_RANGE,
                          .key = (const uint8_t *)key,
                          .key_bytes = strlen(key)};
    watch.from = any_start();
    watch.with_replaced = one_in(3);
    if (watch.filter == WATCH_KEY)
        return watch;
    if (key[1] == '/' && one_in(2)) {
        watch.key_bytes = 2;
        end = key[0] == 'a' ? "a0" : "b0";
    }
    watch.end = (const uint8_t *)end;
    watch.end_bytes = strcmp(key, end) < 0 ? strlen(end) : 0;
    return watch;
}

/* The first change of its keys after this place, or NULL. */
static const struct watch_change *find(const struct watch *watch, struct position from)
{
    unsigned i = store.count;
    while (i && position_is_before(from, position_after(&store.changes[i - 1])))
        i--;
    while (i < store.count &&
           !watch_accepts(watch, store.changes[i].key, store.changes[i].key_bytes))
        i++;
    return i < store.count ? &store.changes[i] : NULL;
}

const struct watch_change *expect_next(const struct expectation *expected)
{
    const struct watch *watch = &expected->watch;
    const struct watch_change *next = find(watch, (struct position){watch->from, watch->skip});
    while (next && (next->kind == WATCH_PUT ? expected->skips_puts : expected->skips_deletes))
        next = find(watch, position_after(next));
    return next && (!expected->until || next->index <= expected->until) ? next : NULL;
}

static bool is_same(const uint8_t *a, size_t a_bytes, const uint8_t *b, size_t b_bytes)
{
    return a_bytes == b_bytes && (!a_bytes || !memcmp(a, b, a_bytes));
}

const struct watch_change *expect_event(struct expectation *expected,
                                        const struct watch_change *got)
{
    const struct watch_change *next = expect_next(expected);
    CHECK(!expected->must_end, "a watch gets an event that is compacted or of other data");
    CHECK(next && got->index >= next->index, "an event is repeated, or is not for the watch");
    CHECK(got->index == next->index &&
              is_same(got->key, got->key_bytes, next->key, next->key_bytes),
          "an event is missing");
    CHECK((got->kind == WATCH_PUT) == (next->kind == WATCH_PUT) &&
              is_same(got->value, got->value_bytes, next->value, next->value_bytes),
          "an event has a wrong value");
    CHECK(!expected->watch.with_replaced ||
              (got->index == expected->compacted && !got->replaced_revision) ||
              (got->replaced_revision == next->replaced_revision &&
               is_same(got->replaced_value, got->replaced_value_bytes, next->replaced_value,
                       next->replaced_value_bytes)),
          "an event has a wrong replaced value");
    expected->watch.from = next->index;
    expected->watch.skip = next->ordinal;
    expected->has_event = true;
    totals.events++;
    return next;
}

bool expect_has_revision(const struct expectation *expected, uint64_t revision)
{
    const struct watch_change *next = expect_next(expected);
    return !next || next->index > revision;
}

void expect_progress(struct expectation *expected, uint64_t revision)
{
    CHECK(revision <= store.newest, "progress is above the store");
    CHECK(revision >= expected->told, "progress goes backwards");
    CHECK(expect_has_revision(expected, revision), "progress passes an event that was not sent");
    expected->told = revision;
}

/* Nobody can tell what a lost revision had. But a compaction does not end a watch that has begun, and a replaced value matters only to a watch of its key. */
bool expect_may_end(const struct expectation *expected)
{
    const struct watch *watch = &expected->watch;
    struct position from = {watch->from, watch->skip};
    uint64_t passed = MAX(expected->told, expected->settled);
    if (passed >= from.revision)
        from = (struct position){passed + 1, 0};
    const struct watch_change *next = find(watch, from);
    if (expected->until && from.revision > expected->until)
        return expected->is_replaced;
    if (expected->is_replaced || from.revision < store.lost_before ||
        (from.revision < store.compacted && !expected->settled && !expected->has_event))
        return true;
    while (next && !next->replaced_revision)
        next = find(watch, position_after(next));
    return watch->with_replaced && next && next->index < store.log_from;
}

void expect_settled(struct expectation *expected)
{
    CHECK(!expected->must_end, "a watch outlives its data");
    CHECK(!expect_next(expected), "a client that reads does not get its event");
    expected->settled = store.applied;
}

/* If it has had something of a revision that has another meaning now, only its end is right. */
void expect_replaced(struct expectation *expected)
{
    struct watch *watch = &expected->watch;
    expected->is_replaced = true;
    if (watch->filter == WATCH_NOTHING)
        expected->told = expected->settled = 0;
    else if (MAX(expected->told, expected->settled) > store.applied ||
             (watch->skip && watch->from > store.applied))
        expected->must_end = true;
}
