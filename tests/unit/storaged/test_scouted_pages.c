/* Scouts agree with their work. Each trial sends a random command or read to a store of which no page is
 * cached, and counts two kinds of pages: those for which the event loop has waited, because no scout had
 * named them, and those that were fetched but not read. CONURE_TEST_SEED=0 chooses a new seed. */
#include "tests/unit/storaged/scouted_store.h"

/* ---- commands for keys ---- */

static void try_put(void)
{
    struct command command = put_of(random_key(), (struct key_lease){0});
    if (PICK(0, 1))
        command = (struct command){
            .operation = COMMAND_DELETE, .key = command.key, .key_bytes = command.key_bytes};
    TRY(command_encode, &command);
}

static void try_put_with_lease(void)
{
    struct command command =
        put_of(random_key(), PICK(0, 1) ? (struct key_lease){.id = 1 + below(SHARED_LEASES)}
                                        : (struct key_lease){.ttl_ms = LIMIT_TTL_MS_MAX});
    TRY(command_encode, &command);
}

static struct txn_compare random_txn_compare(void)
{
    unsigned number = random_key();
    struct bytes key = key_of(number);
    uint8_t kind =
        (uint8_t)PICK(TXN_EXISTS, TXN_EXISTS, TXN_VALUE, TXN_VALUE, TXN_ABSENT, TXN_REVISION);
    return (struct txn_compare){.kind = kind,
                                .key = key.bytes,
                                .key_bytes = key.length,
                                .value = value,
                                .value_bytes = kind == TXN_VALUE ? value_bytes_of(number) : 0};
}

static struct txn_operation random_txn_operation(void)
{
    unsigned number = random_key();
    struct bytes key = key_of(number), end = key_of(number + (unsigned)PICK(1, 10, 300));
    struct txn_operation operation = {
        .kind = (uint8_t)PICK(TXN_PUT, TXN_PUT, TXN_GET, TXN_GET, TXN_DELETE, TXN_DELETE_RANGE),
        .key = key.bytes,
        .key_bytes = key.length};
    if (operation.kind == TXN_PUT) {
        operation.value = value;
        operation.value_bytes = value_bytes_of(number);
        operation.lease.id = PICK(0, 1 + below(SHARED_LEASES));
    } else if (operation.kind == TXN_DELETE_RANGE) {
        operation.value = end.bytes;
        operation.value_bytes = end.length;
    }
    return operation;
}

static void try_txn(void)
{
    struct txn_compare compares[3];
    struct txn_operation operations[ITEMS_MAX];
    for (unsigned i = 0; i < 3; i++)
        compares[i] = random_txn_compare();
    for (unsigned i = 0; i < ITEMS_MAX; i++)
        operations[i] = random_txn_operation();
    TRY(txn_encode,
        &(struct txn_lists){compares, operations, operations + ITEMS_MAX / 2, below(4),
                            below(ITEMS_MAX / 2), below(ITEMS_MAX / 2), TXN_RESULT_BYTES_MAX});
}

/* The stored values are not counters, so each key is deleted first. */
static void try_increments(void)
{
    struct txn_operation operations[ITEMS_MAX];
    for (unsigned i = 0; i + 1 < ITEMS_MAX; i += 2) {
        struct bytes key = key_of(random_key());
        operations[i] = (struct txn_operation){TXN_DELETE, key.bytes, nullptr, key.length};
        operations[i + 1] =
            (struct txn_operation){TXN_INCREMENT, key.bytes, (const uint8_t *)"1", key.length, 1};
    }
    TRY(txn_encode, &(struct txn_lists){.thens = operations,
                                        .thens_count = 2 + 2 * below(ITEMS_MAX / 4),
                                        .result_bytes_max = TXN_RESULT_BYTES_MAX});
}

static struct eval_item item_of(uint8_t kind, uint16_t branch, unsigned number, uint64_t keys)
{
    struct bytes key = key_of(number),
                 end = keys ? key_of(number + (unsigned)keys) : (struct bytes){0};
    return (struct eval_item){.kind = kind,
                              .flags = keys ? EVAL_HAS_END : 0,
                              .branch = branch,
                              .key = key.bytes,
                              .key_bytes = key.length,
                              .end = end.bytes,
                              .end_bytes = end.length};
}

