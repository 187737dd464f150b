/* Searches for expensive reads. Each call combines random extremes of its parameters, on a store with
 * whatever makes reads expensive. The test fails if one step of storaged exceeds the bound of its call
 * (storaged/README.md), or if a call gets too many steps. The linker passes storaged's accesses to pages,
 * changes and keys through the counters below. CONURE_TEST_SEED=0 chooses a new seed. */
#include "tests/unit/storaged/caller.h"

#include "proto/commands/lease.h"
#include "proto/commands/lock.h"
#include "proto/commands/txn.h"
#include "proto/reads/backup.h"
#include "proto/reads/lease_list.h"
#include "proto/reads/lock_wait.h"
#include "proto/reads/scan.h"
#include "storaged/history/past.h"
#include "storaged/serve/scan/text_search.h"

#include <sys/param.h>

#define MIB ((uint64_t)1 << 20)
#define PICK(...)                                                                                  \
    ((const uint64_t[]){__VA_ARGS__}[random_next() % (sizeof((const uint64_t[]){__VA_ARGS__}) /    \
                                                      sizeof(uint64_t))])

static struct caller caller;

/* ---- counting work ---- */

struct work {
    uint64_t accesses; /* to a page, a change or a key in memory */
    uint64_t values;   /* bytes of values with pages of their own, without the largest one */
    uint64_t text;     /* the work of text searches, without the largest one */
    uint64_t largest_value, largest_text, last_page;
};

static struct work now, worst; /* of the current step, and of any since the last check */

static void add_sparing_largest(uint64_t *sum, uint64_t *largest, uint64_t amount)
{
    *sum += MIN(*largest, amount);
    *largest = MAX(*largest, amount);
}

/* Only the first access to a value checks it. */
static void add_value(struct page_ref ref, uint64_t bytes)
{
    if (ref.number != now.last_page)
        add_sparing_largest(&now.values, &now.largest_value, bytes);
    now.last_page = ref.number;
}

static void end_step(void)
{
    worst.accesses = MAX(worst.accesses, now.accesses);
    worst.values = MAX(worst.values, now.values);
    worst.text = MAX(worst.text, now.text);
    now = (struct work){0};
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,bugprone-macro-parentheses) */
#define WRAP(type, name, ...)                                                                      \
    type __real_##name(__VA_ARGS__);                                                               \
    type __wrap_##name(__VA_ARGS__);                                                               \
    type __wrap_##name(__VA_ARGS__)

WRAP(const uint8_t *, pager_read, struct pager *pager, struct page_ref ref, enum page_type type)
{
    const uint8_t *page = __real_pager_read(pager, ref, type);
    now.accesses++;
    if (page && type == PAGE_OVERFLOW)
        add_value(ref, (uint64_t)page_run(page) * PAGE_BYTES);
    return page;
}

WRAP(const uint8_t *, pager_read_value, struct pager *pager, struct page_ref ref, size_t bytes,
     uint64_t hash)
{
    add_value(ref, bytes);
    return __real_pager_read_value(pager, ref, bytes, hash);
}

WRAP(bool, pager_copy_value, struct pager *pager, struct page_ref ref, size_t bytes, uint64_t hash,
     uint8_t *into)
{
    add_value(ref, bytes);
    return __real_pager_copy_value(pager, ref, bytes, hash, into);
}

WRAP(int, change_read, struct bytes block, size_t *at, struct change_place *place,
     struct change *ret_change)
{
    now.accesses++;
    return __real_change_read(block, at, place, ret_change);
}

WRAP(bool, watch_accepts, const struct watch *watch, const uint8_t *key, size_t key_bytes)
{
    now.accesses++;
    return __real_watch_accepts(watch, key, key_bytes);
}

WRAP(struct key_place, key_list_first_from, const struct key_list *list, struct bytes key)
{
    now.accesses++;
    return __real_key_list_first_from(list, key);
}

