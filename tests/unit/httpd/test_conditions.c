/* The probes and reports of httpd for each row of conditions.def. */
#include "tests/unit/httpd/conditions.h"

#include <stdio.h>

static bool has_metric(const char *condition)
{
    char line[96];
    snprintf(line, sizeof(line), "\nconure_node_condition{condition=\"%s\"} 1\n", condition);
    return shows("GET /metrics", NULL, line);
}

START_TEST(test_probes_and_reports_follow_each_row)
{
    for (const struct row *row = rows; row < rows + ROWS_COUNT; row++) {
        char quoted[64];
        bool fails = row->effects & FAILS_READYZ;
        open_with(row);
        expect_probe(row, "GET /livez", false);
        expect_probe(row, "GET /readyz", fails);
        expect_probe(row, "GET /readyz?exclude=disk_full", fails && row->bit != IS(disk_full));
        snprintf(quoted, sizeof(quoted), "\"%s\"", row->name);
        ck_assert_msg(!row->bit || shows("GET /status", NULL, quoted), "%s", row->name);
        for (const struct row *other = rows + 1; other < rows + ROWS_COUNT; other++)
            ck_assert_msg(has_metric(other->name) == (other->bit == row->bit), "%s with %s",
                          other->name, row->name);
        ck_assert_msg(shows("GET /metrics", NULL, "\nconure_store_healthy 0\n") ==
                          !!(row->effects & FAILS_STORE),
                      "%s", row->name);
        fixture_close(&fixture);
    }
}
END_TEST

START_TEST(test_the_reason_comes_from_the_daemon_that_has_the_condition)
{
    open_with(&rows[ROWS_COUNT - 1]);
    ck_assert(shows("GET /readyz", NULL, "storaged: the words of storaged"));
    report(IS(damaged));
    ck_assert(shows("GET /readyz", NULL, "storaged: this node is damaged"));
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_only_verdicts_outlive_raftd)
{
    open_with(&rows[0]);
    report(IS(disk_full) | IS(damaged) | IS(disk_slow) | IS(state_differs));
    end_raftd();
    ck_assert(has_metric("state_differs") && !has_metric("disk_slow"));
    ck_assert(shows("GET /readyz?verbose", NULL, "[+] storaged ok"));
    ck_assert(shows("GET /metrics", NULL, "\nconure_store_healthy 1\n"));
    fixture_close(&fixture);
}
END_TEST

UNIT_MAIN("conditions", test_probes_and_reports_follow_each_row,
          test_the_reason_comes_from_the_daemon_that_has_the_condition,
          test_only_verdicts_outlive_raftd)
