#include "httpd/etcd/kv/duplicates.h"

#include "common/crc32c.h"
#include "common/limits.h"
#include "httpd/etcd/rpc/keys.h"

#include <assert.h>

struct written {
    struct bytes key, range_end;
    uint32_t hash;    /* of the key, which spares nearly all comparisons of two puts */
    int hidden_count; /* of the transactions in whose other branch the search is now */
    bool is_put;
};

/* The writes so far, in the order of the text. */
struct search {
    struct written each[LIMIT_TXN_OPERATIONS_MAX];
    size_t count;
};

static bool meet(const struct written *a, const struct written *b)
{
    if (a->is_put == b->is_put)
        return a->is_put && a->hash == b->hash && !bytes_compare(a->key, b->key);
    return a->is_put ? keys_contain(b->key, b->range_end, a->key)
                     : keys_contain(a->key, a->range_end, b->key);
}

/* The following functions return true at the first duplicate. */

static bool add_write(struct search *search, struct written write)
{
    write.hash = crc32c(0, write.key.bytes, write.key.length);
    for (size_t i = 0; i < search->count; i++)
        if (meet(&write, &search->each[i]) && !search->each[i].hidden_count)
            return true;
    assert(search->count < LIMIT_TXN_OPERATIONS_MAX);
    search->each[search->count++] = write;
    return false;
}

static bool add_txn(struct search *search, const struct etcd_txn_request *txn);

static bool add_list(struct search *search, const struct etcd_request_op *list, size_t count)
{
    bool is_found = false;
    for (size_t i = 0; i < count && !is_found; i++) {
        const struct etcd_delete_range_request *deletion = list[i].request_delete_range;
        if (list[i].request_put)
            is_found =
                add_write(search, (struct written){list[i].request_put->key, .is_put = true});
        else if (deletion)
            is_found = add_write(search, (struct written){deletion->key, deletion->range_end});
        else if (list[i].request_txn)
            is_found = add_txn(search, list[i].request_txn);
    }
    return is_found;
}

static bool add_txn(struct search *search, const struct etcd_txn_request *txn)
{
    size_t first = search->count;
    bool is_found = add_list(search, txn->success, txn->success_count);
    size_t end = search->count;
    for (size_t i = first; i < end; i++)
        search->each[i].hidden_count++;
    is_found = is_found || add_list(search, txn->failure, txn->failure_count);
    for (size_t i = first; i < end; i++)
        search->each[i].hidden_count--;
    return is_found;
}

bool duplicates_exist(const struct etcd_txn_request *txn)
{
    struct search search;
    search.count = 0;
    return add_txn(&search, txn);
}
