/* The first messages on every connection within a node, HELLO and WELCOME. Both have the same body.
 *
 * Two processes work together if their ranges of versions overlap: if they are of the same
 * release, or of two successive ones. README.md has the rules that make this work. */
#pragma once

#include "common/error.h"
#include "common/limits.h"
#include "proto/format.h"
#include "proto/message.h"

#include <sys/types.h>

/* Increases by one with each release, even if no message changes (deploy/CHANGELOG.md). Tests build
 * daemons that claim to be older. */
#ifndef MESSAGES_VERSION
#define MESSAGES_VERSION 14u
#endif
/* Of the previous release, which is the oldest that this one works with. A cluster that does not require
 * it yet is made to (EXTENDING.md), so its commands need no alternative. */
#define MESSAGES_VERSION_MIN (MESSAGES_VERSION - 1)

struct hello {
    uint16_t version_min; /* of the previous release, with which this process still works */
    uint16_t version_max; /* of this release */
    enum proto_role role;
    uint64_t boot_epoch;
    char node_id[LIMIT_NODE_ID_BYTES_MAX + 1];
};
MESSAGE_FORMAT(hello, hello)

/* Returns a hello with the versions of this build. */
struct hello hello_of(enum proto_role role, uint64_t boot_epoch, const char *node_id);
/* Returns 0 if both support a common version, otherwise -EPROTO with a line. */
int hello_check_version(const struct hello *own, const struct hello *peer, struct error *error);
/* Returns 0 if the processes may exchange messages: they support a common version and belong to the
 * same node, and `peer` has the allowed role (PROTO_ROLE_ANY: any role). Otherwise -EPROTO with a
 * line. */
int hello_check(const struct hello *own, const struct hello *peer, enum proto_role role_allowed,
                struct error *error);
/* Whether the process `pid` has the role that it claims: a daemon is the process that has locked
 * its file in run/. etcdd has the role of httpd. httpd cannot pretend to be raftd, for example, because its sandbox does not let
 * it open that file for writing. Returns 0, or -EPERM with a line. */
int hello_check_process(const struct hello *peer, pid_t pid, struct error *error);
