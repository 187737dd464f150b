/* Earlier values: at=REVISION, versions=true, /watch from the oldest revision, and the commands of
 * the shell. */
#include "tests/unit/unit.h"

#include "tests/support/harness/cluster.h"

#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define WAIT_MS 20000u

static struct cluster cluster;
static atomic_uint others_written;
static atomic_bool stop_writing;

/* Asks this node, and follows no redirects. */
static struct answer ask(unsigned via, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

static struct answer ask(unsigned via, const char *format, ...)
{
    char target[256];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(target, sizeof(target), format, arguments);
    va_end(arguments);
    return session_ask(&cluster.session, via, "GET", target, NULL, 0, NULL);
}

static void expect(struct answer answer, int status, const char *part)
{
    CLUSTER_CHECK(&cluster, answer.status == status);
    ck_assert_msg(strstr(answer.body, part) != NULL, "%s", answer.body);
}

/* ---- the limit ---- */

/* The oldest revision that an answer with the status 410 names. */
static unsigned long long oldest_in(struct answer answer)
{
    static const char member[] = "\"oldest_revision\":";
    const char *at = strstr(answer.body, member);
    ck_assert_msg(answer.status == 410 && at, "%d %.200s", answer.status, answer.body);
    return strtoull(at + strlen(member), NULL, 10);
}

START_TEST(test_history_ends_at_its_limit)
{
    char value[5000];
    char first[32] = "", output[512];
    cluster_make(&cluster, &(struct cluster_options){.count = 1, .more = "history: 64KiB"});
    ck_assert_int_eq(cluster_put(&cluster, 0, "never-changed", "v").status, 200);
    for (unsigned i = 0; i < 100; i++) {
        snprintf(value, sizeof(value), "%0*u", (int)sizeof(value) - 1, i);
        struct answer answer = cluster_put(&cluster, 0, i % 10 ? "a" : "b", value);
        ck_assert_int_eq(answer.status, 200);
        if (!first[0])
            strcpy(first, answer.revision);
    }
    unsigned long long oldest = oldest_in(ask(0, "/kv/a?at=%s", first));
    ck_assert_uint_eq(oldest_in(ask(0, "/kv?prefix=&at=%s", first)), oldest);
    node_stop(&cluster.nodes[0]); /* it still had older changes in memory, for watches */
    node_start(&cluster.nodes[0]);
    /* The state before the first change that is available can also be read. */
    ck_assert_uint_eq(oldest_in(ask(0, "/watch?from=%s", first)), oldest + 1);
    expect(ask(0, "/kv/a?at=%llu", oldest), 200, "0000");
    expect(ask(0, "/kv?prefix=&count_only=true&at=%llu", oldest), 200, "{\"count\":3,");
    /* The oldest version is known, but not when it was written. */
    expect(ask(0, "/kv/a?versions=true"), 200, "\"time\":null,\"author\":null}\n");
    expect(ask(0, "/kv/never-changed?versions=true"), 200,
           "\"time\":null,\"author\":null}\n{\"count\":1,");
    ck_assert_int_eq(run_command(output, sizeof(output), "%s --server %s get a --at %s",
                                 binary("conure-repl"), cluster.nodes[0].url, first),
                     1);
    ck_assert_msg(strstr(output, "the oldest available revision is "), "%s", output);
    cluster_free(&cluster);
}
END_TEST

/* ---- versions ---- */

static void write_or_fail(const char *method, const char *target, const char *body)
{
    struct answer answer =
        session_do(&cluster.session, 0, method, target, body, body ? strlen(body) : 0, NULL);
    ck_assert_msg(answer.status == 200, "%s %s: %s", method, target, answer.body);
}

/* Replaces all revisions and times by "R" and "T". */
static void mask_numbers(char *text)
{
    char *into = text;
    for (const char *at = text; *at; into++) {
        bool is_revision = into > text + 10 && !strncmp(into - 11, "\"revision\":", 11);
        bool is_time = into > text + 7 && !strncmp(into - 8, "\"time\":\"", 8);
        if (!is_revision && !is_time) {
            *into = *at++;
            continue;
        }
        at += strspn(at, is_time ? "0123456789-:TZ" : "0123456789");
        *into = is_time ? 'T' : 'R';
    }
    *into = '\0';
}

START_TEST(test_history_lists_the_versions_of_a_key)
{
    static const char expected[] =
        "{\"key\":\"k\",\"value\":\"one\",\"revision\":R,\"time\":\"T\",\"author\":\"anonymous\"}\n"
        "{\"key\":\"k\",\"value_base64\":\"/"
        "w==\",\"revision\":R,\"time\":\"T\",\"author\":\"anonymous\"}\n"
        "{\"key\":\"k\",\"deleted\":true,\"revision\":R,\"time\":\"T\",\"author\":\"anonymous\"}\n"
        "{\"key\":\"k\",\"value\":\"two\",\"revision\":R,\"time\":\"T\",\"author\":\"anonymous\"}\n"
        "{\"key\":\"k\",\"value\":\"three\",\"revision\":R,\"time\":\"T\",\"author\":\"anonymous\"}"
        "\n"
        "{\"key\":\"k\",\"deleted\":true,\"expired\":true,\"revision\":R,\"time\":\"T\",\"author\":"
        "\"expiry\"}\n"
        "{\"count\":6,\"more\":false,\"next\":null,\"revision\":R}\n";
    cluster_make(&cluster, &(struct cluster_options){.count = 1});
    expect(ask(0, "/kv/k?versions=true"), 200, "{\"count\":0,");
    write_or_fail("PUT", "/kv/k", "one");
    write_or_fail("PUT", "/kv/other", "1");
    write_or_fail("PUT", "/kv/k", "\xff");
    write_or_fail("DELETE", "/kv/k", NULL);
    write_or_fail("POST", "/txn",
                  "{\"then\":[{\"put\":{\"key\":\"k\",\"value\":\"two\"}},"
                  "{\"put\":{\"key\":\"k\",\"value\":\"three\",\"ttl\":\"1s\"}}]}");
    CLUSTER_WAIT(&cluster, ask(0, "/kv/k").status == 404, WAIT_MS);
    for (unsigned i = 0; i < 2; i++) { /* from memory, and from the disk */
        struct answer answer = ask(0, "/kv/k?versions=true");
        mask_numbers(answer.body);
        ck_assert_str_eq(answer.body, expected);
        node_stop(&cluster.nodes[0]);
        node_start(&cluster.nodes[0]);
    }
    cluster_free(&cluster);
}
END_TEST

/* ---- the shell ---- */

static const struct {
    const char *words; /* after --server URL, for a shell */
    int code;
    const char *output;
} commands[] = {
    {"put conf \"a\nb\nc\n\"", 0, "OK\n"},
    {"put conf \"a\nB\nc\n\"", 0, "OK\n"},
    {"log conf | cut -f 3-", 0, "put\ta\\x0aB\\x0ac\\x0a\nput\ta\\x0ab\\x0ac\\x0a\n"},
    {"diff conf | tail -n +4", 0, " a\n-b\n+B\n c\n"},
    {"revert conf --diff | tail -n +5", 0, " a\n-B\n+b\n c\nOK\n"},
    {"get conf", 0, "a\nb\nc\n"},
    {"revert conf 1 --json | cut -c 1-11", 0, "{\"ok\":true,\n"}, /* it did not exist then */
    {"get conf", 3, "conure-repl: get: no such key (HTTP 404)\n"},
    {"log conf --limit 1 | cut -f 3-", 0, "delete\n"},
    {"revert conf \"$(R log conf | sed -n 2p | cut -f 1)\" | tail -n 1", 0, "OK\n"},
    {"get conf", 0, "a\nb\nc\n"},
    {"get conf --at \"$(R log conf | sed -n 4p | cut -f 1)\"", 0, "a\nB\nc\n"},
    {"scan --keys --at \"$(R log conf | sed -n 3p | cut -f 1)\"", 0, "conf\n"},
    {"scan --keys --at \"$(R log conf | sed -n 2p | cut -f 1)\"", 0, ""},
    {"scan --at 1", 0, ""},
    {"log absent", 3, "conure-repl: log: no such key, and there was none in the history\n"},
};

START_TEST(test_history_in_the_shell)
{
    char output[4096];
    cluster_make(&cluster, &(struct cluster_options){.count = 1});
    for (unsigned i = 0; i < sizeof(commands) / sizeof(*commands); i++) {
        int code = run_command(output, sizeof(output), "R() { %s --server %s \"$@\"; }; R %s",
                               binary("conure-repl"), cluster.nodes[0].url, commands[i].words);
        ck_assert_msg(code == commands[i].code && !strcmp(output, commands[i].output),
                      "%s: exit %d: %s", commands[i].words, code, output);
    }
    cluster_free(&cluster);
}
END_TEST

/* ---- times ---- */

/* Runs lines of a shell in which R is conure-repl. */
static void check_script(const char *lines, const char *expected)
{
    char output[4096];
    int code =
        run_command(output, sizeof(output), "R() { %s --server %s \"$@\"; }; T=%s/time\n%s",
                    binary("conure-repl"), cluster.nodes[0].url, cluster.nodes[0].folder, lines);
    ck_assert_msg(!code && !strcmp(output, expected), "%s: exit %d: %.2000s", lines, code, output);
}

/* The log contains the time with a precision of 0.1 s. */
#define REMEMBER_TIME "sleep 0.2; date '+%F %T.%3N' > $T; sleep 0.2\n"

START_TEST(test_history_of_a_time)
{
    char target[128], time[64];
    setenv("TZ", "Asia/Kolkata", 1); /* the node gets it, too */
    cluster_make(&cluster, &(struct cluster_options){.count = 3});
    check_script("R put k 'a\nb\n'; R put n/1 x; " REMEMBER_TIME
                 "R put k 'a\nB\n'; R put n/2 x; R delete n/1",
                 "OK\nOK\nOK\nOK\nOK\n");
    check_script("R get k --at \"$(cat $T)\"", "a\nb\n");
    check_script("TZ=UTC R get k --at \"$(cat $T)+05:30\"", "a\nb\n");
    check_script("export TZ=UTC; R get k --at \"$(date '+%F %T.%3N' -d \"$(cat $T) +05:30\")\"",
                 "a\nb\n"); /* the time zone is that of the client */
    check_script("R scan n/ --limit 1 --at \"$(cat $T)\"; R scan n/", "n/1\tx\nn/2\tx\n");
    check_script("R diff k --at \"$(cat $T)\" | tail -n +4", " a\n-b\n+B\n");
    check_script("R diff k \"$(cat $T)\" | tail -n +4", " a\n-b\n+B\n");
    check_script("R revert k --dry-run --diff --at \"$(cat $T)\" | tail -n +5; R get k",
                 " a\n-B\n+b\na\nB\n");
    check_script("R revert k --diff --at \"$(cat $T)\" | tail -n +5; R get k",
                 " a\n-B\n+b\nOK\na\nb\n");
    ck_assert_int_eq(run_command(time, sizeof(time),
                                 "sed 's/ /T/;s/$/%%2B05:30/' %s/time | tr -d '\\n'",
                                 cluster.nodes[0].folder),
                     0);
    for (unsigned i = 0; i < 3; i++) { /* followers redirect to the leader */
        snprintf(target, sizeof(target), "/kv?prefix=n/&count_only=true&at=%s", time);
        expect(session_do(&cluster.session, i, "GET", target, NULL, 0, NULL), 200, "{\"count\":1,");
    }
    unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, WAIT_MS);
    /* A watch of old changes ends with the wanted revision. */
    snprintf(time, sizeof(time), "%s", cluster_put(&cluster, 0, "n/3", "x").revision);
    snprintf(target, sizeof(target), "id: %s\n\n", time);
    ck_assert_int_eq(cluster_put(&cluster, 0, "n/4", "x").status, 200);
    expect(ask(leader, "/watch?prefix=k&from=1&until=%s", time), 200, target);
    struct answer changes = ask(leader, "/watch?prefix=n/&from=1&until=%s", time);
    expect(changes, 200, "n/3");
    ck_assert_ptr_null(strstr(changes.body, "n/4"));
    expect(ask(leader, "/kv/k?at=2001-01-01T00:00Z"), 410, "oldest_revision");
    expect(ask(leader, "/kv/k?at=2101-01-01T00:00%%2B01:00"), 400,
           "at: 2100-12-31T23:00:00Z is in the future; it is 20");
    expect(ask(leader, "/kv/k?at=yesterday"), 400, "use a revision, 1 or more, or a time such as");
    cluster_free(&cluster);
}
END_TEST

