#include "tests/support/harness/limit_check.h"

#include "tests/support/lib/timing.h"

#include <check.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#define LINE_BYTES_MAX 4096
#define NAME_BYTES_MAX 32
#define SLOWNESS "read_time write_time backlog" /* also in ../lib/limit_check.py */

static bool has_word(const char *words, const char *word)
{
    size_t length = strlen(word);
    for (const char *at = strstr(words, word); at; at = strstr(at + 1, word))
        if ((at == words || at[-1] == ' ') && (!at[length] || at[length] == ' '))
            return true;
    return false;
}

void limit_check(const char *node_id, const char *log_path, const char *expected)
{
    char line[LINE_BYTES_MAX];
    char limit[NAME_BYTES_MAX];
    FILE *log = fopen(log_path, "re");
    if (!log)
        return; /* the node never ran */
    while (fgets(line, sizeof(line), log)) {
        const char *event = strstr(line, " event=limit_reached ");
        const char *field = event ? strstr(event, " limit=") : NULL;
        if (!field || sscanf(field, " limit=%31s", limit) != 1 || has_word(expected, limit) ||
            (!timing_is_enforced() && has_word(SLOWNESS, limit)))
            continue;
        ck_abort_msg("%s has reached the limit %s, which the test does not expect:\n%s: %s"
                     "If the test provokes this limit on purpose, call "
                     "node_expect_limits(node, \"%s\") or cluster_expect_limits.",
                     node_id, limit, log_path, line, limit);
    }
    (void)fclose(log);
}
