#include "tests/unit/unit.h"

#include "common/config/config.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static const struct config_program program = {.name = "test", .purpose = "tests"};
static struct config config;
static struct error error;

static int load(int argc, const char **argv)
{
    int operands;
    error.text[0] = '\0';
    unsetenv("CONURE_SEEDS");
    return config_load(&config, &program, argc, (char **)(uintptr_t)argv, &operands, &error);
}

#define LOAD(...)                                                                                  \
    load(sizeof((const char *[]){"test", __VA_ARGS__}) / sizeof(char *),                           \
         (const char *[]){"test", __VA_ARGS__})

static const char *write_yaml(const char *text)
{
    static char path[] = "/tmp/conure-test-config-XXXXXX";
    strcpy(path + strlen(path) - 6, "XXXXXX");
    int fd = mkstemp(path);
    ck_assert_int_ge(fd, 0);
    ck_assert_int_eq(write(fd, text, strlen(text)), (ssize_t)strlen(text));
    close(fd);
    return path;
}

static int load_yaml(const char *text)
{
    const char *path = write_yaml(text);
    int code = LOAD("--config", path);
    unlink(path);
    return code;
}

START_TEST(test_config_flags_after_operands)
{
    static const struct config_program late = {
        .name = "test", .operands = "WORDS", .has_late_flags = true};
    static const struct config_program none = {.name = "test", .has_late_flags = true};
    char *argv[] = {"test", "a", "--node-id", "n", "b", "--insecure", "--", "--c", "d", NULL};
    static const char *const expected[] = {"a", "b", "--c", "d"};
    int operands = 0, count = 9;
    ck_assert_int_eq(config_load(&config, &late, count, argv, &operands, &error), 0);
    ck_assert_int_eq(count - operands, 4);
    for (int i = 0; i < 4; i++)
        ck_assert_str_eq(argv[operands + i], expected[i]);
    ck_assert_str_eq(config.node_id, "n");
    char *wrong[] = {"test", "a", "--node-id", "n", NULL};
    ck_assert_int_eq(config_load(&config, &none, 4, wrong, &operands, &error), -EINVAL);
    ck_assert_str_eq(error.text, "unexpected argument \"a\" (see --help)");
}
END_TEST

START_TEST(test_config_flags_that_take_the_next_argument)
{
    static const char *const with[] = {"--config", "-node-id", "--data-dir"};
    static const char *const without[] = {"--insecure", "--node-id=a", "status", "-", "--", ""};
    for (unsigned i = 0; i < 3; i++)
        ck_assert_msg(config_takes_next(&program, with[i]), "%s", with[i]);
    for (unsigned i = 0; i < 6; i++)
        ck_assert_msg(!config_takes_next(&program, without[i]), "%s", without[i]);
}
END_TEST

START_TEST(test_config_backup_outside_of_the_data)
{
    char data[] = "/tmp/conure-test-config-XXXXXX", inside[64], beside[64];
    ck_assert_ptr_nonnull(mkdtemp(data));
    snprintf(inside, sizeof(inside), "%s/backup", data);
    snprintf(beside, sizeof(beside), "%s.backup", data);
    ck_assert(mkdir(inside, 0700) == 0 && mkdir(beside, 0700) == 0);
    ck_assert_int_eq(LOAD("--data-dir", data, "--backup-dir", beside), 0);
    ck_assert_int_eq(LOAD("--data-dir", data, "--backup-dir", data), -EINVAL);
    ck_assert_int_eq(LOAD("--data-dir", data, "--backup-dir", inside), -EINVAL);
    ck_assert_ptr_nonnull(strstr(error.text, "must not be in data_dir"));
    ck_assert(rmdir(inside) == 0 && rmdir(beside) == 0 && rmdir(data) == 0);
}
END_TEST

