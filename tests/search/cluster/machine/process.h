/* Machines and their processes. A process is a private copy of a daemon's shared library, and so has its own
 * global variables. It runs the real `main`; the linker redirects its calls to the system (meson.build). */
#pragma once

#include "tests/search/cluster/machine/disk.h"
#include "tests/search/cluster/machine/scheduler.h"

#include <signal.h>

/* Defines what a daemon calls instead of the function `name`. */
#define REPLACE(type, name, ...)                                                                   \
    type __wrap_##name(__VA_ARGS__);                                                               \
    type __wrap_##name(__VA_ARGS__)

#define NODES_MAX 5u
#define PROCESS_ID 1000 /* what getpid returns in every process */
#define EXIT_KILLED (-1)

enum daemon { STORAGED, RAFTD, HTTPD, ETCDD, DAEMONS };
/* The first process of a daemon has the daemon's index. Further processes of httpd and etcdd alternate after them. */
#define PROCESSES_MAX (DAEMONS + 4u)

struct process {
    struct machine *machine;
    enum daemon daemon;
    unsigned number; /* among the processes of this daemon, from 1 */
    char name[16], path[48];
    void *library;
    bool is_running, is_ready, is_frozen, is_terminated;
    int exit_code;
    uint64_t started_wall_us;
    uint64_t restart_until_us; /* the launcher marks its restart until then */
    bool is_restarting;        /* the launcher has stopped it, and starts the next one at once */
    uint64_t heard_us;         /* its last message to the watchdog */
    struct listener *listener; /* for clients; the launcher owns it */
    struct sigaction on_bus_error;
    LIST_HEAD(, mapping) mappings;
};

struct machine {
    unsigned number;
    bool has_power;
    bool keeps_applied; /* run/applied survives a power loss */
    bool are_maps_lost;
    uint64_t boot_us;
    int64_t clock_error_us; /* of the wall clock */
    uint64_t cpu_us;        /* after each wait, a thread gets the CPU up to so much later */
    int shared_fd;          /* the memory that the front ends share */
    char config_path[64];
    unsigned pages_per_miss; /* on average, in the page cache; 0: all pages are cached */
    struct disk disk;
    struct process processes[PROCESSES_MAX];
    unsigned processes_count; /* that the launcher starts */
};

#define FOR_EACH_PROCESS(each, machine)                                                            \
    for (struct process *each = (machine)->processes;                                              \
         each < (machine)->processes + (machine)->processes_count; each++)

/* The pid by which the other end of a Unix socket knows the process. */
static inline pid_t process_peer_id(const struct process *process)
{
    return PROCESS_ID + 1 + (pid_t)(process - process->machine->processes);
}

extern struct machine machines[NODES_MAX + 1];
#define CLIENT_MACHINE (&machines[NODES_MAX])
extern void (*on_log_line)(const struct process *process, const char *line);

/* Copies the libraries in `folder` for all machines. Once, before the first run. */
void machines_prepare(const char *folder);
/* Creates a temporary folder for the files of this run, and returns its path. */
const char *machines_begin(void);
/* Removes that folder, and exits. */
_Noreturn void machines_exit(int code);
void machine_boot(struct machine *machine);
/* Its connections fall silent, and its disk loses some of what was not synced. */
void machine_lose_power(struct machine *machine);
/* While they are lost, reading a mapped file raises SIGBUS, as after a read error. */
void machine_lose_maps(struct machine *machine, bool are_lost);
unsigned machine_count_processes(const struct machine *machine, enum daemon daemon);
struct process *machine_process(struct machine *machine, enum daemon daemon, unsigned number);
/* Any one of the processes of this daemon. */
struct process *machine_choose_process(struct machine *machine, enum daemon daemon);
/* Makes its data directory the working directory. */
void machine_enter(const struct machine *machine);

/* The end of a process wakes the channel of its machine. */
void process_start(struct process *process);
void process_kill(struct process *process);
void process_terminate(struct process *process);
void process_freeze(struct process *process, bool is_frozen);
/* Passes SIGBUS to the handler of the running process. */
void process_on_bus_error(int number, siginfo_t *info, void *context);