/* Most hold for all keys, and the others for none. */
static struct eval_item random_compare(uint16_t branch, uint64_t keys)
{
    struct eval_item item = item_of(EVAL_COMPARE, branch, random_key(), keys);
    item.target = (uint8_t)PICK(EVAL_VERSION, EVAL_CREATED, EVAL_MODIFIED, EVAL_LEASE, EVAL_VALUE,
                                EVAL_VALUE);
    item.orders = (uint8_t)PICK(EVAL_GREATER | EVAL_EQUAL, EVAL_GREATER | EVAL_EQUAL, EVAL_LESS);
    return item;
}

static struct eval_item random_operation(uint16_t branch, bool may_write)
{
    uint8_t kind = may_write ? (uint8_t)PICK(EVAL_RANGE, EVAL_PUT, EVAL_DELETE) : EVAL_RANGE;
    unsigned number = random_key();
    struct eval_item item =
        item_of(kind, branch, number,
                kind == EVAL_PUT ? 0 : PICK(0, 0, 10, 30, kind == EVAL_RANGE ? 1000 : 30));
    if (kind == EVAL_RANGE) {
        item.flags |=
            (uint8_t)(PICK(0, EVAL_REVERSE) | PICK(0, 0, EVAL_KEYS_ONLY, EVAL_COUNT_ONLY));
        item.keys_max = item.end_bytes ? PICK(1, 5, 20) : 0;
        return item;
    }
    item.flags |= (uint8_t)PICK(0, EVAL_PREVIOUS);
    if (kind == EVAL_PUT && number < KEYS - FOLDER_KEYS && !below(8)) {
        item.flags |= EVAL_KEEP_VALUE | EVAL_KEEP_LEASE;
    } else if (kind == EVAL_PUT) {
        item.value = value;
        item.value_bytes = value_bytes_of(number);
        item.number = PICK(0, 1 + below(SHARED_LEASES));
    }
    return item;
}

static void encode_items(struct buffer *into, const struct eval_item *items, unsigned count)
{
    eval_put_head(into, &(struct eval_head){.records_bytes_max = LIMIT_TXN_RECORDS_BYTES_MAX},
                  count);
    for (unsigned i = 0; i < count; i++)
        eval_put_item(into, &items[i]);
}

/* With up to three nested transactions. */
static void encode_eval(struct buffer *into, bool may_write)
{
    struct eval_item items[ITEMS_MAX];
    unsigned count = 0;
    for (unsigned begins = 0, last = below(3); begins <= last; begins++) {
        items[count++] = (struct eval_item){
            .kind = EVAL_BEGIN, .branch = begins ? (uint16_t)(1 + below(2 * (uint64_t)begins)) : 0};
        for (unsigned i = below(3); i; i--)
            items[count++] = random_compare(eval_then(begins), 0);
        for (unsigned i = 1 + below(5); i; i--)
            items[count++] =
                random_operation((uint16_t)PICK(eval_then(begins), eval_else(begins)), may_write);
    }
    encode_items(into, items, count);
}

static void try_eval(void)
{
    TRY(encode_eval, true);
}

/* As Kubernetes updates and deletes: the value is read only if the compare fails. */
static void try_compare_and_swap(void)
{
    unsigned number = below(1000);
    struct eval_item items[] = {
        {EVAL_BEGIN},
        item_of(EVAL_COMPARE, eval_then(0), number, 0),
        item_of((uint8_t)PICK(EVAL_PUT, EVAL_DELETE), eval_then(0), number, 0),
        item_of(EVAL_RANGE, eval_else(0), number, 0)};
    items[1].target = EVAL_MODIFIED;
    items[1].orders = (uint8_t)PICK(EVAL_GREATER, EVAL_GREATER, EVAL_LESS);
    prepare_key(number);
    TRY(encode_items, items, 4);
}

static void try_range_compare(void)
{
    struct eval_item items[] = {{EVAL_BEGIN}, random_compare(eval_then(0), PICK(10, 300, KEYS))};
    TRY(encode_items, items, 2);
}

static void try_once(void)
{
    struct buffer command = {0};
    struct command inner = put_of(random_key(), (struct key_lease){0});
    encode_once(&command, PICK(1, random_next(), random_next()));
    command_encode(&command, &inner);
    try_command(&command);
}

