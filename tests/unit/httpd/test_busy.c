/* Counts loads at given times, and reads the result as /status shows it. */
#include "httpd/report/busiest.h"

#include "common/json_writer.h"
#include "tests/unit/unit.h"

#include <cjson/cJSON.h>
#include <stdio.h>
#include <string.h>

#define BEGIN_MS 100000u
#define READ ((struct busy_load){.reads = 1})
#define WRITE ((struct busy_load){.writes = 1})

static struct busy processes[2], *process;
static cJSON *rendered, *prefixes, *clients;

static void begin(void)
{
    memset(processes, 0, sizeof(processes));
    process = processes;
}

static struct bytes bytes_of(const char *text)
{
    return (struct bytes){(const uint8_t *)text, strlen(text)};
}

static void use(const char *client, const char *key, struct busy_load load)
{
    struct bytes bytes = bytes_of(key ? key : "");
    struct busy_period *period = busy_sample(process, &load, BEGIN_MS);
    if (period)
        busy_count(period, &in6addr_loopback, bytes_of(client), key ? &bytes : NULL, &load);
}

static void report(uint64_t after_ms)
{
    static struct busy_period total;
    memset(&total, 0, sizeof(total));
    for (unsigned i = 0; i < 2; i++)
        busy_merge(&total, &processes[i], BEGIN_MS + after_ms);
    struct buffer text = {};
    json_begin_object(&text, JSON_ALONE);
    busiest_append(&text, &total);
    json_end_object(&text);
    cJSON_Delete(rendered);
    rendered = cJSON_ParseWithLength((const char *)text.bytes, text.length);
    prefixes = cJSON_GetObjectItem(rendered, "busy_prefixes");
    clients = cJSON_GetObjectItem(rendered, "busy_clients");
    ck_assert(prefixes && clients);
    buffer_free(&text);
}

/* The field of all rows, each followed by a space. */
static const char *column(const cJSON *array, const char *field)
{
    static char text[4096];
    const cJSON *row;
    char *end = text;
    *end = '\0';
    cJSON_ArrayForEach(row, array)
    {
        const char *value = cJSON_GetStringValue(cJSON_GetObjectItem(row, field));
        end = stpcpy(stpcpy(end, value ? value : "-"), " ");
    }
    return text;
}

/* In the whole period. */
static unsigned total_of(const cJSON *array, int row, const char *field)
{
    const cJSON *rate = cJSON_GetObjectItem(cJSON_GetArrayItem(array, row), field);
    return (unsigned)(cJSON_GetNumberValue(rate) * BUSY_PERIOD_MS / 1000 + 0.5);
}

static bool begins_with(const char *text, const char *start)
{
    return !strncmp(text, start, strlen(start));
}

START_TEST(test_busy_shows_the_last_period_of_all_processes)
{
    begin();
    use("a", "app/color", READ);
    use("a", "app/size", READ);
    use("b", "counter", WRITE);
    process++;
    use("a", "app/color", WRITE);
    use("c", NULL, (struct busy_load){.writes = 2});
    report(BUSY_PERIOD_MS - 1);
    ck_assert_str_eq(column(prefixes, "prefix"), "");
    report(2 * BUSY_PERIOD_MS - 1);
    ck_assert_str_eq(column(prefixes, "prefix"), "app/ counter ");
    ck_assert_str_eq(column(clients, "client"), "a c b ");
    ck_assert_str_eq(column(clients, "prefix"), "app/ - counter ");
    ck_assert_uint_eq(total_of(prefixes, 0, "reads_per_second"), 2);
    ck_assert_uint_eq(total_of(clients, 0, "writes_per_second"), 1);
    for (uint64_t periods = 2; periods < 4; periods++) {
        report(periods * BUSY_PERIOD_MS);
        ck_assert_str_eq(column(clients, "client"), "");
    }
}
END_TEST

START_TEST(test_busy_prefixes_are_shown_where_they_differ)
{
    char key[64];
    begin();
    for (unsigned i = 0; i < 12000; i++) {
        snprintf(key, sizeof(key), "/registry/pods/namespace-%u/web", i % 1000);
        use("api", key, READ);
        snprintf(key, sizeof(key), "/registry/leases/nodes/%u", i);
        if (i % 2 == 0)
            use("api", key, WRITE);
        snprintf(key, sizeof(key), "/apps/shop/sessions/%u/cart", i);
        if (i % 4 == 0)
            use("shop", key, WRITE);
    }
    report(BUSY_PERIOD_MS);
    const char *shown = column(prefixes, "prefix");
    ck_assert_msg(begins_with(shown, "/registry/pods/ /registry/leases/ /apps/shop/sessions/ "),
                  "%s", shown);
    ck_assert_str_eq(column(clients, "prefix"), "/registry/pods/ /apps/shop/sessions/ ");
    ck_assert_uint_gt(total_of(prefixes, 0, "reads_per_second"), 10000);
    ck_assert_uint_lt(total_of(prefixes, 0, "reads_per_second"), 14000);
}
END_TEST

