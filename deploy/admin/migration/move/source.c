#include "deploy/admin/migration/move/source.h"

#include "common/crc32c.h"
#include "common/progress.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

static const struct bytes zero = {(const uint8_t *)"", 1}; /* the first key, and "no end" */

unsigned source_add_endpoint(struct source *source, struct bytes url)
{
    for (unsigned i = 0; i < source->endpoints_count; i++)
        if (!bytes_compare(url, bytes_of_text(source->endpoints[i].url)))
            return i;
    source->endpoints_count -= source->endpoints_count == MOVE_ENDPOINTS_MAX;
    struct source_endpoint *endpoint = &source->endpoints[source->endpoints_count];
    *endpoint = (struct source_endpoint){0};
    snprintf(endpoint->url, sizeof(endpoint->url), "%.*s", (int)url.length, url.bytes);
    return source->endpoints_count++;
}

void source_disconnect(struct source *source)
{
    etcd_client_free(source->client);
    source->client = NULL;
}

void source_use(struct source *source, unsigned endpoint)
{
    source_disconnect(source);
    source->current = endpoint % source->endpoints_count;
}

struct etcd_client *source_client(struct source *source)
{
    if (!source->client)
        source->client =
            etcd_client_new(source->endpoints[source->current].url, &source->credentials);
    etcd_client_set_timeout(source->client, source->call_ms);
    return source->client;
}

int source_outcome(int code)
{
    if (code == ETCD_STATUS_PERMISSION_DENIED || code == ETCD_STATUS_INVALID_ARGUMENT)
        return -EACCES; /* the latter is etcd's status for a missing user or a wrong password */
    return !code || code == -EINTR ? code : SOURCE_LOST;
}

int source_call(struct source *source, enum etcd_method method, const void *request,
                void *ret_response, struct error *error)
{
    source->status = etcd_call(source_client(source), method, request, ret_response, error);
    if (source->status)
        return source_outcome(source->status);
    struct source_endpoint *endpoint = &source->endpoints[source->current];
    const struct etcd_response_header *header;
    memcpy(&header, ret_response, sizeof(header)); /* the first member of each response */
    if (!header)
        return 0;
    source->cluster_id = source->cluster_id ? source->cluster_id : header->cluster_id;
    endpoint->member_id = endpoint->member_id ? endpoint->member_id : header->member_id;
    if (header->cluster_id != source->cluster_id)
        return error_set(error, -EXDEV, "%s belongs to another cluster", endpoint->url);
    if (header->member_id != endpoint->member_id)
        return error_set(error, SOURCE_LOST, "%s leads to several members", endpoint->url);
    return 0;
}

int source_revision(struct source *source, int64_t *ret_revision, struct error *error)
{
    struct etcd_range_request request = {.key = zero, .count_only = true};
    struct etcd_range_response response;
    int code = source_call(source, ETCD_RANGE, &request, &response, error);
    if (!code)
        *ret_revision = response.header->revision;
    return code;
}

int source_count(struct source *source, int64_t *ret_revision, int64_t *ret_keys,
                 struct error *error)
{
    struct etcd_range_request request = {.key = zero, .range_end = zero, .count_only = true};
    struct etcd_range_response response;
    int code = source_call(source, ETCD_RANGE, &request, &response, error);
    if (code)
        return code;
    *ret_revision = response.header->revision;
    *ret_keys = response.count;
    return 0;
}

int source_is_compacted(struct source *source, int64_t revision, bool *ret_is, struct error *error)
{
    struct etcd_range_request request = {.key = zero, .revision = revision, .count_only = true};
    struct etcd_range_response response;
    int code = source_call(source, ETCD_RANGE, &request, &response, error);
    *ret_is = source->status == ETCD_STATUS_OUT_OF_RANGE;
    return *ret_is ? 0 : code;
}

/* etcd 3.4 has no AuthStatus. It shows the revision as a metric, and a login without a name tells
 * whether authentication is enabled. */
static int read_users_of_3_4(struct source *source, struct source_users *ret_users,
                             struct error *error)
{
    struct etcd_authenticate_response response;
    int64_t revision;
    int code = source_revision(source, &revision, error);
    if (code)
        return code;
    code = source_call(source, ETCD_AUTHENTICATE, &(struct etcd_authenticate_request){0}, &response,
                       error);
    ret_users->is_enabled = source->status != ETCD_STATUS_FAILED_PRECONDITION;
    if (code && ret_users->is_enabled && source->status != ETCD_STATUS_INVALID_ARGUMENT)
        return code;
    return source_outcome(etcd_read_metric(source_client(source), "etcd_debugging_auth_revision",
                                           &ret_users->revision, error));
}

