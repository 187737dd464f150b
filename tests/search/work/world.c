#include "tests/search/work/world.h"

#include "common/datadir.h"
#include "proto/commands/envelope.h"
#include "proto/commands/key_budget.h"
#include "proto/commands/lease.h"
#include "proto/commands/user.h"
#include "proto/message.h"
#include "storaged/store/system.h"
#include "storaged/store/users.h"
#include "tests/support/lib/chance.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#define OPERATIONS LIMIT_TXN_OPERATIONS_MAX
#define PLAIN_USERS (USERS_MAX - CLIENTS_COUNT)
#define TEXT(text) ((struct bytes){(const uint8_t *)(text), strlen(text)})

static uint32_t sizes[GROUPS_COUNT] = {
    [GROUP_FULL_LEASE] = LIMIT_BUDGET_KEYS_MAX - OPERATIONS,
    [GROUP_LEASES] = 64 * OPERATIONS,
    [GROUP_LARGE_VALUES] = 16,
};

uint32_t world_keys(enum group group)
{
    return sizes[group];
}

/* "a/" and "c/" are the two prefixes. */
struct key world_key(enum group group, uint32_t number)
{
    static const char *const prefixes[] = {"a/z", "c/b", "c/c", "c/d"};
    struct key key;
    bool is_second_half = group == GROUP_FULL_LEASE && number >= sizes[group] / 2;
    key.length = group == GROUP_LONG_KEYS ? LIMIT_KEY_BYTES_CAP : 10;
    memset(key.bytes, '-', key.length);
    memcpy(key.bytes, is_second_half ? "c/a" : prefixes[group], 3);
    snprintf((char *)key.bytes + key.length - 7, 8, "%07u", number % 10000000);
    return key;
}

uint64_t world_lease(enum group group, uint32_t number)
{
    return group == GROUP_LEASES ? GROUPS_COUNT + 1 + number % OPERATIONS : group + 1u;
}

static void checkpoint(struct store *store)
{
    if (!store_checkpoint_begin(store))
        return;
    assert(!store_checkpoint_write(store));
    store_checkpoint_end(store);
}

/* Applies the command for this client, and empties the buffer. */
static void apply(struct store *store, uint64_t number, struct buffer *command)
{
    struct buffer bytes = {0};
    struct command_result result;
    envelope_encode(&bytes, &(struct envelope){.key_budget = KEY_BUDGET_MAX});
    envelope_encode(&bytes, &(struct envelope){.token = number});
    buffer_append(&bytes, command->bytes, command->length);
    assert(!store_reserve(store, bytes.length, 1));
    assert(!store_apply(store, &(struct apply_entry){1, ENTRY_COMMAND, bytes.bytes, bytes.length},
                        &result));
    assert(result.status == PROTO_STATUS_OK);
    if (store_wants_checkpoint(store))
        checkpoint(store);
    buffer_free(&bytes);
    buffer_free(command);
}

/* ---- keys and leases ---- */

static void grant(struct store *store, uint64_t number, uint64_t id)
{
    struct buffer command = {0};
    lease_grant_as_encode(&command, &(struct lease_grant_as){.ttl_ms = 60000, .id = id});
    apply(store, number, &command);
}

static void fill(const struct world *world, enum group group)
{
    size_t value_bytes = group == GROUP_LARGE_VALUES ? LIMIT_VALUE_BYTES_CAP : 1;
    uint8_t *value = memory_new_zeroed(1, value_bytes);
    struct buffer command = {0};
    for (uint32_t i = 0; i < (group == GROUP_LEASES ? OPERATIONS : 1); i++)
        grant(world->store, world->numbers[CLIENT_TOKEN], world_lease(group, i));
    for (uint32_t i = 0; i < sizes[group]; i++) {
        struct key key = world_key(group, i);
        command_encode(&command, &(struct command){.operation = COMMAND_PUT,
                                                   .key = key.bytes,
                                                   .key_bytes = key.length,
                                                   .value = value,
                                                   .value_bytes = value_bytes,
                                                   .lease.id = world_lease(group, i)});
        apply(world->store, TOKEN_ADMIN, &command);
    }
    free(value);
}

/* ---- clients ----
 * Most records are written directly, because the commands would take hours. */

static void put_record(struct store *store, struct system_key key, struct buffer *value)
{
    assert(!store_reserve(store, value->length, 1));
    assert(!system_put(store, system_bytes(&key), 1, (struct bytes){value->bytes, value->length}));
    buffer_free(value);
}

/* Returns the number of one. */
static uint64_t create_tokens(struct store *store)
{
    static uint8_t prefixes[TOKEN_PREFIXES_MAX][256];
    struct token token = {.prefixes_count = TOKEN_PREFIXES_MAX};
    struct buffer bytes = {0};
    for (unsigned i = 0; i < TOKEN_PREFIXES_MAX; i++) {
        memset(prefixes[i], 'b', sizeof(prefixes[i]));
        prefixes[i][sizeof(prefixes[i]) - 1] = (uint8_t)i;
        token.prefixes[i] = (struct token_prefix){TOKEN_WRITE, prefixes[i], sizeof(prefixes[i])};
    }
    token.prefixes[TOKEN_PREFIXES_MAX - 2] =
        (struct token_prefix){TOKEN_WRITE, TEXT("a/").bytes, 2};
    token.prefixes[TOKEN_PREFIXES_MAX - 1] =
        (struct token_prefix){TOKEN_WRITE, TEXT("c/").bytes, 2};
    strcpy(token.id, "owner");
    token_create_encode(&bytes, &token);
    apply(store, TOKEN_ADMIN, &bytes);
    uint64_t number = store_applied_index(store);
    for (uint64_t other = number + 1; other < number + LIMIT_TOKENS_MAX - 1; other++) {
        snprintf(token.id, sizeof(token.id), "token%llu", (unsigned long long)other);
        token_encode(&bytes, &token);
        put_record(store, system_key_of('P', &other, NULL), &bytes);
    }
    return number;
}

