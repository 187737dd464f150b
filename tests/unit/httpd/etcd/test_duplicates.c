/* Compares the search for duplicate keys with a model that has a set of keys for each operation. */
#include "tests/unit/unit.h"

#include "common/crc32c.h"
#include "common/limits.h"
#include "httpd/etcd/codec/arena.h"
#include "httpd/etcd/kv/duplicates.h"

static const uint8_t letters[] = "abcdefghijklmnop"; /* the NUL is the end of an open range */
#define KEYS 16u

struct sets {
    unsigned put, deleted;
};

static struct arena arena;
static bool has_duplicate;

static unsigned below(unsigned end)
{
    static unsigned seed = 1;
    return (unsigned)rand_r(&seed) % end;
}

static struct sets make_txn(struct etcd_txn_request *txn, unsigned depth);

static struct sets make_operation(struct etcd_request_op *op, unsigned depth)
{
    unsigned kind = below(depth ? 8 : 5), key = below(KEYS), end = below(KEYS + 1);
    if (kind >= 5) {
        struct etcd_txn_request *txn = arena_new(&arena, sizeof(*txn));
        op->request_txn = txn;
        return make_txn(txn, depth - 1);
    }
    if (kind >= 2) {
        struct etcd_put_request *put = arena_new(&arena, sizeof(*put));
        put->key = (struct bytes){letters + key, 1};
        op->request_put = put;
        return (struct sets){.put = 1u << key};
    }
    struct etcd_delete_range_request *deletion = arena_new(&arena, sizeof(*deletion));
    deletion->key = (struct bytes){letters + key, 1};
    deletion->range_end = (struct bytes){letters + end, kind};
    op->request_delete_range = deletion;
    return (struct sets){.deleted = kind ? ((1u << end) - 1) & ~((1u << key) - 1) : 1u << key};
}

static struct sets make_list(const struct etcd_request_op **ret_list, size_t *ret_count,
                             unsigned depth)
{
    struct etcd_request_op *list = arena_new(&arena, 3 * sizeof(*list));
    struct sets all = {0};
    *ret_list = list;
    *ret_count = below(4);
    for (size_t i = 0; i < *ret_count; i++) {
        struct sets own = make_operation(&list[i], depth);
        has_duplicate |= own.put & (all.put | all.deleted) || own.deleted & all.put;
        all = (struct sets){all.put | own.put, all.deleted | own.deleted};
    }
    return all;
}

static struct sets make_txn(struct etcd_txn_request *txn, unsigned depth)
{
    struct sets a = make_list(&txn->success, &txn->success_count, depth);
    struct sets b = make_list(&txn->failure, &txn->failure_count, depth);
    return (struct sets){a.put | b.put, a.deleted | b.deleted};
}

START_TEST(test_random_transactions)
{
    unsigned duplicates = 0;
    for (unsigned round = 0; round < 20000; round++) {
        struct etcd_txn_request txn = {0};
        has_duplicate = false;
        (void)make_txn(&txn, 3);
        ck_assert_msg(duplicates_exist(&txn) == has_duplicate, "round %u", round);
        duplicates += has_duplicate;
        arena_free(&arena);
    }
    ck_assert(duplicates > 4000 && duplicates < 16000);
}
END_TEST

/* Each key ends with its checksum, so all have the same hash. */
START_TEST(test_longest_transaction_with_equal_hashes)
{
    static uint32_t keys[LIMIT_TXN_OPERATIONS_MAX][2];
    static struct etcd_put_request puts[LIMIT_TXN_OPERATIONS_MAX];
    static struct etcd_request_op list[LIMIT_TXN_OPERATIONS_MAX];
    struct etcd_txn_request txn = {.success = list, .success_count = LIMIT_TXN_OPERATIONS_MAX};
    for (uint32_t i = 0; i < LIMIT_TXN_OPERATIONS_MAX; i++) {
        keys[i][0] = i;
        keys[i][1] = crc32c(0, &i, sizeof(i));
        ck_assert(crc32c(0, keys[i], sizeof(*keys)) == crc32c(0, keys[0], sizeof(*keys)));
        puts[i].key = (struct bytes){(const uint8_t *)keys[i], sizeof(*keys)};
        list[i].request_put = &puts[i];
    }
    ck_assert(!duplicates_exist(&txn));
    puts[LIMIT_TXN_OPERATIONS_MAX - 1] = puts[0];
    ck_assert(duplicates_exist(&txn));
}
END_TEST

UNIT_MAIN("duplicates", test_random_transactions, test_longest_transaction_with_equal_hashes)
