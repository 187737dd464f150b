/* What `conure-repl import` makes of the files that people have. */
#include "tests/unit/unit.h"

#include "tests/support/harness/node.h"

#include <stdio.h>
#include <string.h>

#define A "{\"key\":\"i/a\",\"value\":\"1\",\"revision\":5}\n"
#define B "{\"key\":\"i/b\",\"value\":\"x y\",\"revision\":6}\n"
#define END(count) "{\"count\":" #count ",\"more\":false,\"next\":null,\"revision\":9}\n"
#define MORE "{\"count\":1,\"more\":true,\"next\":\"i/a\",\"revision\":9}\n"
#define A_AND_B "i/a\t1\ni/b\tx y\n"
#define HEADER "{\"header\":{\"cluster_id\":5585880312340646828,\"revision\":7},"

#define X16(text) text text text text text text text text text text text text text text text text
#define TEXT(text) text, sizeof(text) - 1

/* Keys begin with "i/", which is aS8= in base64. MQ== is 1, and eCB5 is "x y". */
static const struct {
    const char *name, *input;
    size_t bytes;
    const char *options;
    int exit_code;
    const char *message; /* a part of what the command prints; NULL: no warning */
    const char *keys;    /* after the import */
} rows[] = {
    /* our own export */
    {"export", TEXT(A B END(2)), "", 0, NULL, A_AND_B},
    {"byte order mark", TEXT("\xef\xbb\xbf" A B END(2)), "", 0, NULL, A_AND_B},
    {"blank lines", TEXT("\n" A "\n  \n" B END(2) "\n\n"), "", 0, NULL, A_AND_B},
    {"line ends of Windows",
     TEXT("{\"key\":\"i/a\",\"value\":\"1\"}\r\n{\"key\":\"i/b\",\"value\":\"x y\"}\r\n"
          "{\"count\":2,\"more\":false}\r\n"),
     "", 0, NULL, A_AND_B},
    {"a dump",
     TEXT("{\"key\":\"i/a\",\"value\":\"1\",\"create_revision\":2,\"version\":3,\"revision\":5}\n" B
          "{\"count\":2,\"more\":false,\"revision\":9}\n"),
     "", 0, NULL, A_AND_B},
    {"two exports", TEXT(A END(1) B END(1)), "", 0, NULL, A_AND_B},
    {"selected lines", TEXT(A B), "", 0, "taken as a selection", A_AND_B},
    {"an interrupted export", TEXT(A "{\"key\":\"i/b\",\"value\":\"x y\",\"revision\":6}"), "", 1,
     "the last line is incomplete", ""},
    {"a half line", TEXT(A "{\"key\":\"i/b\",\"val"), "", 1, "line 2: the file ends before", ""},
    {"a page", TEXT(A MORE), "", 1, "the keys after \"i/a\" are missing", ""},
    {"two pages", TEXT(A MORE B END(1)), "", 0, NULL, A_AND_B},
    {"another list after a page", TEXT(B MORE A END(1)), "", 1, "the keys after \"i/b\"", ""},
    {"an unknown field", TEXT("{\"key\":\"i/a\",\"value\":\"1\",\"count\":3}\n" END(1)),
     "--format export --yes", 0, "1 key has a member that cannot be kept (\"count\" in line 1)",
     "i/a\t1\n"},
    {"a list", TEXT("[\n{\"key\":\"i/a\",\n\"value\":\"1\"},\n" B "]"), "", 0, NULL, A_AND_B},
    {"without values", TEXT(A "{\"key\":\"i/b\",\"revision\":6}\n" END(2)), "", 1,
     "line 2: the value is missing", ""},
    {"a number", TEXT(A "\n{\"key\":\"i/b\",\"value\":2}\n"), "", 1,
     "line 3: the key and the value must be strings", ""},
    {"two keys", TEXT("{\"key\":\"i/a\",\"key\":\"i/b\",\"value\":\"1\"}\n"), "", 1,
     "line 1: the object has two keys", ""},
    {"an empty key", TEXT(A "{\"key\":\"\",\"value\":\"1\"}\n"), "", 1, "line 2: the key is empty",
     ""},
    {"a key twice", TEXT(A "{\"key\":\"i/a\",\"value\":\"2\"}\n" END(2)), "--if-absent", 0, NULL,
     "i/a\t1\n"},
    {"its last value", TEXT(A "{\"key\":\"i/a\",\"value\":\"2\"}\n" END(2)), "", 0, NULL,
     "i/a\t2\n"},
    {"UTF-16", TEXT("\xff\xfe{\0}\0"), "", 1, "UTF-16: save it as UTF-8", ""},
    {"nothing", TEXT("\n"), "", 1, "there is nothing in it", ""},
    {"another answer", TEXT("{\"error\":\"x\"}\n"), "", 1, "line 1: the key is missing", ""},
    /* etcd */
    {"etcdctl get -w json",
     TEXT(HEADER
          "\"kvs\":[{\"key\":\"aS9h\",\"create_revision\":5,\"mod_revision\":5,\"version\":1,"
          "\"value\":\"MQ==\"},{\"key\":\"aS9i\",\"create_revision\":6,\"mod_revision\":6,"
          "\"version\":1}],\"count\":2}\n"),
     "", 0, NULL, "i/a\t1\ni/b\t\n"},
    {"its HTTP API",
     TEXT("{\"header\":{\"cluster_id\":\"1\"},\"kvs\":[{\"key\":\"aS9h\",\"create_revision\":\"5\","
          "\"mod_revision\":\"5\",\"value\":\"MQ==\"}],\"more\":true,\"count\":\"9\"}"),
     "", 1, "the keys after \"i/a\" are missing", ""},
    {"its lines", TEXT("{\"key\":\"aS9h\",\"mod_revision\":5,\"value\":\"MQ==\"}\n"), "", 0,
     "taken as a selection", "i/a\t1\n"},
    {"etcdctl --keys-only",
     TEXT(HEADER "\"kvs\":[{\"key\":\"aS9h\",\"mod_revision\":5}],\"count\":1}\n"), "", 1,
     "no key has a value", ""},
    {"half an answer",
     TEXT(HEADER "\"kvs\":[{\"key\":\"aS9h\",\"mod_revision\":5,\"value\":\"MQ==\"}"), "", 1,
     "ends before the end", ""},
    {"a long key", TEXT("key,value\ni/a,1\ni/" X16(X16("long")) ",2\n"), "", 1,
     "the key is too long", ""},
    /* Consul */
    {"consul kv export",
     TEXT("[\n\t{\n\t\t\"key\": \"i/a\",\n\t\t\"flags\": 42,\n\t\t\"value\": \"MQ==\"\n\t},\n\t{\n"
          "\t\t\"key\": \"i/dir/\",\n\t\t\"flags\": 0,\n\t\t\"value\": \"\"\n\t}\n]\n"),
     "--yes", 0, "1 key has Consul's flags", "i/a\t1\ni/dir/\t\n"},
    {"its entries", TEXT("{\"key\":\"i/a\",\"flags\":0,\"value\":\"MQ==\"}\n"), "", 0,
     "taken as a selection", "i/a\t1\n"},
    {"its HTTP API",
     TEXT("[{\"LockIndex\":0,\"Key\":\"i/a\",\"Flags\":0,\"Value\":null,\"CreateIndex\":1,"
          "\"ModifyIndex\":1}]"),
     "", 0, NULL, "i/a\t\n"},
    {"wrong base64", TEXT("[{\"key\":\"i/a\",\n\"flags\":0,\"value\":\"1\"}]"), "", 1,
     "line 1: the key or the value is not valid base64", ""},
    /* CSV */
    {"a spreadsheet", TEXT("Key;Value\r\ni/a;1\r\n;\r\ni/b;\"a;\"\"b\"\"\nc\"\r\n"), "", 0, NULL,
     "i/a\t1\ni/b\ta;\"b\"\\x0ac\n"},
    {"Excel", TEXT("\xef\xbb\xbfsep=,\r\nvalue,key,\r\n1,i/a,\r\n\"x y\",i/b,\r\n"), "", 0, NULL,
     A_AND_B},
    {"without a header", TEXT("i/a\t1\ni/b\tx y"), "--csv", 0, NULL, A_AND_B},
    {"without a flag, too", TEXT("i/a,1\n"), "", 1, "neither an export nor CSV with", ""},
    {"redis-cli --csv", TEXT("\"i/a\",\"\\\"1\\\" \\\\ \\xc3\\xb6\\b\"\n\"i/b\",2\n"), "--csv -e",
     0, NULL, "i/a\t\"1\" \\ \xc3\xb6\\x08\ni/b\t2\n"},
    {"two separators", TEXT("i/a,b;1\n"), "--csv", 1, "line 1: it is not clear which", ""},
    {"spaces as in the header", TEXT("key, value\ni/a, 1 \n i/b  , x y, \n"), "", 0, NULL, A_AND_B},
    {"spaces in quotes", TEXT("\"key\", \"value\"\ni/a, \" 1, \" \ni/b, 2\n"), "", 0, NULL,
     "i/a\t 1, \ni/b\t2\n"},
    {"spaces as data", TEXT("key,value\ni/a,1 \ni/b, 2\n"), "--yes", 0,
     "a space beside the separator, which is stored (\"i/b\" in line 3)", "i/a\t1 \ni/b\t 2\n"},
    {"a third name", TEXT("key,value,note\ni/a,1,x\n"), "", 1,
     "line 1: there are more than two columns: keep only", ""},
    {"a third column", TEXT("key,value\ni/a,1\ni/b,2,3\n"), "", 1,
     "line 3: there are more than two columns: a value that contains the separator", ""},
    {"one column", TEXT("key,value\ni/a,1\ni/b\n"), "", 1, "line 3: the value is missing", ""},
    {"an open quote", TEXT("key,value\ni/a,\"1\ni/b,2\n"), "", 1, "line 2: the file ends before",
     ""},
    {"Latin-1", TEXT("key,value\ni/a,\xf6\n"), "", 1, "line 2: this is not UTF-8", ""},
};

