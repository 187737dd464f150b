#include "tests/search/cluster/ledger.h"

#include "storaged/history/recorder.h"
#include "tests/search/cluster/machine/process.h"
#include "tests/search/cluster/plan.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#define CHANGES_MAX 200000u
#define CHANGE_BYTES 100u /* at most, in the history, without the replaced value */

static struct write writes[CHANGES_MAX];
static struct version versions[CHANGES_MAX];
static size_t writes_count, versions_count;
static bool has_large_values;

/* ---- writes ---- */

/* The value begins with the number of the write. */
struct write *write_of_size(unsigned keys, uint64_t bytes)
{
    struct buffer value = {0};
    REQUIRE(writes_count < CHANGES_MAX, "too many writes");
    buffer_printf(&value, "%zu-", writes_count);
    for (uint64_t i = bytes; i; i--)
        buffer_append(&value, &(char){(char)('a' + (i * writes_count) % 26)}, 1);
    buffer_append(&value, "", 1);
    writes[writes_count] =
        (struct write){(char *)value.bytes, keys, now_us, .expected = ANY_REVISION};
    return &writes[writes_count++];
}

struct write *write_new(unsigned keys)
{
    return write_of_size(keys, random_scale(1, plan.value_bytes));
}

void write_refuse(struct write *write)
{
    REQUIRE(!write->revision, "%.12s is refused, but has revision %lu", write->value,
            write->revision);
    write->is_refused = true;
}

long write_amount(const struct write *write)
{
    return write - writes + 1;
}

/* Returns the number of the write. */
static size_t check_increment(const struct version *version)
{
    const struct version *before = version->before;
    bool existed = before->kind == WATCH_PUT;
    REQUIRE(!existed || before->lease == version->lease, "%s loses its expiry", version->key);
    return (size_t)labs(strtol(version->value, NULL, 10) -
                        (existed ? strtol(before->value, NULL, 10) : 0)) -
           1;
}

static void apply_write(struct version *version)
{
    bool is_counter = !strncmp(version->key, COUNTER_PREFIX, strlen(COUNTER_PREFIX));
    size_t number = is_counter ? check_increment(version) : strtoul(version->value, NULL, 10);
    REQUIRE(number < writes_count && (is_counter || !strcmp(writes[number].value, version->value)),
            "%s gets a value that no client has written", version->key);
    struct write *write = &writes[number];
    const struct version *before = version->before;
    write->applied = write->may_repeat ? 0 : write->applied;
    REQUIRE(!write->is_refused, "%.12s is applied although it was refused", write->value);
    REQUIRE(write->applied < write->keys &&
                (!write->applied || write->revision == version->revision),
            "%.12s is applied at %lu and at %lu", write->value, write->revision, version->revision);
    REQUIRE(write->applied || write->expected == ANY_REVISION ||
                write->expected == (before->kind == WATCH_PUT ? before->revision : 0),
            "%.12s is applied although its condition does not hold", write->value);
    write->revision = version->revision;
    write->applied++;
    version->proposed_us = MAX(version->proposed_us, write->created_us);
}

void ledger_allow_deletion(const char *key, int count)
{
    static struct {
        const char *key;
        int count;
    } allowed[128];
    unsigned i = 0;
    while (allowed[i].key && strcmp(allowed[i].key, key) != 0)
        REQUIRE(++i < COUNT(allowed), "too many keys are deleted");
    allowed[i].key = key;
    allowed[i].count += count;
    REQUIRE(allowed[i].count >= 0, "%s is deleted more often than clients have asked for", key);
}

void ledger_check_writes(void)
{
    for (const struct write *write = writes; write < writes + writes_count; write++)
        REQUIRE(!write->applied || write->applied == write->keys, "%.12s is half applied",
                write->value);
}

/* ---- sizes ---- */

static uint64_t live_bytes_of(const struct version *version)
{
    return version->kind == WATCH_PUT ? strlen(version->key) + strlen(version->value) : 0;
}

/* The history keeps the replaced value, a large one in whole pages. */
static void add_sizes(struct version *version, const struct version *last)
{
    uint64_t old_bytes = live_bytes_of(version->before);
    bool is_large = old_bytes + CHANGE_BYTES > CHANGE_BLOCK_BYTES_MAX;
    has_large_values |= is_large;
    version->live_bytes = last->live_bytes + live_bytes_of(version) - old_bytes;
    version->history_bytes =
        last->history_bytes + CHANGE_BYTES + old_bytes + (is_large ? PAGE_BYTES : 0);
}