START_TEST(test_config_defaults_are_the_documented_ones)
{
    char address[300];
    ck_assert_int_eq(load(1, (const char *[]){"test"}), 0);
    ck_assert_str_eq(config.node_id, "node1");
    ck_assert_str_eq(config.data_dir, "./data");
    ck_assert(config.bootstrap);
    ck_assert_uint_eq(config.barrier_timeout_ms, 3000);
    ck_assert_uint_eq(config.election_timeout_ms, 1000);
    ck_assert_uint_eq(config.heartbeat_interval_ms, 100);
    ck_assert_uint_eq(config.key_bytes_max, 1024);
    ck_assert_uint_eq(config.value_bytes_max, 1048576);
    ck_assert_uint_eq(config.history_bytes_max, LIMIT_HISTORY_BYTES_DEFAULT);
    ck_assert_uint_eq(config.history_age_ms_max, 0);
    ck_assert_int_eq(config.follower_mode, FOLLOWER_DEFAULT);
    ck_assert_uint_eq(config.seeds_count, 0);
    config_address_format(&config.raft_address, address, sizeof(address));
    ck_assert_str_eq(address, "127.0.0.1:7001");
    config_address_format(&config.http_address, address, sizeof(address));
    ck_assert_str_eq(address, ":8081");
    config_address_format(&config.http_advertise_address, address, sizeof(address));
    ck_assert_str_eq(address, "127.0.0.1:8081");
}
END_TEST

/* Addresses that are valid only for listening are replaced by ones that others can connect to. */
START_TEST(test_config_every_address_is_not_advertised)
{
    static const char *const everywhere[] = {":8081", "0.0.0.0:8081", "[::]:8081"};
    char address[300];
    for (unsigned i = 0; i < 3; i++) {
        ck_assert_int_eq(
            LOAD("--insecure", "--raft-addr", "10.0.0.1:7001", "--http-addr", everywhere[i]), 0);
        config_address_format(&config.http_advertise_address, address, sizeof(address));
        ck_assert_str_eq(address, "10.0.0.1:8081");
    }
    ck_assert_int_eq(LOAD("--insecure", "--raft-addr", "0.0.0.0:7001"), 0);
    config_address_format(&config.raft_address, address, sizeof(address));
    ck_assert_str_eq(address, "0.0.0.0:7001");
    config_address_format(&config.raft_advertise_address, address, sizeof(address));
    ck_assert_str_eq(address, "127.0.0.1:7001");
}
END_TEST

static const struct {
    const char *listen, *advertised, *more, *host; /* NULL: an error */
} protections[] = {
    {"127.0.0.1:7001", NULL, NULL, "127.0.0.1"},
    {"127.0.0.2:7001", "10.0.0.1:7001", NULL, "127.0.0.2"}, /* through a tunnel */
    {"localhost:7001", NULL, NULL, "localhost"},
    {"[::1]:7001", NULL, NULL, "::1"},
    {":7001", NULL, NULL, "127.0.0.1"},
    {":7001", "127.0.0.1:7001", NULL, "127.0.0.1"},
    {":7001", "10.0.0.1:7001", NULL, NULL},
    {"0.0.0.0:7001", NULL, NULL, NULL},
    {"[::]:7001", NULL, NULL, NULL},
    {"10.0.0.1:7001", NULL, NULL, NULL},
    {"127.example.com:7001", NULL, NULL, NULL},
    {"10.0.0.1:7001", NULL, "--insecure", "10.0.0.1"},
    {":7001", NULL, "--insecure", ""},
    {":7001", "10.0.0.1:7001", "--insecure", ""},
    {"10.0.0.1:7001", NULL, "--cluster-key-file=key", "10.0.0.1"},
    {":7001", NULL, "--cluster-key-file=key", ""},
};

