#include "storaged/store/shown_hash.h"

#include "storaged/store/private.h"
#include "storaged/store/system.h"
#include "storaged/store/tokens.h"

#include <nettle/hmac.h>

#define KEYED_SINCE 8u /* the MESSAGES_VERSION (proto/hello.h) of the first release with the key */

/* Records on a damaged page are left out. Their secrets are still part of the sum. */
static void derive_key(struct store *store)
{
    struct sha256_ctx secrets;
    struct tree_record record;
    struct token token;
    struct bytes value;
    struct user root;
    sha256_init(&secrets);
    for (uint64_t next = 0; !tokens_next(store, next, &record); next = system_id_in(record.key) + 1)
        if (!token_decode(record.value.bytes, record.value.length, &token))
            sha256_update(&secrets, sizeof(token.hash), token.hash);
    if (!users_get(store, RECORD_USER, USER_ROOT, &value) &&
        !user_decode(value.bytes, value.length, &root) && root.hash_bytes)
        sha256_update(&secrets, root.hash_bytes, root.hash);
    sha256_digest(&secrets, sizeof(store->hash_key), store->hash_key);
    store->has_hash_key = true;
}

void shown_hash_get(struct store *store, uint8_t ret_hash[STATE_HASH_BYTES])
{
    struct hmac_sha256_ctx hmac;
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
    hmac_sha256_set_key(&hmac, sizeof(store->hash_key), store->hash_key);
    hmac_sha256_update(&hmac, STATE_HASH_BYTES, store->state_hash);
    hmac_sha256_digest(&hmac, STATE_HASH_BYTES, ret_hash);
}
