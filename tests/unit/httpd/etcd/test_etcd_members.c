/* Changes of members through etcd's API: which of them raftd receives, and the answers. */
#include "tests/unit/httpd/fixture.h"

#include "httpd/backend/daemons/upstreams.h"
#include "httpd/etcd/rpc/identity.h"
#include "tests/unit/injected_clock.h"
#include "tests/unit/unit.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static struct fixture fixture;
static struct raft_status status;

/* node2 answers. node3 does not vote yet. */
static void open_fixture(void)
{
    status = (struct raft_status){
        .node_id = "node2",
        .cluster_id = "0123456789abcdef0123456789abcdef",
        .state = RAFT_STATE_FOLLOWER,
        .leader.id = "node1",
        .servers_count = 3,
        .servers = {{"node1", "10.0.0.1:7001", "http://10.0.0.1:8081", true},
                    {"node2", "10.0.0.2:7001", "http://10.0.0.2:8081", true},
                    {"node3", "10.0.0.3:7001", "http://10.0.0.3:8081", false}},
    };
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.raft_status = &status;
}

static void expect(const char *path, const char *body, int http_status, const char *part)
{
    char request[80];
    snprintf(request, sizeof(request), "POST /v3/%s", path);
    struct fixture_answer answer = fixture_do(&fixture, request, NULL, body);
    ck_assert_msg(answer.status == http_status && strstr(answer.body, part),
                  "%s %s: no \"%s\" in %s", path, body, part, answer.text);
    fixture_answer_free(&answer);
}

/* `rest` follows the id of the member in the body. */
static void expect_for(const char *path, const char *node_id, const char *rest, int http_status,
                       const char *part)
{
    char body[256];
    snprintf(body, sizeof(body), "{\"ID\":\"%llu\"%s}",
             (unsigned long long)identity_of_member(node_id), rest);
    expect(path, body, http_status, part);
}

/* tests/etcd_compat/api/etcd_members.py has the URLs that reach raftd. */
START_TEST(test_etcd_members_add_checks_the_urls)
{
    static const struct {
        const char *urls;
        int status;
        const char *part;
    } cases[] = {
        {"\"http://10.0.0.4:2380\",\"https://10.0.0.1:7001\"", 400, "already exists"},
        {"", 400, "etcdserver: given member URLs are invalid"},
        {"\"\"", 400, "URLs are invalid"},
        {"\"10.0.0.4:2380\"", 400, "URLs are invalid"},
        {"\"http://:2380\"", 400, "URLs are invalid"},
        {"\"http://10.0.0.4\"", 400, "URLs are invalid"},
        {"\"http://10.0.0.4:2380/path\"", 400, "URLs are invalid"},
    };
    char body[128];
    open_fixture();
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        snprintf(body, sizeof(body), "{\"peerURLs\":[%s]}", cases[i].urls);
        expect("cluster/member/add", body, cases[i].status, cases[i].part);
    }
    ck_assert_uint_ne(fixture.last_type, PROTO_MEMBER_EDIT);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_etcd_members_update_and_promote_say_what_etcd_would)
{
    static const char own[] = ",\"peerURLs\":[\"http://10.0.0.1:7001\"]";
    open_fixture();
    expect_for("cluster/member/update", "node1", own, 200, "\"members\":[{");
    fixture.members_status = PROTO_STATUS_REFUSED;
    fixture.reason = sentence_address_taken;
    expect_for("cluster/member/update", "node3", own, 400, "Peer URLs already exists");
    expect_for("cluster/member/update", "node1", "", 400, "URLs are invalid");
    fixture.reason = sentence_not_learner;
    expect_for("cluster/member/promote", "node1", "", 400,
               "\"etcdserver: can only promote a learner member\"");
    fixture.reason = sentence_learner_lags;
    expect_for("cluster/member/promote", "node3", "", 400, "in sync with leader");
    fixture.members_status = PROTO_STATUS_NOT_FOUND;
    expect_for("cluster/member/update", "node4", own, 404, "etcdserver: member not found");
    expect_for("cluster/member/promote", "node4", "", 404, "member not found");
    fixture.members_status = PROTO_STATUS_BAD_REQUEST;
    expect_for("cluster/member/update", "node1", own, 503, "etcdserver: not capable");
    fixture_close(&fixture);
}
END_TEST