START_TEST(test_config_other_machines_need_a_key)
{
    for (unsigned i = 0; i < sizeof(protections) / sizeof(*protections); i++) {
        const char *advertised = protections[i].advertised, *more = protections[i].more;
        int code =
            LOAD("--raft-addr", protections[i].listen, "--raft-advertise-addr",
                 advertised ? advertised : protections[i].listen, more ? more : "--bootstrap");
        ck_assert_msg(code == (protections[i].host ? 0 : -EINVAL), "%u: %s", i, error.text);
        if (protections[i].host)
            ck_assert_str_eq(config.raft_address.host, protections[i].host);
        else
            ck_assert(strstr(error.text, "cluster_key_file") &&
                      strstr(error.text, "insecure: true"));
    }
}
END_TEST

START_TEST(test_config_flags_win_over_file_wins_over_defaults)
{
    const char *path = write_yaml("node_id: a\nbarrier_timeout: 5s # comment\nhttp_addr: ':9000'\n"
                                  "bootstrap: false\nseeds:\n  - http://h:1\n  - http://i:2/\n"
                                  "http_hosts: [kv.example.com, db]\n");
    ck_assert_int_eq(LOAD("--node-id=b", "--config", path, "-key-bytes-max", "64"), 0);
    unlink(path);
    ck_assert_str_eq(config.node_id, "b");
    ck_assert_uint_eq(config.barrier_timeout_ms, 5000);
    ck_assert_uint_eq(config.http_address.port, 9000);
    ck_assert(!config.bootstrap);
    ck_assert_uint_eq(config.key_bytes_max, 64);
    ck_assert_uint_eq(config.seeds_count, 2);
    ck_assert_str_eq(config.seeds[1], "http://i:2");
    ck_assert_uint_eq(config.http_hosts_count, 2);
    ck_assert_str_eq(config.http_hosts[0], "kv.example.com");
    ck_assert_str_eq(config.http_hosts[1], "db");
}
END_TEST

START_TEST(test_config_bootstrap_value_must_follow_an_equals_sign)
{
    ck_assert_int_eq(LOAD("--bootstrap=false"), 0);
    ck_assert(!config.bootstrap);
    ck_assert_int_eq(LOAD("--bootstrap"), 0);
    ck_assert(config.bootstrap);
    ck_assert_int_eq(LOAD("--bootstrap", "false"), -EINVAL);
    ck_assert_str_eq(error.text, "unexpected argument \"false\" (see --help)");
}
END_TEST

static const struct {
    const char *yaml, *part; /* `part` must occur in the error, after the file name */
} bad_yaml[] = {
    {"node_id: a\nnodeid: b\n", ":2: unknown key \"nodeid\": did you mean \"node_id\"?"},
    {"zzzzzzzz: b\n", ":1: unknown key \"zzzzzzzz\""},
    {"\n\nbootstrap: maybe\n", ":3: bootstrap: invalid value \"maybe\": use true or false"},
    {"barrier_timeout: 3\n", ":1: barrier_timeout: invalid value \"3\": use a duration"},
    {"barrier_timeout: 1ms\n", "allowed are 10ms to 10m"},
    {"value_bytes_max: 17MiB\n", "allowed are 1 to 16777216 bytes"},
    {"history: -1\n", ":1: history: invalid value \"-1\": use a size"},
    {"quota: 65535\n", "quota must be 0, or at least 64KiB"},
    {"quota: 1025GiB\n", "allowed are 0 to 1099511627776 bytes"},
    {"history_max_age: 0s\n", "allowed are 1s to 366d"},
    {"history_max_age: 367d\n", "allowed are 1s to 366d"},
    {"raft_addr: 127.0.0.1\n", ":1: raft_addr: invalid value \"127.0.0.1\": use host:port"},
    {"node_id: [a]\n", ":1: node_id: use a single value"},
    {"raft_addr: [::1]:7001\n", "an IPv6 address needs quotes: \"[::1]:7001\""},
    {"seeds: http://h:1\n", ":1: seeds: use a list of URLs"},
    {"seeds:\n  - ftp://h\n", ":2: seeds: invalid value \"ftp://h\""},
    {"http_hosts: db\n", ":1: http_hosts: use a list of host names"},
    {"http_hosts: [[db]]\n", ":1: http_hosts: invalid value \"\": use a list of host names"},
    {"http_hosts:\n  - db\n  - db:8081\n",
     ":3: http_hosts: invalid value \"db:8081\": use host names without a port"},
    {"node_id: a\nnode_id: b\n", ":2: the key node_id occurs twice"},
    {"- a\n", ":1: expected lines of the form"},
    {"node_id: b: c\n", ":1: invalid YAML"},
    {"node_id: 'a\n", "invalid YAML"},
    {"node_id: a\n---\nnode_id: b\n", ":2: expected a single document"},
    {"node_id: \"a\\0b\"\n", "node_id: invalid value"},
    {"\n# caf\xe9\n", "at byte 7: save it as text in UTF-8"},
    {"election_timeout: 100ms\n",
     "election_timeout (100 ms) must be at least twice heartbeat_interval"},
    {"etcd_addr: 2379\n", ":1: etcd_addr: invalid value \"2379\": use host:port"},
    {"etcd_addr: :2379\nhistory: 0\n", "etcd_addr needs earlier values: history must not be 0"},
    {"etcd_addr: 127.0.0.1:8081\n", "etcd_addr must differ from http_addr and raft_addr"},
    {"etcd_addr: :7001\n", "etcd_addr must differ from http_addr and raft_addr"},
    {"etcd_addr: h:1\nhttp_addr: h:1\n", "etcd_addr must differ from http_addr and raft_addr"},
};

