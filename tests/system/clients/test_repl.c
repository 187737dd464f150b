/* conure-repl with a real node: single commands, scripts, and a pseudo-terminal. */
#include "tests/unit/unit.h"

#include "tests/support/harness/client.h"
#include "tests/support/harness/node.h"
#include "tests/support/harness/terminal.h"

#include <arpa/inet.h>
#include <poll.h>
#include <pty.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <termios.h>
#include <unistd.h>

static const struct {
    const char *words; /* after --server URL, for a shell */
    int code;
    const char *output; /* NULL: not compared */
} one_shots[] = {
    {"put a 'one two'", 0, NULL},
    {"get a", 0, "one two"},
    {"put 'k\\x00\\xff' v2", 0, NULL},
    {"get 'k\\x00\\xff'", 0, "v2"},
    {"get absent", 3, NULL},
    {"delete a", 0, NULL},
    {"get a", 3, NULL},
    {"delete a", 0, NULL},
    {"put b1 'x y'", 0, NULL},
    {"put b2 'tab\tend'", 0, NULL},
    {"scan b", 0, "b1\tx y\nb2\ttab\\x09end\n"},
    {"scan b --keys", 0, "b1\nb2\n"},
    {"scan b --limit 1 --base64", 0, "b1\teCB5\n"},
    {"scan b --limit 1 --json", 0, "{\"key\":\"b1\",\"value\":\"x y\",\"revision\":"},
    {"scan nothing-here", 0, ""},
    {"put f/a/1 one", 0, "OK\n"},
    {"put f/a/2 Two", 0, "OK\n"},
    {"put f/b three", 0, "OK\n"},
    {"scan f/ --delimiter /", 0, "f/a/\nf/b\tthree\n"},
    {"scan f/ --delimiter / --limit 1 --json", 0, "{\"folder\":\"f/a/\"}\n"},
    {"scan f/ --search TWO", 0, "f/a/2\tTwo\n"},
    {"scan f/ --search ''", 1, "conure-repl: scan: query parameter search: is empty"},
    {"export f/ --search tW", 0, "{\"key\":\"f/a/2\",\"value\":\"Two\",\"revision\":"},
    {"delete f/ --prefix --search two", 2, "conure-repl: delete: --search is not possible with"},
    {"delete f/ --prefix --delimiter /", 2, "conure-repl: delete: --delimiter is not possible"},
    {"delete f/ --prefix", 0, "deleted          3\nrevision "},
    {"put d1 v", 0, NULL},
    {"put d2 v", 0, NULL},
    {"delete d", 0, "OK\n"},
    {"delete d --prefix --dry-run 2>/dev/null", 0, "delete\td1\ndelete\td2\n"},
    {"delete d --prefix --limit 1", 2, "conure-repl: delete: --limit is not possible with this"},
    {"put d1 other --if-absent", 4, "conure-repl: put: the condition does not hold"},
    {"delete d1 --if-absent", 2, "conure-repl: delete: --if-absent is not possible with this"},
    {"remove node1 --dry-run", 2, "conure-repl: remove: --dry-run is not possible with this"},
    {"import /dev/null --ttl 5s", 2, "conure-repl: import: --ttl is not possible with this"},
    {"get d1 --limit 1", 2, "conure-repl: get: --limit is not possible with this"},
    {"get d --prefix --keys", 0, "d1\nd2\n"},
    {"scan d --keys", 0, "d1\nd2\n"},
    {"delete d --prefix", 0, "deleted          2\nrevision "},
    {"scan d", 0, ""},
    {"put c1 v --ttl nonsense", 1, "conure-repl: put: query parameter ttl: must be a duration"},
    {"lease end 5", 2, "conure-repl: lease: expected create TTL"},
    {"scan b --limit x", 2, NULL},
    {"get b1 --timing 2>/dev/null", 0, "x y"},
    {"get b1 --timing 2>&1 >/dev/null | grep -cE '^[0-9]+\\.[0-9]{3} ms$'", 0, "1\n"},
    {"status", 0, NULL},
    {"help", 0, NULL},
    {"put onlykey", 2, NULL},
    {"gett a", 2, "conure-repl: unknown command \"gett\": did you mean get?\n"},
    {"set other 'a name'", 0, "OK\n"},
    {"ls oth", 0, "other\ta name\n"},
    {"del other", 0, "OK\n"},
    {"list oth", 0, ""},
    {"rm a", 2, "conure-repl: there is no command \"rm\": \"delete KEY\" removes a key, "},
    {"keys '*'", 2, "conure-repl: there is no command \"keys\": \"scan PREFIX --keys\" lists "},
    {"help del", 0, "  delete   KEY "},
    {"quit", 0, ""},
    {"--nonsense get a", 2, NULL},
};

