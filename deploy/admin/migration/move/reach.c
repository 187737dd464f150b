#include "deploy/admin/migration/move/reach.h"

#include "common/process/listen.h"
#include "deploy/admin/base/fetch.h"
#include "deploy/admin/base/findings.h"
#include "deploy/admin/base/program.h"
#include "deploy/admin/base/url.h"
#include "httpd/http/certificate.h"
#include "httpd/http/channel.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#define ANSWER "the standby of "

static pid_t server;

/* ---- answering ---- */

static bool await(int fd, short events)
{
    return poll(&(struct pollfd){.fd = fd, .events = events}, 1, MOVE_CONNECT_MS_MAX) > 0;
}

/* Any request gets the name of this node, or the reason why it would refuse the caller. */
static void answer(struct channel *channel, const char *node_id)
{
    char text[1024];
    int code;
    while ((code = channel_greet(channel)) == -EAGAIN)
        if (!await(channel->fd, channel_greets_by_sending(channel) ? POLLOUT : POLLIN))
            return;
    while (!code && channel_receive(channel, text, sizeof(text)) == -EAGAIN)
        code = !await(channel->fd, POLLIN);
    if (code)
        return;
    bool is_limited;
    enum distrust cause = channel_check_client(channel, &is_limited);
    snprintf(text, sizeof(text), "HTTP/1.0 %s\r\n\r\n%s%s", cause ? "403 Forbidden" : "200 OK",
             cause ? "" : ANSWER, cause ? distrust_reason(cause) : node_id);
    (void)channel_send(channel, &(struct iovec){text, strlen(text)}, 1);
    channel_end(channel);
}

static void serve(int http_fd, const char *node_id)
{
    for (struct channel channel;;) {
        int fd = await(http_fd, POLLIN) ? accept4(http_fd, NULL, NULL, SOCK_NONBLOCK) : -1;
        if (fd < 0 || channel_open(&channel, fd, certificate_is_used()))
            continue;
        answer(&channel, node_id);
        channel_close(&channel);
    }
}

/* The kernel accepts the connections to the Raft port. */
void reach_open(const struct config *config)
{
    int raft_fd = -1, http_fd = -1;
    pid_t parent = getpid();
    (void)listen_open(&config->raft_address, "", &raft_fd, NULL);
    (void)listen_open(&config->http_address, "", &http_fd, NULL);
    if (!(server = fork())) {
        if (!prctl(PR_SET_PDEATHSIG, SIGKILL) && getppid() == parent)
            serve(http_fd, config->node_id);
        _exit(EXIT_CODE_FAILURE);
    }
    (void)close(raft_fd);
    (void)close(http_fd);
}

void reach_close(void)
{
    if (server > 0 && !kill(server, SIGKILL))
        (void)program_wait(server);
    server = 0;
}

/* ---- calling ---- */

static int check_port(const char *address, struct error *error)
{
    int last, code = ports_try(address, MOVE_CONNECT_MS_MAX, &last);
    return code ? error_set_errno(error, last ? last : code, "%s", address) : 0;
}

static int check_http(const struct config *config, const struct founder *founder,
                      const struct ports *etcd, struct error *error)
{
    char host[LIMIT_HOST_BYTES_MAX], expected[sizeof(ANSWER) + sizeof(founder->node_id)];
    const char *port = url_split(founder->http_url, host);
    if (port && ports_include(etcd, (unsigned)atoi(port)))
        return check_port(url_after_scheme(founder->http_url), error);
    struct fetch_call call = {.url = founder->http_url, .path = "/", .wait_ms = MOVE_CALL_MS_MAX};
    struct fetched response = fetch(config, call);
    snprintf(expected, sizeof(expected), ANSWER "%s", founder->node_id);
    int code = strcmp((const char *)response.body.bytes, expected) != 0;
    fetched_free(&response);
    return code ? error_set(error, -EIO, "%.200s: %.300s", founder->http_url, response.reason) : 0;
}

void reach_check(const struct config *config, const struct founders *founders,
                 const struct ports *etcd)
{
    unsigned problems = findings_problems();
    findings_begin("network");
    for (const struct founder *at = founders->list; at < founders->list + founders->count; at++) {
        struct error error;
        if (check_port(at->raft_address, &error) || check_http(config, at, etcd, &error))
            finding_problem("move.md",
                            "%s cannot reach %s at %s" THEN "Open the port between the members, or "
                            "correct the node's addresses or certificates.",
                            config->node_id, at->node_id, error.text);
    }
    if (problems == findings_problems())
        finding_ok("%s reaches the Raft and HTTP ports of all nodes", config->node_id);
}
