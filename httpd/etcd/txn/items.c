#include "httpd/etcd/txn/items.h"

#include "httpd/etcd/rpc/keys.h"
#include "proto/commands/eval.h"

struct items {
    struct buffer *into;
    unsigned begins;
    uint8_t *space; /* for the key of the current item */
};

static uint8_t flag_if(bool is_set, enum eval_flags flag)
{
    return is_set ? (uint8_t)flag : 0;
}

static struct eval_item item_of_keys(const struct items *items, enum eval_kind kind,
                                     struct bytes key, struct bytes range_end)
{
    keys_shorten(&key, &range_end, items->space);
    return (struct eval_item){.kind = (uint8_t)kind,
                              .flags = flag_if(!keys_are_one(range_end), EVAL_HAS_END),
                              .key = key.bytes,
                              .key_bytes = key.length,
                              .end = range_end.bytes,
                              .end_bytes = keys_are_open_ended(range_end) ? 0 : range_end.length};
}

/* As in etcd, an unknown operator always holds, and an unknown target is equal. */
static struct eval_item item_of_compare(const struct items *items,
                                        const struct etcd_compare *compare)
{
    static const uint8_t orders[] = {[ETCD_COMPARE_EQUAL] = EVAL_EQUAL,
                                     [ETCD_COMPARE_GREATER] = EVAL_GREATER,
                                     [ETCD_COMPARE_LESS] = EVAL_LESS,
                                     [ETCD_COMPARE_NOT_EQUAL] = EVAL_LESS | EVAL_GREATER};
    const struct {
        uint8_t target;
        int64_t number;
    } targets[] = {[ETCD_COMPARE_VERSION] = {EVAL_VERSION, compare->version},
                   [ETCD_COMPARE_CREATE] = {EVAL_CREATED, compare->create_revision},
                   [ETCD_COMPARE_MOD] = {EVAL_MODIFIED, compare->mod_revision},
                   [ETCD_COMPARE_VALUE] = {EVAL_VALUE, 0},
                   [ETCD_COMPARE_LEASE] = {EVAL_LEASE, compare->lease}};
    struct eval_item item = item_of_keys(items, EVAL_COMPARE, compare->key, compare->range_end);
    item.orders =
        (unsigned)compare->result < sizeof(orders) ? orders[compare->result] : EVAL_ANY_ORDER;
    if ((unsigned)compare->target < sizeof(targets) / sizeof(*targets)) {
        item.target = targets[compare->target].target;
        item.number = (uint64_t)targets[compare->target].number;
    }
    item.value = compare->value.bytes;
    item.value_bytes = compare->value.length;
    return item;
}

/* It asks for the same records as the first pass of its selection. */
static struct eval_item item_of_range(const struct items *items,
                                      const struct etcd_range_request *range)
{
    uint8_t end[LIMIT_KEY_BYTES_CAP + 1];
    struct scan_open pass = selection_begin_pass(&(struct selection){.range = *range}, end);
    struct eval_item item = item_of_keys(items, EVAL_RANGE, range->key, range->range_end);
    item.flags |= flag_if(pass.flags & SCAN_REVERSE, EVAL_REVERSE);
    item.flags |= flag_if(pass.flags & SCAN_KEYS_ONLY, EVAL_KEYS_ONLY);
    item.flags |= flag_if(pass.flags & SCAN_COUNT_ONLY, EVAL_COUNT_ONLY);
    item.number = pass.at;
    item.keys_max = pass.keys_max;
    return item;
}

static struct eval_item item_of_put(const struct items *items, const struct etcd_put_request *put)
{
    struct eval_item item = item_of_keys(items, EVAL_PUT, put->key, (struct bytes){0});
    item.flags |= flag_if(put->prev_kv, EVAL_PREVIOUS);
    item.flags |= flag_if(put->ignore_value, EVAL_KEEP_VALUE);
    item.flags |= flag_if(put->ignore_lease, EVAL_KEEP_LEASE);
    item.number = (uint64_t)put->lease;
    item.value = put->value.bytes;
    item.value_bytes = put->value.length;
    return item;
}

static struct eval_item item_of_delete(const struct items *items,
                                       const struct etcd_delete_range_request *deletion)
{
    struct eval_item item = item_of_keys(items, EVAL_DELETE, deletion->key, deletion->range_end);
    item.flags |= flag_if(deletion->prev_kv, EVAL_PREVIOUS);
    return item;
}

/* ---- branches ---- */

static void add_item(struct items *items, uint16_t branch, struct eval_item item)
{
    item.branch = branch;
    eval_put_item(items->into, &item);
}

static void add_txn(struct items *items, uint16_t branch, const struct etcd_txn_request *txn);

static void add_operation(struct items *items, uint16_t branch, const struct etcd_request_op *op)
{
    if (op->request_txn)
        add_txn(items, branch, op->request_txn);
    else if (op->request_range)
        add_item(items, branch, item_of_range(items, op->request_range));
    else if (op->request_put)
        add_item(items, branch, item_of_put(items, op->request_put));
    else
        add_item(items, branch, item_of_delete(items, op->request_delete_range));
}

static void add_txn(struct items *items, uint16_t branch, const struct etcd_txn_request *txn)
{
    unsigned begin = items->begins++;
    add_item(items, branch, (struct eval_item){.kind = EVAL_BEGIN});
    for (size_t i = 0; i < txn->compare_count; i++)
        add_item(items, eval_then(begin), item_of_compare(items, &txn->compare[i]));
    for (size_t i = 0; i < txn->success_count; i++)
        add_operation(items, eval_then(begin), &txn->success[i]);
    for (size_t i = 0; i < txn->failure_count; i++)
        add_operation(items, eval_else(begin), &txn->failure[i]);
}

void items_encode(const struct etcd_txn_request *txn, struct buffer *into)
{
    uint8_t space[LIMIT_KEY_BYTES_CAP];
    add_txn(&(struct items){.into = into, .space = space}, 0, txn);
}
