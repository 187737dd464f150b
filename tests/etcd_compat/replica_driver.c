/* Calls deploy/admin/migration/move/replica.h and copy.h for replica.py, in the data directory. Each line of stdin is a
 * command, and gets a line with "ok" and the last complete revision, or the error.
 *
 *   check FILE | open FILE    the reply also has the number of keys
 *   apply BYTES               a WatchResponse follows
 *   leases BYTES              a LeaseLeasesResponse follows; a line "ttl ID" asks for each TTL
 *   sync | finish REVISION KEYS */
#include "deploy/admin/migration/move/copy.h"
#include "deploy/admin/node/staging.h"
#include "httpd/etcd/codec/codec.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static struct config config;
static struct copy *copy;
static struct replica *replica;
static struct replica_state state;
static struct error error;

static int read_message(const char *length_text, const struct schema *schema, void *ret_message)
{
    static struct buffer bytes;
    static struct arena arena = {.is_unlimited = true};
    size_t length = strtoul(length_text, NULL, 10);
    arena_clear(&arena);
    if (fread(buffer_reserve(&bytes, length + 1), 1, length, stdin) != length)
        return -EPIPE;
    return message_decode(schema, ENCODING_PROTOBUF, bytes.bytes, length, &arena, ret_message,
                          &error);
}

static int ask_ttl(void *context, int64_t id, int64_t *ret_ttl, struct error *unused)
{
    char line[32];
    (void)context, (void)unused;
    printf("ttl %" PRId64 "\n", id);
    if (fflush(stdout) || !fgets(line, sizeof(line), stdin))
        return -EPIPE;
    *ret_ttl = strtoll(line, NULL, 10);
    return 0;
}

static int open_copy(const char *snapshot)
{
    if (staging_begin(&error) || copy_open(&copy, &config, snapshot, NULL, &state, &error))
        return 1;
    replica = replica_new(state.revision, copy_deliver, copy);
    return 0;
}

static void close_copy(void)
{
    replica_free(replica);
    copy_close(copy);
    replica = NULL;
    copy = NULL;
}

static int finish(const char *revision, const char *keys)
{
    state = (struct replica_state){strtoll(revision, NULL, 10), strtoll(keys, NULL, 10)};
    int code = replica_finish(replica, &state, &error);
    close_copy();
    return code ? code : staging_commit(&error);
}

static int run(const char *command, const char *first, const char *second)
{
    struct etcd_watch_response response;
    struct etcd_lease_leases_response list;
    if (!strcmp(command, "check"))
        return copy_check(&config, first, &state, &error);
    if (!strcmp(command, "open"))
        return open_copy(first);
    if (!strcmp(command, "apply"))
        return read_message(first, &etcd_watch_response_schema, &response) ||
               replica_apply(replica, &response, &error);
    if (!strcmp(command, "leases"))
        return read_message(first, &etcd_lease_leases_response_schema, &list) ||
               replica_set_leases(replica, &list, ask_ttl, NULL, &error);
    return strcmp(command, "sync") ? finish(first, second) : replica_sync(replica, &error);
}

int main(int argc, char **argv)
{
    static const struct config_flag flags[] = {{NULL}};
    static const struct config_program program = {
        .name = "replica_driver", .purpose = "", .flags = flags};
    char line[1024];
    config_load_or_exit(&config, &program, argc, argv);
    while (fgets(line, sizeof(line), stdin)) {
        char command[16] = "", first[1000] = "", second[32] = "";
        (void)sscanf(line, "%15s %999s %31s", command, first, second);
        if (run(command, first, second))
            printf("%s\n", error.text);
        else
            printf("ok %" PRId64 " %" PRId64 "\n",
                   replica ? replica_revision(replica) : state.revision, state.keys);
        (void)fflush(stdout);
    }
    close_copy();
    return 0;
}
