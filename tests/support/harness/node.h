/* A node of real processes for a test: a temporary data directory, free ports, and conure-launch
 * with its log in a file. All processes exit with the test, even if it crashes. If a test fails,
 * its directory remains. */
#pragma once

#include "tests/support/lib/chance.h"
#include "tests/support/lib/timing.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define NODE_DAEMONS_MAX 8 /* with several httpds */

struct node {
    char id[32];
    char folder[64]; /* contains node.yaml, launch.log and data/ */
    char config[96];
    char log[96];
    char data[96];
    char url[64];          /* http://HOST:PORT */
    char raft_address[64]; /* HOST:PORT */
    char http_address[64]; /* as in node.yaml */
    char programs[96];     /* the folder with the node's own programs; "": those of this build */
    char key[96];          /* a cluster_key_file, which is equal for all nodes */
    bool is_encrypted;     /* node.yaml names it: the default for nodes in a network of their own */
    uint16_t http_port, raft_port;
    uint16_t etcd_port; /* 0: node.yaml has no etcd_addr */
    char etcd_url[64];
    bool is_open;                       /* node.yaml contains insecure: true */
    int namespace_fd;                   /* of the node's network; 0: that of the test */
    pid_t pid;                          /* of conure-launch; 0: not running */
    pid_t frozen[1 + NODE_DAEMONS_MAX]; /* stopped by node_freeze; 0: none */
    uint64_t killed_ms;                 /* when node_kill_all or node_kill_daemons last killed it */
    const char *expected_limits;        /* see node_expect_limits */
};

/* How a node differs from the default. Zeros select the default in the comment. */
struct node_options {
    const char *id;                /* node1 */
    const char *host;              /* 127.0.0.1 */
    const char *http_addr;         /* as in node.yaml: HOST:PORT */
    uint16_t http_port, raft_port; /* free ones */
    int namespace_fd;              /* that of the test */
    bool is_open;                  /* clients in other networks need no token */
    bool has_etcd;                 /* node.yaml has etcd_addr */
    const char *more;              /* further lines of node.yaml; none */
};

/* Milliseconds of a monotonic clock. */
uint64_t now_ms(void);

/* The path of a program of this build, from $CONURE_BIN. */
const char *binary(const char *name);

/* Waits until the condition holds, for at most timing_wait_ms(wait_ms). Otherwise fails the test
 * and prints the end of the log. */
#define NODE_WAIT(node, condition, wait_ms)                                                        \
    WAIT_OR_FAIL(condition, node_pause(), wait_ms,                                                 \
                 node_fail(node, __FILE__, __LINE__, "timed out: " #condition))

void node_pause(void); /* Sleeps 5 ms, between two evaluations of a condition. */
void node_fail(const struct node *node, const char *file, int line, const char *what)
    __attribute__((noreturn));
/* Called by node_fail as long as the test runs, to print the status of the other nodes. */
void node_on_fail(void (*fn)(void *context), void *context);
/* Prints the end of the log to stderr. */
void node_print_log(const struct node *node, unsigned lines);

/* Creates the directory and node.yaml, whose last lines are `more`. Starts nothing. */
void node_new(struct node *node, const char *more);
void node_new_with(struct node *node, const struct node_options *options);
/* Writes node.yaml again, with other lines at the end. */
void node_configure(const struct node *node, const char *more);
/* Replaces the content of node->key. */
void node_write_key(const struct node *node, const char *lines);
/* Deletes the whole data directory, as if the disk had been replaced. The node must not run. */
void node_wipe(const struct node *node);
/* Names the limits that the test provokes, separated by spaces, in place of earlier ones. node_free
 * fails the test if the node has reached any other (limit_check.h). The text is not copied. */
void node_expect_limits(struct node *node, const char *names);
/* Starts conure-launch. */
void node_launch(struct node *node);
/* The same, and waits until /readyz answers 200. */
void node_start(struct node *node);
/* Sends SIGTERM, and waits for exit code 0 and for the end of all daemons. */
void node_stop(struct node *node);
/* Sends SIGKILL to the launcher and all daemons. */
void node_kill_all(struct node *node);
/* Sends SIGKILL to all daemons at once. The launcher starts them again. */
void node_kill_daemons(struct node *node);
/* Stops the launcher and all daemons with SIGSTOP, and continues them with SIGCONT, like a machine
 * that is paused. All daemons must be running. The functions that kill a node
 * continue it first. */
void node_freeze(struct node *node);
void node_thaw(struct node *node);
/* Stops what runs and removes the directory. With CONURE_KEEP in the environment, it remains and
 * its path is printed. */
void node_free(struct node *node);

/* Waits until the launcher exits by itself. */
bool node_has_ended(struct node *node);
bool node_is_ready(const struct node *node);
/* The pid of a daemon according to the launcher's status; 0: it does not run. */
pid_t node_daemon_pid(const struct node *node, const char *daemon);
/* Sends SIGKILL to one daemon, and waits until it runs again with another pid. */
void node_kill_daemon(const struct node *node, const char *daemon);
/* Runs `conure-launch --config ... WORDS` and returns its exit code. *ret_output, which belongs to
 * the caller and has output_bytes, gets the output. */
int node_launch_command(const struct node *node, const char *words, char *ret_output,
                        unsigned output_bytes);
/* The number of lines in the launcher's log that contain all of these strings (NULL: ignored). A
 * daemon's line passes through the launcher and can arrive after the response, so wait for it. */
unsigned node_log_count(const struct node *node, const char *a, const char *b, const char *c);

/* Random numbers from CONURE_TEST_SEED in the environment, or from a new seed. Prints the seed. */
struct chance chance_new(void);

/* Runs a shell command, writes its output and errors to the buffer, and returns the exit code. */
int run_command(char *ret_output, unsigned output_bytes, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
