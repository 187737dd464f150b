/* Restores a snapshot of etcd in which the input has changed some bytes. It has no SHA-256, and the
 * checksums of its meta pages are repaired, so that the changes reach the parser. The result must be a
 * refusal that leaves no file, or a clean store whose own snapshot can be restored. */
#include "tests/search/fuzz/scratch.h"

#include "proto/commands/token.h"
#include "storaged/etcd/bolt_writer.h"
#include "storaged/etcd/export.h"
#include "storaged/etcd/records.h"
#include "storaged/offline/restore.h"

#include <assert.h>

#define KEYS 100u
#define BYTES(text) ((struct bytes){(const uint8_t *)(text), sizeof(text) - 1})
#define LEASE_ID "\0\0\0\0\0\0\0\7"

static struct buffer original;
static struct buffer places; /* u32 offsets of the bytes that are not padding */

static void add_keys(struct bolt_writer *writer)
{
    struct buffer message = {0};
    struct origin origins[37] = {0}; /* the history is kept only if they are consistent */
    for (unsigned i = 1; i <= KEYS; i++) {
        uint8_t place[REVISION_KEY_BYTES + 1] = {[8] = '_', [REVISION_KEY_BYTES] = 't'};
        uint8_t key = (uint8_t)(i % 37);
        struct origin *origin = &origins[key];
        bool is_delete = origin->version && i % 5 == 0;
        *origin = is_delete
                      ? (struct origin){0}
                      : (struct origin){origin->version ? origin->created : i, origin->version + 1};
        struct field_value fields[FIELDS_COUNT] = {
            [KV_KEY].bytes = {&key, 1},    [KV_CREATED].number = origin->created,
            [KV_REVISION].number = i,      [KV_VERSION].number = origin->version,
            [KV_VALUE].bytes = BYTES("v"), [KV_LEASE].number = i % 3 ? 0 : 7,
        };
        records_store_number(place, i);
        records_encode(&message, fields);
        bolt_add(writer, (struct bytes){place, REVISION_KEY_BYTES + is_delete},
                 buffer_bytes(&message));
    }
    bolt_end_bucket(writer, BUCKET_KEYS);
    buffer_free(&message);
}

static void add_bucket(struct bolt_writer *writer, const char *name, struct bytes key,
                       struct bytes value)
{
    bolt_add(writer, key, value);
    bolt_end_bucket(writer, name);
}

static void make_original(void)
{
    struct bolt_writer writer = {0};
    struct buffer token = {0};
    token_encode(&token, &(struct token){.id = "t"});
    for (unsigned pass = 0; pass < 2; pass++) {
        bolt_begin(&writer, pass ? &original : NULL);
        add_bucket(&writer, BUCKET_AUTH, BYTES(AUTH_ENABLED), BYTES("\1"));
        add_bucket(&writer, BUCKET_ROLES, BYTES("r"), BYTES("\n\1r\22\10\10\2\22\1a\32\1b"));
        add_bucket(&writer, BUCKET_USERS, BYTES("root"),
                   BYTES("\n\4root\22\1h\32\1r\32\4root\42\2\10\0"));
        add_bucket(&writer, BUCKET_LEASE_OWNERS, BYTES(LEASE_ID), buffer_bytes(&token));
        add_bucket(&writer, BUCKET_TOKENS, BYTES(LEASE_ID), buffer_bytes(&token));
        add_keys(&writer);
        add_bucket(&writer, BUCKET_LEASES, BYTES(LEASE_ID), BYTES("\10\7\20\74\170\11"));
        add_bucket(&writer, BUCKET_META, BYTES(META_COMPACTED), BYTES(LEASE_ID "_" LEASE_ID));
        bolt_end(&writer);
    }
    bolt_writer_free(&writer);
    buffer_free(&token);
    for (uint32_t at = 8; at + 8 < original.length; at++)
        if (wire_load_u64(original.bytes + at) || wire_load_u64(original.bytes + at - 8))
            wire_put_u32(&places, at);
}

static void on_finding(void *context, const char *line)
{
    (void)context;
    fprintf(stderr, "%s\n", line);
}

/* Returns the number of keys, or -1 if the file was refused. */
static long restore(const struct buffer *snapshot)
{
    struct restored restored;
    struct error error = {""};
    scratch_empty(".");
    FILE *file = fopen("etcd.db", "we");
    if (!file || fwrite(snapshot->bytes, snapshot->length, 1, file) != 1 || fclose(file))
        abort();
    int code = restore_file("etcd.db", "conure.db", &restored, &error);
    if (code ? code != TOOLS_FAILED || !error.text[0] || !access("conure.db", F_OK)
             : tools_check("conure.db", on_finding, NULL, NULL, &error) != 0)
        abort();
    return code ? -1 : (long)restored.keys;
}

/* Returns false if the revision is so high that the next restore refuses it. */
static bool save(struct buffer *snapshot)
{
    struct store *store;
    struct exporter *exporter;
    if (store_open(&store, "conure.db", NULL))
        abort();
    struct view *view = store_borrow_view(store);
    bool fits = store_applied_index(store) < UINT64_C(1) << 51;
    int code = export_begin(&exporter, store, view, ".");
    for (snapshot->length = 0; !code;)
        code = export_step(exporter, snapshot);
    assert(code == EXPORT_END);
    export_free(exporter);
    view_close(view);
    store_close(store);
    return fits;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t length)
{
    struct script script = {bytes, bytes + length};
    struct buffer snapshot = {0};
    if (!original.length) {
        scratch_enter();
        make_original();
        if (restore(&original) <= 0)
            abort();
    }
    buffer_append(&snapshot, original.bytes, original.length);
    for (unsigned count = 1 + script_next(&script, 1) % 8; count; count--) {
        size_t place = script_next(&script, 4) % (places.length / 4);
        snapshot.bytes[wire_load_u32(places.bytes + 4 * place)] = (uint8_t)script_next(&script, 1);
    }
    for (size_t page = 0; page < 2; page++) {
        uint8_t *meta = snapshot.bytes + page * BOLT_PAGE_BYTES;
        wire_store_u64(meta + BOLT_META_CHECKSUM, bolt_meta_checksum(meta));
    }
    long keys = restore(&snapshot);
    if (keys >= 0 && save(&snapshot) && restore(&snapshot) != keys)
        abort();
    buffer_free(&snapshot);
    return 0;
}