uint64_t ledger_live_bytes(uint64_t revision)
{
    return versions[MAX(ledger_after(revision), 1) - 1].live_bytes;
}

bool ledger_was_at_quota(uint64_t revision)
{
    for (size_t i = MAX(ledger_after(revision), 1) - 1; plan.quota_bytes && i < versions_count; i++)
        if (versions[i].live_bytes >= plan.quota_bytes)
            return true;
    return false;
}

/* The oldest block is kept or deleted as a whole, together with its large values. */
uint64_t ledger_history_bytes(uint64_t revision)
{
    return versions[versions_count - 1].history_bytes -
           versions[MAX(ledger_after(revision), 1) - 1].history_bytes + CHANGE_BLOCK_BYTES_MAX +
           (has_large_values ? RECORDER_VALUES_BYTES_SOFT + 5 * PAGE_BYTES : 0);
}

/* ---- changes ---- */

static bool is_text(struct bytes bytes, const char *text)
{
    return !bytes_compare(bytes, bytes_of_text(text));
}

static char *text_of(struct bytes bytes)
{
    return strndup(bytes.length ? (const char *)bytes.bytes : "", bytes.length);
}

static void add_lineage(struct version *version)
{
    const struct version *before = version->before = ledger_at(version->key, ANY_REVISION);
    if (before->revision)
        versions[before - versions].replaced = versions_count;
    if (version->kind != WATCH_PUT)
        return;
    version->created = before->count ? before->created : version->revision;
    version->count = before->count + 1;
}

void ledger_note(uint64_t revision, unsigned ordinal, enum watch_kind kind, struct bytes key,
                 struct bytes value, uint64_t lease)
{
    size_t position = ledger_after(revision - 1) + ordinal;
    struct version *version = &versions[position];
    if (position < versions_count) {
        REQUIRE(version->revision == revision && version->kind == kind &&
                    is_text(key, version->key) && is_text(value, version->value),
                "%s applies another change at revision %lu", running_process()->name, revision);
        return;
    }
    REQUIRE(position < CHANGES_MAX, "too many changes");
    *version =
        (struct version){revision, now_us, kind, text_of(key), text_of(value), .lease = lease};
    add_lineage(version);
    version->proposed_us = position ? version[-1].proposed_us : 0;
    trace(running_process()->name, "applies %lu: %s = %.12s", revision, version->key,
          kind == WATCH_PUT ? version->value : "(absent)");
    if (value.length) /* the keys of etcd's locks have none */
        apply_write(version);
    else if (kind != WATCH_PUT && version->key[0] != 'l')
        ledger_allow_deletion(version->key, -1);
    add_sizes(version, position ? version - 1 : &(struct version){0});
    versions_count++;
}

uint64_t ledger_revision(void)
{
    return versions_count ? versions[versions_count - 1].revision : 0;
}

size_t ledger_after(uint64_t revision)
{
    size_t low = 0, high = versions_count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (versions[middle].revision > revision)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

const struct version *ledger_get(size_t position)
{
    return position < versions_count ? &versions[position] : NULL;
}

const struct version *ledger_at(const char *key, uint64_t revision)
{
    static const struct version never_written = {.kind = WATCH_DELETE};
    for (size_t position = ledger_after(revision); position--;)
        if (!strcmp(versions[position].key, key))
            return &versions[position];
    return &never_written;
}

static int compare_keys(const void *a, const void *b)
{
    return strcmp((*(const struct version *const *)a)->key,
                  (*(const struct version *const *)b)->key);
}

struct records ledger_list(struct key_span span, size_t position)
{
    static const struct version *found[CHANGES_MAX];
    struct records records = {found};
    for (const struct version *each = versions; each < versions + position; each++) {
        if (each->kind != WATCH_PUT || (each->replaced && each->replaced < position))
            continue;
        int order = strcmp(each->key, span.start);
        if (span.end ? order >= 0 && strcmp(each->key, span.end) < 0 : !order)
            found[records.count++] = each;
    }
    qsort(found, records.count, sizeof(void *), compare_keys);
    return records;
}

void ledger_check_read(const char *key, const char *value, uint64_t key_revision, uint64_t first,
                       uint64_t last)
{
    for (const struct version *each = ledger_at(key, last);;
         each = ledger_at(key, each->revision - 1)) {
        if (each->kind == WATCH_PUT
                ? value && each->revision == key_revision && !strcmp(value, each->value)
                : !value)
            return;
        REQUIRE(each->revision > first, "%s is read as %.12s of revision %lu, but changed at %lu",
                key, value ? value : "absent", key_revision, each->revision);
    }
}
