#include "tests/unit/unit.h"

#include "deploy/admin/table.h"

#include <stdio.h>
#include <string.h>

static const char *print(const char *json)
{
    static char text[2048];
    cJSON *report = cJSON_Parse(json);
    FILE *file = fmemopen(text, sizeof(text), "w");
    table_print(file, report);
    fclose(file);
    cJSON_Delete(report);
    return text;
}

START_TEST(test_table_shows_a_row_per_process)
{
    ck_assert_str_eq(
        print("{\"node_id\":\"n1\",\"http_addr\":\":8081\",\"launch\":{\"state\":\"ready\","
              "\"pid\":7,\"uptime_ms\":61000,\"rss_bytes\":2097152},\"daemons\":[{\"name\":"
              "\"raftd\",\"state\":\"failed\",\"pid\":null,\"uptime_ms\":null,\"rss_bytes\":null,"
              "\"restarts\":3,\"last_exit\":\"exited with code 125\"}]}"),
        "node n1, http :8081\n"
        "DAEMON    STATE           PID   UPTIME RESTARTS        RSS\n"
        "launch    ready             7    1m01s        -    2.0 MiB\n"
        "raftd     failed            -        -        3          -  (last: exited with code "
        "125)\n");
}
END_TEST

START_TEST(test_table_names_the_address_of_etcdd)
{
    const char *text =
        print("{\"node_id\":\"n1\",\"http_addr\":\":8081\",\"etcd_addr\":\":2379\"}");
    ck_assert_ptr_nonnull(strstr(text, "node n1, http :8081, etcd :2379\n"));
}
END_TEST

START_TEST(test_table_invalid_status_shows_dashes)
{
    const char *text = print("{\"node_id\":5,\"launch\":[],\"daemons\":[1,{\"pid\":\"x\"}]}");
    ck_assert_ptr_nonnull(strstr(text, "node -, http -\n"));
    ck_assert_ptr_nonnull(strstr(text, "launch    -                 -        -        -"));
}
END_TEST

UNIT_MAIN("launch/table", test_table_shows_a_row_per_process, test_table_names_the_address_of_etcdd,
          test_table_invalid_status_shows_dashes)