START_TEST(test_repl_one_shot_outputs_and_exit_codes)
{
    struct node node;
    char output[8192];
    node_new(&node, NULL);
    node_start(&node);
    for (unsigned i = 0; i < sizeof(one_shots) / sizeof(*one_shots); i++) {
        int code = run_command(output, sizeof(output), "timeout 30 %s --server %s %s",
                               binary("conure-repl"), node.url, one_shots[i].words);
        ck_assert_msg(code == one_shots[i].code, "%s: exit %d instead of %d: %s",
                      one_shots[i].words, code, one_shots[i].code, output);
        if (one_shots[i].output)
            ck_assert_msg(!strncmp(output, one_shots[i].output, strlen(one_shots[i].output)),
                          "%s: \"%s\"", one_shots[i].words, output);
    }
    /* The shell may use a name that the node does not know. */
    int code = run_command(output, sizeof(output),
                           "timeout 30 %s --server http://other.localhost:%u get b1",
                           binary("conure-repl"), node.http_port);
    ck_assert_msg(code == 0, "exit %d: %s", code, output);
    node_free(&node);
    code = run_command(output, sizeof(output), "timeout 30 %s --server %s get a",
                       binary("conure-repl"), node.url);
    ck_assert_msg(code == 5, "exit %d: %s", code, output);
}
END_TEST

/* The largest value needs more space in JSON. The keys around it are requested in pages again. */
START_TEST(test_repl_export_of_the_largest_value)
{
    struct node node;
    char output[8192];
    node_new(&node, "value_bytes_max: 16MiB\n");
    node_start(&node);
    int code = run_command(output, sizeof(output),
                           "cd %s; REPL='%s --server %s'; "
                           "$REPL put a 1 && $REPL put z 2 && "
                           "head -c 16777216 /dev/urandom | $REPL put large -x && "
                           "$REPL export > export && $REPL import export --dry-run",
                           node.folder, binary("conure-repl"), node.url);
    ck_assert_msg(code == 0 && strstr(output, "unchanged        3\n"), "exit %d: %s", code, output);
    node_free(&node);
}
END_TEST

/* 700 keys are more than import writes at once, and a value of 2 MiB is sent alone. */
START_TEST(test_repl_export_and_import)
{
    static const struct {
        const char *words, *output;
    } steps[] = {
        {"put 'bytes\\x00\\xff' '\\xfe' -e", "OK\n"},
        {"export > export; tail -n 1 export", "{\"count\":702,\"more\":false,"},
        {"export k7 | wc -l", "13\n"},
        {"import export --dry-run",
         "new              0\nchanged          0\nunchanged        702\n"},
        {"delete k1", "OK\n"},
        {"delete large", "OK\n"},
        {"put k2 other", "OK\n"},
        {"import --dry-run < export", "create\tk1\nupdate\tk2\ncreate\tlarge\nnew              "
                                      "2\nchanged          1\nunchanged        699\n"},
        {"import export --if-absent --json 2> said | cat",
         "{\"ok\":true,\"written\":2,\"deleted\":0,\"unchanged\":700,"},
        {"get k2", "other"},
        {"import export 2> said | cat", "written          1\nunchanged        701\n"},
        {"get k2", "2"},
        {"export | sed 's/,\"revision.*//' > again; sed 's/,\"revision.*//' export | cmp - again",
         ""},
        {"import - < again", "conure-repl: import: standard input: line 1: the file ends before"},
        {"export | head -n 3 | timeout 30 $REPL import",
         "conure-repl: import: standard input does not end like an export, so its lines were taken "
         "as a selection\nwritten          0\nunchanged        3\n"},
        {"backup - > piped 2> said; $REPL backup named > /dev/null; cmp piped named && cat said",
         "standard output: 702 keys as of revision "},
    };
    struct node node;
    char output[8192];
    node_new(&node, "value_bytes_max: 2MiB\n");
    node_start(&node);
    run_command(
        output, sizeof(output),
        "cd %s; (for i in $(seq 700); do echo put k$i $i; done) | %s --server %s > /dev/null; "
        "head -c 2097152 /dev/urandom | %s --server %s put large -x",
        node.folder, binary("conure-repl"), node.url, binary("conure-repl"), node.url);
    for (unsigned i = 0; i < sizeof(steps) / sizeof(*steps); i++) {
        (void)run_command(output, sizeof(output),
                          "cd %s; REPL='%s --server %s'; timeout 30 $REPL %s", node.folder,
                          binary("conure-repl"), node.url, steps[i].words);
        ck_assert_msg(!strncmp(output, steps[i].output, strlen(steps[i].output)), "%s: \"%s\"",
                      steps[i].words, output);
    }
    node_free(&node);
}
END_TEST

