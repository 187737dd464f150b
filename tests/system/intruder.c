/* A program that test_sandbox starts in place of conure-httpd, as if an attacker controlled that
 * daemon: it has everything that httpd receives. It claims to be raftd, sends a message that
 * only raftd may send, and tells the launcher to stop storaged. Each result is one line in the
 * launcher's log. */
#include "common/bus/bus.h"
#include "common/config/config.h"
#include "common/datadir.h"
#include "common/entropy.h"
#include "common/logger.h"
#include "common/process/daemon.h"
#include "common/process/sandbox.h"
#include "proto/hello.h"
#include "proto/raft/apply.h"

#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

struct attempt {
    const char *name;
    struct bus_client *client;
    struct loop *loop;
    bool is_reported;
};

static const struct config_program program = {.name = "conure-httpd", .purpose = "An intruder."};

static void report(struct attempt *attempt, const char *result)
{
    char quoted[600];
    if (!attempt->is_reported)
        logger_info("attempt", "name=%s result=%s", attempt->name,
                    logger_quoted(quoted, sizeof(quoted), result));
    attempt->is_reported = true;
}

static int on_welcome(void *context, struct wire_reader *body, uint64_t *ret_epoch)
{
    struct hello peer;
    int code = hello_decode(body, &peer);
    (void)context;
    *ret_epoch = code ? 0 : peer.boot_epoch;
    return code;
}

static void on_refused(void *context, const char *text)
{
    report(context, text);
}

static void on_reply(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    (void)body;
    report(context,
           end == BUS_REPLIED && type == PROTO_APPLIED ? "APPLIED" : "refused the message");
}

static void on_up(void *context)
{
    struct attempt *attempt = context;
    struct buffer body = {0};
    static const uint8_t data[] = {1};
    apply_begin(&body, &(struct apply_head){1});
    apply_add(&body, &(struct apply_entry){.term = 1, .kind = ENTRY_COMMAND, .data = data, 1});
    (void)bus_call(attempt->client, PROTO_APPLY, &body, loop_now_ms(attempt->loop) + 5000, on_reply,
                   attempt);
    buffer_free(&body);
}

static void on_down(void *context)
{
    (void)context;
}

static int begin(struct attempt *attempt, enum proto_role role, const struct config *config,
                 struct error *error)
{
    struct hello hello = hello_of(role, entropy_number(), config->node_id);
    struct buffer body = {0};
    hello_encode(&body, &hello);
    struct bus_client_options options = {.loop = attempt->loop,
                                         .url = DATADIR_STORAGED_URL,
                                         .hello = body.bytes,
                                         .hello_bytes = body.length,
                                         .on_welcome = on_welcome,
                                         .on_refused = on_refused,
                                         .on_up = on_up,
                                         .on_down = on_down,
                                         .context = attempt};
    int code = bus_client_new(&attempt->client, &options, error);
    buffer_free(&body);
    return code;
}

static void command_launcher(void)
{
    static const char command[] = "stop storaged\n";
    struct attempt attempt = {.name = "launcher"};
    struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = DATADIR_CONTROL_PATH};
    char answer[512] = "no answer";
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (!connect(fd, (struct sockaddr *)&address, sizeof(address)) &&
        send(fd, command, strlen(command), MSG_NOSIGNAL) > 0)
        (void)!recv(fd, answer, sizeof(answer) - 1, 0);
    (void)close(fd);
    answer[strcspn(answer, "\n")] = '\0';
    report(&attempt, answer);
}

static void on_stop_signal(void *context, int signal_number)
{
    (void)context;
    (void)signal_number;
    exit(EXIT_CODE_OK);
}

int main(int argc, char **argv)
{
    static struct config config;
    static struct attempt raftd = {.name = "as_raftd"}, httpd = {.name = "as_httpd"};
    struct error error = {""};
    struct loop *loop;
    config_load_or_exit(&config, &program, argc, argv);
    daemon_begin("intruder");
    int code = daemon_open("httpd", config.data_dir, on_stop_signal, NULL, &loop, &error);
    if (!code)
        code = sandbox_enter("httpd", NULL, NULL, &error);
    raftd.loop = httpd.loop = loop;
    if (!code)
        code = begin(&raftd, PROTO_ROLE_RAFTD, &config, &error);
    if (!code)
        code = begin(&httpd, PROTO_ROLE_HTTPD, &config, &error);
    if (code)
        return daemon_fail(code, &error);
    command_launcher();
    daemon_ready(loop);
    return loop_run(loop);
}