/* ---- undo ---- */

/* More keys than a transaction can have, a value that exceeds its size in JSON, and two that do so
 * together. */
START_TEST(test_history_restores_a_folder)
{
    cluster_make(&cluster,
                 &(struct cluster_options){.count = 1, .more = "value_bytes_max: 16MiB\n"});
    check_script(
        "seq 3000 | sed 's/.*/put f\\/& old&/' | R > /dev/null\n"
        "head -c 16777216 /dev/zero | tr '\\0' x | R put f/large1 -x\n"
        "for i in 2 3; do head -c 9000000 /dev/zero | tr '\\0' x | R put f/large$i -x; done | "
        "uniq\n"
        "R put f/session s --ttl 1s; R put f/empty ''; R put g 1\n" REMEMBER_TIME
        "R export f/ | grep -v session > $T.before\n"
        "while R get f/session; do sleep 0.1; done > /dev/null 2>&1\n"
        "R delete f/ --prefix | head -c 7; echo; R put f/created 1; R put f/7 new; R put g 2",
        "OK\nOK\nOK\nOK\nOK\ndeleted\nOK\nOK\nOK\n");
    check_script(
        "R revert --prefix f/ --at \"$(cat $T)\" --dry-run | cut -f 1 | sort | uniq -c; R scan f/",
        "      1 delete\n   3004 put\n      1 skip\nf/7\tnew\nf/created\t1\n");
    check_script("R revert --prefix f/ --at \"$(cat $T)\" | tail -n 3; R get g",
                 "written          3004\ndeleted          1\n"
                 "skipped          1\n2");
    check_script("values() { sed '$d; s/,\"revision.*//' $1; }\n"
                 "R export f/ > $T.after; values $T.before > $T.1; values $T.after | cmp - $T.1",
                 "");
    check_script(
        "R revert --prefix f/ --at \"$(cat $T)\" > $T.said 2>&1 && sed 's/\".* means revision "
        ".*/MOMENT/' $T.said",
        "conure-repl: revert: MOMENT\nskip\tf/session\tit has expired\nconure-repl: revert: "
        "nothing to do: only skipped keys remain\n");
    cluster_free(&cluster);
}
END_TEST