START_TEST(test_config_bad_yaml_names_line_key_and_what_is_allowed)
{
    for (unsigned i = 0; i < sizeof(bad_yaml) / sizeof(*bad_yaml); i++) {
        ck_assert_int_eq(load_yaml(bad_yaml[i].yaml), -EINVAL);
        ck_assert_msg(strstr(error.text, bad_yaml[i].part) != NULL, "\"%s\" is not in \"%s\"",
                      bad_yaml[i].part, error.text);
        ck_assert_ptr_null(strchr(error.text, '\n'));
    }
}
END_TEST

START_TEST(test_config_etcd_addr_is_optional)
{
    ck_assert_int_eq(load_yaml("history: 0\n"), 0);
    ck_assert_uint_eq(config.etcd_address.port, 0);
    ck_assert_int_eq(load_yaml("etcd_addr: a:8081\nhttp_addr: b:8081\netcd_processes: 2\n"), 0);
    ck_assert_str_eq(config.etcd_address.host, "a");
    ck_assert_uint_eq(config.etcd_processes, 2);
}
END_TEST

START_TEST(test_config_etcd_addr_changes_only_defaults)
{
    ck_assert_int_eq(load_yaml("etcd_addr: :2379\n"), 0);
    ck_assert_uint_eq(config.value_bytes_max, 1572864);
    ck_assert_uint_eq(config.history_bytes_max, CONFIG_UNTIL_COMPACTED);
    ck_assert_int_eq(load_yaml("history: 64MiB\netcd_addr: :2379\nvalue_bytes_max: 1MiB\n"), 0);
    ck_assert_uint_eq(config.value_bytes_max, 1u << 20);
    ck_assert_uint_eq(config.history_bytes_max, 64u << 20);
}
END_TEST

START_TEST(test_config_as_editors_save_it)
{
    ck_assert_msg(load_yaml("\xef\xbb\xbfnode_id: ab \r\n\r\nbootstrap: false\t\r\n") == 0, "%s",
                  error.text);
    ck_assert_str_eq(config.node_id, "ab");
    ck_assert(!config.bootstrap);
}
END_TEST

