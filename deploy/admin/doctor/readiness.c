/* Asks the running node why it is not ready. Its response is meant for any client, so the advice here
 * adds the steps for the operator of this node. */
#include "common/clock.h"
#include "common/datadir.h"
#include "deploy/admin/base/fetch.h"
#include "deploy/admin/doctor/checks.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define START_MS 1500u
#define POLL_US 100000u
#define NEW_NODE "troubleshooting.md#a-new-node-is-not-ready"
#define LOG "monitoring.md#log-events"
#define SEE_STATUS                                                                                 \
    THEN "conure-launch status shows why, and the log has details. If it was stopped, start it "   \
         "with conure-launch start."
#define COPY_KEY THEN "Copy the cluster_key_file of a member to this node, and restart it."
#define WAIT THEN "Wait. On a member, conure-repl members shows whether its lag decreases."
#define SEE_SEEDS THEN "The lines about the seeds, below, say what to do."

static void advise_join(const struct config *config, char *into, size_t bytes_max)
{
    char address[LIMIT_ADDRESS_BYTES_MAX];
    config_address_format(&config->raft_advertise_address, address, sizeof(address));
    snprintf(into, bytes_max,
             THEN "Run on a member: conure-repl join %s %s" THEN
                  "If there is no cluster yet, set bootstrap to true, and restart the node.",
             config->node_id, finding_word(address));
}

static void advise_return(const struct config *config, char *into, size_t bytes_max)
{
    snprintf(into, bytes_max,
             THEN "Stop the node, move its data directory away, and start it%s. It then joins by "
                  "itself.",
             config->seeds_count ? "" : " with the URL of a member in seeds");
}

/* The first row counts that has the name of a check of /readyz, and a part of its reason. */
static const struct advice {
    const char *name, *sign, *section;
    const char *text; /* "": the reason says what to do; NULL: `write` does, or it is not shown */
    void (*write)(const struct config *config, char *into, size_t bytes_max);
} advice[] = {
    {"membership", "bootstrap is false on this node", NEW_NODE,
     THEN "For a new cluster, set bootstrap to true, and restart the node. Otherwise start a seed "
          "that is a member."},
    {"membership", "bootstrap is false", NEW_NODE, NULL, advise_join},
    {"membership", "different list of seeds", NEW_NODE,
     THEN "Give all new nodes the same seeds, in the same order, and restart the changed ones."},
    {"membership", "does not list it", "clustering.md#scale-with-a-file",
     THEN "Add the node_id of this node to members_file on all nodes. None needs a restart."},
    {"membership", "there is no leader", "clustering.md#quorum-loss",
     THEN "Run the doctor on a member that has its data. This node joins once there is a leader."},
    {"membership", "certificate", NEW_NODE, SEE_SEEDS},
    {"membership", "instead of http", NEW_NODE, SEE_SEEDS},
    {"membership", "cluster_key_file", NEW_NODE, COPY_KEY},
    {"membership", "Key was rejected", NEW_NODE, COPY_KEY},
    {"membership", "cannot connect to", NEW_NODE,
     THEN "The members must reach this node at that address. Open the port in the firewall, or "
          "correct raft_addr and raft_advertise_addr and restart the node."},
    {"membership", "has not created the cluster", NEW_NODE, THEN "Run the doctor on that node."},
    {"membership", "answer", NEW_NODE, SEE_SEEDS},
    {"membership", "catching up", NEW_NODE, WAIT},
    {"membership", "waiting for its leader", NEW_NODE, WAIT},
    {"membership", "delete its data directory and add it", "clustering.md#replace-a-node", NULL,
     advise_return},
    {"membership", "returns through its seeds", "clustering.md#scale-with-a-file", ""},
    {"membership", "a cluster of its own", "clustering.md#replace-a-node", ""},
    {"membership", "", NEW_NODE, ""},
    {"leader", "", "clustering.md#quorum-loss", ""},
    {"storaged", "does not answer", "troubleshooting.md#daemon-down", SEE_STATUS},
    {"storaged", "", LOG, THEN "Look at its last lines in the log."},
    {"state_hash", "", "clustering.md#replace-a-node",
     THEN "Move the data directory of this node away, and keep it."},
    {"accepting_requests", "initial_token_file", "security.md#initial-token",
     THEN "The node creates it as soon as the cluster accepts writes."},
    {"accepting_requests", "", LOG, THEN "Wait until the node has stopped."},
    {"certificate", "", "security.md#tls", THEN "Replace the certificate."},
    /* Former names: they only repeat state_hash and accepting_requests. */
    {"state", ""},
    {"accepting", ""},
    {NULL, "", "troubleshooting.md#daemon-down", SEE_STATUS}, /* raftd */
};

/* "[-] leader: there is no leader: ..." `is_first`: no check before it has failed. */
static void take_line(struct doctor *doctor, char *line, bool is_first)
{
    char *name = line + strlen("[-] "), *reason = strchr(name, ':'), written[1024];
    const struct advice *found = advice;
    if (!reason)
        return;
    *reason++ = '\0';
    while (found->name && (strcmp(name, found->name) != 0 || !strstr(reason, found->sign)))
        found++;
    if (!is_first && (!strcmp(name, "leader") || !strcmp(name, "accepting_requests")))
        return; /* a node without a cluster or without raftd has no leader and no token */
    doctor->is_outside = doctor->is_outside || !strcmp(name, "membership");
    if (found->write)
        found->write(doctor->config, written, sizeof(written));
    if (found->section)
        finding_problem(found->section, "%s:%s%s", name, reason,
                        found->write ? written : found->text);
}

/* A node that has just been started gets a moment to open its sockets and to ask its seeds. */
static struct fetched fetch_readiness(const struct config *config)
{
    for (uint64_t started_ms = datadir_lock_time_ms("launch");; (void)usleep(POLL_US)) {
        struct fetched ready = fetch(config, (struct fetch_call){.path = "/readyz?verbose"});
        if (ready.status == 200 || clock_wall_ms() - started_ms >= START_MS)
            return ready;
        fetched_free(&ready);
    }
}

void check_node(struct doctor *doctor)
{
    unsigned before = findings_problems();
    if (doctor->is_new) {
        finding_ok("it was never started here: start it, once no problem is left");
        return;
    }
    if (!doctor->is_running) {
        finding_problem(
            "troubleshooting.md#daemon-down",
            "it does not run: start it. If it ends again, its log says why (start_failed)");
        return;
    }
    struct fetched ready = fetch_readiness(doctor->config);
    char *rest = (char *)ready.body.bytes;
    if (!ready.status)
        finding_problem(LOG, "httpd does not answer (%s): conure-launch status shows the daemons",
                        ready.reason);
    for (char *line; ready.status && (line = strsep(&rest, "\n"));)
        if (!strncmp(line, "[-] ", 4) || !strncmp(line, "[!] ", 4))
            take_line(doctor, line, findings_problems() == before);
    if (findings_problems() == before && ready.status != 200)
        finding_problem(LOG, "httpd refuses the question whether the node is ready: %s",
                        ready.reason);
    else if (findings_problems() == before)
        finding_ok("it is ready");
    fetched_free(&ready);
}
