#include "tests/support/harness/terminal.h"

#include <check.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

void expect(const struct node *node, int terminal, const char *part)
{
    static char seen[65536];
    size_t length = 0;
    uint64_t until_ms = now_ms() + TIMING_PATIENCE_MS;
    seen[0] = '\0';
    while (!strstr(seen, part) && now_ms() < until_ms && length + 1 < sizeof(seen)) {
        struct pollfd ready = {.fd = terminal, .events = POLLIN};
        if (poll(&ready, 1, 100) == 0)
            continue;
        ssize_t got = read(terminal, seen + length, sizeof(seen) - 1 - length);
        if (got <= 0)
            break;
        length += (size_t)got;
        seen[length] = '\0';
    }
    if (!strstr(seen, part)) {
        fprintf(stderr, "the terminal shows: %s\n", seen);
        node_fail(node, __FILE__, __LINE__, part);
    }
}

void type(int terminal, const char *line)
{
    ck_assert_int_eq(write(terminal, line, strlen(line)), (ssize_t)strlen(line));
}