WRAP(struct key_place, key_list_last_before, const struct key_list *list, struct bytes key)
{
    now.accesses++;
    return __real_key_list_last_before(list, key);
}

WRAP(struct key_place, key_list_next, const struct key_list *list, struct key_place place,
     bool is_reverse)
{
    now.accesses++;
    return __real_key_list_next(list, place, is_reverse);
}

WRAP(bool, text_search_finds, struct text_search *search, struct bytes in)
{
    size_t before = search->work;
    bool is_found = __real_text_search_finds(search, in);
    size_t work = search->work - before;
    ck_assert_uint_le(work,
                      in.length + TEXT_SEARCH_BYTE_WORK * (3 * in.length + 32 * search->length));
    add_sparing_largest(&now.text, &now.largest_text, work);
    return is_found;
}

static steps_fn *real_step; /* there is one call at a time */

static bool counted_step(void *context)
{
    bool has_more = real_step(context);
    end_step();
    return has_more;
}

WRAP(void, steps_begin, struct steps *steps, struct steps_work *work, steps_fn *fn, fetch_fn *scout,
     void *context)
{
    real_step = fn;
    __real_steps_begin(steps, work, counted_step, scout, context);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,bugprone-macro-parentheses) */

/* ---- the bounds ---- */

enum kind {
    GETS,
    RECENT,
    OLD_CHANGES,
    SCANS,
    COUNTS,
    SIZES,
    BACKUPS,
    LEASE_LISTS,
    LOCK_WAITS,
    KINDS
};

/* A size may be exceeded by the pages of one value. */
#define SOFT_BYTES (LIMIT_SCAN_CHUNK_BYTES_SOFT + PAGE_BYTES)
#define TEXT_MAX (MIB + MIB / 4)

/* The accesses are the number of items in a step, times those for one item in the deepest trees here. */
static struct bound {
    const char *name;
    struct work max, found;
    unsigned calls;
} bounds[KINDS] = {
    [GETS] = {"gets", {48 * (uint64_t)LIMIT_BATCH_RECORDS_MAX, MIB + MEMTABLE_LOADS_MAX * MIB / 4}},
    [RECENT] = {"recent changes", {80 * (uint64_t)8192, SOFT_BYTES}},
    /* An event may have a new and a previous value. */
    [OLD_CHANGES] = {"old changes",
                     {128 * (uint64_t)LOOKAHEAD_READ_CHANGES, SOFT_BYTES + LIMIT_VALUE_BYTES_CAP}},
    [SCANS] = {"scans", {32 * (uint64_t)LIMIT_SCAN_CHUNK_RECORDS_MAX, SOFT_BYTES, TEXT_MAX}},
    [COUNTS] = {"counts", {6 * (uint64_t)LIMIT_SCAN_CHUNK_COUNT_MAX, SOFT_BYTES, TEXT_MAX}},
    [SIZES] = {"sizes", {32 * (uint64_t)LIMIT_SCAN_CHUNK_RECORDS_MAX}},
    [BACKUPS] = {"backups", {32 * (uint64_t)DOWNLOADS_RECORDS_MAX, SOFT_BYTES}},
    [LEASE_LISTS] = {"lease lists", {96 * (uint64_t)(LEASE_LIST_MAX + LEASE_KEYS_SHOWN_MAX)}},
    [LOCK_WAITS] = {"lock waits", {16 * (uint64_t)8192}},
};

static void check_work(enum kind kind)
{
    struct bound *bound = &bounds[kind];
    ck_assert_msg(worst.accesses <= bound->max.accesses && worst.values <= bound->max.values &&
                      worst.text <= bound->max.text,
                  "a step of %s: %llu accesses, %llu bytes of values, %llu for the text",
                  bound->name, (unsigned long long)worst.accesses, (unsigned long long)worst.values,
                  (unsigned long long)worst.text);
    bound->found.accesses = MAX(bound->found.accesses, worst.accesses);
    bound->found.values = MAX(bound->found.values, worst.values);
    bound->found.text = MAX(bound->found.text, worst.text);
    bound->calls++;
}

