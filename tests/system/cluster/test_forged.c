/* Forged messages on the port for other nodes. Only members know the number of a node. Without it,
 * a sender can neither store nor change anything. A message that no correct node sends does no harm
 * even if its sender knows the number. */
#include "tests/unit/unit.h"

#include "tests/support/harness/cluster.h"
#include "tests/support/harness/raw.h"

#include "common/bus/frame.h"
#include "proto/message.h"
#include "proto/raft/peer.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define STRANGERS 200u
#define JOIN_MS_MAX 5000u
#define FORGED 666u /* the number that the sender claims */
#define HARD_STATE_AT_CLUSTER_ID 16
#define HARD_STATE_AT_NUMBER 32

/* ---- frames ---- */

struct reply {
    uint16_t type; /* 0: the connection was closed instead */
    uint64_t correlation, epoch;
    uint8_t body[4096];
    size_t body_bytes;
};

/* An answer has the correlation id of its request. */
static void send_answer(int fd, uint16_t type, uint64_t epoch, uint64_t correlation,
                        struct buffer *body)
{
    uint8_t header[FRAME_HEADER_BYTES];
    struct frame frame = {.type = type,
                          .correlation = correlation,
                          .epoch = epoch,
                          .body = body->bytes,
                          .body_bytes = (uint32_t)body->length};
    frame_encode_header(&frame, header);
    (void)send(fd, header, sizeof(header), MSG_NOSIGNAL | MSG_MORE);
    (void)send(fd, body->bytes, body->length, MSG_NOSIGNAL);
    buffer_free(body);
}

static void send_frame(int fd, uint16_t type, uint64_t epoch, struct buffer *body)
{
    send_answer(fd, type, epoch, 1, body);
}

static struct reply receive(int fd)
{
    uint8_t header[FRAME_HEADER_BYTES];
    struct reply reply = {0};
    if (recv(fd, header, sizeof(header), MSG_WAITALL) != sizeof(header))
        return reply;
    reply.type = wire_load_u16(header + 6);
    reply.correlation = wire_load_u64(header + 8);
    reply.epoch = wire_load_u64(header + 16);
    reply.body_bytes = wire_load_u32(header + 24);
    ck_assert_uint_le(reply.body_bytes, sizeof(reply.body));
    ck_assert_int_eq(recv(fd, reply.body, reply.body_bytes, MSG_WAITALL),
                     (ssize_t)reply.body_bytes);
    return reply;
}

static bool contains(const struct reply *reply, const void *bytes, size_t length)
{
    return memmem(reply->body, reply->body_bytes, bytes, length) != NULL;
}

/* ---- what the node does not disclose ---- */

struct secrets {
    uint8_t cluster_id[16]; /* GET /status shows it */
    uint64_t number;
};

static struct secrets secrets_of(const struct node *node)
{
    struct secrets secrets;
    char path[128];
    snprintf(path, sizeof(path), "%s/raft/hard_state", node->data);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ck_assert_int_eq(pread(fd, secrets.cluster_id, 16, HARD_STATE_AT_CLUSTER_ID), 16);
    ck_assert_int_eq(pread(fd, &secrets.number, 8, HARD_STATE_AT_NUMBER), 8);
    close(fd);
    return secrets;
}

/* ---- the attacks ---- */

static struct reply greet(int fd, const struct secrets *secrets, enum peer_channel channel,
                          uint64_t expected_number)
{
    bool is_inviter = channel == PEER_INVITATION;
    struct peer_hello hello = {
        .hello = hello_of(is_inviter ? PROTO_ROLE_INVITER : PROTO_ROLE_MEMBER, 77, "evil"),
        .number = FORGED,
        .expected_number = expected_number,
        .channel = channel};
    struct buffer body = {0};
    memcpy(hello.cluster_id, secrets->cluster_id, sizeof(hello.cluster_id));
    peer_hello_encode(&body, &hello);
    send_frame(fd, PROTO_HELLO, 0, &body);
    return receive(fd);
}

static struct raft_message heartbeat(const struct secrets *secrets, uint64_t term)
{
    return (struct raft_message){
        .type = RAFT_HEARTBEAT, .from = FORGED, .to = secrets->number, .term = term};
}

