/* A complete httpd on a free port, in the event loop of the test. The test plays raftd and
 * storaged: the fields of struct fixture are what they answer. */
#pragma once

#include "common/bus/bus.h"
#include "common/config/config.h"
#include "httpd/api/httpd.h"
#include "httpd/etcd/rpc/etcd.h"
#include "proto/commands/command.h"
#include "proto/commands/envelope.h"
#include "proto/commands/lease.h"
#include "proto/commands/token.h"
#include "proto/message.h"
#include "proto/raft/members.h"
#include "proto/raft/propose.h"
#include "proto/raft/renewal.h"
#include "proto/reads/lease_list.h"
#include "proto/status/status.h"

struct fixture {
    char folder[64];
    struct config config;
    union { /* the test is linked with one of the daemons */
        struct front front;
        struct httpd httpd;
        struct etcd etcd;
    };
    struct bus_server *raftd, *storaged;
    int listen_fd, admin_fd;
    uint16_t port;
    struct buffer reply;

    /* raftd's answer to PROPOSE, READ_INDEX, LEASE, JOIN, REMOVE and TRANSFER */
    uint16_t status;
    uint16_t members_status; /* for the last three, if it is not OK */
    struct leader_hint hint;
    const char *reason;
    uint64_t index;                      /* for READ_INDEX */
    const struct command_result *result; /* for each command of a PROPOSE; NULL: an empty one */
    const struct buffer *txn_result;     /* instead of `result` */
    struct lease_reply lease;            /* for LEASE, without status and hint */
    const struct listed_lease *listed;   /* for LEASE_LIST */
    unsigned listed_count;
    bool listed_more;
    const struct raft_status *raft_status; /* NULL: it refuses RAFT_STATUS */
    bool silent;                           /* it does not answer */
    bool refuses;                          /* it answers that the message is invalid */
    /* Called at the end of a turn in which raftd received one of these messages. */
    void (*then)(struct fixture *fixture);
    struct loop_task then_task;
    bool plays_store_status; /* in on_storaged; otherwise the fixture refuses it */
    /* Answers the calls to storaged; NULL: there is no answer. */
    void (*on_storaged)(struct fixture *fixture, struct bus_request *request);

    /* raftd's answer to AVAILABILITY: a member with a leader, until fixture_set_leader. */
    struct availability_reply availability;
    struct bus_route availability_route;
    bool holds_availability; /* it does not answer */
    bool must_forward;       /* in the last call */

    /* raftd sends it on each connection. For etcdd, etcd/front.c fills it in. */
    struct node_state node_state;
    bool has_sent_node_state;

    /* The tokens of the cluster. */
    struct buffer tokens; /* a TOKENS_OK; empty: there are none */
    struct bus_route tokens_route;
    bool is_asked_for_tokens;
    bool refuses_tokens;
    bool holds_tokens; /* it does not answer */

    /* Both daemons answer the rounds of backend/auth/refresh.h, which are not counted as `calls`. */
    unsigned refreshes;
    uint16_t refresh_status; /* raftd's answer */

    /* What raftd received. */
    unsigned calls;
    uint16_t last_type;
    bool last_is_optional; /* of a PROPOSE_SINCE */
    bool last_must_forward;
    struct bus_route last_route;
    unsigned last_count;                 /* commands in the last PROPOSE */
    struct propose_record last_proposed; /* its last command */
    struct buffer last_command;    /* a copy of this command, without author, work limit and seed */
    struct envelope last_envelope; /* of last_command */
    char last_author[HTTPD_CLIENT_NAME_BYTES_MAX + 1];
    uint64_t saved_lease;   /* its deadline must be cleared */
    unsigned renewals;      /* in all RENEW */
    struct barrier barrier; /* the last answer to one */
    struct lease_request last_lease;
    struct lease_list last_lease_list;
    struct join last_join;
    struct member_name last_name;
    struct member_edit last_edit;
};

struct fixture_answer {
    int status; /* 0: there is no answer */
    char *text; /* headers, body and a NUL */
    const char *body;
    size_t body_bytes;
};

void fixture_open(struct fixture *fixture, enum config_follower_mode mode);
/* The same, but does not wait until httpd is connected. */
void fixture_start(struct fixture *fixture, enum config_follower_mode mode);
void fixture_close(struct fixture *fixture);
/* Replaces the tokens of the cluster, and waits until httpd knows them. `count` is at most 8. The
 * secret of each token consists only of the first letter of its id. */
void fixture_set_tokens(struct fixture *fixture, const struct token *tokens, unsigned count);
/* Makes raftd say whether there is a leader. */
void fixture_set_leader(struct fixture *fixture, bool has_leader);
void fixture_set_conditions(struct fixture *fixture, uint32_t conditions);
/* Makes raftd say which MESSAGES_VERSION the members need, and waits until the front end knows it. */
void fixture_require_version(struct fixture *fixture, uint16_t version);
/* Makes the front end believe that raftd hangs, or answers again, without the wait for its pulse. */
void fixture_set_raftd_hung(struct fixture *fixture, bool is_hung);
/* Ends raftd, and starts it again. */
void fixture_end_raftd(struct fixture *fixture);
void fixture_start_raftd(struct fixture *fixture);
/* Ends storaged, and starts another one. */
void fixture_replace_storaged(struct fixture *fixture);
/* Makes raftd answer that the node with this URL is the leader. */
void fixture_follow(struct fixture *fixture, const char *leader_url);
/* Sends a request with "Connection: close", and waits for the answer. */
struct fixture_answer fixture_ask(struct fixture *fixture, const char *request, size_t length);
/* Makes the request from "METHOD TARGET", further header lines and a body; both may be NULL. */
struct fixture_answer fixture_do(struct fixture *fixture, const char *method_and_target,
                                 const char *header_lines, const char *body);
/* Sends the request on a new connection. Returns its descriptor. */
int fixture_begin(struct fixture *fixture, const char *request);
/* The same, and waits until raftd has received a message for it. */
int fixture_send(struct fixture *fixture, const char *request);
/* Answers the last READ_INDEX, which `silent` has left without an answer. */
void fixture_answer_read_index(struct fixture *fixture);
/* Whether the answer has this header line, given without its line end. */
bool fixture_has_line(const struct fixture_answer *answer, const char *line);
void fixture_answer_free(struct fixture_answer *answer);
/* Runs the event loop for this time. */
void fixture_turn(struct fixture *fixture, unsigned ms);