/* Returns the number of its steps, or 0 if it was answered without steps. */
static uint64_t measure(struct bus_client *client, uint16_t type, const struct buffer *body)
{
    struct bus_client *front = caller.client;
    uint64_t before = steps_done(caller.harness.storaged.steps);
    now = worst = (struct work){0};
    caller.client = client;
    caller_send(&caller, type, body);
    caller.client = front;
    loop_again(caller.harness.storaged.loop);
    HARNESS_UNTIL(&caller.harness, caller.answer.is_there);
    end_step();
    uint64_t steps = steps_done(caller.harness.storaged.steps) - before;
    ck_assert_uint_le(steps, STEPS_OF_CALL_MAX);
    return steps;
}

static struct wire_reader call(enum kind kind, uint16_t type, const struct buffer *body,
                               uint16_t reply_type)
{
    (void)measure(kind == LEASE_LISTS ? caller.harness.client : caller.client, type, body);
    check_work(kind);
    return answer_body(&caller.answer, reply_type);
}

/* ---- the store ---- */

/* The first byte of a key. */
enum folder {
    LARGE = 'b',   /* values of one letter, the first of the largest size */
    CHANGED = 'c', /* after the first revisions */
    DELETED = 'd', /* by one entry */
    HOT = 'h',     /* changed nearly as often as past_find follows */
    LEASED = 'l',
    NEW = 'n', /* nearly all did not exist at first */
};

enum {
    LARGE_KEYS = 48,
    HOT_KEYS = 40,
    HOT_ROUNDS = 500,
    MARKS_MAX = 16,
    LOCKS = LEASE_LIST_MAX - 1
};

static struct {
    size_t key_bytes;
    unsigned keys;             /* in each of the big folders */
    uint64_t marks[MARKS_MAX]; /* the revisions between the phases. The time of mark N is N + 1 s */
    unsigned marks_count;
    uint64_t lease, waiting[LIMIT_LEASE_KEYS_MAX];
    uint8_t *letters;
} world;

/* Keys differ only at their end, which has the delimiter. */
static struct bytes key_of(uint64_t letter, unsigned number, uint8_t into[LIMIT_KEY_BYTES_CAP + 1])
{
    memset(into, 'a', world.key_bytes);
    into[0] = (uint8_t)letter;
    wire_store_u32(into + world.key_bytes - 5, __builtin_bswap32(number | 0x80000000));
    into[world.key_bytes - 1] = '/';
    into[world.key_bytes] = 0;
    return (struct bytes){into, world.key_bytes};
}

static void mark(void)
{
    struct command_result ignored;
    uint8_t time[8];
    world.marks[world.marks_count++] = store_applied_index(caller_store(&caller));
    wire_store_u64(time, (uint64_t)world.marks_count * 1000);
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_CLOCK, .data = time, .data_bytes = sizeof(time)};
    ck_assert_int_eq(store_apply(caller_store(&caller), &entry, &ignored), 0);
}

static void apply_operations(const struct txn_operation *operations, unsigned count)
{
    struct buffer command = {0};
    txn_encode(&command, &(struct txn_lists){.thens = operations,
                                             .thens_count = count,
                                             .result_bytes_max = TXN_RESULT_BYTES_MAX});
    (void)caller_apply(&caller, &command);
}

static void put_keys(enum folder letter, unsigned count, unsigned distance)
{
    static struct txn_operation puts[LIMIT_TXN_OPERATIONS_MAX];
    static uint8_t keys[LIMIT_TXN_OPERATIONS_MAX][LIMIT_KEY_BYTES_CAP + 1];
    unsigned added = 0;
    for (unsigned i = 0; i < count; i += distance) {
        struct bytes key = key_of(letter, i, keys[added]);
        puts[added++] = (struct txn_operation){.kind = TXN_PUT,
                                               .key = key.bytes,
                                               .key_bytes = key.length,
                                               .lease.id = letter == LEASED ? world.lease : 0};
        if (added == LIMIT_TXN_OPERATIONS_MAX || i + distance >= count) {
            apply_operations(puts, added);
            added = 0;
        }
    }
}

