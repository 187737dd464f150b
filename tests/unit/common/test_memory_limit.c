/* The limits of cgroups, in files that the test makes up. */
#include "tests/unit/unit.h"

#include "common/memory_limit.h"

#include <stdbool.h>
#include <string.h>
#include <sys/sysinfo.h>
#include <sys/wait.h>
#include <unistd.h>

#define V1(path) ("/sys/fs/cgroup/memory" path)
#define V2(path) ("/sys/fs/cgroup" path)
#define GROUPS "/proc/self/cgroup"

static const char *const *files; /* pairs of a path and a text, and then NULL */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
FILE *__wrap_fopen64(const char *path, const char *mode);
FILE *__wrap_fopen64(const char *path, const char *mode)
{
    for (const char *const *file = files; *file; file += 2)
        if (!strcmp(file[0], path))
            return fmemopen((void *)file[1], strlen(file[1]), mode);
    return NULL;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* A process reads its limit only once. */
static bool has_limit(uint64_t bytes, const char *const *with)
{
    int status;
    pid_t child = fork();
    if (!child) {
        files = with;
        bool is_right = memory_limit_bytes() == bytes;
        files = (const char *[]){NULL}; /* as in the sandbox */
        _exit(!is_right || memory_limit_bytes() != bytes);
    }
    return waitpid(child, &status, 0) == child && !status;
}

#define ASSERT_LIMIT(bytes, ...) ck_assert(has_limit(bytes, (const char *[]){__VA_ARGS__, NULL}))

START_TEST(test_memory_limit_is_that_of_the_machine_without_a_lower_one)
{
    struct sysinfo machine;
    ck_assert_int_eq(sysinfo(&machine), 0);
    uint64_t bytes = (uint64_t)machine.totalram * machine.mem_unit;
    ASSERT_LIMIT(bytes, NULL);
    ASSERT_LIMIT(bytes, GROUPS, "0::/a\n", V2("/a/memory.max"), "max\n", V2("/a/memory.high"),
                 "max\n");
    ASSERT_LIMIT(bytes, GROUPS, "0::/a\n", V2("/a/memory.high"), "0\n", V2("/b/memory.max"), "5\n");
    ASSERT_LIMIT(bytes, GROUPS, "4:memory:/\n", V1("/memory.limit_in_bytes"),
                 "9223372036854771712\n");
    ASSERT_LIMIT(bytes, GROUPS, "0::\nnonsense\n4:cpu:/a\n", V1("/a/memory.limit_in_bytes"), "5\n");
}
END_TEST

START_TEST(test_memory_limit_is_the_lowest_of_version_2)
{
    const char *groups = "0::/a.slice/b c.service\n";
    const char *max = V2("/a.slice/b c.service/memory.max"),
               *high = V2("/a.slice/b c.service/memory.high");
    ASSERT_LIMIT(700, GROUPS, groups, max, "700\n", high, "max\n");
    ASSERT_LIMIT(600, GROUPS, groups, max, "700\n", high, "600\n");
    ASSERT_LIMIT(500, GROUPS, groups, max, "700\n", V2("/a.slice/memory.max"), "500\n");
    ASSERT_LIMIT(400, GROUPS, groups, max, "max\n", V2("/a.slice/memory.high"), "400\n");
    ASSERT_LIMIT(700, GROUPS, groups, max, "700\n", V2("/a.slice/memory.max"), "800\n");
}
END_TEST

START_TEST(test_memory_limit_is_the_lowest_of_version_1)
{
    const char *groups = "5:pids:/other\n4:memory:/a/b\n0::/\n",
               *own = V1("/a/b/memory.limit_in_bytes");
    ASSERT_LIMIT(700, GROUPS, groups, own, "700\n", V1("/a/memory.limit_in_bytes"), "800\n");
    ASSERT_LIMIT(600, GROUPS, groups, own, "700\n", V1("/a/memory.limit_in_bytes"), "600\n");
}
END_TEST

START_TEST(test_memory_limit_of_a_container_is_at_the_top)
{
    ASSERT_LIMIT(700, GROUPS, "4:memory:/docker/1\n", V1("/memory.limit_in_bytes"), "700\n");
    ASSERT_LIMIT(600, GROUPS, "0::/docker/1\n", V2("/memory.max"), "600\n");
    ASSERT_LIMIT(500, GROUPS, "0::/\n", V2("/memory.high"), "500\n");
}
END_TEST

static uint64_t kills_with(const char *const *with)
{
    files = with;
    return memory_group_of(77).kills;
}

#define ASSERT_KILLS(count, ...)                                                                   \
    ck_assert_uint_eq(kills_with((const char *[]){"/proc/77/cgroup", __VA_ARGS__, NULL}), count)

START_TEST(test_memory_limit_kills_are_those_of_the_own_group)
{
    const char *version_1 = "oom_kill_disable 1\nunder_oom 0\noom_kill 3\n",
               *version_2 = "max 9\noom 8\noom_kill 2\noom_group_kill 0\n";
    ASSERT_KILLS(3, "4:memory:/a\n0::/\n", V1("/a/memory.oom_control"), version_1);
    ASSERT_KILLS(3, "4:memory:/docker/1\n", V1("/memory.oom_control"), version_1);
    ASSERT_KILLS(2, "0::/a/b\n", V2("/a/b/memory.events"), version_2);
    ASSERT_KILLS(0, "0::/a/b\n", V2("/a/b/memory.events"), "oom_kill 0\n", V2("/a/memory.events"),
                 version_2);
    ASSERT_KILLS(0, "0::/\n");
}
END_TEST

UNIT_MAIN("memory_limit", test_memory_limit_is_that_of_the_machine_without_a_lower_one,
          test_memory_limit_is_the_lowest_of_version_2,
          test_memory_limit_is_the_lowest_of_version_1,
          test_memory_limit_of_a_container_is_at_the_top,
          test_memory_limit_kills_are_those_of_the_own_group)
