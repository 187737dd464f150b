/* The etcd cluster that is being left. Calls go to one member until the caller changes to the next. A
 * member answers some calls from its own state, which may be old; these begin with a linearizable
 * read. So after a failure, the caller repeats a whole function, and not its last call.
 *
 * Functions return 0, SOURCE_LOST, or a negative errno if another attempt would fail, too. */
#pragma once

#include "common/file.h"
#include "deploy/admin/base/ports.h"
#include "deploy/admin/migration/etcd/client.h"
#include "deploy/admin/migration/move/move_limits.h"

enum source_outcome {
    SOURCE_LOST = 1, /* another member, or a later attempt, may succeed */
    SOURCE_AHEAD,    /* etcd has changes that a watch cannot deliver: the copy must begin again */
};

struct source_member {
    char name[128], host[LIMIT_HOST_BYTES_MAX]; /* the host of its first peer URL */
};

struct source {
    struct etcd_credentials credentials;
    struct source_endpoint {
        char url[LIMIT_URL_BYTES_MAX];
        uint64_t member_id; /* that has responded; 0: none yet */
    } endpoints[MOVE_ENDPOINTS_MAX];
    unsigned endpoints_count, current;
    struct etcd_client *client; /* of the current endpoint; NULL: not connected */
    unsigned call_ms;
    int status; /* the result of etcd_call for the last call */
    uint64_t cluster_id;

    /* Set by the checks. */
    struct source_member members[MOVE_MEMBERS_MAX];
    unsigned members_count;
    uint32_t members_checksum;
    /* etcd is gone once all of these refuse connections. The peer ports count, too: after SIGTERM, etcd
     * closes its client port at once, but serves open connections for several seconds. */
    struct ports ports;
    struct buffer peer_urls, client_urls; /* of these ports; each ends with a NUL */
};

/* Changes whenever a user, a password or a role does. */
struct source_users {
    bool is_enabled;
    uint64_t revision;
};

/* Returns the index of the endpoint. */
unsigned source_add_endpoint(struct source *source, struct bytes url);
void source_use(struct source *source, unsigned endpoint);
void source_disconnect(struct source *source);
struct etcd_client *source_client(struct source *source);
/* Converts a result of etcd/client.h. */
int source_outcome(int code);

int source_call(struct source *source, enum etcd_method method, const void *request,
                void *ret_response, struct error *error);

/* Both are linearizable. Counting takes time in proportion to the number of keys. */
int source_revision(struct source *source, int64_t *ret_revision, struct error *error);
int source_count(struct source *source, int64_t *ret_revision, int64_t *ret_keys,
                 struct error *error);
int source_is_compacted(struct source *source, int64_t revision, bool *ret_is, struct error *error);
int source_users(struct source *source, struct source_users *ret_users, struct error *error);
int source_members(struct source *source, struct etcd_members_response *ret_list,
                   uint32_t *ret_checksum, struct error *error);
/* The TTL in seconds with which the lease was granted; 0 if it is gone. */
int source_lease_ttl(struct source *source, int64_t id, int64_t *ret_ttl, struct error *error);
/* The snapshot is as old as the member's state. */
typedef int source_part_fn(void *context, struct bytes part, struct error *error);
int source_read_snapshot(struct source *source, source_part_fn *take, void *context,
                         struct error *error);

/* A file for the snapshot. It is the context of source_file_append. */
struct source_file {
    int fd; /* -1: closed */
    uint64_t length;
    struct file_writeback writeback;
};
int source_file_open(struct source_file *file, const char *path, struct error *error);
source_part_fn source_file_append;
void source_file_close(struct source_file *file);