static void put_large(unsigned count)
{
    uint8_t key[LIMIT_KEY_BYTES_CAP + 1];
    for (unsigned i = 0; i < count; i++)
        (void)put(caller_store(&caller), key, key_of(LARGE, i, key).length, world.letters,
                  i ? MIB / 4 : LIMIT_VALUE_BYTES_CAP);
}

/* The last lock has the longest queue that a list shows. */
static void add_locks(void)
{
    uint8_t name[LIMIT_LOCK_NAME_BYTES_MAX] = {0};
    for (unsigned i = 0; i <= LOCKS + LIMIT_LEASE_KEYS_MAX; i++) {
        struct buffer command = {0};
        wire_store_u32(name + sizeof(name) - 4, __builtin_bswap32(MIN(i, LOCKS)));
        lock_command_encode(&command, &(struct lock_command){.operation = COMMAND_ACQUIRE_LOCK,
                                                             .is_waiting = true,
                                                             .ttl_ms = LIMIT_TTL_MS_MAX,
                                                             .name = name,
                                                             .name_bytes = sizeof(name)});
        world.waiting[i % LIMIT_LEASE_KEYS_MAX] = caller_apply(&caller, &command);
    }
}

static void open_world(size_t key_bytes, unsigned keys)
{
    struct buffer command = {0};
    world.key_bytes = key_bytes;
    world.keys = keys;
    world.letters = memset(memory_new(LIMIT_VALUE_BYTES_CAP), 'a', LIMIT_VALUE_BYTES_CAP);
    caller_open(&caller);
    store_limit_history(caller_store(&caller), LIMIT_HISTORY_BYTES_CAP, 0);
    count_versions_encode(&command, &(struct count_versions){});
    (void)caller_apply(&caller, &command);
    add_locks();
    lease_grant_encode(&command, &(struct lease_grant){LIMIT_TTL_MS_MAX});
    world.lease = caller_apply(&caller, &command);
    mark();
    put_keys(HOT, HOT_KEYS, 1);
    put_keys(NEW, keys, 1000);
    put_keys(DELETED, MIN(keys, LIMIT_TXN_DELETED_KEYS_MAX), 1);
    put_keys(CHANGED, keys, 1);
    put_keys(LEASED, LIMIT_LEASE_KEYS_MAX, 1);
    put_large(LARGE_KEYS);
    mark();
    put_keys(NEW, keys, 1);
    put_large(LARGE_KEYS / 2);
    mark();
    for (unsigned i = 0; i < HOT_ROUNDS * HOT_KEYS; i++) {
        uint8_t key[LIMIT_KEY_BYTES_CAP + 1];
        (void)put(caller_store(&caller), key, key_of(HOT, i % HOT_KEYS, key).length, "", 0);
    }
    mark();
    put_keys(CHANGED, keys, 1);
    mark();
    apply_operations(&(struct txn_operation){.kind = TXN_DELETE_RANGE,
                                             .key = (const uint8_t *)"d",
                                             .key_bytes = 1,
                                             .value = (const uint8_t *)"e",
                                             .value_bytes = 1},
                     1);
    mark();
    checkpoint(caller_store(&caller));
    put_keys(CHANGED, keys, keys / 4); /* with a memtable, they prevent counting whole leaves */
}

/* ---- calls ---- */

static uint64_t random_folder(void)
{
    return PICK(LARGE, CHANGED, DELETED, HOT, LEASED, NEW);
}

static uint64_t random_revision(void)
{
    return world.marks[random_next() % world.marks_count];
}

