/* Replaces common/bus/bus_handoff.h. The shared memory of the reply slots is real, and so are its descriptors.
 * Each front end has one connection to its storaged. Descriptors arrive at once, but some are lost, as if the
 * receiver had too many open files. */
#include "tests/search/cluster/machine/descriptors.h"

#include <string.h>
#include <unistd.h>

#define QUEUED_MAX 8u

static struct handoff {
    bool is_waiting; /* to be accepted */
    int server_fd;   /* 0: none */
    int queued[QUEUED_MAX];
    unsigned queued_count;
} handoffs[NODES_MAX][PROCESSES_MAX];

static struct handoff *handoff_of(const struct process *process)
{
    return &handoffs[process->machine->number][process - process->machine->processes];
}

static int dequeue(struct handoff *handoff)
{
    int fd = handoff->queued[0];
    handoff->queued_count--;
    memmove(handoff->queued, handoff->queued + 1, handoff->queued_count * sizeof(fd));
    return fd;
}

REPLACE(int, bus_handoff_listen, void)
{
    FOR_EACH_PROCESS (each, running_process()->machine) {
        handoff_of(each)->is_waiting = false;
        handoff_of(each)->server_fd = 0;
    }
    return event_open();
}

REPLACE(int, bus_handoff_connect, void)
{
    struct handoff *handoff = handoff_of(running_process());
    while (handoff->queued_count)
        (void)close(dequeue(handoff));
    *handoff = (struct handoff){.is_waiting = true};
    return event_open();
}

REPLACE(int, bus_handoff_accept, int listener_fd, pid_t *ret_pid)
{
    struct machine *machine = running_process()->machine;
    const struct process *client = machine->processes;
    while (!handoff_of(client)->is_waiting)
        if (++client == machine->processes + machine->processes_count)
            return -1;
    int fd = event_open();
    FOR_EACH_PROCESS (each, machine) {
        if (handoff_of(each)->server_fd == fd) /* storaged has closed that one */
            handoff_of(each)->server_fd = 0;
    }
    *handoff_of(client) = (struct handoff){.server_fd = fd};
    *ret_pid = process_peer_id(client);
    return fd;
}

REPLACE(bool, bus_handoff_send, int socket_fd, int fd)
{
    FOR_EACH_PROCESS (each, running_process()->machine) {
        struct handoff *handoff = handoff_of(each);
        if (handoff->server_fd != socket_fd || handoff->queued_count == QUEUED_MAX)
            continue;
        handoff->queued[handoff->queued_count++] = dup(fd);
        return true;
    }
    return false;
}

REPLACE(int, bus_handoff_receive, void)
{
    struct handoff *handoff = handoff_of(running_process());
    int fd = handoff->queued_count ? dequeue(handoff) : -1;
    if (fd < 0 || !one_in(16))
        return fd;
    (void)close(fd);
    return -1;
}
