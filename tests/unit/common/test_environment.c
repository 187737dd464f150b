/* Settings from variables, and {hostname}. Check runs each case in a process of its own. */
#include "tests/unit/unit.h"

#include "common/config/environment.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>

static struct config config;
static struct error error;

/* The configuration needs no real host name. */
static const char *host_name = "db-2.example.com";
int gethostname(char *name, size_t len)
{
    snprintf(name, len, "%s", host_name);
    return 0;
}

static int load(const char *flag)
{
    static const struct config_program program = {.name = "test", .finds_node = true};
    const char *argv[] = {"test", flag};
    int operands;
    return config_load(&config, &program, flag ? 2 : 1, (char **)(uintptr_t)argv, &operands,
                       &error);
}

/* CONURE_CONFIG names a file with this text. */
static void use_file(const char *text)
{
    char path[64];
    FILE *file = tmpfile();
    ck_assert(fputs(text, file) >= 0 && !fflush(file));
    snprintf(path, sizeof(path), "/proc/self/fd/%d", fileno(file));
    setenv("CONURE_CONFIG", path, 1);
}

START_TEST(test_environment_is_between_file_and_flags)
{
    use_file("node_id: file\nhistory: 1KiB\nseeds: [http://a:1]\n");
    setenv("CONURE_NODE_ID", "variable", 1);
    ck_assert_int_eq(load(NULL), 0);
    ck_assert_str_eq(config.node_id, "variable");
    ck_assert_uint_eq(config.history_bytes_max, 1024);
    ck_assert_int_eq(load("--node-id=flag"), 0);
    ck_assert_str_eq(config.node_id, "flag");
    ck_assert_int_eq(load("--config=/dev/null"), 0);
    ck_assert_uint_eq(config.seeds_count, 0);

    setenv("CONURE_NODE_ID", "", 1);
    setenv("CONURE_SEEDS", "", 1);
    ck_assert_int_eq(load(NULL), 0);
    ck_assert_str_eq(config.node_id, "file");
    ck_assert_uint_eq(config.seeds_count, 0);
}
END_TEST

START_TEST(test_environment_has_every_key)
{
    static char bad[LIMIT_PATH_BYTES_MAX + 1];
    memset(bad, '?', sizeof(bad) - 1);
    use_file("");
    for (const struct config_key *key = config_keys; key->name; key++) {
        char name[64];
        snprintf(name, sizeof(name), "CONURE_%s", key->name);
        for (char *at = name; *at; at++)
            *at = (char)toupper(*at);
        setenv(name, bad, 1);
        ck_assert_int_eq(load(NULL), -EINVAL);
        ck_assert_msg(strstr(error.text, name) == error.text, "%s", error.text);
        ck_assert_int_eq(environment_check(&error), 0);
        environment_clear();
        ck_assert(!getenv(name) && !getenv("CONURE_CONFIG"));
        use_file("");
    }
}
END_TEST

START_TEST(test_environment_of_other_programs_does_no_harm)
{
    static const char *const services[] = {"", "_HTTP", "_RAFT", "_ETCD", "_SEEDS", "_CONFIG"};
    static const char *const suffixes[] = {
        "PORT",          "SERVICE_HOST",       "SERVICE_PORT",        "SERVICE_PORT_HTTP",
        "PORT_8081_TCP", "PORT_8081_TCP_ADDR", "PORT_8081_TCP_PROTO", "PORT_8081_TCP_PORT"};
    static const char *const own[] = {
        "BENCH",       "BIN",        "DOWNLOADS", "FAULT",    "FENCE",   "KEEP",      "LOG",
        "NIGHTLY",     "NUMBER",     "PREVIOUS",  "RESTARTS", "SANDBOX", "TEST_SEED", "TOKEN",
        "SHARED_FD",   "FILES",      "TEST_DATA", "SERVER",   "SERVERS", "SETTINGS",  "CACERT",
        "CLIENT_CERT", "CLIENT_KEY", "NEW",       "VERSION",  "URL",     "PASSWORD",  "IMAGE_TAG"};
    static struct config before;
    char name[64];
    use_file("");
    ck_assert_int_eq(load(NULL), 0);
    before = config;
    for (size_t i = 0; i < sizeof(services) / sizeof(*services); i++)
        for (size_t j = 0; j < sizeof(suffixes) / sizeof(*suffixes); j++) {
            snprintf(name, sizeof(name), "CONURE%s_%s", services[i], suffixes[j]);
            setenv(name, "tcp://10.96.0.7:8081", 1);
        }
    for (size_t i = 0; i < sizeof(own) / sizeof(*own); i++) {
        snprintf(name, sizeof(name), "CONURE_%s", own[i]);
        setenv(name, "1", 1);
    }
    ck_assert_int_eq(load(NULL), 0);
    ck_assert_mem_eq(&config, &before, sizeof(config));
    ck_assert_msg(!environment_check(&error), "%s", error.text);
}
END_TEST

