#include "storaged/store/client_rights.h"

#include "proto/commands/work.h"
#include "storaged/store/private.h"
#include "storaged/store/system.h"
#include "storaged/store/tokens.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* A record into which the rights point. Its page may be gone after the next change. */
struct copy {
    struct copy *next;
    uint8_t bytes[];
};

struct client {
    uint64_t number; /* 0: the slot is free */
    struct rights rights;
    struct copy *copies;
    uint64_t steps; /* that loading it has taken */
    size_t bytes;
};

struct client_rights {
    struct client slots[CLIENT_RIGHTS_SLOTS];
    size_t bytes;
};

/* ---- records ---- */

/* The token, or the name of the user. A certificate has none. */
static int get_record(struct store *store, uint64_t number, struct bytes *ret_value)
{
    struct system_key key = system_key_of(RECORD_NUMBER, &number, NULL);
    struct tree_record record = {0};
    struct stored_token token = {};
    int code = STORE_NOT_FOUND;
    if (number == USER_CERTIFIED)
        code = store->is_auth_enabled ? STORE_NOT_FOUND : 0;
    else if (!user_is_number(number))
        code = tokens_get(store, number, &token);
    else if (store->is_auth_enabled)
        code = system_get(store, system_bytes(&key), &record);
    *ret_value = user_is_number(number) ? record.value : token.value;
    return code > 0 ? STORE_NO_TOKEN : code;
}

int client_exists(struct store *store, uint64_t number)
{
    struct bytes value;
    return get_record(store, number, &value);
}

/* ---- loading ---- */

static struct bytes keep_copy(struct client *client, struct bytes value)
{
    struct copy *copy = memory_new(sizeof(*copy) + value.length);
    memcpy(copy->bytes, value.bytes, value.length);
    copy->next = client->copies;
    client->copies = copy;
    client->bytes += sizeof(*copy) + value.length;
    return (struct bytes){copy->bytes, value.length};
}

struct loading {
    struct apply *apply;
    struct client *client;
};

static int get_user_record(void *context, enum user_record kind, struct bytes name,
                           struct bytes *ret_value)
{
    const struct loading *loading = context;
    if (users_get(loading->apply->store, kind, name, ret_value))
        return -EBADMSG;
    uint64_t steps = 1 + ret_value->length / WORK_PARSED_BYTES;
    loading->client->steps += steps;
    *ret_value = keep_copy(loading->client, *ret_value);
    store_note_progress(loading->apply->store);
    return apply_spend(loading->apply, steps);
}

static void note_progress(void *context)
{
    store_note_progress(((const struct loading *)context)->apply->store);
}

static int load(struct apply *apply, uint64_t number, struct client *client)
{
    struct loading loading = {apply, client};
    struct bytes value;
    struct token token;
    int code = get_record(apply->store, number, &value);
    client->rights.is_root = number == USER_CERTIFIED;
    if (code || client->rights.is_root)
        return code;
    if (user_is_number(number))
        return rights_of_user(value, get_user_record, note_progress, &loading, &client->rights);
    value = keep_copy(client, value);
    if (token_decode(value.bytes, value.length, &token))
        return -EBADMSG;
    client->rights = rights_of_token(&token);
    return 0;
}

/* ---- the slots ---- */

static void free_slot(struct client *client)
{
    while (client->copies) {
        struct copy *copy = client->copies;
        client->copies = copy->next;
        free(copy);
    }
    rights_free(&client->rights);
    *client = (struct client){0};
}

void store_forget_rights(struct store *store)
{
    for (unsigned i = 0; store->clients && i < CLIENT_RIGHTS_SLOTS; i++)
        free_slot(&store->clients->slots[i]);
    free(store->clients);
    store->clients = NULL;
    free(store->lease_verdicts);
    store->lease_verdicts = NULL;
    store->has_hash_key = false;
}

static int fill_slot(struct apply *apply, uint64_t number)
{
    struct store *store = apply->store;
    struct client loaded = {.number = number};
    int code = load(apply, number, &loaded);
    if (code) {
        free_slot(&loaded);
        return code;
    }
    if (store->clients && store->clients->bytes > CLIENT_RIGHTS_BYTES_SOFT)
        store_forget_rights(store);
    if (!store->clients)
        store->clients = memory_new_zeroed(1, sizeof(*store->clients));
    struct client *slot = &store->clients->slots[number % CLIENT_RIGHTS_SLOTS];
    loaded.bytes += rights_bytes(&loaded.rights);
    store->clients->bytes = store->clients->bytes - slot->bytes + loaded.bytes;
    free_slot(slot);
    *slot = loaded;
    return 0;
}

int client_rights_get(struct apply *apply, const struct rights **ret_rights)
{
    struct store *store = apply->store;
    uint64_t number = apply->token;
    unsigned at = number % CLIENT_RIGHTS_SLOTS;
    int code = 0;
    if (!number || !store->clients || store->clients->slots[at].number != number)
        code = fill_slot(apply, number);
    else if (!apply->work.has_paid_rights)
        code = apply_spend(apply, store->clients->slots[at].steps);
    if (code)
        return code;
    apply->work.has_paid_rights = true;
    *ret_rights = &store->clients->slots[at].rights;
    return 0;
}
