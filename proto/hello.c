#include "proto/hello.h"

#include "common/datadir.h"
#include "proto/contracts/reasons.h"
#include "proto/format_table.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

struct hello hello_of(enum proto_role role, uint64_t boot_epoch, const char *node_id)
{
    struct hello hello = {
        .version_min = MESSAGES_VERSION_MIN,
        .version_max = MESSAGES_VERSION,
        .role = role,
        .boot_epoch = boot_epoch,
    };
    strncpy(hello.node_id, node_id, LIMIT_NODE_ID_BYTES_MAX);
    return hello;
}

static bool hello_is_valid(const void *value)
{
    const struct hello *hello = value;
    return hello->version_min <= hello->version_max;
}

const struct format hello_format = {
    sizeof(struct hello),
    MEMBERS(MEMBER(hello, version_min), MEMBER(hello, version_max),
            KIND(hello, role, PROTO_ROLE_STORAGED, PROTO_ROLE_INVITER),
            MEMBER_NOT_EMPTY(hello, boot_epoch), MEMBER(hello, node_id)),
    .is_valid = hello_is_valid};

int hello_check_version(const struct hello *own, const struct hello *peer, struct error *error)
{
    if (peer->version_min > own->version_max || peer->version_max < own->version_min)
        return error_set(error, -EPROTO, sentence_versions_differ, proto_role_name(peer->role),
                         peer->version_min, peer->version_max, own->version_min, own->version_max);
    return 0;
}

int hello_check(const struct hello *own, const struct hello *peer, enum proto_role role_allowed,
                struct error *error)
{
    const char *role = proto_role_name(peer->role);
    int code = hello_check_version(own, peer, error);
    if (code)
        return code;
    if (strcmp(own->node_id, peer->node_id))
        return error_set(error, -EPROTO, "%s belongs to node %s, but this is node %s", role,
                         peer->node_id, own->node_id);
    if (role_allowed != PROTO_ROLE_ANY && peer->role != role_allowed)
        return error_set(error, -EPROTO, "expected %s, but this is %s",
                         proto_role_name(role_allowed), role);
    return 0;
}

/* The daemons that have each role. Front ends may run several times. */
static const struct {
    enum proto_role role;
    const char *daemon;
    unsigned count;
} processes[] = {
    {PROTO_ROLE_STORAGED, "storaged", 1},
    {PROTO_ROLE_RAFTD, "raftd", 1},
    {PROTO_ROLE_HTTPD, "httpd", LIMIT_FRONTS_MAX},
    {PROTO_ROLE_HTTPD, "etcdd", LIMIT_FRONTS_MAX},
};

static bool has_locked(const char *daemon, unsigned count, pid_t pid)
{
    char name[32];
    for (unsigned number = 1; number <= count; number++) {
        datadir_lock_name(daemon, number, name);
        if (datadir_lock_owner(name) == pid)
            return true;
    }
    return false;
}

int hello_check_process(const struct hello *peer, pid_t pid, struct error *error)
{
    const char *role = proto_role_name(peer->role);
    if (peer->role > PROTO_ROLE_HTTPD || pid == getpid()) /* tests play several daemons */
        return 0;
    for (unsigned i = 0; i < sizeof(processes) / sizeof(*processes); i++)
        if (processes[i].role == peer->role &&
            has_locked(processes[i].daemon, processes[i].count, pid))
            return 0;
    return error_set(error, -EPERM, "process %ld claims to be %s, but has not locked run/%s.lock",
                     (long)pid, role, role);
}
