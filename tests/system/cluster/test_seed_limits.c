/* A new node continues after a seed, which the test plays, has responded too late or with too much. */
#include "tests/unit/unit.h"

#include "raftd/members/seeds.h"
#include "tests/support/harness/node.h"

#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static struct node node;
static int listener;

static void start(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t length = sizeof(address);
    char more[64];
    listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_ge(listener, 0);
    ck_assert(!bind(listener, (struct sockaddr *)&address, length) && !listen(listener, 16) &&
              !getsockname(listener, (struct sockaddr *)&address, &length));
    snprintf(more, sizeof(more), "seeds: [\"http://127.0.0.1:%u\"]\n", ntohs(address.sin_port));
    node_new(&node, more);
    node_launch(&node);
}

/* Serves a connection until the node closes it. GET /status gets a body of so many bytes, or with 0 no
 * response, like POST /join. Returns whether it was the latter. */
static bool serve(unsigned bytes)
{
    struct buffer response = {0};
    char request[4096] = "";
    int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    ck_assert_int_ge(fd, 0);
    bool is_join = recv(fd, request, sizeof(request), 0) > 0 && request[0] == 'P';
    buffer_printf(&response,
                  "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %u\r\n\r\n%*s", bytes,
                  (int)bytes, "{\"raftd_up\":true,\"node_id\":\"seed\",\"cluster_id\":\"01\"}");
    if (bytes && !is_join)
        (void)send(fd, response.bytes, response.length, MSG_NOSIGNAL);
    while (recv(fd, request, sizeof(request), 0) > 0)
        ;
    close(fd);
    buffer_free(&response);
    return is_join;
}

START_TEST(test_seed_limits_of_time_and_size)
{
    start();
    ck_assert(!serve(0)); /* SEEDS_ANSWER_MS_MAX */
    for (unsigned i = 0; i < 3; i++)
        ck_assert(!serve(SEEDS_ANSWER_BYTES_MAX + 1));
    while (!serve(SEEDS_ANSWER_BYTES_MAX)) /* SEEDS_JOIN_MS_MAX */
        ;
    node_free(&node);
    close(listener);
}
END_TEST

UNIT_MAIN("seed_limits", test_seed_limits_of_time_and_size)
