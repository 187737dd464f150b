/* A front end that proposes one command with PROPOSE_SINCE, for tests of commands that no request
 * of httpd creates. It prints the status, for example "ok", and the result in hexadecimal.
 *
 * usage: integration_propose DATA_DIR NODE_ID COMMAND, which is in hexadecimal */
#include "proto/raft/propose.h"
#include "common/bus/bus.h"
#include "common/datadir.h"
#include "common/entropy.h"
#include "common/error.h"
#include "common/loop.h"
#include "proto/hello.h"
#include "proto/message.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define WAIT_MS 10000u

static struct loop *loop;
static struct bus_client *client;
static struct buffer command;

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
    (void)context;
    printf("refused: %s\n", text);
    loop_stop(loop, EXIT_CODE_FAILURE);
}

static void on_reply(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct result_head head;
    struct message_list list;
    struct result_record record;
    (void)context;
    if (end == BUS_REPLIED && type == PROTO_REFUSED) { /* the leader is of an earlier release */
        printf("%s\n", proto_status_name(wire_get_u16(body)));
        loop_stop(loop, EXIT_CODE_OK);
        return;
    }
    if (end != BUS_REPLIED || type != PROTO_RESULT || result_decode(body, &head, &list) ||
        !result_next(&list, &record)) {
        on_refused(NULL, "there is no result");
        return;
    }
    printf("%s ", proto_status_name(record.status));
    for (size_t i = 0; i < record.result_bytes; i++)
        printf("%02x", record.result[i]);
    printf("\n");
    loop_stop(loop, EXIT_CODE_OK);
}

static void on_up(void *context)
{
    struct buffer body = {0};
    (void)context;
    propose_since_begin(&body, &(struct propose_head){MESSAGES_VERSION});
    propose_since_add(
        &body, &(struct propose_record){.command = command.bytes, .command_bytes = command.length});
    (void)bus_call(client, PROTO_PROPOSE_SINCE, &body, loop_now_ms(loop) + WAIT_MS, on_reply, NULL);
    buffer_free(&body);
}

static void on_down(void *context)
{
    (void)context;
}

static int open_client(const char *data_dir, const char *node_id, struct error *error)
{
    struct hello hello = hello_of(PROTO_ROLE_HTTPD, entropy_number(), node_id);
    struct buffer body = {0};
    char name[32];
    int lock_fd; /* closed when the process ends */
    int code = datadir_visit(data_dir, error);
    datadir_lock_name("httpd", LIMIT_FRONTS_MAX, name);
    if (!code)
        code = datadir_lock(name, WAIT_MS, &lock_fd, error);
    hello_encode(&body, &hello);
    struct bus_client_options options = {.loop = loop,
                                         .url = DATADIR_RAFTD_URL,
                                         .hello = body.bytes,
                                         .hello_bytes = body.length,
                                         .on_welcome = on_welcome,
                                         .on_refused = on_refused,
                                         .on_up = on_up,
                                         .on_down = on_down};
    if (!code)
        code = bus_client_new(&client, &options, error);
    buffer_free(&body);
    return code;
}

int main(int argc, char **argv)
{
    struct error error = {""};
    unsigned byte;
    if (argc != 4)
        return EXIT_CODE_USAGE;
    for (const char *at = argv[3]; sscanf(at, "%2x", &byte) == 1; at += 2)
        wire_put_u8(&command, (uint8_t)byte);
    int code = loop_new(&loop);
    if (!code)
        code = open_client(argv[1], argv[2], &error);
    if (code) {
        printf("%s\n", error.text);
        return EXIT_CODE_FAILURE;
    }
    code = loop_run(loop);
    bus_client_free(client);
    loop_free(loop);
    buffer_free(&command);
    return code;
}