START_TEST(test_environment_with_a_typo_is_refused)
{
    static const char *const rows[][2] = {
        {"CONURE_SEED", "SEEDS"},
        {"CONURE_seeds", "SEEDS"},
        {"conure_seeds", "SEEDS"},
        {"CONUREDB_SEEDS", "SEEDS"},
        {"CONURE_SEEDS_LIST", "SEEDS"},
        {"CONURE_NODEID", "NODE_ID"},
        {"CONURE_HTTP_ADR", "HTTP_ADDR"},
        {"CONURE_INITIAL_TOKENFILE", "INITIAL_TOKEN_FILE"},
        {"CONURE_INITIAL_TOKEN", "INITIAL_TOKEN_FILE"},
        {"CONURE_TOKEN_FILE", "INITIAL_TOKEN_FILE"},
        {"CONURE_CLUSTER_KEY", "CLUSTER_KEY_FILE"},
        {"CONURE_TLS_CERT_FILE", "TLS_CERT"},
        {"CONURE_CONF", "CONFIG"},
        {"CONURE_CONFIG_FILE", "CONFIG"},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        char expected[128];
        snprintf(expected, sizeof(expected), "unknown variable %s: did you mean CONURE_%s?",
                 rows[i][0], rows[i][1]);
        setenv(rows[i][0], "secret=", 1);
        ck_assert_msg(environment_check(&error) == -EINVAL, "%s", rows[i][0]);
        ck_assert_str_eq(error.text, expected);
        setenv(rows[i][0], "", 1);
        ck_assert_int_eq(environment_check(&error), 0);
    }
}
END_TEST

START_TEST(test_hostname_is_replaced_in_names_and_addresses)
{
    use_file("node_id: '{hostname}'\nhttp_hosts: ['{hostname}.a']\ndata_dir: /x/{hostname}\n");
    setenv("CONURE_RAFT_ADVERTISE_ADDR", "{hostname}.{hostname}.svc:7001", 1);
    ck_assert_int_eq(load(NULL), 0);
    ck_assert_str_eq(config.node_id, "db-2");
    ck_assert_str_eq(config.http_hosts[0], "db-2.a");
    ck_assert_str_eq(config.raft_advertise_address.host, "db-2.db-2.svc");
    ck_assert_str_eq(config.data_dir, "/x/{hostname}");
    ck_assert_int_eq(load("--http-hosts=b,{hostname}"), 0);
    ck_assert_str_eq(config.http_hosts[1], "db-2");
    ck_assert_int_eq(load("--node-id={host}"), -EINVAL);
    host_name = "";
    ck_assert_int_eq(load(NULL), -EINVAL);
    ck_assert_ptr_nonnull(strstr(error.text, "no host name"));
    use_file("node_id: {hostname}\n");
    ck_assert_int_eq(load(NULL), -EINVAL);
    ck_assert_ptr_nonnull(strstr(error.text, "needs quotes"));
}
END_TEST

UNIT_MAIN("environment", test_environment_is_between_file_and_flags, test_environment_has_every_key,
          test_environment_of_other_programs_does_no_harm, test_environment_with_a_typo_is_refused,
          test_hostname_is_replaced_in_names_and_addresses)
