#include "httpd/etcd/txn/legacy/compare.h"

/* The number that is compared, in the request and in the record. */
static int64_t wanted_number(const struct etcd_compare *compare)
{
    return compare->target == ETCD_COMPARE_VERSION  ? compare->version
           : compare->target == ETCD_COMPARE_CREATE ? compare->create_revision
           : compare->target == ETCD_COMPARE_MOD    ? compare->mod_revision
                                                    : compare->lease;
}

static int64_t number_of(const struct etcd_compare *compare, const struct etcd_key_value *record)
{
    if (!record)
        return 0;
    return compare->target == ETCD_COMPARE_VERSION  ? record->version
           : compare->target == ETCD_COMPARE_CREATE ? record->create_revision
           : compare->target == ETCD_COMPARE_MOD    ? record->mod_revision
                                                    : record->lease;
}

static bool translate_value(const struct etcd_compare *compare, struct txn_compare *into)
{
    into->kind = TXN_VALUE;
    into->value = compare->value.bytes;
    into->value_bytes = compare->value.length;
    return compare->result == ETCD_COMPARE_EQUAL;
}

/* The numbers of a key are 0 if it does not exist, and greater otherwise; except for the lease. */
static bool translate_number(const struct etcd_compare *compare, struct txn_compare *into)
{
    int64_t number = wanted_number(compare);
    if (compare->target == ETCD_COMPARE_LEASE || number < 0)
        return false;
    into->kind = TXN_ABSENT;
    if (!number && compare->result == ETCD_COMPARE_EQUAL)
        return true;
    into->kind = TXN_EXISTS;
    if (!number &&
        (compare->result == ETCD_COMPARE_GREATER || compare->result == ETCD_COMPARE_NOT_EQUAL))
        return true;
    into->kind = TXN_REVISION;
    into->revision = (uint64_t)number;
    return compare->target == ETCD_COMPARE_MOD && compare->result == ETCD_COMPARE_EQUAL;
}

bool compare_translate(const struct etcd_compare *compare, struct txn_compare *ret_compare)
{
    *ret_compare =
        (struct txn_compare){.key = compare->key.bytes, .key_bytes = compare->key.length};
    return compare->target == ETCD_COMPARE_VALUE ? translate_value(compare, ret_compare)
                                                 : translate_number(compare, ret_compare);
}

bool compare_holds(const struct etcd_compare *compare, const struct etcd_key_value *record)
{
    int order;
    if (compare->target == ETCD_COMPARE_VALUE) {
        if (!record)
            return false;
        order = bytes_compare(record->value, compare->value);
    } else {
        int64_t number = number_of(compare, record), wanted = wanted_number(compare);
        order = (number > wanted) - (number < wanted);
    }
    return compare->result == ETCD_COMPARE_EQUAL     ? order == 0
           : compare->result == ETCD_COMPARE_GREATER ? order > 0
           : compare->result == ETCD_COMPARE_LESS    ? order < 0
                                                     : order != 0;
}
