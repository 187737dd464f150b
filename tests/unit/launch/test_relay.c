#include "tests/unit/unit.h"

#include "common/log_queue.h"
#include "deploy/launch/relay.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

static struct loop *loop;
static struct relay raftd, storaged;
static int log_fds[2];

static void setup(void)
{
    ck_assert_int_eq(pipe2(log_fds, O_NONBLOCK), 0);
    ck_assert_int_ge(dup2(log_fds[1], STDERR_FILENO), 0);
    ck_assert_int_eq(loop_new(&loop), 0);
    ck_assert_int_eq(relay_open(&raftd, loop, "raftd", 0), 0);
    ck_assert_int_eq(relay_open(&storaged, loop, "storaged", 1), 0);
}

static void feed(struct relay *relay, const char *bytes, size_t length)
{
    ck_assert_int_eq(write(relay->write_fd, bytes, length), (ssize_t)length);
    loop_turn(loop, 0);
}

static const char *read_log(void)
{
    static char text[128 << 10];
    ssize_t length = read(log_fds[0], text, sizeof(text) - 1);
    text[length > 0 ? length : 0] = '\0';
    return text;
}

static const char *relayed(struct relay *relay, const char *text)
{
    feed(relay, text, strlen(text));
    return read_log();
}

START_TEST(test_relay_splits_and_keeps_the_rest)
{
    setup();
    ck_assert_str_eq(relayed(&raftd, "one\ntwo\nth"), "raftd    | one\nraftd    | two\n");
    ck_assert_str_eq(relayed(&storaged, "\n"), "storaged | \n");
    ck_assert_str_eq(relayed(&raftd, "ree"), "");
    ck_assert_str_eq(relayed(&raftd, "\n\n"), "raftd    | three\nraftd    | \n");
    ck_assert_str_eq(relayed(&raftd, ""), "");
}
END_TEST

START_TEST(test_relay_drain_prints_the_unfinished_line)
{
    setup();
    ck_assert_int_eq(write(raftd.write_fd, "a\nlast words", 12), 12);
    relay_drain(&raftd);
    ck_assert_str_eq(read_log(), "raftd    | a\nraftd    | last words\n");
    relay_drain(&raftd);
    ck_assert_str_eq(relayed(&raftd, "b\n"), "raftd    | b\n");
}
END_TEST

/* Splits lines of all lengths around the limit, passed at once and byte by byte. The result must be
 * the same. */
START_TEST(test_relay_too_long_is_split)
{
    static char text[LAUNCH_LINE_BYTES_MAX + 8], whole[2 * sizeof(text)];
    const size_t prefix = strlen("raftd    | ");
    setup();
    for (size_t length = LAUNCH_LINE_BYTES_MAX - 2; length < LAUNCH_LINE_BYTES_MAX + 3; length++) {
        memset(text, 'x', length);
        memcpy(text + length, "\nz\n", 4);
        strcpy(whole, relayed(&raftd, text));
        ck_assert_uint_eq(strspn(whole + prefix, "x"),
                          length < LAUNCH_LINE_BYTES_MAX ? length : LAUNCH_LINE_BYTES_MAX);
        size_t lines = 2 + (size_t)(length > LAUNCH_LINE_BYTES_MAX);
        ck_assert_uint_eq(strlen(whole), length + 1 + lines * (prefix + 1));
        for (size_t i = 0; text[i]; i++)
            feed(&raftd, text + i, 1);
        ck_assert_str_eq(read_log(), whole);
    }
}
END_TEST

START_TEST(test_relay_control_characters_do_not_reach_the_terminal)
{
    setup();
    feed(&raftd, "a\033[2Jb\tc\0d\303\244\n", 13);
    ck_assert_str_eq(read_log(), "raftd    | a?[2Jb\tc?d\303\244\n");
}
END_TEST

START_TEST(test_relay_full_pipe_loses_nothing)
{
    static char line[LAUNCH_LINE_BYTES_MAX];
    const size_t whole = strlen("raftd    | ") + sizeof(line);
    setup();
    ck_assert_int_gt(fcntl(log_fds[1], F_SETPIPE_SZ, 1), 0); /* one page, which one line fills */
    memset(line, 'x', sizeof(line));
    line[sizeof(line) - 1] = '\n';
    for (unsigned i = 0; i < 4; i++)
        feed(&raftd, line, sizeof(line));
    ck_assert_uint_eq(log_queue_totals()->added_bytes, 2 * whole); /* the others were not read */
    for (unsigned i = 0; i < 4; loop_turn(loop, 1)) {
        size_t length = strlen(read_log());
        ck_assert(length == 0 || length == whole); /* not split */
        i += length > 0;
    }
    while (loop_timer_is_set(&raftd.timer))
        loop_turn(loop, 1);
    ck_assert_str_eq(relayed(&raftd, "again\n"), "raftd    | again\n");
}
END_TEST

UNIT_MAIN("launch/relay", test_relay_splits_and_keeps_the_rest,
          test_relay_drain_prints_the_unfinished_line, test_relay_too_long_is_split,
          test_relay_control_characters_do_not_reach_the_terminal,
          test_relay_full_pipe_loses_nothing)
