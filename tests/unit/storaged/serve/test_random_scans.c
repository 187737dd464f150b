/* Sends scans with random combinations of all fields between writes, also combinations that no front
 * end uses. Each valid message must get a valid reply (invariant 9). */
#include "tests/unit/storaged/caller.h"

#include "proto/commands/eval.h"
#include "proto/commands/lease.h"
#include "tests/support/lib/chance.h"

#define KEYS 12000u /* more than one chunk or step reads */
#define ACTIONS 2000u
#define FRONT 8u /* the boot epoch of the caller */
#define SLOTS 4u
#define LEASES 3u
#define CLOCK_STEP_MS 1000u

static struct caller caller;
static struct store *store;
static struct chance chance;
static uint64_t clock_ms;
static struct scan_entry last_entry;  /* of the last transaction */
static struct scan_next slots[SLOTS]; /* recent scans, which may have ended */
static unsigned successes;

#define ONE_OF(...)                                                                                \
    ((const uint64_t[]){__VA_ARGS__})[chance_below(                                                \
        &chance, sizeof((const uint64_t[]){__VA_ARGS__}) / sizeof(uint64_t))]

static uint64_t sometimes(unsigned per_mille, uint64_t number)
{
    return chance_is(&chance, per_mille) ? number : 0;
}

/* The buffer has one byte more than the longest key. */
static size_t key_of(uint64_t number, uint8_t *key)
{
    memset(key, 0xff, LIMIT_KEY_BYTES_CAP + 1);
    int length = sprintf((char *)key, "%u/%02u/%05u", (unsigned)(number * 3 / KEYS),
                         (unsigned)(number / 200), (unsigned)number);
    return number % 500 == 7 ? LIMIT_KEY_BYTES_CAP : (size_t)length;
}

static size_t random_bound(unsigned per_mille, uint8_t *key)
{
    size_t length = key_of(chance_below(&chance, KEYS), key);
    return sometimes(per_mille, ONE_OF(2, 5, 8, length, length, LIMIT_KEY_BYTES_CAP));
}

/* ---- writes, whose results do not matter ---- */

static void apply_entry(uint8_t kind, struct buffer *data)
{
    struct apply_entry entry = {1, kind, data->bytes, data->length};
    ck_assert_int_eq(store_apply(store, &entry, &(struct command_result){0}), 0);
    buffer_free(data);
}

static void write_key(uint64_t number)
{
    uint8_t key[LIMIT_KEY_BYTES_CAP + 1];
    struct buffer data = {0};
    struct command command = {.operation = COMMAND_PUT, .key = key, .value = value};
    command.key_bytes = key_of(number, key);
    command.value_bytes = chance_is(&chance, 5) ? sizeof(value) : chance_below(&chance, 200);
    command.lease.id = sometimes(100, chance_between(&chance, 1, LEASES));
    command_encode(&data, &command);
    apply_entry(ENTRY_COMMAND, &data);
}

/* Its result has no space for the deleted records, so the store keeps a view. */
static void encode_deletion(struct buffer *data)
{
    uint8_t key[LIMIT_KEY_BYTES_CAP + 1], end[LIMIT_KEY_BYTES_CAP + 1];
    uint64_t first = chance_below(&chance, KEYS - 20);
    struct eval_item item = {.kind = EVAL_DELETE,
                             .flags = EVAL_PREVIOUS | EVAL_HAS_END,
                             .branch = eval_then(0),
                             .key = key,
                             .key_bytes = key_of(first, key),
                             .end = end,
                             .end_bytes = key_of(first + 10, end)};
    last_entry = (struct scan_entry){last_entry.ticket + 1, store_applied_index(store) + 1, 0};
    eval_put_head(data, &(struct eval_head){.front = FRONT, .ticket = last_entry.ticket}, 2);
    eval_put_item(data, &(struct eval_item){.kind = EVAL_BEGIN});
    eval_put_item(data, &item);
}

