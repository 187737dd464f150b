/* What the checks have found. Each finding is one line, and each problem says what to do. */
#pragma once

#include "common/config/config.h"

struct doctor {
    const struct config *config;
    bool has_directory; /* otherwise, this process is where the data directory will be created */
    bool is_new;        /* no node was started in the data directory */
    bool is_outside;    /* the node runs, but is not a working member of a cluster */
    bool is_running;    /* the node of this data directory */
    bool lacks_names;   /* the node resolves fewer names than this command */
    unsigned problems;  /* found so far */
    const char *check_name; /* of the check that runs */
};

/* In the text of a problem, these begin a further line: with advice, or with a command for a shell. */
#define THEN "\n                 "
#define RUN THEN "Run: "
#define RUN_AS_ROOT THEN "Run as root: "

/* Returns the text as one word of a shell. Valid until the next call. */
const char *finding_word(const char *text);
/* Prints that this is in order. */
void finding_ok(const struct doctor *doctor, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Prints a problem. `section` is the page in deploy/docs, with an anchor, that explains it. */
void finding_problem(struct doctor *doctor, const char *section, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Whether no key except data_dir is set. */
bool settings_are_defaults(const struct config *config);

/* The checks, in the order in which they run. Each prints at least one finding. */
void check_settings(struct doctor *doctor); /* may replace doctor->config */
void check_directory(struct doctor *doctor);
void check_store(struct doctor *doctor);
void check_disk(struct doctor *doctor);
void check_ports(struct doctor *doctor);
void check_machine(struct doctor *doctor);
void check_keys(struct doctor *doctor);
void check_certificate(struct doctor *doctor);
void check_names(struct doctor *doctor);
void check_node(struct doctor *doctor);
void check_clients(struct doctor *doctor);
void check_members(struct doctor *doctor);
