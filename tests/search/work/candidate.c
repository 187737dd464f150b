#include "tests/search/work/candidate.h"

#include "proto/commands/envelope.h"
#include "proto/commands/eval.h"
#include "proto/commands/key_budget.h"
#include "proto/commands/lease.h"
#include "proto/commands/once.h"
#include "proto/commands/txn.h"
#include "proto/commands/user.h"
#include "proto/commands/work.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define OPERATIONS LIMIT_TXN_OPERATIONS_MAX
#define CHOICES_MAX 12u

enum gene {
    KIND,
    CLIENT,
    WRAPPER,
    COMPARES,
    COMPARED_GROUP,
    COMPARED_KEYS,
    TARGET,
    ITEMS,
    GROUP,
    KEYS,
    OPERATION,
};

enum operation { PUT, PUT_LEASED, PUT_TTL, PUT_KEPT, DELETE, DELETE_PREVIOUS, GET, COUNT };

#define COUNTS "0", "1", "3", "32", "1024"
#define GROUPS "full_lease", "leases", "long_keys", "large_values"
#define RANGES "one", "some", "all"

/* Transactions are the likeliest kind, because they have the most combinations. */
static const struct {
    const char *name, *choices[CHOICES_MAX];
} genes[CANDIDATE_GENES] = {
    [KIND] = {"kind",
              {"eval", "eval", "eval", "eval", "txn", "txn", "put", "revoke", "grant", "auth",
               "token"}},
    [CLIENT] = {"client", {"admin", "token", "two_prefixes", "single_keys", "all_permissions"}},
    [WRAPPER] = {"wrapper", {"none", "once"}},
    [COMPARES] = {"compares", {COUNTS}},
    [COMPARED_GROUP] = {"of", {GROUPS}},
    [COMPARED_KEYS] = {"keys", {RANGES}},
    [TARGET] = {"target", {"version", "created", "modified", "lease", "value"}},
    [ITEMS] = {"operations", {COUNTS}},
    [GROUP] = {"of", {GROUPS}},
    [KEYS] = {"keys", {RANGES}},
    [OPERATION] = {"operation",
                   {"put", "put_leased", "put_ttl", "put_kept", "delete", "delete_previous", "get",
                    "count"}},
};

/* Sizes are often the greatest. */
static uint8_t choose(enum gene gene, struct chance *chance)
{
    unsigned count = 1;
    while (genes[gene].choices[count])
        count++;
    bool is_size = gene == CLIENT || gene == COMPARES || gene == ITEMS;
    return (uint8_t)(is_size && chance_is(chance, 300) ? count - 1 : chance_below(chance, count));
}

struct candidate candidate_random(struct chance *chance)
{
    struct candidate candidate;
    for (enum gene gene = 0; gene < CANDIDATE_GENES; gene++)
        candidate.genes[gene] = choose(gene, chance);
    return candidate;
}

struct candidate candidate_mutate(struct candidate candidate, struct chance *chance)
{
    for (unsigned left = 2; left > 0; left--) {
        enum gene gene = (enum gene)chance_below(chance, CANDIDATE_GENES);
        candidate.genes[gene] = choose(gene, chance);
    }
    return candidate;
}

const char *candidate_describe(const struct candidate *candidate)
{
    static char text[512];
    size_t length = 0;
    for (enum gene gene = 0; gene < CANDIDATE_GENES; gene++)
        length += (size_t)snprintf(text + length, sizeof(text) - length, "%s%s=%s", gene ? " " : "",
                                   genes[gene].name, genes[gene].choices[candidate->genes[gene]]);
    return text;
}

bool candidate_parse(const char *text, struct candidate *ret)
{
    const char *rest = text;
    for (enum gene gene = 0; gene < CANDIDATE_GENES; gene++) {
        char choice[32];
        int length = 0;
        uint8_t i = 0;
        if (sscanf(rest, " %*[a-z]=%31s%n", choice, &length) != 1)
            return false;
        while (genes[gene].choices[i] && strcmp(genes[gene].choices[i], choice) != 0)
            i++;
        if (!genes[gene].choices[i])
            return false;
        ret->genes[gene] = i;
        rest += length;
    }
    return strcmp(candidate_describe(ret), text) == 0;
}

/* ---- items ---- */

struct encoding {
    const uint8_t *genes;
    struct buffer *into;
    struct declared declared;
    bool attaches_keys;
    struct key keys[2 * OPERATIONS][2]; /* of each item: the first one, and the end */
};

static uint32_t count_of(uint8_t gene)
{
    return (uint32_t)atoi(genes[ITEMS].choices[gene]);
}