static void write_something(void)
{
    struct buffer data = {0};
    uint64_t choice = chance_below(&chance, 100), lease = chance_between(&chance, 1, LEASES);
    if (choice < 40) {
        for (uint64_t i = ONE_OF(1, 1, 100); i > 0; i--)
            write_key(chance_below(&chance, KEYS));
    } else if (choice < 45) {
        checkpoint(store);
    } else if (choice < 60) {
        clock_ms += CLOCK_STEP_MS;
        wire_put_u64(&data, clock_ms);
        apply_entry(ENTRY_CLOCK, &data);
    } else {
        if (choice < 62)
            compact_encode(&data, &(struct forget_before){store_applied_index(store) / 2});
        else if (choice < 65)
            lease_revoke_encode(&data, &(struct lease_revoke){.id = lease});
        else if (choice < 75)
            lease_grant_as_encode(&data, &(struct lease_grant_as){5000, lease});
        else
            encode_deletion(&data);
        apply_entry(ENTRY_COMMAND, &data);
    }
}

/* ---- scans ---- */

static uint64_t random_revision(void)
{
    uint64_t applied = store_applied_index(store);
    return ONE_OF(1, chance_between(&chance, 1, applied), applied - chance_below(&chance, 500),
                  applied, applied + 1, UINT64_MAX);
}

static void choose_list(struct scan_open *open)
{
    static const uint8_t prefixes[] = "\2\0\0\0002/\4\0\0\0000/01";
    open->delimiter = (const uint8_t *)"/0";
    open->delimiter_bytes = sometimes(400, ONE_OF(1, 1, 2));
    open->delimiter_from = (uint16_t)ONE_OF(0, 0, 2, 9, LIMIT_KEY_BYTES_CAP);
    open->search = (const uint8_t *)"77x";
    open->search_bytes = sometimes(150, ONE_OF(1, 2, 3));
    open->usage.depth = (uint16_t)sometimes(400, ONE_OF(1, 2, LIMIT_USAGE_DEPTH_MAX));
    open->usage.rows_max = (uint16_t)ONE_OF(1, 20, LIMIT_USAGE_ROWS_MAX);
    open->usage.is_growth = chance_is(&chance, 300);
    open->usage.prefixes = prefixes;
    open->usage.prefixes_bytes = ONE_OF(0, 0, 6, 9, sizeof(prefixes) - 1); /* 9: truncated */
}

static void choose_pin(struct scan_open *open, uint64_t scan)
{
    open->pins = chance_is(&chance, 600);
    open->scan = sometimes(700, scan);
    open->sizes_only = chance_is(&chance, 300);
    if (!chance_is(&chance, 400))
        return;
    open->entry.ticket = sometimes(800, last_entry.ticket);
    open->entry.index = ONE_OF(last_entry.index, last_entry.index, random_revision());
    open->entry.changes = (uint32_t)ONE_OF(0, 0, 0, 1, 5, UINT32_MAX);
}

static struct scan_open random_open(uint64_t scan)
{
    static uint8_t start[LIMIT_KEY_BYTES_CAP + 1], end[sizeof(start)], after[sizeof(start)];
    struct scan_open open = {.start = start, .end = end, .after = after};
    open.start_bytes = random_bound(600, start);
    open.end_bytes = random_bound(300, end);
    open.end_bytes += open.end_bytes && chance_is(&chance, 300);
    open.after_bytes = random_bound(200, after);
    for (unsigned flag = 1; flag < SCAN_FLAGS_MAX; flag *= 2)
        open.flags |= (uint8_t)sometimes(200, flag);
    open.index_min = sometimes(30, random_revision());
    open.keys_max = sometimes(500, ONE_OF(1, 2, 100, 5000, UINT64_MAX));
    open.is_time = chance_is(&chance, 200);
    uint64_t time_ms = ONE_OF(1, chance_below(&chance, clock_ms + 1), clock_ms, UINT64_MAX);
    open.at = sometimes(500, open.is_time ? time_ms : random_revision());
    open.with_lineage = chance_is(&chance, 600);
    open.lease = sometimes(150, chance_between(&chance, 1, LEASES + 1));
    if (chance_is(&chance, 500))
        choose_list(&open);
    if (chance_is(&chance, 500))
        choose_pin(&open, scan);
    return open;
}

