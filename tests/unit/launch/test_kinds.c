/* The number of front ends, on machines of any size. */
#include "tests/unit/unit.h"

#include "common/cores.h"
#include "common/memory_limit.h"
#include "deploy/admin/node/kinds.h"

static unsigned cores, mib;

unsigned cores_count(void)
{
    return cores;
}

uint64_t memory_limit_bytes(void)
{
    return (uint64_t)mib << 20;
}

START_TEST(test_kinds_default_follows_the_cores_up_to_four)
{
    static const struct config config = {.http_address.port = 1};
    static const unsigned rows[][2] = {{1, 1}, {2, 1}, {3, 3}, {4, 4}, {5, 4}, {16, 4}, {256, 4}};
    mib = 65536;
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        cores = rows[i][0];
        ck_assert_uint_eq(kinds_wanted(&kinds[KIND_HTTPD], &config), rows[i][1]);
    }
}
END_TEST

START_TEST(test_kinds_follow_the_memory)
{
    static const struct {
        unsigned mib, etcd_port, http_processes, etcd_processes, httpds, etcdds;
        bool fits;
    } rows[] = {
        {64, 2, 0, 0, 1, 1, true},       {256, 0, 0, 0, 1, 0, true},
        {256, 2, 0, 0, 1, 1, true},      {512, 0, 0, 0, 2, 0, true},
        {512, 2, 0, 0, 1, 1, true},      {1024, 0, 0, 0, 4, 0, true},
        {1024, 2, 0, 0, 2, 2, true},     {1024, 2, 1, 0, 1, 3, true},
        {1900, 2, 0, 0, 4, 4, true},     {256, 2, 2, 2, 2, 2, true},
        {256, 2, 3, 0, 3, 1, true},      {256, 2, 4, 0, 4, 1, false},
        {256, 0, 4, 16, 4, 0, true},     {512, 2, 0, 8, 1, 8, false},
        {2048, 2, 16, 16, 16, 16, true}, {65536, 2, 16, 0, 16, 4, true},
    };
    static struct config config = {.http_address.port = 1};
    struct error error;
    cores = 64;
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        mib = rows[i].mib;
        config.etcd_address.port = (uint16_t)rows[i].etcd_port;
        config.http_processes = rows[i].http_processes;
        config.etcd_processes = rows[i].etcd_processes;
        ck_assert_uint_eq(kinds_wanted(&kinds[KIND_HTTPD], &config), rows[i].httpds);
        ck_assert_uint_eq(kinds_wanted(&kinds[KIND_ETCDD], &config), rows[i].etcdds);
        ck_assert_int_eq(!kinds_check_memory(&config, &error), rows[i].fits);
    }
}
END_TEST

UNIT_MAIN("kinds", test_kinds_default_follows_the_cores_up_to_four, test_kinds_follow_the_memory)
