/* Inviting a node that is not a member yet, over a separate connection. This is repeated until the
 * node answers or the deadline passes, because the node may be starting. */
#include "raftd/peers/private.h"

#include "common/buffer.h"
#include "proto/message.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* Called by a timer, because the client cannot be freed in its own callbacks. `fn` may begin the
 * next invitation. */
static void invitation_on_end(void *context)
{
    struct peers *peers = context;
    struct invitation *invitation = &peers->invitation;
    bus_client_free(invitation->client);
    invitation->client = NULL;
    invitation->fn(invitation->context, &invitation->answer);
}

static void invitation_end(struct peers *peers, const struct invited *answer)
{
    struct invitation *invitation = &peers->invitation;
    struct loop *loop = peers->options.loop;
    if (loop_timer_is_set(&invitation->end))
        return;
    invitation->answer = *answer;
    loop_timer_cancel(loop, &invitation->deadline);
    loop_timer_set(loop, &invitation->end, loop_now_ms(loop), invitation_on_end, peers);
}

static void on_refused(void *context, const char *text)
{
    struct invited answer = {.status = PROTO_STATUS_REFUSED};
    snprintf(answer.reason, sizeof(answer.reason), "%.*s", (int)sizeof(answer.reason) - 1, text);
    invitation_end(context, &answer);
}

static int on_welcome(void *context, struct wire_reader *body, uint64_t *ret_epoch)
{
    struct error error = {""};
    struct peer_hello callee;
    int code = peer_hello_decode(body, &callee);
    if (code)
        return code;
    *ret_epoch = callee.hello.boot_epoch;
    code = peers_check_version(context, &callee.hello, &error);
    if (code)
        on_refused(context, error.text);
    return code;
}

static void on_answer(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct invited answer;
    if (end != BUS_REPLIED)
        return; /* on_up sends the invitation again */
    if (type != PROTO_INVITED || invited_decode(body, &answer))
        on_refused(context, "the node gave an invalid answer");
    else
        invitation_end(context, &answer);
}

static uint64_t deadline_ms_of(const struct peers *peers)
{
    const struct invitation *invitation = &peers->invitation;
    return loop_now_ms(peers->options.loop) + invitation->ms_max -
           bus_client_tried_ms(invitation->client);
}

static void on_up(void *context)
{
    struct peers *peers = context;
    struct invitation *invitation = &peers->invitation;
    struct buffer body = {0};
    if (loop_timer_is_set(&invitation->end))
        return;
    invite_encode(&body, &invitation->invite);
    (void)bus_call(invitation->client, PROTO_INVITE, &body, deadline_ms_of(peers), on_answer,
                   peers); /* this cannot fail: it is the only call of the client */
    buffer_free(&body);
}

static void on_down(void *context)
{
    (void)context;
}

static void on_deadline(void *context)
{
    struct peers *peers = context;
    struct invitation *invitation = &peers->invitation;
    if (bus_client_tried_ms(invitation->client) < invitation->ms_max) {
        loop_timer_set(peers->options.loop, &invitation->deadline, deadline_ms_of(peers),
                       on_deadline, peers);
        return;
    }
    struct invited answer = {.status = PROTO_STATUS_UNREACHABLE};
    int code = bus_client_dial_code(invitation->client);
    if (code == -EKEYREJECTED)
        snprintf(answer.reason, sizeof(answer.reason), sentence_key_rejected, invitation->address);
    else if (code == -EPROTO)
        snprintf(answer.reason, sizeof(answer.reason), sentence_tls_not_negotiated,
                 invitation->address);
    else if (code)
        snprintf(answer.reason, sizeof(answer.reason), sentence_node_unreachable,
                 invitation->address,
                 code == -ENXIO || code == -EAGAIN ? "host not found" : strerror(-code));
    else
        snprintf(answer.reason, sizeof(answer.reason), "%s was asked and did not answer in time",
                 invitation->address);
    invitation_end(peers, &answer);
}

int peers_invite(struct peers *peers, const char *address, const struct invite *invite,
                 uint64_t deadline_ms, peers_invited_fn *fn, void *context)
{
    struct invitation *invitation = &peers->invitation;
    struct buffer hello = {0};
    char url[LIMIT_URL_BYTES_MAX];
    peers_invite_free(peers);
    peers_url(url, address);
    peers_hello(peers, PEER_INVITATION, 0, peers->listen_epoch, &hello);
    struct bus_client_options options = {
        .loop = peers->options.loop,
        .url = url,
        .attempt_ms = peers->options.silence_ms,
        .hello = hello.bytes,
        .hello_bytes = hello.length,
        .tls = peers_tls(peers),
        .on_welcome = on_welcome,
        .on_refused = on_refused,
        .on_up = on_up,
        .on_down = on_down,
        .context = peers,
    };
    int code = bus_client_new(&invitation->client, &options, NULL);
    buffer_free(&hello);
    if (code)
        return -EINVAL;
    snprintf(invitation->address, sizeof(invitation->address), "%s", address);
    invitation->invite = *invite;
    invitation->ms_max = deadline_ms - loop_now_ms(peers->options.loop);
    invitation->fn = fn;
    invitation->context = context;
    loop_timer_set(peers->options.loop, &invitation->deadline, deadline_ms, on_deadline, peers);
    return 0;
}

void peers_invite_free(struct peers *peers)
{
    loop_timer_cancel(peers->options.loop, &peers->invitation.deadline);
    loop_timer_cancel(peers->options.loop, &peers->invitation.end);
    bus_client_free(peers->invitation.client);
    peers->invitation.client = NULL;
}
