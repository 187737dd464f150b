/* A bus server and a bus client on one event loop, and peers that write to its sockets without the
 * bus. nng starts inside each test, after Check's fork. */
#pragma once

#include "tests/unit/unit.h"

#include "common/bus/bus.h"
#include "common/bus/frame.h"
#include "common/clock.h"
#include "common/limits.h"

#include <netinet/in.h>

#define TYPE_ECHO 100u    /* answered with its own body */
#define TYPE_SILENCE 101u /* not answered */
#define TYPE_REPLY 102u

extern struct loop *loop;
extern char url[64];
extern struct sockaddr_in tcp_address; /* of `url` after start_tcp_loop */
extern struct bus_server *server;
extern struct bus_client *client;
extern uint64_t silence_ms_max; /* option of the next server */
extern const struct tls *tls;   /* option of the next server or client */
extern void (*on_cast)(void *context, uint16_t type,
                       struct wire_reader *body); /* option of the next client */

/* What has happened so far. */
extern unsigned ups, downs, replied, timed_out, gone, not_sent, requests, parted, refused;
extern char last_refusal[BUS_REFUSAL_BYTES_MAX];
extern char last_reply[16];
extern int last_dial_failure;

/* Evaluates the condition no more once it was true, because it may have side effects. */
#define WAIT_FOR(condition) WAIT_UNTIL(condition, loop_turn(loop, 50))

/* ---- the bus ---- */

/* Creates the loop and sets `url` to a Unix socket, or to a TCP port on which nobody listens. */
void start_loop(void);
void start_tcp_loop(void);
void start_server(uint64_t epoch);
void start_client(void);
void finish(void);

int call(uint16_t type, const char *text, uint64_t wait_ms);

/* Callbacks of start_server and start_client, for tests that need other options. */
int on_hello(void *context, struct wire_reader *body, uint32_t *ret_peer, struct buffer *welcome,
             struct error *error);
void on_request(void *context, struct bus_request *request);
int on_welcome(void *context, struct wire_reader *body, uint64_t *ret_epoch);
void on_refused(void *context, const char *text);
void on_up(void *context);
void on_down(void *context);
void on_reply(void *context, enum bus_end end, uint16_t type, struct wire_reader *body);

/* ---- peers that are not the bus ---- */

int raw_connect(void);
int raw_listen(void);
int tcp_listen(void); /* at tcp_address */
/* Returns the frame's length. */
size_t raw_encode(uint8_t into[FRAME_HEADER_BYTES + 64], uint16_t type, uint64_t correlation,
                  uint64_t epoch, const char *body);
/* Sends a frame byte by byte. */
void raw_send(int fd, uint16_t type, uint64_t correlation, uint64_t epoch, const char *body);
/* True once all `bytes` are there. */
bool raw_receive(int fd, void *into, size_t bytes);
/* Accepts the connection of the client and welcomes it. */
int raw_welcome(int listener);
bool raw_is_closed(int fd);