/* Entries of a new leader, with a key. */
static void put_entries(const struct secrets *secrets, struct buffer *body)
{
    static const uint8_t command[] = "\1\0\0\0\0\0\0\0\0\0\5\0\0\0owned\4\0\0\0evil";
    struct apply_entry entry = {
        .term = 1000, .kind = ENTRY_COMMAND, .data = command, .data_bytes = sizeof(command) - 1};
    struct raft_message message = heartbeat(secrets, 1000);
    message.type = RAFT_APPEND;
    peer_entries_begin(body, &message);
    peer_entries_add(body, &entry);
}

static void expect_refused(int fd, const char *reason)
{
    struct reply reply = receive(fd);
    ck_assert_uint_eq(reply.type, PROTO_REFUSED);
    ck_assert_msg(contains(&reply, reason, strlen(reason)), "not \"%s\"", reason);
}

/* Every client may send an invitation, but it learns and changes nothing. */
static void attack_as_inviter(const struct node *node, const struct secrets *secrets)
{
    int fd = raw_connect_raft(node);
    struct reply reply = greet(fd, secrets, PEER_INVITATION, 0);
    struct invite invite = {.lost_index = 1};
    struct buffer body = {0};
    uint64_t epoch = reply.epoch;
    ck_assert_uint_eq(reply.type, PROTO_WELCOME);
    ck_assert(!contains(&reply, secrets->cluster_id, sizeof(secrets->cluster_id)));
    ck_assert(!contains(&reply, &secrets->number, sizeof(secrets->number)));
    ck_assert(!contains(&reply, node->raft_address, strlen(node->raft_address)));
    memcpy(invite.cluster_id, secrets->cluster_id, sizeof(invite.cluster_id));
    snprintf(invite.node_id, sizeof(invite.node_id), "%s", node->id);
    invite_encode(&body, &invite);
    send_frame(fd, PROTO_INVITE, epoch, &body);
    reply = receive(fd);
    ck_assert_uint_eq(reply.type, PROTO_INVITED);
    ck_assert_uint_eq(wire_load_u16(reply.body), PROTO_STATUS_REFUSED);
    ck_assert(!contains(&reply, &secrets->number, sizeof(secrets->number)));
    put_entries(secrets, &body);
    send_frame(fd, PROTO_ENTRIES, epoch, &body);
    expect_refused(fd, "invalid or unexpected message 51");
    close(fd);
}

static void attack_as_member(const struct node *node, const struct secrets *secrets)
{
    static const uint64_t guesses[] = {0, 1, FORGED};
    for (unsigned i = 0; i < sizeof(guesses) / sizeof(*guesses); i++) {
        int fd = raw_connect_raft(node);
        struct reply reply = greet(fd, secrets, PEER_BULK, guesses[i]);
        ck_assert_uint_eq(reply.type, PROTO_REFUSED);
        ck_assert(contains(&reply, "is not the expected member", 26));
        ck_assert(!contains(&reply, &secrets->number, sizeof(secrets->number)));
        close(fd);
    }
}

/* Only the number is wrong in the greeting that was refused. */
static void attack_with_the_number(const struct node *node, const struct secrets *secrets)
{
    static const uint64_t terms[] = {LIMIT_RAFT_NUMBER_MAX, LIMIT_RAFT_NUMBER_MAX + 1, UINT64_MAX};
    int fd = raw_connect_raft(node);
    struct reply reply = greet(fd, secrets, PEER_CONTROL, secrets->number);
    ck_assert_uint_eq(reply.type, PROTO_WELCOME);
    for (unsigned i = 0; i < sizeof(terms) / sizeof(*terms); i++) {
        struct raft_message message = heartbeat(secrets, terms[i]);
        struct buffer body = {0};
        peer_raft_begin(&body);
        peer_raft_add(&body, &message);
        send_frame(fd, PROTO_RAFT, reply.epoch, &body);
        if (terms[i] > LIMIT_RAFT_NUMBER_MAX)
            expect_refused(fd, "invalid or unexpected message 50");
    }
    close(fd);
}

/* ---- the state afterwards ---- */

