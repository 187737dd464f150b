#include "tests/search/cluster/machine/process.h"

#include "common/buffer.h"
#include "common/datadir.h"
#include "common/limits.h"
#include "tests/search/cluster/machine/descriptors.h"
#include "tests/search/cluster/machine/network.h"

#include <dlfcn.h>
#include <err.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/sendfile.h>
#include <unistd.h>

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/asan_interface.h>
#endif

struct mapping {
    void *address;
    size_t bytes;
    int fd; /* of a file that is only read; otherwise -1 */
    off_t at;
    LIST_ENTRY(mapping) link;
};

struct machine machines[NODES_MAX + 1];
static const char *const daemon_names[DAEMONS] = {"storaged", "raftd", "httpd", "etcdd"};
static char run_folder[32];

/* ---- machines ---- */

/* dlopen loads each file only once. The original stays loaded, and with it the libraries that it needs. */
static void copy_library(struct process *process, const char *folder)
{
    char path[4200];
    snprintf(path, sizeof(path), "%s/%s.so", folder, daemon_names[process->daemon]);
    int file = open(path, O_RDONLY), copy = memfd_create(process->name, 0);
    if (file < 0 || copy < 0 || sendfile(copy, file, NULL, 1u << 30) <= 0 || close(file))
        err(2, "cannot copy %s", path);
    if (!dlopen(path, RTLD_NOW))
        errx(2, "%s", dlerror());
    snprintf(process->path, sizeof(process->path), "/proc/%d/fd/%d", getpid(), copy);
}

void machines_prepare(const char *folder)
{
    *CLIENT_MACHINE = (struct machine){.number = NODES_MAX, .has_power = true};
    for (unsigned i = 0; i < NODES_MAX; i++) {
        machines[i].number = i;
        for (unsigned k = 0; k < PROCESSES_MAX; k++) {
            struct process *process = &machines[i].processes[k];
            *process = (struct process){&machines[i], k < HTTPD ? k : HTTPD + k % 2, MAX(k / 2, 1)};
            snprintf(process->name, sizeof(process->name), k < DAEMONS ? "n%u %s" : "n%u %s%u", i,
                     daemon_names[process->daemon], process->number);
            copy_library(process, folder);
        }
    }
}

const char *machines_begin(void)
{
    if (!mkdtemp(strcpy(run_folder, "/dev/shm/conure-sim-XXXXXX")))
        err(2, "cannot create a folder in /dev/shm");
    return run_folder;
}

static int remove_one(const char *path, const struct stat *status, int kind, struct FTW *place)
{
    return remove(path);
}

/* In a build for coverage.py, this writes the counters of the module. */
static void unload(struct process *process)
{
    if (process->library)
        (void)dlclose(process->library);
}

/* After a failure, the code of a daemon may be on the stack. */
void machines_exit(int code)
{
    for (unsigned i = 0; !code && i < NODES_MAX; i++)
        FOR_EACH_PROCESS (process, &machines[i])
            unload(process);
    (void)nftw(run_folder, remove_one, 8, FTW_DEPTH | FTW_PHYS);
    _exit(code);
}

void machine_boot(struct machine *machine)
{
    machine->has_power = true;
    machine->boot_us = now_us;
    machine->shared_fd = memfd_create("shared", 0);
}

void machine_lose_power(struct machine *machine)
{
    machine->has_power = false;
    FOR_EACH_PROCESS (process, machine)
        process_kill(process);
    network_forget(machine, NULL);
    machine_enter(machine);
    disk_lose_power(&machine->disk);
    if (one_in(2) && !machine->keeps_applied)
        (void)unlink(DATADIR_RUN_PATH "/applied"); /* it is mapped, and never synced */
}

unsigned machine_count_processes(const struct machine *machine, enum daemon daemon)
{
    return daemon < HTTPD ? 1 : (machine->processes_count - daemon + 1) / 2;
}

struct process *machine_process(struct machine *machine, enum daemon daemon, unsigned number)
{
    return &machine->processes[daemon + 2 * (number - 1)];
}

struct process *machine_choose_process(struct machine *machine, enum daemon daemon)
{
    return machine_process(machine, daemon,
                           1 + (unsigned)random_below(machine_count_processes(machine, daemon)));
}

void machine_enter(const struct machine *machine)
{
    static int entered_fd = -1;
    if (entered_fd != machine->disk.folder_fd)
        REQUIRE(!fchdir(entered_fd = machine->disk.folder_fd), "cannot enter a data directory");
}