START_TEST(test_repl_script_on_stdin)
{
    struct node node;
    char output[8192];
    node_new(&node, NULL);
    node_start(&node);
    int code = run_command(output, sizeof(output),
                           "printf 'put s1 \"a b\"\\nget s1\\nput s2 x\\\\n\\nget s2\\nexit\\n' | "
                           "timeout 30 %s --server %s",
                           binary("conure-repl"), node.url);
    ck_assert_msg(code == 0, "exit %d: %s", code, output);
    ck_assert_msg(strstr(output, "a b") != NULL, "%s", output);
    code = run_command(output, sizeof(output),
                       "printf '\\357\\273\\277put s3 \"a b\" \\r\\n# end\\r\\nget s3\\r\\n' | "
                       "timeout 30 %s --server %s",
                       binary("conure-repl"), node.url);
    ck_assert_msg(code == 0 && !strcmp(output, "OK\na b\n"), "exit %d: %s", code, output);
    code = run_command(output, sizeof(output),
                       "printf 'g\\0e\\0t\\0\\n\\0' | timeout 30 %s --server %s",
                       binary("conure-repl"), node.url);
    ck_assert_msg(code == 1 && strstr(output, "line 1: the text is encoded in UTF-16"),
                  "exit %d: %s", code, output);
    code = run_command(output, sizeof(output),
                       "printf 'get nothing-here\\n' | timeout 30 %s --server %s",
                       binary("conure-repl"), node.url);
    ck_assert_msg(code == 3, "exit %d: %s", code, output);
    node_free(&node);
}
END_TEST

/* Starts the shell on a new terminal with only this environment. Returns 0 if there are no
 * pseudo-terminals, for example in a chroot without /dev/pts. */
static pid_t open_shell(const struct node *node, char *const environment[], int *ret_terminal)
{
    pid_t pid = forkpty(ret_terminal, NULL, NULL, NULL);
    if (pid < 0) {
        fprintf(stderr, "skipped: no pseudo-terminals here: the interactive shell is not tested\n");
        return 0;
    }
    if (pid == 0) {
        execle(binary("conure-repl"), "conure-repl", "--server", node->url, (char *)NULL,
               environment);
        _exit(127);
    }
    expect(node, *ret_terminal, "conure> ");
    return pid;
}

static void close_shell(pid_t pid, int terminal)
{
    int status;
    type(terminal, "quit\r");
    ck_assert_int_eq(waitpid(pid, &status, 0), pid);
    ck_assert(WIFEXITED(status) && WEXITSTATUS(status) == 0);
    close(terminal);
}

/* Writes until a change is shown, because the test cannot see when the watch begins. */
static void expect_watch(struct node *node, int terminal)
{
    char output[256], seen[4096];
    size_t length = 0;
    uint64_t until_ms = now_ms() + TIMING_PATIENCE_MS;
    do {
        struct pollfd ready = {.fd = terminal, .events = POLLIN};
        ck_assert_int_eq(run_command(output, sizeof(output), "%s --server %s put t2 seen",
                                     binary("conure-repl"), node->url),
                         0);
        if (poll(&ready, 1, 100) == 1) {
            ssize_t got = read(terminal, seen + length, sizeof(seen) - 1 - length);
            ck_assert_int_gt(got, 0);
            length += (size_t)got;
        }
        seen[length] = '\0';
        ck_assert_msg(now_ms() < until_ms && length < sizeof(seen) - 1, "%s", seen);
    } while (!strstr(seen, "put\tt2\tseen\r\n"));
}