static void expect_unharmed(struct cluster *cluster, uint64_t term)
{
    CLUSTER_WAIT(cluster, cluster_is_led(cluster), CLUSTER_SETTLE_MS);
    for (unsigned i = 0; i < cluster->count; i++) {
        CLUSTER_CHECK(cluster, cluster_takes_a_write(cluster, i));
        CLUSTER_CHECK(cluster, cluster_get(cluster, i, "owned").status == 404);
        CLUSTER_CHECK(cluster, status_of(&cluster->pages, i).term <= term);
    }
}

static void attack(struct cluster *cluster)
{
    struct node *nodes = cluster->nodes;
    uint64_t term = status_of(&cluster->pages, 0).term;
    CLUSTER_CHECK(cluster, cluster_takes_a_write(cluster, 0));
    for (unsigned i = 0; i < cluster->count; i++) {
        struct secrets secrets = secrets_of(&nodes[i]);
        attack_as_inviter(&nodes[i], &secrets);
        attack_as_member(&nodes[i], &secrets);
        attack_with_the_number(&nodes[i], &secrets);
    }
    expect_unharmed(cluster, term);
    for (unsigned i = 0; i < cluster->count; i++)
        node_kill_daemon(&nodes[i], "raftd");
    expect_unharmed(cluster, term + 10); /* the restarts caused elections */
    cluster_free(cluster);
}

START_TEST(test_forged_messages_do_not_harm_a_node_alone)
{
    static struct cluster cluster;
    cluster_make(&cluster, &(struct cluster_options){.count = 1});
    attack(&cluster);
}
END_TEST

START_TEST(test_forged_messages_do_not_harm_a_cluster)
{
    static struct cluster cluster;
    cluster_make(&cluster, &(struct cluster_options){.count = 3});
    attack(&cluster);
}
END_TEST

/* Unknown clients hold as many connections to one node as they can get. The other nodes must
 * connect to it again after they restart. */
START_TEST(test_forged_connections_do_not_keep_members_out)
{
    static struct cluster cluster;
    static const struct secrets none;
    int fds[STRANGERS];
    cluster_make(&cluster, &(struct cluster_options){.count = 3});
    for (unsigned i = 0; i < STRANGERS; i++) {
        fds[i] = raw_connect_raft(&cluster.nodes[0]);
        if (i % 2)
            (void)greet(fds[i], &none, PEER_INVITATION, 0);
    }
    for (unsigned i = 1; i < 3; i++)
        node_kill_daemon(&cluster.nodes[i], "raftd");
    CLUSTER_WAIT(&cluster, cluster_is_led(&cluster), CLUSTER_SETTLE_MS);
    CLUSTER_CHECK(&cluster, cluster_takes_a_write(&cluster, 0));
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    for (unsigned i = 0; i < STRANGERS; i++)
        close(fds[i]);
    cluster_free(&cluster);
}
END_TEST

/* ---- an invitation to a cluster that does not exist ---- */

static void invite_nowhere(const struct node *node)
{
    static const struct secrets none;
    struct invite invite = {.cluster_id = "another cluster"};
    struct buffer body = {0};
    int fd = raw_connect_raft(node);
    uint64_t epoch = greet(fd, &none, PEER_INVITATION, 0).epoch;
    snprintf(invite.node_id, sizeof(invite.node_id), "%s", node->id);
    invite_encode(&body, &invite);
    send_frame(fd, PROTO_INVITE, epoch, &body);
    ck_assert_uint_eq(wire_load_u16(receive(fd).body), PROTO_STATUS_OK);
    close(fd);
}

/* An empty node accepts any invitation. It must not wait forever for a leader that does not exist.
 */
START_TEST(test_forged_invitation_expires)
{
    static struct cluster cluster;
    cluster_make(&cluster, &(struct cluster_options){.count = 1});
    struct node *node = &cluster.nodes[0];
    invite_nowhere(node);
    CLUSTER_WAIT(&cluster, !node_is_ready(node), CLUSTER_SETTLE_MS);
    CLUSTER_WAIT(&cluster, node_is_ready(node), CLUSTER_SETTLE_MS);
    CLUSTER_CHECK(&cluster, cluster_takes_a_write(&cluster, 0));
    node_kill_all(node);
    node_start(node);
    CLUSTER_CHECK(&cluster, cluster_takes_a_write(&cluster, 0));
    cluster_free(&cluster);
}
END_TEST

