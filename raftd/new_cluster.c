#include "raftd/new_cluster.h"

#include "common/datadir.h"
#include "common/file.h"
#include "raftd/consensus/consensus.h"
#include "raftd/disk/hard_state.h"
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

static int save(const struct config *config, struct hard_state *state, uint64_t index,
                uint64_t term, struct error *error)
{
    struct identity founded = state->identity;
    struct install *install = &state->install;
    int code = identity_create_cluster(&founded);
    *install = (struct install){.is_pending = true, .index = index, .term = term};
    memcpy(install->cluster_id, founded.cluster_id, sizeof(install->cluster_id));
    install->membership.count = 1;
    install->membership.numbers[0] = state->identity.number;
    consensus_own_server(config, &install->membership.servers[0]);
    if (!code)
        code = founding_begin();
    if (!code)
        code = hard_state_save(state);
    return code ? error_set_errno(error, code, "cannot write raft/hard_state") : 0;
}

int new_cluster_begin_log(const struct config *config, const char *position)
{
    static struct hard_state state; /* large */
    struct error error = {""};
    unsigned long long index, term;
    int end = 0, code = 0;
    if (sscanf(position, "%llu:%llu%n", &index, &term, &end) != 2 || position[end] || !term ||
        index > LIMIT_RAFT_NUMBER_MAX || term > LIMIT_RAFT_NUMBER_MAX)
        code = error_set(&error, -EINVAL, "--begin-cluster: use INDEX:TERM, two positive numbers");
    if (!code)
        code = enter(config, &error);
    if (!code)
        code = load(config, &state, &error);
    if (!code)
        code = save(config, &state, index, term, &error);
    if (!code)
        return EXIT_CODE_OK;
    fprintf(stderr, "conure-raftd: %s\n", error.text);
    return error_exit_code(code);
}
