#include "raftd/disk/hard_state.h"

#include "common/ballast.h"
#include "common/file.h"
#include "raftd/disk/state_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#define HARD_STATE_PATH "raft/hard_state"
#define HARD_STATE_MAGIC "CONRHARD"
/* This file reserves space for saving the hard state. On a full disk it is removed, and recreated
 * when there is space again. Without a saved term nobody could lead, and without the compacted
 * index the log could not be compacted to free space. */
#define RESERVE_PATH BALLAST_FOLDER "/hard_state"
#define RESERVE_BYTES 16384u

static void put_membership(struct buffer *body, const struct membership *membership)
{
    struct buffer entry = {0};
    membership_encode(&entry, membership);
    wire_put_blob(body, entry.bytes, entry.length);
    buffer_free(&entry);
}

static int get_membership(struct wire_reader *body, struct membership *membership)
{
    size_t length;
    const uint8_t *bytes = wire_get_blob(body, STATE_FILE_BYTES_MAX, &length);
    struct wire_reader entry = wire_reader_of(bytes, bytes ? length : 0);
    return bytes ? membership_decode(&entry, membership) : -EPROTO;
}

/* False: there is no reserve now. Saving still works while the disk has space. */
static bool create_reserve(void)
{
    int fd;
    if (file_open("hard_state.reserve", RESERVE_PATH, O_RDWR | O_CREAT, 0600, &fd))
        return false;
    int code = file_allocate("hard_state.reserve", fd, 0, RESERVE_BYTES);
    file_close(fd);
    return code == 0;
}

static int save(const struct buffer *body)
{
    static bool has_reserve;
    int code = state_file_save("hard_state.save", HARD_STATE_PATH, HARD_STATE_MAGIC, body);
    if (file_lacks_space(code)) {
        has_reserve = false;
        (void)file_unlink("hard_state.reserve", RESERVE_PATH);
        code = state_file_save("hard_state.save", HARD_STATE_PATH, HARD_STATE_MAGIC, body);
    }
    has_reserve = has_reserve || create_reserve();
    return code == -EDQUOT ? -ENOSPC : code;
}

int hard_state_save(const struct hard_state *state)
{
    const struct identity *identity = &state->identity;
    const struct install *install = &state->install;
    struct buffer body = {0};
    wire_put_bytes(&body, identity->cluster_id, sizeof(identity->cluster_id));
    wire_put_u64(&body, identity->number);
    wire_put_text(&body, identity->node_id);
    wire_put_u64(&body, state->raft.term);
    wire_put_u64(&body, state->raft.vote);
    wire_put_u64(&body, state->compacted_index);
    wire_put_u64(&body, state->compacted_term);
    wire_put_u64(&body, state->membership.index);
    put_membership(&body, &state->membership);
    wire_put_u8(&body, install->is_pending);
    if (install->is_pending) {
        wire_put_bytes(&body, install->cluster_id, sizeof(install->cluster_id));
        wire_put_u64(&body, install->index);
        wire_put_u64(&body, install->term);
        put_membership(&body, &install->membership);
    }
    int code = save(&body);
    buffer_free(&body);
    return code;
}

static void get_cluster_id(struct wire_reader *body, uint8_t into[16])
{
    const uint8_t *bytes = wire_get_bytes(body, 16);
    if (bytes)
        memcpy(into, bytes, 16);
}

static int get_install(struct wire_reader *body, struct install *install)
{
    install->is_pending = true;
    get_cluster_id(body, install->cluster_id);
    install->index = wire_get_u64(body);
    install->term = wire_get_u64(body);
    if (get_membership(body, &install->membership))
        return -EPROTO;
    install->membership.index = install->index;
    return 0;
}

static int hard_state_decode(struct wire_reader *body, struct hard_state *state)
{
    get_cluster_id(body, state->identity.cluster_id);
    state->identity.number = wire_get_u64(body);
    wire_get_text(body, state->identity.node_id, sizeof(state->identity.node_id));
    state->raft.term = wire_get_u64(body);
    state->raft.vote = wire_get_u64(body);
    state->compacted_index = wire_get_u64(body);
    state->compacted_term = wire_get_u64(body);
    uint64_t membership_index = wire_get_u64(body);
    if (get_membership(body, &state->membership))
        return -EPROTO;
    state->membership.index = membership_index;
    uint8_t is_installing = wire_get_u8(body);
    if (is_installing > 1 || (is_installing && get_install(body, &state->install)))
        return -EPROTO;
    return wire_finished(body) && state->identity.number ? 0 : -EPROTO;
}

/* Earlier versions stored any term that a message contained, and then could not start again. */
static int check_numbers(const struct hard_state *state, struct error *error)
{
    const uint64_t numbers[] = {state->raft.term,      state->compacted_index,
                                state->compacted_term, state->membership.index,
                                state->install.index,  state->install.term};
    for (unsigned i = 0; i < sizeof(numbers) / sizeof(*numbers); i++)
        if (numbers[i] > LIMIT_RAFT_STORED_MAX)
            return error_set(error, -EBADMSG,
                             HARD_STATE_PATH
                             " contains the term or index %llu, but the largest possible one is "
                             "%llu: it was probably taken from a forged message. Export the keys "
                             "with conure-storaged --dump, move the data directory aside, and add "
                             "the node again",
                             (unsigned long long)numbers[i],
                             (unsigned long long)LIMIT_RAFT_STORED_MAX);
    return 0;
}

static int load(const char *path, struct hard_state *ret_state, const char *node_id,
                struct error *error)
{
    struct buffer body = {0};
    struct hard_state state = {0};
    int code = state_file_load("hard_state.load", path, HARD_STATE_MAGIC, &body, error);
    if (!code) {
        struct wire_reader reader = wire_reader_of(body.bytes, body.length);
        if (hard_state_decode(&reader, &state))
            code = error_set(error, -EBADMSG,
                             HARD_STATE_PATH " is damaged: a field has an invalid value");
        else if (node_id && strcmp(state.identity.node_id, node_id))
            code = error_set(error, -EPROTO,
                             "data directory belongs to node %s, not to %s: correct node_id, or if "
                             "that is right, move the directory away",
                             state.identity.node_id, node_id);
        else
            code = check_numbers(&state, error);
    }
    buffer_free(&body);
    if (!code)
        *ret_state = state;
    return code;
}

int hard_state_load(struct hard_state *ret_state, const char *node_id, struct error *error)
{
    return load(HARD_STATE_PATH, ret_state, node_id, error);
}

int hard_state_peek(struct hard_state *ret_state, const char *data_dir)
{
    char path[LIMIT_PATH_BYTES_MAX + sizeof(HARD_STATE_PATH)];
    snprintf(path, sizeof(path), "%s/" HARD_STATE_PATH, data_dir);
    return load(path, ret_state, NULL, NULL);
}

int hard_state_verify(struct error *error)
{
    return state_file_verify("hard_state.scrub", HARD_STATE_PATH, HARD_STATE_MAGIC, error);
}
