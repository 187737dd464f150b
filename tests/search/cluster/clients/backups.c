/* A backup, in ConureDB's format or in etcd's, is one state of the ledger. The readers of a restore verify its
 * checksums. */
#include "common/base64.h"
#include "proto/contracts/revisions.h"
#include "storaged/backup/check.h"
#include "storaged/etcd/bolt_reader.h"
#include "storaged/etcd/records.h"
#include "tests/search/cluster/clients/client.h"
#include "tests/search/cluster/goals.h"
#include "tests/search/cluster/ledger.h"

#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

struct content {
    struct backup_check check;
    uint64_t revision;
    size_t keys;
};

static void take_key(struct content *content, struct bytes key, struct bytes value,
                     uint64_t revision)
{
    char *name = strndup((const char *)key.bytes, key.length);
    const struct version *version = ledger_at(name, content->revision);
    REQUIRE(version->kind == WATCH_PUT && version->revision == revision &&
                !bytes_compare(value, bytes_of_text(version->value)),
            "a backup of revision %lu has %s of revision %lu", content->revision, name, revision);
    content->keys++;
    free(name);
}

/* Returns the revision. */
static uint64_t check_whole(const struct content *content)
{
    size_t keys = ledger_list((struct key_span){"", "\x7f"}, ledger_after(content->revision)).count;
    REQUIRE(content->keys == keys, "a backup of revision %lu has %zu of %zu keys",
            content->revision, content->keys, keys);
    return content->revision;
}

/* ---- ConureDB's format ---- */

static int on_record(void *context, const struct tree_record *record)
{
    struct content *content = context;
    content->revision = content->check.index;
    if (content->check.tree == TREE_KEYS)
        take_key(content, record->key, record->value, record->revision);
    return 0;
}

static uint64_t check_backup(const struct buffer *bytes)
{
    struct content content = {{.on_record = on_record, .context = &content}};
    struct error error;
    FILE *file = fmemopen(bytes->bytes, bytes->length, "r");
    REQUIRE(file && !backup_check_file(&content.check, file, &error), "a backup is invalid: %s",
            file ? error.text : "it is empty");
    fclose(file);
    content.revision = content.check.index;
    return check_whole(&content);
}

/* ---- etcd's format ---- */

static int on_meta(void *context, const struct bolt_entry *entry)
{
    struct content *content = context;
    if (!bytes_compare(entry->key, bytes_of_text(META_COMPACTED)))
        content->revision = records_load_number(entry->value.bytes) - REVISIONS_SKIPPED_MIN;
    return 0;
}

static int on_key(void *content, const struct bolt_entry *entry)
{
    struct field_value fields[FIELDS_COUNT];
    REQUIRE(records_decode(entry->value, fields), "a snapshot has an invalid record");
    take_key(content, fields[KV_KEY].bytes, fields[KV_VALUE].bytes, fields[KV_REVISION].number);
    return 0;
}

static uint64_t check_snapshot(const struct buffer *file)
{
    struct content content = {0};
    struct error error = {0};
    struct bolt_reader reader = {memfd_create("snapshot", 0), &error};
    REQUIRE(write(reader.fd, file->bytes, file->length) == (ssize_t)file->length &&
                !bolt_open(&reader) && reader.has_checksum &&
                !bolt_walk(&reader, BUCKET_META, on_meta, &content) &&
                !bolt_walk(&reader, BUCKET_KEYS, on_key, &content),
            "a snapshot is invalid: %s", error.text);
    close(reader.fd);
    goal_reach("a snapshot for etcd");
    return check_whole(&content);
}

/* etcd's Snapshot is as old as the node's state. A stream that fails ends with a line that has no result. */
static void save_snapshot(struct client *client)
{
    struct buffer file = {0};
    const cJSON *line;
    if (ask(client, "200", "POST /v3/maintenance/snapshot\n\n{}") != 200)
        return;
    if (!json_get(client_parse_lines(client), "result")) {
        REQUIRE(!must_serve(client->node, client->sent_us), "n%u breaks off a snapshot",
                client->node->number);
        return;
    }
    cJSON_ArrayForEach(line, client->json)
    {
        char *blob = (char *)json_get_text(json_get(line, "result"), "blob");
        size_t length;
        REQUIRE(base64_decode((uint8_t *)blob, strlen(blob), &length), "a blob is not base64");
        buffer_append(&file, blob, length);
    }
    check_revision(client, check_snapshot(&file), true);
    buffer_free(&file);
}

void backups_take(struct client *client)
{
    bool is_for_etcd = one_in(2);
    client_may_leave_early(client);
    if (is_for_etcd && !one_in(3)) {
        save_snapshot(client);
    } else if (ask(client, "200", "GET /backup?etcd=%d", is_for_etcd) == 200) {
        uint64_t revision = (is_for_etcd ? check_snapshot : check_backup)(&client->http.body);
        check_revision(client, revision, false);
    }
}