/* One key, a folder, or everything from a folder on. */
static void choose_range(struct bytes *start, struct bytes *end)
{
    static uint8_t first[LIMIT_KEY_BYTES_CAP + 1], last[LIMIT_KEY_BYTES_CAP + 1];
    uint64_t letter = random_folder(), extent = PICK(0, 1, 1, 2);
    *start = key_of(letter, extent ? 0 : (unsigned)PICK(0, 1, HOT_KEYS - 1, world.keys - 1), first);
    *end = extent == 0   ? (struct bytes){first, start->length + 1}
           : extent == 1 ? key_of(letter, UINT32_MAX, last)
                         : (struct bytes){last, 0};
}

static void try_gets(void)
{
    struct buffer body = {0};
    uint8_t key[LIMIT_KEY_BYTES_CAP + 1];
    uint64_t letter = random_folder(), at = PICK(0, random_revision(), world.marks[1]);
    uint64_t revisions = at ? PICK(1, 2) : 1;
    unsigned keys = letter == HOT && at ? HOT_KEYS : world.keys;
    read_begin(&body, &(struct read_head){.with_lineage = PICK(0, 1)});
    for (unsigned i = 0; i < LIMIT_BATCH_RECORDS_MAX; i++) {
        unsigned number = letter == LARGE ? 1 + i % (LARGE_KEYS - 1) : i * 997 % keys;
        read_add(&body,
                 &(struct read_key){key, key_of(letter, number, key).length, at + i % revisions});
    }
    (void)call(GETS, PROTO_READ, &body, PROTO_READ_OK);
    buffer_free(&body);
}

static void try_watch(void)
{
    struct bytes start, end;
    struct watch_head head;
    struct message_list list;
    choose_range(&start, &end);
    struct watch watch = {.from = random_revision() + 1,
                          .filter = (uint8_t)PICK(WATCH_KEY, WATCH_PREFIX, WATCH_RANGE),
                          .with_replaced = PICK(0, 1),
                          .bytes_soft = LIMIT_SCAN_CHUNK_BYTES_SOFT,
                          .key = start.bytes,
                          .key_bytes = start.length,
                          .end = end.bytes,
                          .end_bytes = end.length};
    if (watch.filter == WATCH_PREFIX)
        watch.key_bytes = PICK(0, world.key_bytes - 5, world.key_bytes - 5);
    watch.with_lineage = PICK(1, 1, 0);
    watch.hides_compacted = watch.with_lineage && PICK(0, 1);
    for (unsigned i = 0; i < 3; i++) {
        uint64_t steps = measure(caller.client, PROTO_WATCH, watch_message(&watch));
        check_work(steps ? OLD_CHANGES : RECENT);
        struct wire_reader reply = answer_body(&caller.answer, PROTO_WATCH_OK);
        ck_assert_int_eq(watch_ok_decode(&reply, &head, &list), 0);
        ck_assert_uint_eq(head.status, PROTO_STATUS_OK);
        watch.from = head.next;
        watch.skip = head.next_skip;
    }
}

/* Reads some chunks. */
static void try_scan(const struct scan_open *open)
{
    uint16_t type = PROTO_SCAN_OPEN;
    enum kind kind = open->flags & (SCAN_COUNT_ONLY | SCAN_COUNT_ALL) && !open->at ? COUNTS : SCANS;
    kind = open->usage.depth ? SIZES : kind;
    struct buffer *body = scan_open_message(open);
    struct scan_chunk_head head = {.scan = 1};
    struct message_list list;
    uint64_t scan = 0;
    for (uint32_t chunk = 0; chunk < 4 && head.scan; chunk++) {
        struct wire_reader reply = call(kind, type, body, PROTO_SCAN_CHUNK);
        ck_assert_int_eq(scan_chunk_decode(&reply, &head, &list), 0);
        ck_assert(!head.status || (head.status == PROTO_STATUS_BUSY && open->flags & SCAN_SHORT));
        scan = MAX(scan, head.scan);
        type = PROTO_SCAN_NEXT;
        body = scan_next_message(&(struct scan_next){scan, chunk + 1, open->with_lineage});
    }
    (void)call(kind, PROTO_SCAN_CLOSE, scan_close_message(scan), PROTO_SCAN_CLOSED);
}

