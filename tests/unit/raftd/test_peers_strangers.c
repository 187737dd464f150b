/* Connections of programs that are not members: they learn nothing, and take no slots from
 * members. */
#include "tests/unit/raftd/peers_nodes.h"

#include "common/bus/frame.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static int rogue_connect(uint16_t port)
{
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&address, sizeof(address)), 0);
    return fd;
}

static void rogue_send(int fd, uint16_t type, uint64_t epoch, const struct buffer *body)
{
    uint8_t header[FRAME_HEADER_BYTES];
    struct frame frame = {.type = type,
                          .correlation = 1,
                          .epoch = epoch,
                          .body = body->bytes,
                          .body_bytes = (uint32_t)body->length};
    frame_encode_header(&frame, header);
    ck_assert_int_eq(send(fd, header, sizeof(header), MSG_NOSIGNAL), sizeof(header));
    ck_assert_int_eq(send(fd, body->bytes, body->length, MSG_NOSIGNAL), (ssize_t)body->length);
}

static uint64_t rogue_epoch = 5;

/* Sends a HELLO as the member `number` of this cluster. */
static void rogue_greet(int fd, uint64_t number, enum peer_channel channel, const struct node *node)
{
    enum proto_role role = channel == PEER_INVITATION ? PROTO_ROLE_INVITER : PROTO_ROLE_MEMBER;
    struct peer_hello hello = {.hello = hello_of(role, rogue_epoch, "rogue"),
                               .number = number,
                               .expected_number = node->self.number,
                               .channel = channel,
                               .raft_address = "127.0.0.1:1"};
    struct buffer body = {0};
    memcpy(hello.cluster_id, node->self.cluster_id, sizeof(hello.cluster_id));
    peer_hello_encode(&body, &hello);
    rogue_send(fd, FRAME_TYPE_HELLO, 0, &body);
    buffer_free(&body);
}

static bool rogue_is_disconnected(int fd)
{
    char bytes[4096];
    ssize_t got;
    while ((got = recv(fd, bytes, sizeof(bytes), MSG_DONTWAIT)) > 0)
        ;
    return got == 0 || errno == ECONNRESET;
}

static struct peer_hello rogue_welcome(int fd)
{
    uint8_t bytes[FRAME_HEADER_BYTES + 1024];
    ssize_t got = 0;
    WAIT_FOR((got = recv(fd, bytes, sizeof(bytes), MSG_DONTWAIT)) > FRAME_HEADER_BYTES);
    struct wire_reader body =
        wire_reader_of(bytes + FRAME_HEADER_BYTES, (size_t)got - FRAME_HEADER_BYTES);
    struct peer_hello welcome;
    ck_assert_uint_eq(wire_load_u16(bytes + 6), FRAME_TYPE_WELCOME);
    ck_assert_int_eq(peer_hello_decode(&body, &welcome), 0);
    return welcome;
}

/* A partition leaves connections that neither side closes. Here, each comes from a new process. */
START_TEST(test_peers_dead_connections_do_not_use_all_slots)
{
    int fds[3 * LIMIT_BUS_PEERS_MAX];
    nodes_start(2);
    for (unsigned i = 0; i < 3 * LIMIT_BUS_PEERS_MAX; i++) {
        fds[i] = rogue_connect(nodes[0].port);
        rogue_epoch++;
        rogue_greet(fds[i], FIRST_NUMBER + 60, i % 2 ? PEER_CONTROL : PEER_BULK, &nodes[0]);
        if (i)
            WAIT_FOR(i < 2 || rogue_is_disconnected(fds[i - 2])); /* the later one replaces it */
        else
            (void)rogue_welcome(fds[i]);
    }
    node_set_members(&nodes[2], 2);
    node_open(&nodes[2]);
    WAIT_FOR(node_is_connected(2, 0)); /* there is a free slot */
    ck_assert(nodes_are_connected(0, 1));
    ck_assert_uint_eq(nodes[0].lost + nodes[1].lost, 0);
    WAIT_FOR(
        /* It has sent nothing for too long. */
        rogue_is_disconnected(fds[3 * LIMIT_BUS_PEERS_MAX - 1]));
    ck_assert(nodes_are_connected(0, 1));
    for (unsigned i = 0; i < 3 * LIMIT_BUS_PEERS_MAX; i++)
        close(fds[i]);
    nodes_stop();
}
END_TEST

/* They stay open for the calls on them, but only until their slots are needed. */
START_TEST(test_peers_replaced_connections_do_not_use_all_slots)
{
    int fds[2 * LIMIT_BUS_PEERS_MAX];
    nodes_silence_ms = TIMING_PATIENCE_MS;
    nodes_start(2);
    for (unsigned i = 0; i < 2 * LIMIT_BUS_PEERS_MAX; i++) {
        fds[i] = rogue_connect(nodes[0].port);
        rogue_greet(fds[i], FIRST_NUMBER + 60, PEER_BULK, &nodes[0]);
        (void)rogue_welcome(fds[i]);
    }
    ck_assert(rogue_is_disconnected(fds[0]));
    node_set_members(&nodes[2], 2);
    node_open(&nodes[2]);
    WAIT_FOR(node_is_connected(2, 0));
    ck_assert(!rogue_is_disconnected(fds[2 * LIMIT_BUS_PEERS_MAX - 2]));
    ck_assert_uint_eq(nodes[0].lost + nodes[1].lost, 0);
    for (unsigned i = 0; i < 2 * LIMIT_BUS_PEERS_MAX; i++)
        close(fds[i]);
    nodes_stop();
}
END_TEST