START_TEST(test_repl_interactive_with_history)
{
    struct node node;
    int terminal;
    char home[128], output[1024];
    node_new(&node, NULL);
    node_start(&node);
    snprintf(home, sizeof(home), "XDG_STATE_HOME=%s/state", node.folder);
    char *environment[] = {home, "TERM=dumb", NULL};
    pid_t pid = open_shell(&node, environment, &terminal);
    if (!pid) {
        node_free(&node);
        return;
    }
    type(terminal, "put t1 typed-value\r");
    expect(&node, terminal, "OK");
    type(terminal, "get t1\r");
    expect(&node, terminal, "typed-value\r\n");
    /* Tab completes a command, a key up to the first difference, and a whole key */
    type(terminal, "put 'a long key' v2\r");
    expect(&node, terminal, "OK");
    type(terminal, "put 'a long kex' v3\r");
    expect(&node, terminal, "OK");
    type(terminal, "ge\ta\ty\r");
    expect(&node, terminal, "v2\r\n");
    type(terminal, "ge\ta\\ long\\ kex\t\r");
    expect(&node, terminal, "v3\r\n");
    type(terminal, "get t\t\r");
    expect(&node, terminal, "typed-value\r\n");
    type(terminal, "log t\t\r");
    expect(&node, terminal, "\tput\tanonymous      \ttyped-value\r\n");
    type(terminal, "watch t\r"); /* until Ctrl-C, which shows the prompt again */
    expect_watch(&node, terminal);
    type(terminal, "\003");
    type(terminal, "get t1\r");
    expect(&node, terminal, "typed-value\r\n");
    close_shell(pid, terminal);
    ck_assert_int_eq(run_command(output, sizeof(output),
                                 "grep -rq 'put.*t1.*typed-value' %s/state/conure", node.folder),
                     0);
    node_free(&node);
}
END_TEST

/* Ctrl-\ ends top and the shell, but first, top restores the terminal. */
static void check_quit(const struct node *node, pid_t pid, int terminal)
{
    struct termios after;
    int status;
    type(terminal, "top\r");
    expect(node, terminal, "\033[H\033[Kleader node1, term ");
    type(terminal, "\034");
    expect(node, terminal, "\033[?25h\033[?1049l");
    ck_assert_int_eq(waitpid(pid, &status, 0), pid);
    ck_assert(WIFSIGNALED(status) && WTERMSIG(status) == SIGQUIT);
    ck_assert_int_eq(tcgetattr(terminal, &after), 0);
    ck_assert(after.c_lflag & ICANON && after.c_lflag & ECHO);
    close(terminal);
}

/* top uses the whole terminal, whatever its size, and then restores it. */
START_TEST(test_repl_top_on_a_terminal)
{
    struct node node;
    struct termios before, after;
    int terminal;
    char output[4096], *environment[] = {"TERM=xterm", NULL};
    node_new(&node, NULL);
    node_start(&node);
    ck_assert_int_eq(run_command(output, sizeof(output), "timeout 30 %s --server %s top",
                                 binary("conure-repl"), node.url),
                     0);
    ck_assert_msg(strstr(output, "\nnode1  leader  up ") && !strchr(output, '\033'), "%s", output);
    pid_t pid = open_shell(&node, environment, &terminal);
    do { /* until the prompt has changed them */
        ck_assert_int_eq(pid ? tcgetattr(terminal, &before) : 0, 0);
    } while (pid && before.c_lflag & ICANON);
    for (unsigned i = 0; pid && i < 4; i++) {
        static const char *const ends[] = {"q", "\003", "x\033[Aq", "q"};
        struct winsize size = {.ws_row = i == 1   ? 1
                                         : i == 3 ? 300
                                                  : 10,
                               .ws_col = i == 1   ? 1
                                         : i == 3 ? 300
                                                  : 40};
        ck_assert_int_eq(ioctl(terminal, TIOCSWINSZ, &size), 0);
        type(terminal, "top\r");
        expect(&node, terminal, i == 1 ? "\033[H\033[Kl\033[J" : "\033[H\033[Kleader node1, term ");
        type(terminal, ends[i]);
        expect(&node, terminal, "\033[?25h\033[?1049l");
        uint64_t until_ms = now_ms() + TIMING_PATIENCE_MS;
        do { /* until the prompt is there */
            ck_assert_int_eq(tcgetattr(terminal, &after), 0);
            ck_assert_msg(now_ms() < until_ms, "%x, not %x", after.c_lflag, before.c_lflag);
        } while (before.c_lflag != after.c_lflag ||
                 memcmp(before.c_cc, after.c_cc, sizeof(before.c_cc)) != 0);
        type(terminal, "put after top\r");
        expect(&node, terminal, "OK");
    }
    if (pid)
        check_quit(&node, pid, terminal);
    node_free(&node);
}
END_TEST