/* ---- other commands ---- */

static void try_forget(void)
{
    unsigned count = (unsigned)PICK(1, 30, 300);
    struct tree_record oldest;
    prepare_results(count);
    ck_assert_int_eq(system_find(model.store, (struct bytes){(const uint8_t *)"T", 1}, &oldest), 0);
    TRY(forget_encode, &(struct forget){oldest.revision + count - 1});
}

static void try_grant(void)
{
    if (PICK(0, 1))
        TRY(lease_grant_encode, &(struct lease_grant){LIMIT_TTL_MS_MAX});
    else
        TRY(lease_grant_as_encode, &(struct lease_grant_as){LIMIT_TTL_MS_MAX, random_lease()});
}

static void try_revoke(void)
{
    TRY(lease_revoke_encode, &(struct lease_revoke){random_lease(), PICK(0, 1)});
}

static void try_save_deadlines(void)
{
    uint8_t deadlines[LEASE_DEADLINES_MAX][LEASE_DEADLINE_BYTES];
    size_t count = PICK(1, 10, LEASE_DEADLINES_MAX);
    for (size_t i = 0; i < count; i++) {
        wire_store_u64(deadlines[i], random_lease());
        wire_store_u64(deadlines[i] + 8, LIMIT_TTL_MS_MAX);
    }
    TRY(save_deadlines_encode, &(struct save_deadlines){1, store_applied_index(model.store),
                                                        *deadlines, count * LEASE_DEADLINE_BYTES});
}

static void try_lock(void)
{
    struct buffer command = {0}, *acquire = begin_command();
    uint32_t name = below(LOCKS);
    encode_acquire(acquire, name);
    uint64_t lease = prepare(acquire), choice = below(3);
    if (choice == 0)
        with_client_encode(
            &command, &(struct with_client){.client = (const uint8_t *)"ann", .client_bytes = 3});
    if (choice < 2)
        encode_acquire(&command, name);
    else
        lock_command_encode(&command, &(struct lock_command){.operation = COMMAND_RELEASE_LOCK,
                                                             .lease = lease,
                                                             .name = (uint8_t *)&name,
                                                             .name_bytes = sizeof(name)});
    try_command(&command);
}

static void try_access(void)
{
    struct token token = {.rights = TOKEN_TOKENS, .id = {(char)('a' + below(4))}};
    uint64_t choice = below(3);
    if (choice < 2)
        TRY((choice ? token_create_encode : token_delete_encode), &token);
    else
        TRY(auth_change_encode,
            &(struct auth_change){(enum auth_action)PICK(AUTH_ADD_USER, AUTH_DELETE_USER),
                                  .user = (uint8_t *)token.id, .user_bytes = 1});
}

/* These commands have no scout, and change records of two kinds. */
static void try_expiring_token(void)
{
    struct expiring_token command = {TOKEN_LEASE_MIN + below(1000), 5000, {.id = "expiring"}};
    TRY(token_create_expiring_encode, &command);
    TRY(token_change_encode, &command.token);
    TRY(token_delete_encode, &command.token);
}

static void try_erasure(void)
{
    struct buffer command = {0};
    erase_history_encode(&command, &(struct erase_history){ERASE_HISTORY_ALL});
    try_command(&command);
}

static void try_one_record(void)
{
    struct buffer command = {0};
    uint64_t choice = below(3);
    if (choice == 0)
        count_versions_encode(&command, &(struct count_versions){});
    else if (choice == 1)
        compact_encode(&command, &(struct forget_before){model.store->compacted + 1});
    else
        clear_deadline_encode(&command, &(struct clear_deadline){random_lease()});
    try_command(&command);
}

/* ---- reads ---- */

static void try_gets(void)
{
    struct buffer body = {0};
    read_begin(&body, &(struct read_head){.with_lineage = PICK(0, 1), .only_cached = !below(4)});
    for (uint64_t i = PICK(1, 10, 100); i; i--) {
        struct bytes key = key_of(random_key());
        read_add(&body, &(struct read_key){key.bytes, key.length, below(20) ? 0 : filled_index});
    }
    begin_trial();
    (void)call(PROTO_READ, &body, PROTO_READ_OK);
    buffer_free(&body);
}