struct roles {
    struct store *store;
    struct buffer names, permissions;
    unsigned count;
    uint32_t bytes;
};

static void end_role(struct roles *roles)
{
    char name[16];
    snprintf(name, sizeof(name), "role%05u", roles->count++);
    user_append_role(&roles->names, TEXT(name));
    roles->bytes += (uint32_t)(strlen(name) + roles->permissions.length);
    put_record(roles->store, system_key_of(RECORD_ROLE, NULL, &TEXT(name)), &roles->permissions);
}

static void permit(struct roles *roles, struct bytes key, struct bytes end)
{
    permission_encode(&roles->permissions, &(struct permission){TOKEN_READ | TOKEN_WRITE, key.bytes,
                                                                end.bytes, key.length, end.length});
    if (roles->permissions.length > USER_LIST_BYTES_MAX - 2 * LIMIT_KEY_BYTES_CAP)
        end_role(roles);
}

static void change(struct store *store, struct auth_change what)
{
    struct buffer command = {0};
    auth_change_encode(&command, &what);
    apply(store, TOKEN_ADMIN, &command);
}

/* The user gets these roles. Returns the user's number. */
static uint64_t add_user(struct store *store, const char *name, const struct buffer *roles)
{
    struct buffer value = {0};
    struct bytes record;
    struct user user;
    change(store, (struct auth_change){AUTH_ADD_USER, .user = TEXT(name).bytes,
                                       .user_bytes = strlen(name)});
    assert(!users_get(store, RECORD_USER, TEXT(name), &record));
    assert(!user_decode(record.bytes, record.length, &user));
    user.roles = roles->bytes;
    user.roles_bytes = roles->length;
    user_encode(&value, &user);
    put_record(store, system_key_of(RECORD_USER, NULL, &TEXT(name)), &value);
    return user.number;
}

static void count_bytes(struct store *store, uint32_t bytes)
{
    struct buffer value = {0};
    struct bytes record;
    struct auth_state state;
    assert(!users_get(store, RECORD_AUTH, TEXT(""), &record));
    assert(!auth_state_decode(record.bytes, record.length, &state));
    state.bytes += bytes;
    auth_state_encode(&value, &state);
    put_record(store, system_key_of(RECORD_AUTH, NULL, NULL), &value);
}

static void permit_single_keys(struct roles *roles)
{
    permit(roles, TEXT("c/c"), TEXT("c0"));
    for (enum group group = GROUP_FULL_LEASE; group <= GROUP_LEASES; group++) {
        for (uint32_t i = 0; i < sizes[group] + OPERATIONS; i++) {
            struct key key = world_key(group, i);
            permit(roles, (struct bytes){key.bytes, key.length}, TEXT(""));
        }
    }
}

/* "role00000" belongs to nearly all users, and "role00001" has the two prefixes. */
static void create_users(struct world *world)
{
    struct roles roles = {.store = world->store};
    struct chance chance = {1};
    char name[16];
    permit(&roles, TEXT("b"), TEXT("c"));
    end_role(&roles);
    for (unsigned i = 0; i < PLAIN_USERS; i++) {
        snprintf(name, sizeof(name), "user%05u", i);
        (void)add_user(world->store, name, &roles.names);
    }
    size_t plain_bytes = roles.names.length;
    permit(&roles, TEXT("a/"), TEXT("a0"));
    permit(&roles, TEXT("c/"), TEXT("c0"));
    end_role(&roles);
    world->numbers[CLIENT_TWO_PREFIXES] = add_user(world->store, "two", &roles.names);
    roles.names.length = plain_bytes;
    permit_single_keys(&roles);
    end_role(&roles);
    world->numbers[CLIENT_SINGLE_KEYS] = add_user(world->store, "single", &roles.names);
    while (roles.bytes < USERS_BYTES_MAX - (3u << 20)) {
        uint64_t random = chance_next(&chance);
        permit(&roles, (struct bytes){(const uint8_t *)&random, 3}, TEXT(""));
    }
    end_role(&roles);
    world->numbers[CLIENT_ALL_PERMISSIONS] = add_user(world->store, "all", &roles.names);
    count_bytes(world->store, roles.bytes);
    roles.names.length = 0;
    user_append_role(&roles.names, USER_ROOT);
    (void)add_user(world->store, "root", &roles.names);
    change(world->store, (struct auth_change){AUTH_ENABLE});
    buffer_free(&roles.names);
}

void world_create(struct world *world, bool has_memtable, uint32_t long_keys)
{
    struct error error;
    struct buffer command = {0};
    sizes[GROUP_LONG_KEYS] = long_keys;
    assert(!store_open(&world->store, DATADIR_TREE_PATH, &error));
    if (has_memtable)
        store_use_memtable(world->store);
    count_versions_encode(&command, &(struct count_versions){});
    apply(world->store, TOKEN_ADMIN, &command);
    world->numbers[CLIENT_ADMIN] = TOKEN_ADMIN;
    world->numbers[CLIENT_TOKEN] = create_tokens(world->store);
    for (enum group group = 0; group < GROUPS_COUNT; group++)
        fill(world, group);
    create_users(world);
    uint64_t next_index = store_applied_index(world->store) + WORLD_CHOSEN_IDS + 1;
    for (uint64_t i = 0; i < WORLD_CHOSEN_IDS; i++)
        grant(world->store, TOKEN_ADMIN, next_index * OPERATIONS + i);
    checkpoint(world->store);
}