/* Items with one key have different ones. Others overlap. */
static struct eval_item item_on(struct key keys[2], enum group group, uint8_t range,
                                uint32_t number)
{
    uint32_t all = world_keys(group), first = range == 2 ? 0 : number;
    keys[0] = world_key(group, first);
    keys[1] = world_key(group, range == 2 ? all : first + 200);
    return (struct eval_item){.flags = range ? EVAL_HAS_END : 0,
                              .branch = eval_then(0),
                              .key = keys[0].bytes,
                              .key_bytes = keys[0].length,
                              .end = keys[1].bytes,
                              .end_bytes = range ? keys[1].length : 0};
}

/* It holds for each key. */
static struct eval_item compare_of(struct encoding *encoding, uint32_t number)
{
    const uint8_t *chosen = encoding->genes;
    struct eval_item item =
        item_on(encoding->keys[OPERATIONS + number], chosen[COMPARED_GROUP], chosen[COMPARED_KEYS],
                number % world_keys(chosen[COMPARED_GROUP]));
    item.kind = EVAL_COMPARE;
    item.target = EVAL_VERSION + chosen[TARGET];
    item.orders = EVAL_ANY_ORDER;
    return item;
}

static struct eval_item operation_of(struct encoding *encoding, uint32_t number)
{
    static const struct {
        uint8_t kind, flags;
    } items[] = {[PUT] = {EVAL_PUT},
                 [PUT_LEASED] = {EVAL_PUT},
                 [PUT_TTL] = {EVAL_PUT, EVAL_PREVIOUS},
                 [PUT_KEPT] = {EVAL_PUT, EVAL_KEEP_VALUE | EVAL_KEEP_LEASE},
                 [DELETE] = {EVAL_DELETE},
                 [DELETE_PREVIOUS] = {EVAL_DELETE, EVAL_PREVIOUS},
                 [GET] = {EVAL_RANGE},
                 [COUNT] = {EVAL_RANGE, EVAL_COUNT_ONLY}};
    const uint8_t *chosen = encoding->genes;
    uint8_t kind = items[chosen[OPERATION]].kind;
    bool is_new_key = kind == EVAL_PUT && chosen[KEYS];
    struct eval_item item =
        item_on(encoding->keys[number], chosen[GROUP], kind == EVAL_PUT ? 0 : chosen[KEYS],
                number + (is_new_key ? world_keys(chosen[GROUP]) : 0));
    item.kind = kind;
    item.flags |= items[chosen[OPERATION]].flags;
    item.number = chosen[OPERATION] == PUT_LEASED ? world_lease(chosen[GROUP], number) : 0;
    encoding->attaches_keys = item.number != 0;
    encoding->declared.frees_values = kind != EVAL_RANGE && chosen[GROUP] == GROUP_LARGE_VALUES;
    return item;
}

/* ---- commands ---- */

static void encode_eval(struct encoding *encoding)
{
    uint32_t compares = count_of(encoding->genes[COMPARES]),
             items = count_of(encoding->genes[ITEMS]);
    uint32_t records_bytes = MIN(items * LIMIT_TXN_READ_BYTES_MAX, LIMIT_TXN_RECORDS_BYTES_MAX);
    eval_put_head(encoding->into, &(struct eval_head){1, 1, .records_bytes_max = records_bytes},
                  1 + compares + items);
    eval_put_item(encoding->into, &(struct eval_item){.kind = EVAL_BEGIN});
    for (uint32_t i = 0; i < compares + items; i++) {
        struct eval_item item =
            i < compares ? compare_of(encoding, i) : operation_of(encoding, i - compares);
        eval_put_item(encoding->into, &item);
        if (item.flags & (EVAL_HAS_END | EVAL_KEEP_VALUE) || item.target == EVAL_VALUE)
            encoding->declared.is_open_ended = true;
    }
    encoding->declared.steps = (compares + items) * WORK_OF_OPERATION;
}

static struct txn_operation native_of(struct encoding *encoding, uint32_t number)
{
    struct eval_item item = operation_of(encoding, number);
    bool is_range = item.kind == EVAL_DELETE && item.end_bytes;
    bool has_ttl = encoding->genes[OPERATION] == PUT_TTL;
    encoding->declared.is_open_ended = is_range || item.kind == EVAL_RANGE;
    encoding->declared.chooses_id = has_ttl;
    return (struct txn_operation){.kind = item.kind == EVAL_PUT     ? TXN_PUT
                                          : item.kind == EVAL_RANGE ? TXN_GET
                                          : is_range                ? TXN_DELETE_RANGE
                                                                    : TXN_DELETE,
                                  .key = item.key,
                                  .key_bytes = item.key_bytes,
                                  .value = item.end,
                                  .value_bytes = is_range ? item.end_bytes : 0,
                                  .lease = {item.number, has_ttl ? 60000 : 0}};
}