/* All seeds answer, so the invited node no longer asks them. It must start again. */
START_TEST(test_forged_invitation_does_not_keep_seeds_apart)
{
    static struct cluster cluster;
    char more[256];
    cluster_new(&cluster, &(struct cluster_options){.count = 2});
    snprintf(more, sizeof(more), "bootstrap: false\nseeds: [\"%s\", \"%s\"]\n",
             cluster.nodes[0].url, cluster.nodes[1].url);
    for (unsigned i = 0; i < 2; i++) {
        node_configure(&cluster.nodes[i], more);
        node_launch(&cluster.nodes[i]);
    }
    CLUSTER_WAIT(&cluster,
                 node_log_count(&cluster.nodes[0], "event=joining", "the first seed", NULL) > 0 &&
                     node_log_count(&cluster.nodes[1], "event=joining", "no cluster", NULL) > 0,
                 CLUSTER_SETTLE_MS);
    invite_nowhere(&cluster.nodes[1]);
    CLUSTER_WAIT(&cluster,
                 node_log_count(&cluster.nodes[1], "event=invitation_expired", NULL, NULL) == 1,
                 CLUSTER_SETTLE_MS);
    node_kill_all(&cluster.nodes[0]);
    node_configure(&cluster.nodes[0], strchr(more, '\n') + 1);
    node_launch(&cluster.nodes[0]);
    CLUSTER_WAIT(&cluster, cluster_has_voters(&cluster, 2), CLUSTER_SETTLE_MS);
    cluster_free(&cluster);
}
END_TEST

/* ---- a node that agrees to join and then disappears ---- */

static int listen_as(const struct node *node)
{
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_port = htons(node->raft_port),
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), on = 1;
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    ck_assert_int_eq(bind(fd, (const struct sockaddr *)&address, sizeof(address)), 0);
    ck_assert_int_eq(listen(fd, 8), 0);
    return fd;
}

/* The leader sends HELLO and an invitation as the first two requests of a connection. */
static void accept_invitation(const struct node *node)
{
    struct peer_hello hello = {.hello = hello_of(PROTO_ROLE_INVITER, 77, node->id),
                               .channel = PEER_INVITATION};
    struct invited invited = {.number = FORGED};
    struct buffer body = {0};
    int listener = listen_as(node);
    int fd = accept(listener, NULL, NULL);
    struct reply request = receive(fd);
    ck_assert_uint_eq(request.type, PROTO_HELLO);
    peer_hello_encode(&body, &hello);
    send_answer(fd, PROTO_WELCOME, 77, request.correlation, &body);
    request = receive(fd);
    ck_assert_uint_eq(request.type, PROTO_INVITE);
    snprintf(invited.node_id, sizeof(invited.node_id), "%s", node->id);
    invited_encode(&body, &invited);
    send_answer(fd, PROTO_INVITED, 77, request.correlation, &body);
    ck_assert_uint_eq(receive(fd).type, 0);
    close(fd);
    close(listener);
}

START_TEST(test_forged_learner_does_not_keep_other_nodes_out)
{
    static struct cluster cluster;
    char output[64];
    cluster_make(&cluster, &(struct cluster_options){.count = 1});
    const struct node *ghost = &cluster.nodes[cluster_add(&cluster, NULL)];
    (void)run_command(
        output, sizeof(output),
        "(curl -s %s/join -d '{\"ID\":\"%s\",\"RaftAddr\":\"%s\"}' >/dev/null 2>&1 &)",
        cluster.nodes[0].url, ghost->id, ghost->raft_address);
    accept_invitation(ghost);
    struct node *node = &cluster.nodes[cluster_add(&cluster, NULL)];
    node_start(node);
    CLUSTER_WAIT(&cluster,
                 cluster_post_join(&cluster, 0, node->id, node->raft_address).status == 200,
                 JOIN_MS_MAX);
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN("forged", test_forged_messages_do_not_harm_a_node_alone,
          test_forged_messages_do_not_harm_a_cluster,
          test_forged_connections_do_not_keep_members_out, test_forged_invitation_expires,
          test_forged_invitation_does_not_keep_seeds_apart,
          test_forged_learner_does_not_keep_other_nodes_out)