static struct scan_open random_open(void)
{
    struct bytes start, end;
    choose_range(&start, &end);
    return (struct scan_open){.flags = (uint8_t)(PICK(0, SCAN_REVERSE) |
                                                 PICK(0, SCAN_KEYS_ONLY, SCAN_COUNT_ONLY) |
                                                 PICK(0, 0, 0, SCAN_SHORT)),
                              .keys_max = PICK(0, 0, 1, LIMIT_SCAN_CHUNK_RECORDS_MAX, UINT32_MAX),
                              .at = PICK(0, random_revision(), world.marks[1]),
                              .start = start.bytes,
                              .start_bytes = start.length,
                              .end = end.bytes,
                              .end_bytes = end.length};
}

static uint64_t random_time(void)
{
    return 1000 * (1 + random_next() % world.marks_count);
}

static void try_range(void)
{
    struct scan_open open = random_open();
    open.is_time = PICK(0, 0, 1);
    if (open.is_time) {
        open.at = random_time();
    } else if (PICK(0, 1)) {
        open.flags = SCAN_VERSIONS;
        open.at = 0;
    }
    try_scan(&open);
}

/* Nearly every place in the keys and values begins and ends like the text and the delimiter. */
static void try_list(void)
{
    uint8_t text[LIMIT_KEY_BYTES_CAP];
    struct scan_open open = random_open();
    size_t bytes = PICK(3, LIMIT_KEY_BYTES_CAP / 2, LIMIT_KEY_BYTES_CAP);
    memset(text, 'a', bytes);
    text[bytes - 2] = '!';
    open.search = text;
    open.search_bytes = PICK(0, bytes);
    open.delimiter = PICK(0, 1) ? text : (const uint8_t *)"/";
    open.delimiter_bytes = PICK(0, open.delimiter == text ? bytes : 1);
    open.is_time = PICK(0, 0, 1);
    open.at = open.is_time ? random_time() : open.at;
    try_scan(&open);
}

static void try_usage(void)
{
    struct scan_open open = random_open();
    open.flags &= SCAN_SHORT;
    open.delimiter = (const uint8_t *)(PICK(0, 1) ? "/" : "0");
    open.delimiter_bytes = 1;
    open.usage = (struct scan_usage){.depth = (uint16_t)PICK(1, LIMIT_USAGE_DEPTH_MAX),
                                     .rows_max = (uint16_t)PICK(1, LIMIT_USAGE_ROWS_MAX),
                                     .is_growth = open.at && PICK(0, 1)};
    try_scan(&open);
}

static void try_records(void)
{
    struct scan_open open = random_open();
    open.with_lineage = true;
    open.flags |= (uint8_t)PICK(0, SCAN_COUNT_ALL);
    if (PICK(0, 1)) {
        try_scan(&open);
        return;
    }
    open.flags &= (uint8_t)~SCAN_SHORT;
    open.pins = true;
    open.sizes_only = PICK(0, 1);
    if (PICK(0, 1)) /* within a transaction whose view is gone */
        open.entry = (struct scan_entry){.index = random_revision(), .changes = 1};
    open.at = open.entry.index ? 0 : open.at;
    try_scan(&open);
}

static void try_leases(void)
{
    struct scan_open open = {.flags = (uint8_t)PICK(0, SCAN_COUNT_ONLY),
                             .with_lineage = true,
                             .lease = PICK(0, world.lease)};
    open.flags |= open.lease ? 0 : SCAN_LEASES;
    try_scan(&open);
    struct lease_list_use use = {.leadership = 1,
                                 .list = {.is_of_locks = PICK(0, 1), .count_max = LEASE_LIST_MAX}};
    (void)call(LEASE_LISTS, PROTO_LEASE_LIST_USE, lease_list_use_message(&use),
               PROTO_LEASE_LIST_USED);
}

