#include "storaged/store/shown_hash.h"

#include "storaged/store/private.h"
#include "storaged/store/sha256.h"
#include "storaged/store/system.h"
#include "storaged/store/tokens.h"

#define KEYED_SINCE 8u /* the MESSAGES_VERSION (proto/hello.h) of the first release with the key */

static void derive_key(struct store *store)
{
    struct pager_task task = pager_begin_task(store->pager);
    gnutls_hash_hd_t secrets = sha256_begin();
    struct tree_record record;
    struct stored_token stored;
    struct token token;
    struct bytes value;
    struct user root;
    for (uint64_t next = 0; !tokens_next(store, next, &record); next = system_id_in(record.key) + 1)
        if (!tokens_resolve(store, &record, &stored) &&
            !token_decode(stored.value.bytes, stored.value.length, &token))
            sha256_add(secrets, token.hash, sizeof(token.hash));
    if (!users_get(store, RECORD_USER, USER_ROOT, &value) &&
        !user_decode(value.bytes, value.length, &root) && root.hash_bytes)
        sha256_add(secrets, root.hash, root.hash_bytes);
    _Static_assert(sizeof(store->hash_key) == SHA256_BYTES, "the key is a whole digest");
    gnutls_hash_deinit(secrets, store->hash_key);
    store->has_hash_key = !pager_end_task(task, 0);
}

void shown_hash_get(struct store *store, uint8_t ret_hash[STATE_HASH_BYTES])
{
    uint8_t hmac[SHA256_BYTES] = {0};
    /* A restored store has no configuration until its new cluster has committed the first one. */
    bool admits_older =
        store->configuration_bytes &&
        apply_version_min(store->configuration, store->configuration_bytes) < KEYED_SINCE;
    if (!tokens_are_required(store) || admits_older) {
        memcpy(ret_hash, store->state_hash, STATE_HASH_BYTES);
        return;
    }
    if (!store->has_hash_key)
        derive_key(store);
    if (store->has_hash_key &&
        gnutls_hmac_fast(GNUTLS_MAC_SHA256, store->hash_key, sizeof(store->hash_key),
                         store->state_hash, STATE_HASH_BYTES, hmac))
        memory_fail(0);
    memcpy(ret_hash, hmac, STATE_HASH_BYTES);
}