/* Pages beyond the end of a file raise SIGBUS. */
static void map_again(const struct mapping *mapping, bool is_lost)
{
    if (mapping->fd >= 0 && mapping->bytes)
        REQUIRE(mmap(mapping->address, mapping->bytes, PROT_READ,
                     MAP_SHARED | MAP_FIXED | MAP_NORESERVE, mapping->fd,
                     is_lost ? (off_t)DISK_BYTES : mapping->at) != MAP_FAILED,
                "cannot replace a mapping");
}

void machine_lose_maps(struct machine *machine, bool are_lost)
{
    machine->are_maps_lost = are_lost;
    for (struct mapping *each = LIST_FIRST(&machine->processes[STORAGED].mappings); each;
         each = LIST_NEXT(each, link))
        map_again(each, are_lost);
}

/* ---- processes ---- */

REPLACE(int, sigaction, int number, const struct sigaction *action, struct sigaction *ret_old)
{
    if (number == SIGBUS && ret_old)
        *ret_old = running_process()->on_bus_error;
    if (number == SIGBUS && action)
        running_process()->on_bus_error = *action;
    return 0;
}

void process_on_bus_error(int number, siginfo_t *info, void *context)
{
    struct process *process = running_process();
    REQUIRE(process && process->machine->are_maps_lost && process->on_bus_error.sa_sigaction,
            "%s: Bus error", process ? process->name : "the simulator");
    process->on_bus_error.sa_sigaction(number, info, context);
}

REPLACE(void *, mmap64, void *address, size_t bytes, int protection, int flags, int fd, off_t at)
{
    struct mapping *mapping = memory_new(sizeof(*mapping));
    *mapping = (struct mapping){mmap(address, bytes, protection, flags, fd, at), bytes,
                                protection == PROT_READ ? fd : -1, at};
    if (running_process()->machine->are_maps_lost && running_process()->daemon == STORAGED)
        map_again(mapping, true);
    LIST_INSERT_HEAD(&running_process()->mappings, mapping, link);
    return mapping->address;
}

/* A mapping that is cut in pieces is no longer tracked. */
REPLACE(int, munmap, void *address, size_t bytes)
{
    for (struct mapping *each = LIST_FIRST(&running_process()->mappings); each;
         each = LIST_NEXT(each, link))
        if ((uintptr_t)address - (uintptr_t)each->address < each->bytes)
            each->bytes = 0;
    return munmap(address, bytes);
}

/* The heap of the process stays allocated until the run ends. */
static void process_end(struct process *process, int exit_code)
{
    if (!process->is_running)
        return;
    trace(process->name, exit_code == EXIT_KILLED ? "is killed" : "exits with %d", exit_code);
    process->is_running = process->is_ready = process->is_frozen = false;
    process->exit_code = exit_code;
    tasks_end(process);
    network_forget(process->machine, process);
    descriptors_forget(process);
    disk_forget(process);
    for (struct mapping *each = LIST_FIRST(&process->mappings), *next; each; each = next) {
        next = LIST_NEXT(each, link);
#ifdef __SANITIZE_ADDRESS__ /* reply slots are poisoned, and another process gets their addresses */
        if (each->bytes <= LIMIT_BUS_SLOTS_MAX * LIMIT_BUS_SLOT_BYTES)
            ASAN_UNPOISON_MEMORY_REGION(each->address, each->bytes);
#endif
        (void)munmap(each->address, each->bytes);
        free(each);
    }
    LIST_INIT(&process->mappings);
    wake(process->machine);
}

REPLACE(void, _exit, int code)
{
    process_end(running_process(), code);
    scheduler_run();
}

REPLACE(void, exit, int code)
{
    __wrap__exit(code);
}

static void *run_main(void *context)
{
    struct process *process = context;
    char *words[] = {process->name, (char[]){"--config"}, process->machine->config_path, NULL};
    int (*main_of_daemon)(int, char **) = dlsym(process->library, "main");
    __wrap__exit(main_of_daemon(3, words));
    return NULL;
}

void process_start(struct process *process)
{
    unload(process);
    process->library = dlopen(process->path, RTLD_NOW);
    REQUIRE(process->library, "%s", dlerror());
    *(const struct file_layer **)dlsym(process->library, "file_layer") = &disk_layer;
    process->is_running = true;
    process->started_wall_us = now_us + (uint64_t)process->machine->clock_error_us;
    process->is_terminated = false;
    process->on_bus_error = (struct sigaction){0};
    task_start(process, run_main, process);
}

void process_kill(struct process *process)
{
    process_end(process, EXIT_KILLED);
}

void process_terminate(struct process *process)
{
    process->is_terminated = true;
    if (!descriptors_send_signal(process))
        process_kill(process);
}

void process_freeze(struct process *process, bool is_frozen)
{
    process->is_frozen = is_frozen && process->is_running;
    wake(&process->is_frozen);
}