START_TEST(test_config_empty_file_and_comments_are_no_error)
{
    ck_assert_int_eq(load_yaml(""), 0);
    ck_assert_int_eq(load_yaml("# nothing\n"), 0);
    ck_assert_int_eq(load_yaml("---\n"), 0);
    ck_assert_int_eq(LOAD("--config", "/nonexistent/file"), -ENOENT);
    ck_assert_str_eq(error.text,
                     "cannot read configuration file /nonexistent/file: No such file or directory");
}
END_TEST

START_TEST(test_config_bad_flags_are_named)
{
    ck_assert_int_eq(LOAD("--nodeid", "x"), -EINVAL);
    ck_assert_str_eq(error.text, "unknown flag --nodeid: did you mean --node-id?");
    ck_assert_int_eq(LOAD("--node-id"), -EINVAL);
    ck_assert_str_eq(error.text, "--node-id: the value is missing");
    ck_assert_int_eq(LOAD("--http-addr", "8081"), -EINVAL);
    ck_assert_ptr_nonnull(strstr(error.text, "--http-addr: invalid value \"8081\": use host:port"));
    ck_assert_int_eq(LOAD("--node-id", "a b"), -EINVAL);
    ck_assert_int_eq(LOAD("---"), -EINVAL);
    ck_assert_int_eq(LOAD("--=x"), -EINVAL);
}
END_TEST

START_TEST(test_config_http_hosts_from_the_flag_replace_those_of_the_file)
{
    const char *path = write_yaml("http_hosts: [a, b]\n");
    ck_assert_int_eq(LOAD("--config", path, "--http-hosts", "kv.example.com,DB_1"), 0);
    unlink(path);
    ck_assert_uint_eq(config.http_hosts_count, 2);
    ck_assert_str_eq(config.http_hosts[1], "DB_1");
    ck_assert_int_eq(LOAD("--http-hosts", "a,http://b"), -EINVAL);
    ck_assert_ptr_nonnull(strstr(error.text, "--http-hosts: invalid value \"a,http://b\": use"));
    ck_assert_int_eq(LOAD("--http-hosts", "1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16"), 0);
    ck_assert_int_eq(LOAD("--http-hosts", "1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17"), -EINVAL);
    ck_assert_ptr_nonnull(strstr(error.text, "at most 16 host names are allowed"));
}
END_TEST

START_TEST(test_config_values_grammar)
{
    uint64_t number;
    struct config_address address;
    ck_assert_int_eq(config_parse_duration_ms("500ms", &number, NULL), 0);
    ck_assert_uint_eq(number, 500);
    ck_assert_int_eq(config_parse_duration_ms("2m", &number, NULL), 0);
    ck_assert_uint_eq(number, 120000);
    ck_assert_int_eq(config_parse_duration_ms("7d", &number, NULL), 0);
    ck_assert_uint_eq(number, 604800000);
    static const char *const bad_durations[] = {"",
                                                "-1s",
                                                "3",
                                                "s",
                                                "1.5",
                                                "3 s",
                                                "99999999999999999999s",
                                                "18446744073709551615m",
                                                "1.s",
                                                ".5s",
                                                "1.2.3s",
                                                "1h30",
                                                "1m1h",
                                                "1s1s",
                                                "1h 30m",
                                                "1M",
                                                "1s18446744073709551615ms"};
    static const struct {
        const char *text;
        uint64_t ms;
    } durations[] = {{"1h30m", 5400000}, {"1.5h", 5400000}, {"4d03h", 356400000},
                     {"1m0.25s", 60250}, {"1s1ms", 1001},   {"0h0m0s", 0},
                     {"0.0001s", 1},     {"30.0", 30000}};
    for (unsigned i = 0; i < sizeof(durations) / sizeof(*durations); i++) {
        ck_assert_int_eq(config_parse_time_ms(durations[i].text, &number, NULL), 0);
        ck_assert_uint_eq(number, durations[i].ms);
    }
    ck_assert_int_eq(config_parse_time_ms("1h30", &number, NULL), -EINVAL);
    for (unsigned i = 0; i < sizeof(bad_durations) / sizeof(*bad_durations); i++)
        ck_assert_int_eq(config_parse_duration_ms(bad_durations[i], &number, NULL), -EINVAL);
    ck_assert_int_eq(config_parse_time_ms("500ms", &number, NULL), 0);
    ck_assert_uint_eq(number, 500);
    ck_assert_int_eq(config_parse_time_ms("3", &number, NULL), 0);
    ck_assert_uint_eq(number, 3000);
    ck_assert_int_eq(config_parse_time_ms("3 s", &number, NULL), -EINVAL);
    ck_assert_int_eq(config_parse_size("64KiB", &number, NULL), 0);
    ck_assert_uint_eq(number, 65536);
    ck_assert_int_eq(config_parse_size("64KB", &number, NULL), -EINVAL);
    ck_assert_int_eq(config_parse_address("[::1]:80", &address, NULL), 0);
    ck_assert_str_eq(address.host, "::1");
    static const char *const bad_addresses[] = {"",           "host",    "host:",  "host:0",
                                                "host:65536", "a b:1",   "::1:80", "[]:80",
                                                "host:1x",    "host:-1", "[::1]"};
    for (unsigned i = 0; i < sizeof(bad_addresses) / sizeof(*bad_addresses); i++)
        ck_assert_msg(config_parse_address(bad_addresses[i], &address, NULL) == -EINVAL, "%s",
                      bad_addresses[i]);
}
END_TEST

