/* Checks of this machine: the data directory, its disk, the ports and the memory. */
#include "deploy/admin/base/fetch.h"
#include "deploy/admin/base/program.h"
#include "deploy/admin/base/user.h"

#include "common/clock.h"
#include "common/config/owners.h"
#include "common/datadir.h"
#include "common/file.h"
#include "common/memory_limit.h"
#include "common/process/listen.h"
#include "deploy/admin/doctor/checks.h"
#include "deploy/admin/node/elsewhere.h"
#include "deploy/admin/node/place.h"
#include "deploy/admin/node/staging.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define SPACE_MIN (2ull << 30) /* the same as in deploy/monitoring/alerts.yml */
#define STORE_BYTES_MAX (4ll << 30)
#define SYNCS 20u
#define SYNC_MS_MAX 25u /* for one write; each PUT waits for one */
#define MEMORY_KIB_MIN (256ull << 10)
#define FILES_MIN 1024u

void check_directory(struct doctor *doctor)
{
    const char *path = doctor->config->data_dir;
    struct error error = {""};
    uid_t user = user_of_node();
    if (doctor->is_new && !staging_has_data() && elsewhere_check(doctor->config, &error)) {
        finding_problem("production.md#safeguards-against-a-second-cluster", "%s", error.text);
        return;
    }
    if (doctor->is_new) {
        finding_ok("%s: it contains no data yet, and is checked for the user %s", path,
                   user_name(user));
        if (user == 0 && user_is_of_service(doctor->config) && getpwnam(INSTALLED_USER))
            finding_warning("the service could not use %s. Unless root runs the node, create it "
                            "for the service, and check again" RUN_AS_ROOT
                            "install -d -m 700 -o " INSTALLED_USER " %s",
                            path, finding_word(path));
        return;
    }
    pid_t pid = datadir_lock_owner("launch");
    if (user != geteuid() && geteuid() != 0)
        finding_problem("install.md", "%s belongs to %s: run this command as that user or root",
                        path, user_name(user));
    else if (owners_check(doctor->config, ".", user, &error))
        finding_problem("install.md", "%s", error.text);
    else if (access(DATADIR_COPIED_PATH, F_OK) == 0)
        finding_problem(
            "clustering.md#replace-a-node",
            "%s is a clone of another member: delete it, and give the node its own node_id", path);
    else if (access(DATADIR_TREE_PATH, F_OK) < 0 &&
             access(DATADIR_RAFT_PATH "/hard_state", F_OK) == 0)
        finding_problem("clustering.md#replace-a-node",
                        "%s has a log but no " DATADIR_TREE_PATH
                        ": files were deleted. If the other members work, move the directory away "
                        "and start the node",
                        path);
    else if (access(DATADIR_RESTORING_PATH, F_OK) == 0 && access(DATADIR_STORE_PATH, F_OK) < 0 &&
             !pid)
        finding_problem("backup-restore.md", "a restore into %s was interrupted: run it again",
                        path);
    else if (doctor->is_running)
        finding_ok("%s, used by the running node (pid %d)", path, (int)pid);
    else
        finding_ok("%s; the node does not run", path);
}

/* Reads the whole file, unless that takes long or the node uses it. */
void check_store(struct doctor *doctor)
{
    struct program check = {.words = {"conure-storaged", "--check", DATADIR_TREE_PATH},
                            .joins_errors = true};
    char output[256];
    struct stat status = {.st_size = 0};
    if (doctor->is_new || doctor->is_running || stat(DATADIR_TREE_PATH, &status) < 0) {
        finding_ok(doctor->is_running ? "the node checks each page that it reads" : "empty");
        return;
    }
    if (status.st_size > STORE_BYTES_MAX) {
        finding_ok("not checked, because it is large; this command does it: %s %s %s",
                   check.words[0], check.words[1], check.words[2]);
        return;
    }
    int code = program_run(check, output, sizeof(output), NULL);
    output[strcspn(output, "\n")] = '\0';
    if (code && datadir_lock_owner("storaged")) /* the node is starting or ending */
        finding_ok("not checked, because a storaged is using it");
    else if (code)
        finding_problem(
            "troubleshooting.md#what-needs-an-operator", "%s: %s", output,
            file_is_present(DATADIR_REPLICATED_PATH)
                ? "start the node and run conure-repl scrub; the other members repair it. If none "
                  "is intact, run conure-launch restore --salvage"
                : "if the other members work, move the data directory away and start the "
                  "node; otherwise restore a backup, or run conure-launch restore --salvage");
    else
        finding_ok("%s; the Raft log is not checked here", output);
}