/* Both branches are the same, because a compare of values fails. */
static void encode_txn(struct encoding *encoding)
{
    static struct txn_compare compares[OPERATIONS];
    static struct txn_operation operations[OPERATIONS];
    uint32_t count = count_of(encoding->genes[ITEMS]);
    struct txn_lists lists = {
        compares, operations, operations,          count_of(encoding->genes[COMPARES]),
        count,    count,      TXN_RESULT_BYTES_MAX};
    for (uint32_t i = 0; i < lists.compares_count; i++) {
        struct eval_item item = compare_of(encoding, i);
        compares[i] = (struct txn_compare){item.target == EVAL_VALUE ? TXN_VALUE : TXN_EXISTS,
                                           .key = item.key, .key_bytes = item.key_bytes};
    }
    for (uint32_t i = 0; i < count; i++)
        operations[i] = native_of(encoding, i);
    lists.thens_count = lists.compares_count && compares[0].kind == TXN_VALUE ? 0 : count;
    lists.elses_count = count - lists.thens_count;
    txn_encode(encoding->into, &lists);
    encoding->declared.steps = (lists.compares_count + count) * WORK_OF_OPERATION;
}

static void encode_put(struct encoding *encoding)
{
    struct txn_operation operation = native_of(encoding, 0);
    encoding->declared.is_open_ended = false;
    command_encode(encoding->into,
                   &(struct command){operation.kind == TXN_PUT ? COMMAND_PUT : COMMAND_DELETE,
                                     .key = operation.key, .key_bytes = operation.key_bytes,
                                     .lease = operation.lease});
}

static void encode_revoke(struct encoding *encoding)
{
    lease_revoke_encode(encoding->into,
                        &(struct lease_revoke){.id = world_lease(encoding->genes[GROUP], 0)});
    encoding->declared.frees_values = encoding->genes[GROUP] == GROUP_LARGE_VALUES;
    encoding->declared.is_open_ended = true;
}

static void encode_grant(struct encoding *encoding)
{
    lease_grant_encode(encoding->into, &(struct lease_grant){60000});
    encoding->declared.chooses_id = true;
}

static void encode_auth(struct encoding *encoding)
{
    static const enum auth_action actions[] = {
        AUTH_DISABLE,     AUTH_DELETE_USER, AUTH_SET_PASSWORD,     AUTH_GRANT_ROLE,
        AUTH_REVOKE_ROLE, AUTH_DELETE_ROLE, AUTH_GRANT_PERMISSION, AUTH_REVOKE_PERMISSION};
    const char *role = encoding->genes[KEYS] ? "role00000" : "role00030";
    auth_change_encode(encoding->into,
                       &(struct auth_change){.action = actions[encoding->genes[OPERATION]],
                                             .user = (const uint8_t *)"all",
                                             .user_bytes = 3,
                                             .role = (const uint8_t *)role,
                                             .role_bytes = strlen(role),
                                             .permission = {TOKEN_READ, (const uint8_t *)"b",
                                                            (const uint8_t *)"c", 1, 1}});
    encoding->declared.is_open_ended = true;
}

static void encode_token(struct encoding *encoding)
{
    token_create_encode(encoding->into, &(struct token){.id = "new"});
    encoding->declared.is_open_ended = true;
}

struct declared candidate_encode(const struct candidate *candidate, const struct world *world,
                                 struct buffer *into)
{
    static void (*const encoders[])(struct encoding *) = {
        encode_eval, encode_eval,   encode_eval,  encode_eval, encode_txn,  encode_txn,
        encode_put,  encode_revoke, encode_grant, encode_auth, encode_token};
    static struct encoding encoding;
    const uint8_t *chosen = candidate->genes;
    encoding = (struct encoding){.genes = chosen, .into = into};
    envelope_encode(into, &(struct envelope){.key_budget = KEY_BUDGET_MAX});
    envelope_encode(into, &(struct envelope){.token = world->numbers[chosen[CLIENT]]});
    if (encoders[chosen[KIND]] == encode_revoke)
        envelope_encode(into, &(struct envelope){.checks_keys = true});
    if (chosen[WRAPPER])
        once_encode(
            into, &(struct once){.is_stored = true, .key = (const uint8_t *)"id", .key_bytes = 2});
    encoders[chosen[KIND]](&encoding);
    if (encoding.attaches_keys && chosen[CLIENT] >= CLIENT_TWO_PREFIXES)
        encoding.declared.is_open_ended = true;
    return encoding.declared;
}
