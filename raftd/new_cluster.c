#include "raftd/new_cluster.h"

#include "common/datadir.h"
#include "common/file.h"
#include "proto/contracts/founders.h"
#include "proto/hello.h"
#include "raftd/consensus/consensus.h"
#include "raftd/disk/hard_state.h"
#include "raftd/members/arrivals.h"
#include "raftd/members/founding.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static int enter(const struct config *config, struct error *error)
{
    int lock_fd; /* closed when the process ends */
    int code = datadir_enter(config->data_dir, error);
    if (!code)
        code = datadir_lock("raftd", LIMIT_LOCK_WAIT_MS, &lock_fd, error);
    if (!code)
        code = datadir_make(DATADIR_RAFT_PATH, error);
    return code ? code
                : datadir_lock_directory(DATADIR_RAFT_PATH, "raftd", LIMIT_LOCK_WAIT_MS, &lock_fd,
                                         error);
}

/* The state of this node in its present cluster, or that of a new node. */
static int load(const struct config *config, struct hard_state *state, struct error *error)
{
    int code = hard_state_load(state, config->node_id, error);
    if (code != -ENOENT)
        return code;
    *state = (struct hard_state){0};
    code = identity_create(&state->identity, config->node_id);
    if (!code)
        code = file_sync_directory("raft.create", ".");
    return code ? error_set_errno(error, code, "cannot create raft/") : 0;
}

static int read_founders(const char *path, struct founders *ret, struct error *error)
{
    size_t length;
    int code = file_read_whole("founders.read", path, ret, sizeof(*ret), &length);
    if (code || length != sizeof(*ret) || !ret->count || ret->count > LIMIT_SEEDS_MAX)
        return error_set(error, -EINVAL, "--founders: %s was not written by this release", path);
    return 0;
}

static int found_alone(const struct config *config, struct hard_state *state, struct error *error)
{
    struct identity founded = state->identity;
    struct install *install = &state->install;
    int code = identity_create_cluster(&founded);
    memcpy(install->cluster_id, founded.cluster_id, sizeof(install->cluster_id));
    install->membership.count = 1;
    install->membership.numbers[0] = state->identity.number;
    consensus_own_server(config, &install->membership.servers[0]);
    return code ? error_set_errno(error, code, "cannot create a cluster id") : 0;
}

#define COPY_TEXT(into, from) snprintf(into, sizeof(into), "%.*s", (int)sizeof(from) - 1, from)

/* The founders have this release, even if the first leader is not connected to all of them. */
static int found_together(const struct founders *founders, struct hard_state *state,
                          struct error *error)
{
    struct membership *membership = &state->install.membership;
    memcpy(state->install.cluster_id, founders->cluster_id, sizeof(founders->cluster_id));
    membership->count = founders->count;
    membership->version_min = MESSAGES_VERSION;
    state->identity.number = 0;
    for (uint32_t i = 0; i < founders->count; i++) {
        const struct founder *founder = &founders->list[i];
        struct raft_server *server = &membership->servers[i];
        membership->numbers[i] = founder->number;
        server->voter = true;
        COPY_TEXT(server->id, founder->node_id);
        COPY_TEXT(server->raft_address, founder->raft_address);
        COPY_TEXT(server->http_url, founder->http_url);
        if (!strcmp(server->id, state->identity.node_id))
            state->identity.number = founder->number;
    }
    if (!state->identity.number)
        return error_set(error, -EINVAL, "--founders: %s is none of them", state->identity.node_id);
    if (!membership_fits(membership))
        return error_set(error, -EINVAL, "the names and addresses of the nodes are too long");
    int code = arrivals_expect(founders->count);
    return code ? error_set_errno(error, code, "cannot write " DATADIR_AWAITED_PATH) : 0;
}

static int report(int code, const struct error *error)
{
    if (!code)
        return EXIT_CODE_OK;
    fprintf(stderr, "conure-raftd: %s\n", error->text);
    return error_exit_code(code);
}

int new_cluster_begin_log(const struct config *config, const char *position,
                          const char *founders_path)
{
    static struct founders founders;
    static struct hard_state state; /* large */
    struct error error = {""};
    unsigned long long index, term;
    int end = 0, code = 0;
    if (sscanf(position, "%llu:%llu%n", &index, &term, &end) != 2 || position[end] || !term ||
        index > LIMIT_RAFT_NUMBER_MAX || term > LIMIT_RAFT_NUMBER_MAX)
        code = error_set(&error, -EINVAL, "--begin-cluster: use INDEX:TERM, two positive numbers");
    if (!code && founders_path)
        code = read_founders(founders_path, &founders, &error);
    if (!code)
        code = enter(config, &error);
    if (!code)
        code = load(config, &state, &error);
    if (code)
        return report(code, &error);
    state.install = (struct install){.is_pending = true, .index = index, .term = term};
    code = founders_path ? found_together(&founders, &state, &error)
                         : found_alone(config, &state, &error);
    if (!code && ((code = founding_begin()) || (code = hard_state_save(&state))))
        (void)error_set_errno(&error, code, "cannot write raft/hard_state");
    return report(code, &error);
}

int new_cluster_print_term(const struct config *config)
{
    static struct hard_state state; /* large */
    struct error error = {"raft/hard_state is missing"};
    char cluster[33];
    int code = enter(config, &error);
    if (!code)
        code = hard_state_load(&state, NULL, &error);
    if (state.install.is_pending)
        memcpy(state.identity.cluster_id, state.install.cluster_id,
               sizeof(state.install.cluster_id));
    identity_format_cluster(&state.identity, cluster);
    if (!code)
        printf("term=%llu cluster=%s\n", (unsigned long long)state.raft.term, cluster);
    return report(code, &error);
}