/* The locale for the terminal's environment. If it is not installed, localedef creates it. */
static bool has_latin_1(const struct node *node)
{
    char output[1024];
    return run_command(output, sizeof(output),
                       "localedef -c -i de_DE -f ISO-8859-1 %s/de_DE.ISO-8859-1",
                       node->folder) == 0;
}

/* The stored text is what was typed, whichever characters the environment supports. */
START_TEST(test_repl_interactive_accepts_any_bytes_in_any_locale)
{
    static char *const locales[] = {NULL,
                                    "LC_ALL=C",
                                    "LC_ALL=POSIX",
                                    "LC_ALL=xx_YY.UTF-8",
                                    "LC_ALL=C.UTF-8",
                                    "LC_ALL=de_DE.ISO-8859-1"};
    struct node node;
    char output[256], path[128];
    int terminal;
    node_new(&node, NULL);
    node_start(&node);
    snprintf(path, sizeof(path), "LOCPATH=%s", node.folder);
    for (unsigned i = 0; i < sizeof(locales) / sizeof(*locales); i++) {
        bool is_latin_1 = i == 5;
        /* With LOCPATH, newlocale() of glibc leaks. For other locales, the list ends before. */
        char *environment[] = {locales[i], is_latin_1 ? path : NULL, "LSAN_OPTIONS=detect_leaks=0",
                               NULL};
        if (is_latin_1 && !has_latin_1(&node)) {
            fprintf(stderr, "skipped: localedef cannot make a Latin-1 locale\n");
            continue;
        }
        pid_t pid = open_shell(&node, environment, &terminal);
        if (!pid)
            break;
        type(terminal, "put café \"größe\"\r");
        expect(&node, terminal, "OK\r\n");
        type(terminal, "put latin 'gr\xf6\xdf' \r");
        expect(&node, terminal, "OK\r\n");
        type(terminal, "\020\020\001\006\006\006\006x\r"); /* Ctrl-P: the line before the last */
        expect(&node, terminal, "OK\r\n");
        close_shell(pid, terminal);
        (void)run_command(output, sizeof(output), "%s --server %s scan --raw",
                          binary("conure-repl"), node.url);
        ck_assert_msg(!strcmp(output, "café\tgröße\nlatin\tgr\xf6\xdf\nxcafé\tgröße\n"), "%s: %s",
                      locales[i] ? locales[i] : "no locale", output);
        (void)run_command(output, sizeof(output),
                          "printf 'del café\\ndel latin\\ndel xcafé' | %s "
                          "--server %s",
                          binary("conure-repl"), node.url);
    }
    node_free(&node);
}
END_TEST

/* Two keys that differ within a character have only the characters before it in common. */
START_TEST(test_repl_completes_whole_characters)
{
    struct node node;
    int terminal;
    node_new(&node, NULL);
    node_start(&node);
    char *environment[] = {NULL};
    pid_t pid = open_shell(&node, environment, &terminal);
    if (pid) {
        static const char *const puts[] = {"weg-é first\r", "weg-è second\r", "straße third\r"};
        for (unsigned i = 0; i < 3; i++) {
            type(terminal, "put ");
            type(terminal, puts[i]);
            expect(&node, terminal, "OK\r\n");
        }
        type(terminal, "get w\té\r");
        expect(&node, terminal, "first\r\n");
        type(terminal, "get str\t");
        expect(&node, terminal, "straße "); /* not stra\xc3\x9fe */
        type(terminal, "\r");
        expect(&node, terminal, "third\r\n");
        close_shell(pid, terminal);
    }
    node_free(&node);
}
END_TEST

static unsigned lines_of(const char *path)
{
    char output[32];
    (void)run_command(output, sizeof(output), "cat %s 2>/dev/null | wc -l", path);
    return (unsigned)atoi(output);
}

/* httpd is restarted during the watch, and the next server does not exist. No change is lost or
 * shown twice. */