#define STRANGERS 200u

enum stranger { SAYS_NOTHING, INVITES, IS_UNKNOWN_MEMBER, STRANGER_KINDS };

/* Connects no faster than the node accepts. Otherwise the system refuses all connections. */
static int stranger_connects(enum stranger kind)
{
    static uint64_t number = FIRST_NUMBER + 60;
    int fd = rogue_connect(nodes[0].port);
    if (kind != SAYS_NOTHING)
        rogue_greet(fd, number++, kind == INVITES ? PEER_INVITATION : PEER_BULK, &nodes[0]);
    turn_for(1);
    return fd;
}

/* A member reconnects while strangers use all slots that they can get, and continue to connect. */
static void expect_member_comes_back(enum stranger kind)
{
    int fds[STRANGERS];
    uint64_t lost = nodes[0].lost;
    node_close(&nodes[1]);
    WAIT_FOR(nodes[0].lost > lost);
    for (unsigned i = 0; i < STRANGERS; i++)
        fds[i] = stranger_connects(kind);
    uint64_t before_ms = clock_monotonic_ms();
    node_open(&nodes[1]);
    while (!nodes_are_connected(0, 1)) {
        ck_assert_uint_lt(clock_monotonic_ms() - before_ms,
                          timing_wait_ms(PEERS_SILENCES_MAX * nodes_silence_ms / 2));
        close(stranger_connects(kind));
    }
    for (unsigned i = 0; i < STRANGERS; i++)
        close(fds[i]);
}

START_TEST(test_peers_strangers_do_not_keep_members_out)
{
    nodes_start(2);
    for (unsigned kind = 0; kind < STRANGER_KINDS; kind++)
        expect_member_comes_back(kind);
    nodes_stop();
}
END_TEST

static bool is_zero(const void *bytes, size_t length)
{
    const uint8_t *at = bytes;
    return at[0] == 0 && !memcmp(at, at + 1, length - 1);
}

START_TEST(test_peers_strangers_learn_only_the_name)
{
    struct peer_hello welcome;
    nodes_start(1);
    int fd = rogue_connect(nodes[0].port);
    rogue_greet(fd, FIRST_NUMBER + 60, PEER_INVITATION, &nodes[0]);
    welcome = rogue_welcome(fd);
    ck_assert_str_eq(welcome.hello.node_id, "n1");
    ck_assert(is_zero(welcome.cluster_id, sizeof(welcome.cluster_id)));
    ck_assert_uint_eq(welcome.number, 0);
    ck_assert_uint_eq(welcome.expected_number, 0);
    ck_assert(!welcome.raft_address[0] && !welcome.http_url[0]);
    close(fd);
    nodes_stop();
}
END_TEST

START_TEST(test_peers_invalid_messages_of_a_member_are_ignored)
{
    output_capture();
    nodes_start(2);
    int fd = rogue_connect(nodes[0].port);
    rogue_greet(fd, FIRST_NUMBER + 60, PEER_CONTROL, &nodes[0]);
    uint64_t epoch = rogue_welcome(fd).hello.boot_epoch;
    struct buffer body = {0};
    struct raft_message message = {
        .type = RAFT_VOTE, .from = nodes[1].self.number, .to = nodes[0].self.number, .term = 9};
    peer_raft_begin(&body);
    peer_raft_add(&body, &message); /* with the number of another member */
    message.from = FIRST_NUMBER + 60;
    message.to = 5;
    peer_raft_add(&body, &message); /* to a different member */
    rogue_send(fd, PROTO_RAFT, epoch, &body);
    for (uint16_t type = 0; type < 80; type++)
        if (type != FRAME_TYPE_HELLO)
            rogue_send(fd, type, epoch, &body); /* invalid bodies */
    body.length = 4;
    message.to = nodes[0].self.number;
    wire_store_u32(body.bytes, 1);
    peer_raft_begin(&body);
    peer_raft_add(&body, &message);
    rogue_send(fd, PROTO_RAFT, epoch, &body); /* a valid message */
    WAIT_FOR(nodes[0].last.from == FIRST_NUMBER + 60);
    ck_assert_uint_eq(nodes[0].messages, 1);
    ck_assert_uint_eq(nodes[0].entries + nodes[0].invites + nodes[0].states, 0);
    ck_assert_uint_le(output_count("event=caller_refused"), 3);
    ck_assert(nodes_are_connected(0, 1));
    buffer_free(&body);
    close(fd);
    nodes_stop();
}
END_TEST

UNIT_MAIN("peers: strangers", test_peers_dead_connections_do_not_use_all_slots,
          test_peers_replaced_connections_do_not_use_all_slots,
          test_peers_strangers_do_not_keep_members_out, test_peers_strangers_learn_only_the_name,
          test_peers_invalid_messages_of_a_member_are_ignored)