/* A single list is neither lost by sampling nor displaced by clients and keys that appear once. */
START_TEST(test_busy_expensive_client_stands_out)
{
    char name[32];
    begin();
    for (unsigned i = 0; i < 100000; i++) {
        snprintf(name, sizeof(name), "session-%u", i % 1000);
        use(name, name, READ);
        if (i == 50000)
            use("lister", "/registry/pods/", (struct busy_load){.reads = 1, .keys = 5000});
    }
    report(BUSY_PERIOD_MS);
    ck_assert(begins_with(column(clients, "client"), "lister "));
    ck_assert(begins_with(column(clients, "prefix"), "/registry/pods/ "));
    ck_assert(begins_with(column(prefixes, "prefix"), "/registry/pods/ "));
    ck_assert_uint_eq(total_of(clients, 0, "work_per_second"), 5001);
    ck_assert_uint_lt(total_of(clients, 1, "work_per_second"), 200);
    ck_assert_int_eq(cJSON_GetArraySize(prefixes), BUSIEST_SHOWN_MAX);
    ck_assert_int_le(cJSON_GetArraySize(clients), 2 * BUSIEST_SHOWN_MAX);
}
END_TEST

START_TEST(test_busy_clients_by_operations_and_bytes)
{
    char name[32];
    begin();
    for (unsigned i = 0; i < 30; i++) {
        snprintf(name, sizeof(name), "lister-%u", i);
        use(name, "", (struct busy_load){.reads = 1, .keys = 5000});
    }
    use("frequent", "a", (struct busy_load){.reads = 200});
    use("large", "a", (struct busy_load){.writes = 1, .bytes = 100000});
    report(BUSY_PERIOD_MS);
    ck_assert_int_eq(cJSON_GetArraySize(clients), BUSIEST_SHOWN_MAX + 2);
    ck_assert_ptr_nonnull(strstr(column(clients, "client"), " frequent large "));
}
END_TEST

START_TEST(test_busy_unusual_keys_and_names)
{
    char wide[200] = "a", *end = wide + 1;
    while (end < wide + 190)
        end = stpcpy(end, "\u00e4");
    begin();
    use("all", "", (struct busy_load){.reads = 5});
    use("all", "/", (struct busy_load){.reads = 4});
    use("all", "/a/b/c/d/e/f/g/h", (struct busy_load){.reads = 3});
    use("all", "///", (struct busy_load){.reads = 2});
    use(wide, wide, READ);
    report(BUSY_PERIOD_MS);
    const char *shown = column(prefixes, "prefix"), *start = " / /a/b/c/d/e/f/ /// ";
    ck_assert_msg(begins_with(shown, start), "%s", shown);
    /* No half character. */
    ck_assert_uint_eq(strlen(shown), strlen(start) + BUSY_PREFIX_BYTES_MAX);
    ck_assert_uint_eq(strlen(column(clients, "client")), strlen("all ") + BUSY_NAME_BYTES_MAX);
}
END_TEST

START_TEST(test_busy_colons_separate_prefixes)
{
    char key[32];
    begin();
    for (unsigned i = 0; i < 100; i++) {
        (void)snprintf(key, sizeof(key), "cache:user:%u", i);
        use("app", key, WRITE);
    }
    use("app", "config/a", (struct busy_load){.reads = 20});
    report(BUSY_PERIOD_MS);
    ck_assert_str_eq(column(prefixes, "prefix"), "cache:user: config/ ");
    ck_assert_str_eq(column(clients, "prefix"), "cache:user: ");
}
END_TEST

UNIT_MAIN("busy", test_busy_colons_separate_prefixes,
          test_busy_shows_the_last_period_of_all_processes,
          test_busy_prefixes_are_shown_where_they_differ, test_busy_expensive_client_stands_out,
          test_busy_clients_by_operations_and_bytes, test_busy_unusual_keys_and_names)