static void remove_node3(struct fixture *which, struct bus_request *request)
{
    status.servers_count = 2;
    read_ok_begin(&which->reply, &(struct read_ok_head){which->index});
    read_ok_add(&which->reply, &(struct read_record){.status = PROTO_STATUS_NOT_FOUND});
    bus_reply(&request->route, PROTO_READ_OK, &which->reply);
}

/* The node learns of a removal only while it catches up. */
START_TEST(test_etcd_members_list_is_linearizable)
{
    static const char linearizable[] = "{\"linearizable\":true}";
    open_fixture();
    fixture.on_storaged = remove_node3;
    expect("cluster/member/list", "{}", 200, "node3");
    struct fixture_answer answer =
        fixture_do(&fixture, "POST /v3/cluster/member/list", NULL, linearizable);
    ck_assert_msg(strstr(answer.body, "node2") && !strstr(answer.body, "node3"), "%s", answer.text);
    fixture_answer_free(&answer);
    fixture_close(&fixture);
}
END_TEST

static void set_others(enum availability_others others)
{
    fixture.availability.others = (uint8_t)others;
    fixture_set_conditions(&fixture, 0);
    WAIT_UNTIL(fixture.front.availability.others == others, fixture_turn(&fixture, 1));
}

static bool gets_linearizable_list(void)
{
    char answer[2048] = "";
    int fd = fixture_begin(&fixture, "POST /v3/cluster/member/list HTTP/1.1\r\nHost: localhost\r\n"
                                     "Content-Length: 21\r\n\r\n{\"linearizable\":true}");
    WAIT_UNTIL(recv(fd, answer, sizeof(answer) - 1, MSG_DONTWAIT) >= 0,
               (clock_advance_us(20000), fixture_turn(&fixture, 1)));
    close(fd);
    return strstr(answer, "200 OK");
}

enum fault { NO_LEADER, REFUSED_READ, SILENT_LEADER, HUNG_STORAGED, NO_STORAGED, FAULTS_COUNT };

/* In the first moments of a partition, the node believes that it has a leader, or that it leads. */
static void cause(enum fault fault)
{
    fixture.status = fault <= REFUSED_READ ? PROTO_STATUS_UNAVAILABLE : PROTO_STATUS_OK;
    fixture.silent = fault == SILENT_LEADER;
    if (fault == NO_LEADER)
        fixture_set_leader(&fixture, false);
    if (fault != NO_STORAGED)
        return;
    bus_server_free(fixture.storaged);
    fixture.storaged = NULL;
    WAIT_UNTIL(!upstream_is_connected(&fixture.front, UPSTREAM_STORAGED),
               fixture_turn(&fixture, 1));
}

START_TEST(test_etcd_members_list_needs_a_quorum_even_if_the_others_seem_stopped)
{
    for (enum fault fault = 0; fault < FAULTS_COUNT; fault++) {
        for (enum availability_others others = 0; others <= OTHERS_MAY_SERVE; others++) {
            open_fixture();
            set_others(others);
            cause(fault);
            ck_assert_msg(!gets_linearizable_list(), "fault %d, others %d", fault, others);
            expect("cluster/member/list", "{}", 200, "node3");
            fixture_close(&fixture);
        }
    }
}
END_TEST

