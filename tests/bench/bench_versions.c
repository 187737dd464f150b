/* What create revisions and versions cost: the CPU time and the written bytes of a random overwrite
 * in storaged's store, with its history and checkpoints. Creates and removes a file in the working
 * directory.
 *
 * usage: bench_versions [KEYS [ROUNDS]] */
#include "storaged/store/lineage.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define PATH "bench_versions.db"
#define KEY_BYTES 16u
#define VALUE_BYTES 100u
#define STEP_LEAVES 64u
#define OLD_RELEASE 6u
#define NEW_RELEASE 7u

struct cost {
    double cpu_us, bytes;
};

static struct store *store;
static uint64_t keys = 2000000, written_bytes;

static void must(int code, const char *what)
{
    if (!code)
        return;
    (void)fprintf(stderr, "bench_versions: cannot %s: error %d\n", what, code);
    exit(EXIT_FAILURE);
}

static double cpu_us(void)
{
    return (double)clock() * 1e6 / CLOCKS_PER_SEC;
}

static void checkpoint(void)
{
    if (!store_checkpoint_begin(store))
        return;
    written_bytes += pager_frozen_bytes(store_pager(store));
    must(store_checkpoint_write(store), "write a checkpoint");
    store_checkpoint_end(store);
}

static void apply(enum entry_kind kind, const uint8_t *data, size_t bytes)
{
    struct command_result result;
    struct apply_entry entry = {.term = 1, .kind = kind, .data = data, .data_bytes = bytes};
    must(store_apply(store, &entry, &result), "apply an entry");
    if (store_wants_checkpoint(store))
        checkpoint();
}

static void require_release(uint8_t version)
{
    const uint8_t without_members[6] = {[4] = version};
    apply(ENTRY_CONFIGURATION, without_members, sizeof(without_members));
}

static void put(uint64_t number)
{
    static struct buffer bytes;
    uint8_t key[KEY_BYTES] = {0}, value[VALUE_BYTES] = {0};
    wire_store_u64(key, number * 0x9e3779b97f4a7c15u);
    wire_store_u64(value, store_applied_index(store));
    bytes.length = 0;
    command_encode(&bytes, &(struct command){.operation = COMMAND_PUT,
                                             .key = key,
                                             .key_bytes = sizeof(key),
                                             .value = value,
                                             .value_bytes = sizeof(value)});
    apply(ENTRY_COMMAND, bytes.bytes, bytes.length);
}

static struct cost overwrite(uint64_t count)
{
    static uint64_t random = 1;
    double began_us = cpu_us();
    written_bytes = 0;
    for (uint64_t i = 0; i < count; i++) {
        random = random * 6364136223846793005u + 1442695040888963407u;
        put((random >> 24) % keys);
    }
    checkpoint();
    return (struct cost){(cpu_us() - began_us) / (double)count,
                         (double)written_bytes / (double)count};
}

static struct cost measure(const char *name, const struct cost *base)
{
    (void)overwrite(keys / 2); /* fills the memtable and the history */
    struct cost cost = overwrite(keys);
    base = base ? base : &cost;
    printf("%-18s %6.2f us (%.2f) %6.0f bytes (%.2f), %4.0f MiB in use\n", name, cost.cpu_us,
           cost.cpu_us / base->cpu_us, cost.bytes, cost.bytes / base->bytes,
           (double)freemap_used(pager_freemap(store_pager(store))) * PAGE_BYTES / (1 << 20));
    (void)fflush(stdout);
    return cost;
}

static void create(uint8_t release, bool counts)
{
    struct error error;
    store_close(store);
    (void)unlink(PATH);
    must(store_open(&store, PATH, &error), "create " PATH);
    require_release(release);
    if (counts)
        apply(ENTRY_COMMAND, &(uint8_t){COMMAND_COUNT_VERSIONS}, 1);
    for (uint64_t i = 0; i < keys; i++)
        put(i);
}

static void migrate(void)
{
    double began_us = cpu_us(), longest_us = 0;
    unsigned steps = 0;
    require_release(NEW_RELEASE);
    for (; lineage_is_migrating(store); steps++) {
        double step_us = cpu_us();
        must(lineage_migrate(store, STEP_LEAVES), "migrate");
        step_us = cpu_us() - step_us;
        longest_us = step_us > longest_us ? step_us : longest_us;
        if (store_wants_checkpoint(store))
            checkpoint();
    }
    printf("migration: %.1f s of CPU time, %u steps of at most %.1f ms\n",
           (cpu_us() - began_us) / 1e6, steps, longest_us / 1e3);
}

int main(int argc, char **argv)
{
    struct cost base = {0};
    uint64_t rounds = argc > 2 ? strtoull(argv[2], NULL, 10) : 3;
    keys = argc > 1 ? strtoull(argv[1], NULL, 10) : keys;
    if (keys < 2 || !rounds) {
        (void)fputs("usage: bench_versions [KEYS [ROUNDS]]\n", stderr);
        return EXIT_FAILURE;
    }
    while (rounds-- > 0) {
        create(NEW_RELEASE, false);
        base = measure("without versions", NULL);
        create(NEW_RELEASE, true);
        (void)measure("with versions", &base);
    }
    create(OLD_RELEASE, true);
    (void)measure("format of 0.3", &base);
    migrate();
    (void)measure("after migration", &base);
    store_close(store);
    return unlink(PATH) ? EXIT_FAILURE : EXIT_SUCCESS;
}