/* Their reply is full after a tenth of them. */
static void try_too_many_gets(void)
{
    struct buffer body = {0};
    read_begin(&body, &(struct read_head){0});
    for (unsigned i = 0; i < 1000; i++) {
        struct bytes key = key_of(below(1000));
        read_add(&body, &(struct read_key){key.bytes, key.length});
    }
    begin_trial();
    (void)call(PROTO_READ, &body, PROTO_READ_OK);
    buffer_free(&body);
}

static void try_evaluate(void)
{
    struct buffer command = {0};
    encode_eval(&command, false);
    begin_trial();
    (void)call(PROTO_EVALUATE,
               evaluate_message(
                   &(struct evaluate){.command = command.bytes, .command_bytes = command.length}),
               PROTO_EVALUATED);
    buffer_free(&command);
}

static struct scan_open random_open(void)
{
    unsigned number = random_key();
    struct bytes start = key_of(number), end = key_of(number + (unsigned)PICK(30, 1000, KEYS));
    return (struct scan_open){.flags = (uint8_t)PICK(0, SCAN_REVERSE),
                              .keys_max = PICK(0, 0, 10, 500),
                              .start = start.bytes,
                              .start_bytes = start.length,
                              .end = end.bytes,
                              .end_bytes = end.length};
}

/* Reads all chunks. */
static void try_scan(const struct scan_open *open)
{
    struct scan_chunk_head head;
    struct message_list list;
    begin_trial();
    struct wire_reader reply = call(PROTO_SCAN_OPEN, scan_open_message(open), PROTO_SCAN_CHUNK);
    for (uint32_t chunk = 1;; chunk++) {
        ck_assert_int_eq(scan_chunk_decode(&reply, &head, &list), 0);
        ck_assert_uint_eq(head.status, PROTO_STATUS_OK);
        if (!head.scan)
            return;
        reply = call(PROTO_SCAN_NEXT,
                     scan_next_message(&(struct scan_next){head.scan, chunk, open->with_lineage}),
                     PROTO_SCAN_CHUNK);
    }
}

static void try_list(void)
{
    struct scan_open open = random_open();
    open.with_lineage = PICK(0, 1);
    open.flags |=
        (uint8_t)(PICK(0, SCAN_KEYS_ONLY) | (open.with_lineage ? PICK(0, SCAN_COUNT_ALL) : 0));
    try_scan(&open);
}

static void try_count(void)
{
    struct scan_open open = random_open();
    open.flags = SCAN_COUNT_ONLY;
    open.with_lineage = PICK(0, 1);
    try_scan(&open);
}

static void try_folders(void)
{
    struct scan_open open = random_open();
    open.delimiter = (const uint8_t *)"/";
    open.delimiter_bytes = 1;
    try_scan(&open);
}

static void try_search(void)
{
    struct scan_open open = random_open();
    open.search = (const uint8_t *)"r-77";
    open.search_bytes = 4;
    open.flags |= (uint8_t)PICK(0, SCAN_KEYS_ONLY);
    try_scan(&open);
}

static void try_usage(void)
{
    struct scan_open open = random_open();
    open.flags = 0;
    open.delimiter = (const uint8_t *)"/";
    open.delimiter_bytes = 1;
    open.usage = (struct scan_usage){.depth = 1, .rows_max = 10, .is_growth = PICK(0, 1)};
    open.at = open.usage.is_growth ? filled_index : 0;
    try_scan(&open);
}

static void try_leases(void)
{
    struct scan_open open = {.with_lineage = true, .lease = PICK(0, 1 + below(SHARED_LEASES))};
    open.flags = open.lease ? 0 : SCAN_LEASES;
    try_scan(&open);
}

static void try_old_list(void)
{
    struct scan_open open = random_open();
    open.flags |= (uint8_t)PICK(0, 0, SCAN_KEYS_ONLY);
    open.is_time = PICK(0, 1);
    open.with_lineage = !open.is_time && PICK(0, 1);
    open.at = open.is_time ? 2000 + below(KEYS / 2) : filled_index + below(KEYS);
    try_scan(&open);
}

static void try_versions(void)
{
    unsigned number = below(PICK(1000, KEYS));
    for (uint64_t i = PICK(0, 3, 50); i; i--)
        prepare_key(number);
    struct bytes key = key_of(number);
    try_scan(
        &(struct scan_open){.flags = SCAN_VERSIONS, .start = key.bytes, .start_bytes = key.length});
}