/* Sometimes a write arrives between the steps of the call. */
static struct scan_chunk_head call(uint16_t type, const struct buffer *body)
{
    struct scan_chunk_head head;
    struct loop *loop = caller.harness.storaged.loop;
    caller_send(&caller, type, body);
    loop_again(loop);
    if (chance_is(&chance, 100)) {
        for (uint64_t i = chance_between(&chance, 2, 5); i > 0 && !caller.answer.is_there; i--)
            loop_turn(loop, HARNESS_TURN_MS);
        write_something();
    }
    HARNESS_UNTIL(&caller.harness, caller.answer.is_there);
    struct wire_reader reply = answer_body(&caller.answer, PROTO_SCAN_CHUNK);
    ck_assert_int_eq(scan_chunk_decode(&reply, &head, &(struct message_list){0}), 0);
    ck_assert_uint_ne(head.status, PROTO_STATUS_DAMAGED);
    successes += head.status == PROTO_STATUS_OK;
    return head;
}

static void open_scan(struct scan_next *slot)
{
    struct scan_open open = random_open(slot->scan);
    while (!scan_open_format.is_valid(&open))
        open = random_open(slot->scan);
    uint64_t scan = call(PROTO_SCAN_OPEN, scan_open_message(&open)).scan;
    if (scan)
        *slot = (struct scan_next){scan, 1, open.with_lineage};
}

static void continue_scan(struct scan_next *slot)
{
    struct scan_next next = *slot;
    next.chunk += chance_is(&chance, 30);
    next.with_lineage ^= chance_is(&chance, 30);
    slot->chunk += call(PROTO_SCAN_NEXT, scan_next_message(&next)).status == PROTO_STATUS_OK;
}

static void act(void)
{
    struct scan_next *slot = &slots[chance_below(&chance, SLOTS)];
    uint64_t choice = chance_below(&chance, 100);
    if (choice < 5)
        write_something();
    else if (choice < 45)
        open_scan(slot);
    else if (choice < 97)
        continue_scan(slot);
    else
        (void)caller_call(&caller, PROTO_SCAN_CLOSE, scan_close_message(slot->scan),
                          PROTO_SCAN_CLOSED);
}

START_TEST(test_each_valid_scan_message_gets_a_reply)
{
    struct buffer data = {0};
    const char *seed = getenv("CONURE_TEST_SEED");
    chance.state = seed ? strtoull(seed, NULL, 10) : 1;
    (void)fprintf(stderr, "CONURE_TEST_SEED=%llu\n", (unsigned long long)chance.state);
    caller_open(&caller);
    store = caller_store(&caller);
    caller.harness.storaged.readers.has_proposer = true;
    store_limit_history(store, ONE_OF(0, 1 << 20, 64 << 20, 64 << 20), 0);
    if (chance_is(&chance, 500))
        caller_shrink_overlays(&caller);
    count_versions_encode(&data, &(struct count_versions){});
    apply_entry(ENTRY_COMMAND, &data);
    for (uint64_t lease = 1; lease <= LEASES; lease++) {
        lease_grant_as_encode(&data, &(struct lease_grant_as){5000, lease});
        apply_entry(ENTRY_COMMAND, &data);
    }
    for (uint64_t i = 0; i < KEYS; i++)
        write_key(i);
    for (unsigned i = 0; i < ACTIONS; i++)
        act();
    ck_assert_uint_gt(successes, ACTIONS / 10);
    caller_close(&caller);
}
END_TEST

UNIT_MAIN("random_scans", test_each_valid_scan_message_gets_a_reply)