START_TEST(test_config_seeds_from_environment_lose_to_the_flag)
{
    int operands;
    setenv("CONURE_SEEDS", "http://a:1,http://b:2", 1);
    const char *argv[] = {"test", "--seeds", "http://c:3"};
    ck_assert_int_eq(config_load(&config, &program, 1, (char **)(uintptr_t)argv, &operands, &error),
                     0);
    ck_assert_uint_eq(config.seeds_count, 2);
    ck_assert_int_eq(config_load(&config, &program, 3, (char **)(uintptr_t)argv, &operands, &error),
                     0);
    ck_assert_uint_eq(config.seeds_count, 1);
    setenv("CONURE_SEEDS", "nonsense", 1);
    ck_assert_int_eq(config_load(&config, &program, 1, (char **)(uintptr_t)argv, &operands, &error),
                     -EINVAL);
    ck_assert_ptr_nonnull(strstr(error.text, "CONURE_SEEDS: invalid value \"nonsense\""));
}
END_TEST

START_TEST(test_config_number_of_seeds)
{
    char seeds[512] = "http://h:1";
    for (unsigned count = 2; count <= LIMIT_SEEDS_MAX + 1; count++) {
        snprintf(seeds + strlen(seeds), sizeof(seeds) - strlen(seeds), ",http://h:%u", count);
        ck_assert_int_eq(LOAD("--seeds", seeds), count <= LIMIT_SEEDS_MAX ? 0 : -EINVAL);
    }
    ck_assert_ptr_nonnull(strstr(error.text, "at most 16"));
}
END_TEST

UNIT_MAIN("config", test_config_number_of_seeds, test_config_flags_after_operands,
          test_config_flags_that_take_the_next_argument, test_config_backup_outside_of_the_data,
          test_config_defaults_are_the_documented_ones, test_config_every_address_is_not_advertised,
          test_config_other_machines_need_a_key, test_config_flags_win_over_file_wins_over_defaults,
          test_config_bootstrap_value_must_follow_an_equals_sign,
          test_config_bad_yaml_names_line_key_and_what_is_allowed,
          test_config_etcd_addr_is_optional, test_config_etcd_addr_changes_only_defaults,
          test_config_as_editors_save_it, test_config_empty_file_and_comments_are_no_error,
          test_config_bad_flags_are_named,
          test_config_http_hosts_from_the_flag_replace_those_of_the_file,
          test_config_values_grammar, test_config_seeds_from_environment_lose_to_the_flag)