static void try_watch_from(uint64_t from, uint64_t until)
{
    struct bytes key = key_of(random_key());
    struct watch watch = {.from = from,
                          .filter = WATCH_PREFIX,
                          .with_replaced = PICK(0, 1),
                          .bytes_soft = LIMIT_SCAN_CHUNK_BYTES_SOFT,
                          .key = key.bytes,
                          .key_bytes = PICK(0, 2, 4),
                          .with_lineage = PICK(0, 1),
                          .with_authors = PICK(0, 1)};
    struct watch_head head;
    struct message_list list;
    begin_trial();
    while (watch.from <= until) {
        struct wire_reader reply = call(PROTO_WATCH, watch_message(&watch), PROTO_WATCH_OK);
        ck_assert(!watch_ok_decode(&reply, &head, &list) && !head.status);
        watch.from = head.next;
        watch.skip = head.next_skip;
    }
}

static void try_recent_watch(void)
{
    uint64_t from = store_applied_index(model.store) + 1;
    for (uint64_t i = PICK(1, 30, 300); i; i--)
        prepare_key(random_key());
    try_watch_from(from, store_applied_index(model.store));
}

static void try_old_watch(void)
{
    uint64_t from = filled_index - KEYS / 2 + below(KEYS);
    try_watch_from(from, from + KEYS / 4);
}

static void try_backup(void)
{
    struct backup_part part = {0};
    begin_trial();
    for (uint32_t i = 0; !part.is_last; i++) {
        struct wire_reader reply =
            call(PROTO_BACKUP, backup_message(&(struct backup_request){part.view, i}),
                 PROTO_BACKUP_PART);
        ck_assert(!backup_part_decode(&reply, &part) && !part.status);
    }
}

/* ---- the bounds ---- */

/* Why the loop waits:
 * - A command with NO_SCOUT waits for its few leaves.
 * - A step whose last record ends a leaf moves on to the next one. A scan that ends within a folder skips
 *   the rest of it, and a count after the limit begins with a search.
 * - An entry with many changes may leave the newest leaf of the history.
 * - A search through the history may find only one leaf in each round, and the rounds are limited.
 * - The scout of a range does not see the keys in the memtable.
 *
 * Why pages are not read:
 * - The lease of a key is fetched together with the key, which may not exist, and the command of a ONCE
 *   together with its earlier result.
 * - A scout guesses how many records a missing leaf has, and which keys of a range have leases.
 * - A compare over a range may end at its first key, when 256 keys or KiB were fetched.
 * - The last leaf of a folder and the first one of the next are both fetched.
 * - A transaction is refused, or reads a key that it has changed. */
static struct kind {
    const char *name;
    void (*try)(void);
    unsigned weight;
    unsigned waits_max, unread_max; /* pages in any trial */
    unsigned unread_percent_max;    /* of the pages that all trials have read */
    bool needs_history;
    unsigned trials, read, waits, unread, worst_waits, worst_unread;
} kinds[] = {
    {"put", try_put, 4, 1, 2, 3},
    {"put with a lease", try_put_with_lease, 4, 1, 2, 3},
    {"txn", try_txn, 6, 1, 16, 5},
    {"increments", try_increments, 2, 1, 16, 5},
    {"eval", try_eval, 6, 2, 48, 10},
    {"compare-and-swap", try_compare_and_swap, 4, 1, 1, 2},
    {"range compare", try_range_compare, 4, 0, 200, 20},
    {"once", try_once, 4, 1, 3, 20},
    {"forget", try_forget, 2, 0, 1, 1},
    {"grant", try_grant, 4, 1, 0, 0},
    {"revoke", try_revoke, 4, 1, 6, 3},
    {"save deadlines", try_save_deadlines, 2, 0, 0, 0},
    {"lock", try_lock, 4, 3, 0, 0},
    {"access", try_access, 4, 0, 0, 0},
    {"expiring token", try_expiring_token, 1, 8, 0, 0},
    {"one record", try_one_record, 4, 1, 0, 0},
    {"gets", try_gets, 4, 0, 0, 0},
    {"too many gets", try_too_many_gets, 1, 0, 64, 5},
    {"evaluate", try_evaluate, 6, 2, 32, 8},
    {"list", try_list, 4, 6, 100, 5},
    {"count", try_count, 2, 1, 48, 25},
    {"folders", try_folders, 2, 6, 32, 25},
    {"search", try_search, 2, 4, 300, 15},
    {"leases", try_leases, 2, 1, 0, 0},
    {"usage", try_usage, 2, 1, 1, 1, true},
    {"old list", try_old_list, 3, 16, 200, 5, true},
    {"versions", try_versions, 2, 0, 0, 0, true},
    {"recent watch", try_recent_watch, 2, 0, 0, 0, true},
    {"old watch", try_old_watch, 2, 40, 150, 3, true},
    {"backup", try_backup, 1, 3, 0, 0, true},
    {"erasure", try_erasure, 0, 2, 0, 0}, /* once at the end, because others need the history */
};
#define KINDS_END (kinds + sizeof(kinds) / sizeof(*kinds))