void check_repairs(struct doctor *doctor)
{
    if (!doctor->is_new && file_is_present(DATADIR_REPAIRS_PATH))
        finding_warning("files of this node were damaged: " DATADIR_REPAIRS_PATH
                        " lists the repairs. Check the disk, and then delete that file");
    glob_t kept = {0};
    if (!doctor->is_new && !glob(DATADIR_LOST_TREE_PREFIX "*", 0, NULL, &kept))
        finding_warning("%s may have the only copy of a write: see "
                        "deploy/docs/troubleshooting.md#a-write-that-the-others-have-lost",
                        kept.gl_pathv[0]);
    globfree(&kept);
}

/* The median time of a small durable write, in milliseconds. Negative: errno. */
static int measure_sync(void)
{
    static const char name[] = "doctor.tmp";
    uint64_t times[SYNCS];
    int fd = open(name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600), error = fd < 0 ? errno : 0;
    for (unsigned i = 0; i < SYNCS && !error; i++) {
        uint64_t began_us = clock_monotonic_us();
        char block[512] = "";
        if (pwrite(fd, block, sizeof(block), 0) != sizeof(block) || fdatasync(fd) < 0)
            error = errno;
        times[i] = clock_monotonic_us() - began_us;
        for (unsigned k = i; k > 0 && times[k] < times[k - 1]; k--) {
            uint64_t larger = times[k - 1];
            times[k - 1] = times[k];
            times[k] = larger;
        }
    }
    if (fd >= 0)
        (void)close(fd);
    (void)unlink(name);
    return error ? -error : (int)(times[SYNCS / 2] / 1000);
}

void check_disk(struct doctor *doctor)
{
    struct statvfs disk;
    if (statvfs(".", &disk) < 0) {
        finding_problem("troubleshooting.md#disk-full", "%s", strerror(errno));
        return;
    }
    double free_gib = (double)disk.f_bavail * (double)disk.f_frsize / (1 << 30),
           all_gib = (double)disk.f_blocks * (double)disk.f_frsize / (1 << 30);
    if (doctor->is_new && strcmp(doctor->config->data_dir, INSTALLED_DATA_DIR) != 0)
        user_become_node();
    int sync_ms = measure_sync();
    user_return();
    if (disk.f_flag & ST_RDONLY)
        finding_problem(
            "clustering.md#replace-a-node",
            "the file system is read-only, often after an error of the disk: see dmesg");
    else if (sync_ms == -EACCES && doctor->is_new)
        finding_problem("install.md#data-directory",
                        "the node cannot write to data_dir, or cannot create it" RUN_AS_ROOT
                        "install -d -m 700 -o %s %s",
                        user_name(user_of_node()), finding_word(doctor->config->data_dir));
    else if (free_gib * (1 << 30) < (double)SPACE_MIN)
        finding_problem("troubleshooting.md#disk-full",
                        "only %.0f of %.0f MiB are free: free space", free_gib * 1024,
                        all_gib * 1024);
    else if (sync_ms < 0)
        finding_problem("clustering.md#replace-a-node", "cannot write: %s", strerror(-sync_ms));
    else if (sync_ms > (int)SYNC_MS_MAX)
        finding_problem(
            "troubleshooting.md#slow-disk",
            "a durable write takes %d ms, and each PUT waits for one: use a faster disk", sync_ms);
    else
        finding_ok("%.1f of %.0f GiB are free, a durable write takes %d ms", free_gib, all_gib,
                   sync_ms);
}

/* ---- ports ---- */

