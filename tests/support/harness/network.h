/* A private network in which each node is a machine: a network namespace with its own address,
 * connected to the test by a bridge. Packets can be lost as on a cable, without an error.
 *
 * The network disappears with the test's process and never touches the network of the real machine.
 * It needs the right to create namespaces (root, or a kernel that allows it to users) and `ip`. */
#pragma once

#include <stdbool.h>

#define NETWORK_MACHINES_MAX 8u

/* Moves the calling process, which must not have other threads yet, into a new network with only a
 * loopback device. False, with the reason on stderr: nothing has changed. */
bool network_enter(void);
/* The same, and creates the bridge. Machine 0 is the test itself. */
bool network_open(void);

/* Creates machine `number` (from 1), writes its address to `ret_host` (16 bytes), and returns the
 * descriptor of its namespace. */
int network_add(unsigned number, char ret_host[16]);

/* Runs `ip` with these arguments on the machine. False, with its output on stderr: it failed. */
bool network_ip(unsigned number, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Replaces the content of /etc/hosts, for this process and those that it starts. False, with the reason
 * on stderr: nothing has changed. */
bool network_name(const char *hosts);

/* What `from` sends to `to` is lost from now on, or arrives again. */
void network_block(unsigned from, unsigned to);
void network_heal(unsigned from, unsigned to);
/* Packets of more than 600 bytes from this machine are lost. False: this kernel does not support
 * it. */
bool network_narrow(unsigned number);
/* Limits what the machine sends to 3 MB/s. */
bool network_slow_down(unsigned number);
/* Disconnects or connects the machine: nothing goes in or out. */
void network_unplug(unsigned number);
void network_plug(unsigned number);