static void run_trial(struct kind *kind)
{
    refill();
    kind->try();
    unsigned unread = model_count(IS_FETCHED, IS_READ | IS_SPARED);
    kind->trials++;
    kind->read += model_count(IS_READ, 0);
    kind->waits += model.waits;
    kind->unread += unread;
    kind->worst_waits = MAX(kind->worst_waits, model.waits);
    kind->worst_unread = MAX(kind->worst_unread, unread);
}

/* Prints the counts, and resets them. */
static bool is_within_bounds(struct kind *kind)
{
    bool is_within = kind->read && kind->worst_waits <= kind->waits_max &&
                     kind->worst_unread <= kind->unread_max &&
                     100 * kind->unread <= kind->unread_percent_max * kind->read;
    (void)fprintf(stderr,
                  "%-16s %3u trials read %6u pages, waited for %3u (one for %2u), left %4u unread "
                  "(one %3u)%s\n",
                  kind->name, kind->trials, kind->read, kind->waits, kind->worst_waits,
                  kind->unread, kind->worst_unread, is_within ? "" : ": TOO MANY");
    kind->trials = kind->read = kind->waits = kind->unread = kind->worst_waits =
        kind->worst_unread = 0;
    return is_within;
}

static void seed(void)
{
    const char *text = getenv("CONURE_TEST_SEED");
    random_state = text ? strtoull(text, NULL, 10) : 1;
    random_state = random_state ? random_state : clock_wall_ms();
    (void)fprintf(stderr, "CONURE_TEST_SEED=%llu\n", (unsigned long long)random_state);
}

static void compare_all(bool has_history)
{
    unsigned failures = 0;
    for (unsigned round = 0; round < ROUNDS; round++)
        for (struct kind *kind = kinds; kind < KINDS_END; kind++)
            for (unsigned i = 0; i < kind->weight && (has_history || !kind->needs_history); i++)
                run_trial(kind);
    run_trial(KINDS_END - 1);
    for (struct kind *kind = kinds; kind < KINDS_END; kind++)
        failures += kind->trials && !is_within_bounds(kind);
    (void)fprintf(stderr, "the memtable has waited after %u of %u commands\n",
                  commands_with_memtable_waits, commands);
    ck_assert_uint_le(commands_with_memtable_waits, commands / 30);
    ck_assert_msg(!failures, "%u kinds exceed their bounds", failures);
#define COMMAND(name, ...) ck_assert_msg(was_sent[COMMAND_##name], "no trial has sent " #name);
#define WRAPPER(...)
#include "proto/commands/commands.def"
    model.store = NULL;
    caller_close(&caller);
}

START_TEST(test_scouted_pages_are_those_that_the_work_reads)
{
    seed();
    open_world(LIMIT_HISTORY_BYTES_CAP);
    compare_all(true);
}
END_TEST

/* Entries also trim the history, and move records from the memtable to the tree. */
START_TEST(test_scouted_pages_with_a_full_history_and_a_memtable)
{
    seed();
    open_world(1 << 20);
    store_use_memtable(model.store);
    while (recorder_bytes(&model.store->recorder) > 2 << 20)
        prepare_key(below(KEYS));
    compare_all(false);
}
END_TEST

UNIT_MAIN("scouted_pages", test_scouted_pages_are_those_that_the_work_reads,
          test_scouted_pages_with_a_full_history_and_a_memtable)