/* Whether another node of ConureDB has http_addr, so that the user has probably meant that one. */
static bool is_used_by_node(const struct doctor *doctor)
{
    static const char *const schemes[] = {"http", "https"};
    bool is_node = false;
    for (unsigned i = 0; i < 2 && !is_node; i++) {
        char url[64];
        snprintf(url, sizeof(url), "%s://localhost:%u", schemes[i],
                 doctor->config->http_address.port);
        struct fetched answer =
            fetch(doctor->config,
                  (struct fetch_call){.url = url, .path = "/livez", .is_unchecked = true});
        is_node = fetched_is_node(&answer);
        fetched_free(&answer);
    }
    return is_node;
}

/* The launcher keeps restarting a raftd that cannot listen. Another port is tried, because raftd may be
 * about to take its own. */
static void check_raft_host(const struct config *config)
{
    struct config_address address = config->raft_address;
    int fd;
    address.port = 0;
    int code = listen_open(&address, "", &fd, NULL);
    if (!code)
        (void)close(fd);
    if (code == -EADDRNOTAVAIL)
        finding_problem("configuration.md",
                        "raft_addr: %s is not an address of this machine" THEN
                        "If this is another node's file, copy the right one, and restart the node.",
                        address.host);
    else
        finding_ok("used by the node");
}

void check_ports(struct doctor *doctor)
{
    struct place_port ports[PLACE_PORTS_MAX];
    unsigned count = doctor->is_running ? 0 : place_try_ports(doctor->config, ports);
    for (const struct place_port *port = ports; port < ports + count; port++) {
        if (port->code == -EADDRINUSE && is_used_by_node(doctor))
            finding_problem("troubleshooting.md#daemon-down",
                            "another program uses %s (%s), probably a node with another data "
                            "directory. To check that node, use its --config or --data-dir" THEN
                            "To run both, give this node another port.",
                            port->key, port->text);
        else if (port->code == -EADDRINUSE)
            finding_problem("troubleshooting.md#daemon-down",
                            "another program uses %s (%s). This shows which one: ss -ltnp 'sport = "
                            ":%u'" THEN "Stop that program, or give this node another port.",
                            port->key, port->text, port->address->port);
        else if (port->code)
            finding_problem("configuration.md", "%s: this machine cannot use %s: %s", port->key,
                            port->text, strerror(-port->code));
        else
            finding_ok("%s %s is free", port->key, port->text);
    }
    if (doctor->is_running)
        check_raft_host(doctor->config);
}

/* ---- memory and limits ---- */

static unsigned long long available_kib(void)
{
    char line[128];
    unsigned long long kib = 0;
    FILE *file = fopen("/proc/meminfo", "re");
    while (file && fgets(line, sizeof(line), file) && sscanf(line, "MemAvailable: %llu", &kib) != 1)
        ;
    if (file)
        (void)fclose(file);
    return kib;
}

/* The launcher outlives its daemons, so this also works while they keep restarting. */
static void check_group(pid_t launcher)
{
    struct memory_group group = memory_group_of(launcher);
    finding_ok("the node's limit is %llu MiB", (unsigned long long)group.limit_bytes >> 20);
    if (group.kills)
        finding_warning("the kernel has killed a process in the node's cgroup for lack of memory "
                        "(%llu so far): see deploy/docs/troubleshooting.md#out-of-memory",
                        (unsigned long long)group.kills);
}

void check_machine(struct doctor *doctor)
{
    struct rlimit files = {0, 0};
    unsigned long long kib = available_kib();
    (void)getrlimit(RLIMIT_NOFILE, &files);
    if (kib < MEMORY_KIB_MIN)
        finding_problem(
            "troubleshooting.md#out-of-memory",
            "only %llu MiB of memory are available: stop other programs, or use a larger "
            "machine",
            kib >> 10);
    else if (files.rlim_max < FILES_MIN)
        finding_problem("limits.md",
                        "a process may open only %llu files: increase LimitNOFILE, or ulimit -n",
                        (unsigned long long)files.rlim_max);
    else
        finding_ok("%.1f GiB of memory are available", (double)kib / (1 << 20));
    if (doctor->is_running)
        check_group(datadir_lock_owner("launch"));
}