static void check_remove(uint16_t type, const char *sent_id)
{
    char id[32];
    expect_for("cluster/member/remove", "node3", "", 200, "\"name\":\"node1\"");
    ck_assert_uint_eq(fixture.last_type, type);
    ck_assert_str_eq(sent_id, "node3");
    fixture.members_status = PROTO_STATUS_REFUSED;
    fixture.reason = "it is the last member";
    expect_for("cluster/member/remove", "node3", "", 400, "it is the last member");
    fixture.reason = "unhealthy cluster: node2 is down";
    expect_for("cluster/member/remove", "node3", "", 503, "\"etcdserver: unhealthy cluster\"");
    fixture.members_status = PROTO_STATUS_NOT_FOUND;
    expect_for("cluster/member/remove", "node3", "", 404, "member not found");
    fixture.members_status = PROTO_STATUS_OK;
    snprintf(id, sizeof(id), "{\"ID\":\"%llu\"}", (unsigned long long)identity_of_member("node3"));
    struct fixture_answer answer = fixture_do(&fixture, "POST /v3/cluster/member/remove", NULL, id);
    ck_assert_ptr_null(strstr(answer.body, "node3")); /* although raftd does not know it yet */
    fixture_answer_free(&answer);
}

/* The leader may know a member that this node has not heard of yet. */
START_TEST(test_etcd_members_remove)
{
    open_fixture();
    check_remove(PROTO_MEMBER_EDIT, fixture.last_edit.id);
    fixture.members_status = PROTO_STATUS_NOT_FOUND;
    expect_for("cluster/member/remove", "node4", "", 404, "member not found");
    ck_assert_uint_eq(fixture.last_edit.kind, MEMBER_REMOVE);
    ck_assert_uint_eq(fixture.last_edit.member_id, identity_of_member("node4"));
    fixture_close(&fixture);
}
END_TEST

static void refuse_status(struct fixture *played)
{
    played->raft_status = NULL;
}

/* The response needs the members from raftd. A client would repeat the change after "no leader". */
START_TEST(test_etcd_members_change_that_was_made_is_not_refused)
{
    open_fixture();
    fixture.then = refuse_status;
    expect("cluster/member/add", "{\"peerURLs\":[\"http://10.0.0.4:2380\"]}", 503,
           "etcdserver: request timed out");
    ck_assert_str_eq(fixture.last_edit.raft_address, "10.0.0.4:2380");
    fixture.raft_status = &status;
    expect_for("cluster/member/remove", "node3", "", 503, "etcdserver: request timed out");
    ck_assert_uint_eq(fixture.last_edit.kind, MEMBER_REMOVE);
    fixture_close(&fixture);
}
END_TEST

/* etcdctl pads shorter ones with spaces. */
START_TEST(test_etcd_ids_have_16_hex_digits)
{
    char node_id[16];
    for (unsigned i = 0; i < 1000; i++) {
        snprintf(node_id, sizeof(node_id), "node%u", i);
        ck_assert_uint_ge(identity_of_member(node_id), 1ull << 60);
    }
    open_fixture(); /* the id of the cluster begins with a zero */
    expect("cluster/member/list", "{}", 200, "\"cluster_id\":\"1234907033823333871\"");
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_etcd_members_only_the_leader_moves)
{
    char body[64];
    open_fixture();
    snprintf(body, sizeof(body), "{\"targetID\":\"%llu\"}",
             (unsigned long long)identity_of_member("node1"));
    expect("maintenance/transfer-leadership", body, 400, "etcdserver: not leader");
    strcpy(status.leader.id, "node2");
    expect("maintenance/transfer-leadership", "{\"targetID\":\"5\"}", 404, "member not found");
    ck_assert_uint_ne(fixture.last_type, PROTO_TRANSFER);
    expect("maintenance/transfer-leadership", body, 200, "\"header\"");
    ck_assert_uint_eq(fixture.last_type, PROTO_TRANSFER);
    ck_assert_str_eq(fixture.last_name.id, "node1");
    fixture_close(&fixture);
}
END_TEST

UNIT_MAIN("etcd_members", test_etcd_members_add_checks_the_urls,
          test_etcd_members_list_is_linearizable,
          test_etcd_members_list_needs_a_quorum_even_if_the_others_seem_stopped,
          test_etcd_members_update_and_promote_say_what_etcd_would, test_etcd_members_remove,
          test_etcd_members_change_that_was_made_is_not_refused, test_etcd_ids_have_16_hex_digits,
          test_etcd_members_only_the_leader_moves)