/* Writes f/busy all the time. */
static void *write_busy(void *context)
{
    struct client *client = client_new(cluster.nodes[0].url, WAIT_MS);
    char *last = context;
    for (unsigned i = 0; !atomic_load(&stop_writing); i++) {
        snprintf(last, 16, "%u", i);
        ck_assert_int_eq(client_do(client, "PUT", "/kv/f/busy", last, strlen(last), NULL).status,
                         200);
        atomic_fetch_add(&others_written, 1);
    }
    client_free(client);
    return NULL;
}

/* Another client changes a key between the comparison and the transaction. */
START_TEST(test_history_undo_leaves_out_keys_that_others_change)
{
    char last[16], output[1024] = "";
    pthread_t writer;
    cluster_make(&cluster, &(struct cluster_options){.count = 1});
    check_script(
        "for i in $(seq 50); do R put f/$i old; done | uniq; R put f/busy old\n" REMEMBER_TIME,
        "OK\nOK\n");
    ck_assert_int_eq(pthread_create(&writer, NULL, write_busy, last), 0);
    NODE_WAIT(&cluster.nodes[0], atomic_load(&others_written) > 0, WAIT_MS);
    for (uint64_t until_ms = now_ms() + WAIT_MS; !strstr(output, "skipped          1");) {
        ck_assert_msg(now_ms() < until_ms, "%s", output);
        write_or_fail("DELETE", "/kv/f/7", NULL);
        int code = run_command(
            output, sizeof(output), "%s --server %s revert --prefix f/ --at \"$(cat %s/time)\"",
            binary("conure-repl"), cluster.nodes[0].url, cluster.nodes[0].folder);
        ck_assert_int_eq(code, strstr(output, "skipped          1") ? 4 : 0);
        expect(ask(0, "/kv/f/7"), 200, "old");
    }
    atomic_store(&stop_writing, true);
    ck_assert_int_eq(pthread_join(writer, NULL), 0);
    expect(ask(0, "/kv/f/busy"), 200, last);
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN("history", test_history_ends_at_its_limit, test_history_lists_the_versions_of_a_key,
          test_history_in_the_shell, test_history_of_a_time, test_history_restores_a_folder,
          test_history_undo_leaves_out_keys_that_others_change)
