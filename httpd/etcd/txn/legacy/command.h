/* The command TXN that carries out a transaction, and its result. */
#pragma once

#include "httpd/etcd/txn/legacy/lease_error.h"
#include "httpd/etcd/txn/steps.h"
#include "proto/commands/txn.h"

/* A key that comparisons or operations refer to, as it was read. */
struct txn_key {
    struct bytes key;
    bool exists;
    struct etcd_key_value record;
};

struct legacy {
    bool is_direct;
    bool succeeded; /* of a direct one: the comparisons held */
    unsigned attempts;
    struct buffer known_bytes; /* the reply to LOOKUP */
    struct txn_key *known;     /* the keys that were read */
    size_t known_count;
    struct lease_error lease_error;
};

/* NULL: the key was not read, or does not exist. */
const struct etcd_key_value *command_find_known(const struct txn_call *call, struct bytes key);

/* For write_kind.encode_command. */
void command_of_txn(const struct request *request, struct buffer *into);
/* Sets step.deleted. */
void command_take_results(struct txn_call *call, struct message_list *list);
