/* Applies the entries on stdin to a store in the current folder, and prints one line for each with
 * everything that it has done. compare.py also compiles this file with the previous release, so it
 * includes only headers that both have.
 *
 * An entry is its length (4 bytes), its kind and its data. The kind 0 restarts the store. */
#include "storaged/store/eval.h"
#include "storaged/store/store.h"
#include "storaged/store/system.h"
#include "storaged/store/tokens.h"
#include "storaged/store/users.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define RESTART 0u

static void require(bool condition, const char *what)
{
    if (condition)
        return;
    (void)fprintf(stderr, "trace: cannot %s\n", what);
    exit(EXIT_FAILURE);
}

static void print_hex(const char *name, struct bytes bytes)
{
    printf(" %s=", name);
    for (size_t i = 0; i < bytes.length; i++) {
        putchar("0123456789abcdef"[bytes.bytes[i] >> 4]);
        putchar("0123456789abcdef"[bytes.bytes[i] & 15]);
    }
}

static void print_lease(void *context, uint64_t id, uint64_t ttl_ms)
{
    (void)context;
    printf(" %s=%" PRIu64 ":%" PRIu64, ttl_ms ? "lease" : "no_lease", id, ttl_ms);
}

static void print_user(void *context, const struct users_record *record)
{
    (void)context;
    if (record->kind == RECORD_NUMBER)
        print_hex(record->exists ? "user" : "no_user",
                  (struct bytes){record->name, record->name_bytes});
}

static void print_tokens(struct store *store)
{
    struct tree_record record;
    for (uint64_t next = 0; !tokens_next(store, next, &record); next = system_id_in(record.key) + 1)
        printf(" token=%" PRIu64, system_id_in(record.key));
}

/* What watches get is not part of the state hash. */
static void print_changes(const struct store *store)
{
    const struct history *history = store_history(store);
    const struct history_change *found;
    for (uint64_t at = history_find(history, store_applied_index(store), 0);
         (found = history_at(history, at)); at++) {
        print_hex("change", found->change.key);
        printf(":%u:%" PRIu64, found->change.kind, found->change.old_revision);
    }
}

static void trace(struct store *store, const struct apply_entry *entry)
{
    struct command_result result;
    struct store_status status;
    require(!store_apply(store, entry, &result), "apply the entry");
    struct bytes answer = store_txn_result(store);
    printf(" status=%u result=%u:%" PRIu64 ":%d",
           answer.length ? wire_load_u16(answer.bytes) : result.status, result.status,
           result.revision, result.existed);
    print_hex("answer", answer);
    store_fill_status(store, &status);
    print_hex("state", (struct bytes){status.state_hash, sizeof(status.state_hash)});
    printf(" keys=%" PRIu64 " auth=%d", store_keys(store), users_are_enabled(store));
    print_tokens(store);
    print_changes(store);
}

static bool is_connected(void *context, uint64_t front)
{
    (void)context, (void)front;
    return false;
}

static struct store *open_store(void)
{
    static const struct eval_readers readers = {.has_proposer = true, .is_connected = is_connected};
    struct store *store = NULL;
    struct error error = {""};
    require(!store_open(&store, "conure.db", &error), "open the store");
    eval_set_readers(store, &readers);
    store_on_lease(store, print_lease, NULL);
    users_on_record(store, print_user, NULL);
    return store;
}

static struct store *restart(struct store *store)
{
    if (store_checkpoint_begin(store)) {
        require(!store_checkpoint_write(store), "write a checkpoint");
        store_checkpoint_end(store);
    }
    store_close(store);
    return open_store();
}

int main(void)
{
    struct store *store = open_store();
    uint8_t head[5];
    while (fread(head, sizeof(head), 1, stdin)) {
        size_t length = wire_load_u32(head);
        uint8_t *data = memory_new(length + 1);
        require(fread(data, 1, length, stdin) == length, "read the entry");
        if (head[4] == RESTART)
            store = restart(store);
        else
            trace(store, &(struct apply_entry){
                             .term = 1, .kind = head[4], .data = data, .data_bytes = length});
        free(data);
        require(putchar('\n') != EOF && !fflush(stdout), "write");
    }
    store_close(store);
    return 0;
}
