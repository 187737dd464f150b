/* The options of the clients' sockets, and how clients that have vanished are found.
 *
 * On a quiet connection, the kernel sends keep-alives. They keep it known to firewalls, and end it if they
 * are not acknowledged. While bytes are unsent, it sends none, and retransmits for a quarter of an hour.
 * TCP_USER_TIMEOUT would shorten that, but it also ends the connection of a client that only reads
 * slowly. So the server asks with tcp_has_vanished instead. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* Connections inherit the options that their listening socket had when they arrived. */
void tcp_set_options(int fd);
/* Whether the client's machine has acknowledged nothing for so long, although it was asked repeatedly. */
bool tcp_has_vanished(int fd, uint32_t silent_ms);