START_TEST(test_import_of_what_people_have)
{
    struct node node;
    char path[160], output[4096], repl[300];
    node_new(&node, NULL);
    node_start(&node);
    snprintf(path, sizeof(path), "%s/input", node.folder);
    snprintf(repl, sizeof(repl), "timeout 30 %s --server %s", binary("conure-repl"), node.url);
    for (unsigned i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        FILE *file = fopen(path, "w");
        ck_assert_uint_eq(fwrite(rows[i].input, 1, rows[i].bytes, file), rows[i].bytes);
        ck_assert_int_eq(fclose(file), 0);
        int code =
            run_command(output, sizeof(output), "%s import %s %s", repl, rows[i].options, path);
        ck_assert_msg(code == rows[i].exit_code, "%s: exit %d: %s", rows[i].name, code, output);
        ck_assert_msg(rows[i].message ? strstr(output, rows[i].message) != nullptr
                                      : strstr(output, "written ") && !strstr(output, "warning") &&
                                            !strstr(output, "selection"),
                      "%s: %s", rows[i].name, output);
        ck_assert_int_eq(run_command(output, sizeof(output), "%s scan i/", repl), 0);
        ck_assert_msg(!strcmp(output, rows[i].keys), "%s: %s", rows[i].name, output);
        ck_assert_int_eq(run_command(output, sizeof(output), "%s delete i/ --prefix", repl), 0);
    }
    node_free(&node);
}
END_TEST

/* As after a salvage. A request for each key would take 4,000 log entries. */
START_TEST(test_import_of_a_few_absent_keys_skips_the_others_in_groups)
{
    struct node node;
    char output[4096], repl[300];
    node_new(&node, NULL);
    node_start(&node);
    snprintf(repl, sizeof(repl), "%s --server %s --timeout 2m", binary("conure-repl"), node.url);
    int code =
        run_command(output, sizeof(output),
                    "seq -f '%%g,now' 2000 | sed '1d;777d;2000d' | %s import --csv 2> /dev/null && "
                    "seq -f '%%g,backup' 2000 | %s import --csv --if-absent 2> /dev/null && "
                    "%s scan --search backup --keys",
                    repl, repl, repl);
    ck_assert_msg(!code, "%s", output);
    ck_assert_str_eq(output, "written          1997\nwritten          3\nunchanged        1997\n"
                             "1\n2000\n777\n");
    ck_assert_int_eq(run_command(output, sizeof(output), "%s log 2000", repl), 0);
    ck_assert_uint_lt(strtoul(output, NULL, 10), 1000);
    node_free(&node);
}
END_TEST

UNIT_MAIN("import", test_import_of_what_people_have,
          test_import_of_a_few_absent_keys_skips_the_others_in_groups)