/* The version decides. etcd resets the stream of an unknown method, and libcurl 7.88 then often drops
 * the status. */
int source_users(struct source *source, struct source_users *ret_users, struct error *error)
{
    struct etcd_status_response status;
    struct etcd_auth_status_response response;
    int code = source_call(source, ETCD_STATUS, NULL, &status, error);
    if (code)
        return code;
    if (status.version.length > strlen("3.4.") &&
        !memcmp(status.version.bytes, "3.4.", strlen("3.4.")))
        return read_users_of_3_4(source, ret_users, error);
    code = source_call(source, ETCD_AUTH_STATUS, NULL, &response, error);
    if (!code)
        *ret_users = (struct source_users){response.enabled, response.authRevision};
    return code;
}

static uint32_t add_urls(uint32_t checksum, const struct bytes *urls, size_t count)
{
    for (size_t i = 0; i < count; i++)
        checksum = crc32c(checksum, urls[i].bytes, urls[i].length);
    return checksum;
}

int source_members(struct source *source, struct etcd_members_response *ret_list,
                   uint32_t *ret_checksum, struct error *error)
{
    int64_t revision;
    int code = source_revision(source, &revision, error);
    code = code ? code : source_call(source, ETCD_MEMBER_LIST, NULL, ret_list, error);
    *ret_checksum = 0;
    for (size_t i = 0; !code && i < ret_list->members_count; i++) {
        const struct etcd_member *member = &ret_list->members[i];
        uint32_t checksum = crc32c(0, &member->ID, sizeof(member->ID));
        checksum = add_urls(checksum, member->peerURLs, member->peerURLs_count);
        *ret_checksum += add_urls(checksum, member->clientURLs, member->clientURLs_count);
    }
    return code;
}

int source_lease_ttl(struct source *source, int64_t id, int64_t *ret_ttl, struct error *error)
{
    struct etcd_lease_time_to_live_response response;
    int code = source_call(source, ETCD_LEASE_TIME_TO_LIVE,
                           &(struct etcd_lease_time_to_live_request){.ID = id}, &response, error);
    if (!code)
        *ret_ttl = response.grantedTTL;
    return code;
}

int source_read_snapshot(struct source *source, source_part_fn *take, void *context,
                         struct error *error)
{
    struct etcd_stream *stream = NULL;
    struct etcd_snapshot_response part;
    int code = etcd_stream_open(source_client(source), ETCD_SNAPSHOT, NULL, &stream, error);
    int own_code = 0;
    uint64_t bytes = 0;
    while (!code && !own_code &&
           !(code = etcd_stream_next(stream, MOVE_SLOW_CALL_MS_MAX, &part, error))) {
        bytes += part.blob.length;
        progress_count("MB of the snapshot received", bytes / 1000000,
                       (bytes + part.remaining_bytes) / 1000000);
        own_code = take(context, part.blob, error);
    }
    progress_end();
    etcd_stream_free(stream);
    return code && code != -ENODATA ? source_outcome(code) : own_code;
}

int source_file_open(struct source_file *file, const char *path, struct error *error)
{
    *file = (struct source_file){.fd = -1};
    int code = file_open("move.snapshot", path, O_WRONLY | O_CREAT, 0600, &file->fd);
    return code ? error_set_errno(error, code, "cannot create %s", path) : 0;
}

/* The file may share a disk with etcd's log, whose syncs must not wait for gigabytes. */
int source_file_append(void *context, struct bytes part, struct error *error)
{
    struct source_file *file = context;
    int code = file_write_at("move.snapshot", file->fd, part.bytes, part.length, file->length);
    if (!code)
        code =
            file_writeback("move.snapshot", file->fd, &file->writeback, file->length, part.length);
    file->length += part.length;
    return code ? error_set_errno(error, code, "cannot write the snapshot") : 0;
}

void source_file_close(struct source_file *file)
{
    if (file->fd >= 0)
        file_close(file->fd);
    file->fd = -1;
}
