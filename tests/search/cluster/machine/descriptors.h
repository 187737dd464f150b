/* epoll, eventfd, signalfd, the log and the sockets, all in memory. Their numbers lie above
 * those of real files. */
#pragma once

#include "tests/search/cluster/machine/process.h"

int event_open(void);
void event_send(int fd);
void event_clear(int fd);

/* Sends SIGTERM. False: the process does not handle it yet. */
bool descriptors_send_signal(const struct process *process);
void descriptors_forget(const struct process *process);