/* The last lease does not wait, so that there is a reply. */
static void try_lock_wait(void)
{
    struct buffer body = {0};
    lock_wait_begin(&body);
    for (unsigned i = 0; body.length + 2 * sizeof(struct lock_lease) <=
                         proto_entry_of(PROTO_LOCK_WAIT)->body_bytes_max;
         i++)
        lock_wait_add(&body, &(struct lock_lease){world.waiting[i % LIMIT_LEASE_KEYS_MAX]});
    lock_wait_add(&body, &(struct lock_lease){1});
    (void)call(LOCK_WAITS, PROTO_LOCK_WAIT, &body, PROTO_LOCK_WAIT_OK);
    buffer_free(&body);
}

/* These have no parameters. A snapshot for another node has the chunks of a backup. */
static void read_backups(void)
{
    struct backup_part part = {0};
    struct export_part exported = {0};
    for (uint32_t i = 0; !part.is_last; i++) {
        struct wire_reader reply =
            call(BACKUPS, PROTO_BACKUP, backup_message(&(struct backup_request){part.view, i}),
                 PROTO_BACKUP_PART);
        ck_assert(!backup_part_decode(&reply, &part) && !part.status);
    }
    for (uint32_t i = 0; !i || exported.view; i++) {
        struct wire_reader reply =
            call(BACKUPS, PROTO_EXPORT, backup_message(&(struct backup_request){exported.view, i}),
                 PROTO_EXPORT_PART);
        ck_assert(!export_part_decode(&reply, &exported) && !exported.status);
    }
}

/* ---- tests ---- */

static uint64_t number_of(const char *variable, uint64_t otherwise)
{
    const char *text = getenv(variable);
    return text ? strtoull(text, NULL, 10) : otherwise;
}

static void search(size_t key_bytes, unsigned keys)
{
    static void (*const tries[])(void) = {
        try_gets, try_watch,   try_watch,   try_watch,  try_range,     try_list, try_list,
        try_list, try_records, try_records, try_leases, try_lock_wait, try_usage};
    random_state = number_of("CONURE_TEST_SEED", 54);
    random_state = random_state ? random_state : clock_wall_ms();
    (void)fprintf(stderr, "CONURE_TEST_SEED=%llu\n", (unsigned long long)random_state);
    open_world(key_bytes, keys);
    for (uint64_t i = number_of("CONURE_TRIES", 200); i > 0; i--)
        tries[random_next() % (sizeof(tries) / sizeof(*tries))]();
    read_backups();
    for (const struct bound *bound = bounds; bound < bounds + KINDS; bound++) {
        (void)fprintf(stderr,
                      "%s: %u calls; a step had up to %llu accesses, %llu bytes of values, %llu "
                      "for the text\n",
                      bound->name, bound->calls, (unsigned long long)bound->found.accesses,
                      (unsigned long long)bound->found.values,
                      (unsigned long long)bound->found.text);
        ck_assert_uint_gt(bound->found.accesses, 0);
    }
    free(world.letters);
    caller_close(&caller);
}

START_TEST(test_read_work_is_bounded_with_many_short_keys)
{
    search(6, 5 * LIMIT_SCAN_CHUNK_COUNT_MAX / 4);
}
END_TEST

START_TEST(test_read_work_is_bounded_with_the_longest_keys)
{
    search(LIMIT_KEY_BYTES_CAP, 3 * LIMIT_SCAN_CHUNK_RECORDS_MAX);
}
END_TEST

UNIT_MAIN_WITHIN(1200, "read_work", test_read_work_is_bounded_with_many_short_keys,
                 test_read_work_is_bounded_with_the_longest_keys)