START_TEST(test_repl_watch_continues_after_the_last_change)
{
    struct node node;
    char output[8192], path[128], expected[1024] = "";
    node_new(&node, NULL);
    node_start(&node);
    snprintf(path, sizeof(path), "%s/watched", node.folder);
    pid_t pid = fork();
    if (pid == 0) {
        char servers[256];
        snprintf(servers, sizeof(servers), "%s,127.0.0.1:1", node.url);
        if (!freopen(path, "w", stdout))
            _exit(126);
        execl(binary("conure-repl"), "conure-repl", "--server", servers, "watch", "w/",
              (char *)NULL);
        _exit(127);
    }
    struct client *client = client_new(node.url, 10000);
    NODE_WAIT(&node,
              strstr(client_do(client, "GET", "/metrics", NULL, 0, NULL).body,
                     "path=\"/watch\",method=\"GET\",code=\"200\"} 1\n"),
              10000);
    for (unsigned i = 0; i < 9; i++) {
        char target[32], line[64];
        snprintf(target, sizeof(target), "/kv/w%%2F%u", i);
        snprintf(line, sizeof(line), i % 3 == 2 ? "delete\tw/%u\n" : "put\tw/%u\tone\\x0atwo\n",
                 i % 3 == 2 ? i - 1 : i);
        if (i % 3 == 2)
            snprintf(target, sizeof(target), "/kv/w%%2F%u", i - 1);
        strcat(expected, line);
        if (i == 0) /* changes before the first event are not lost either */
            ck_assert_int_eq(kill(pid, SIGSTOP), 0);
        if (i == 0 || i == 3 || i == 7)
            ck_assert_int_eq(node_launch_command(&node, "restart httpd", output, sizeof(output)),
                             0);
        struct answer answer = i % 3 == 2 ? client_do(client, "DELETE", target, NULL, 0, NULL)
                                          : client_do(client, "PUT", target, "one\ntwo", 7, NULL);
        ck_assert_int_eq(answer.status, 200);
        ck_assert_int_eq(kill(pid, SIGCONT), 0);
    }
    NODE_WAIT(&node, lines_of(path) >= 9, 10000);
    ck_assert_int_eq(run_command(output, sizeof(output), "cat %s", path), 0);
    ck_assert_str_eq(output, expected);
    ck_assert_int_eq(kill(pid, SIGINT), 0);
    ck_assert_int_eq(waitpid(pid, NULL, 0), pid);
    client_free(client);
    node_free(&node);
    int code = run_command(output, sizeof(output), "timeout 30 %s --server %s watch",
                           binary("conure-repl"), node.url);
    ck_assert_int_eq(code, 5); /* a watch that never began is not repeated */
}
END_TEST

/* A write is repeated until its outcome is known. */
START_TEST(test_repl_writes_succeed_although_daemons_are_killed)
{
    static const char *const daemons[] = {"raftd", "storaged", "httpd"};
    struct node node;
    char output[8192];
    node_new(&node, NULL);
    node_start(&node);
    for (unsigned i = 0; i < 9; i++) {
        node_kill_daemon(&node, daemons[i % 3]);
        int code = run_command(output, sizeof(output), "timeout 30 %s --server %s %s",
                               binary("conure-repl"), node.url, i % 2 ? "delete a" : "put a b");
        ck_assert_msg(code == 0, "%s was killed: exit %d: %s", daemons[i % 3], code, output);
    }
    node_free(&node);
}
END_TEST

/* The kernel accepts connections to a node that is paused, for example with its container. */
START_TEST(test_repl_leaves_a_hung_server)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t bytes = sizeof(address);
    int hung = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    struct node node;
    char output[8192];
    ck_assert_int_eq(bind(hung, (struct sockaddr *)&address, bytes), 0);
    ck_assert_int_eq(listen(hung, 16), 0);
    ck_assert_int_eq(getsockname(hung, (struct sockaddr *)&address, &bytes), 0);
    node_new(&node, NULL);
    node_start(&node);
    int code = run_command(
        output, sizeof(output),
        "R='timeout 30 %s --server http://127.0.0.1:%u,%s'; { $R put a b & $R scan none & "
        "$R lock l -- echo locked & $R lock m --wait 1s -- echo waited & wait; } 2>&1 | sort",
        binary("conure-repl"), ntohs(address.sin_port), node.url);
    ck_assert_int_eq(code, 0);
    ck_assert_str_eq(output, "OK\nlocked\nwaited\n");
    node_free(&node);
    close(hung);
}
END_TEST

UNIT_MAIN("repl", test_repl_leaves_a_hung_server,
          test_repl_writes_succeed_although_daemons_are_killed,
          test_repl_watch_continues_after_the_last_change,
          test_repl_one_shot_outputs_and_exit_codes, test_repl_script_on_stdin,
          test_repl_export_and_import, test_repl_export_of_the_largest_value,
          test_repl_interactive_with_history, test_repl_top_on_a_terminal,
          test_repl_interactive_accepts_any_bytes_in_any_locale,
          test_repl_completes_whole_characters)
