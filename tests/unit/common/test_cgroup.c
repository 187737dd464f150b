/* The limits of cgroups, in files that the test makes up. */
#include "tests/unit/unit.h"

#include "common/cores.h"
#include "common/memory_limit.h"

#include <sched.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysinfo.h>
#include <sys/wait.h>
#include <unistd.h>

#define V1(path) ("/sys/fs/cgroup/memory" path)
#define CPU_V1(path) ("/sys/fs/cgroup/cpu" path)
#define V2(path) ("/sys/fs/cgroup" path)
#define GROUPS "/proc/self/cgroup"
#define MACHINE_CORES 16u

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

int __wrap_sched_getaffinity(pid_t pid, size_t bytes, cpu_set_t *set);
int __wrap_sched_getaffinity(pid_t pid, size_t bytes, cpu_set_t *set)
{
    (void)pid;
    CPU_ZERO_S(bytes, set);
    for (unsigned i = 0; i < MACHINE_CORES; i++)
        CPU_SET_S(i, bytes, set);
    return 0;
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

static int cores_with(const char *const *with)
{
    int status;
    pid_t child = fork();
    if (!child) {
        (void)unsetenv(CORES_VARIABLE);
        files = with;
        unsigned cores = cores_count();
        files = (const char *[]){NULL}; /* as in the sandbox */
        _exit(cores_count() == cores ? (int)cores : 0);
    }
    ck_assert_int_eq(waitpid(child, &status, 0), child);
    return WEXITSTATUS(status);
}

#define ASSERT_CORES(count, ...)                                                                   \
    ck_assert_int_eq(cores_with((const char *[]){GROUPS, __VA_ARGS__, NULL}), count)

START_TEST(test_cores_are_the_lowest_quota_of_version_2)
{
    const char *groups = "0::/a.slice/b.service\n", *own = V2("/a.slice/b.service/cpu.max"),
               *parent = V2("/a.slice/cpu.max");
    ASSERT_CORES(MACHINE_CORES, groups);
    ASSERT_CORES(MACHINE_CORES, groups, own, "max 100000\n", parent, "3200000 100000\n");
    ASSERT_CORES(MACHINE_CORES, groups, own, "100000 0\n", parent, "100000\n");
    ASSERT_CORES(3, groups, own, "300000 100000\n", parent, "400000 100000\n");
    ASSERT_CORES(2, groups, own, "300000 100000\n", parent, "20000 10000\n");
    ASSERT_CORES(4, groups, own, "max 100000\n", parent, "350000 100000\n");
    ASSERT_CORES(3, groups, own, "349000 100000\n");
    ASSERT_CORES(1, groups, own, "10000 100000\n");
    ASSERT_CORES(2, "0::/docker/1\n", V2("/cpu.max"), "200000 100000\n");
    ASSERT_CORES(2, "0::/\n", V2("/cpu.max"), "200000 100000\n");
}
END_TEST

static void check_version_1(const char *groups, int cores)
{
    ASSERT_CORES(cores, groups, CPU_V1("/a/b/cpu.cfs_quota_us"), "-1\n",
                 CPU_V1("/a/b/cpu.cfs_period_us"), "100000\n", CPU_V1("/a/cpu.cfs_quota_us"),
                 "150000\n", CPU_V1("/a/cpu.cfs_period_us"), "50000\n");
}

START_TEST(test_cores_are_the_lowest_quota_of_version_1)
{
    check_version_1("4:cpu,cpuacct:/a/b\n0::/\n", 3);
    check_version_1("5:cpuset:/\n4:cpuacct,cpu:/a/b\n", 3);
    check_version_1("4:cpu:/a\n", 3);
    check_version_1("5:cpuset:/a/b\n4:cpuacct:/a/b\n3:cpu:/\nnonsense\n2:cpu\n", MACHINE_CORES);
    ASSERT_CORES(2, "4:cpu,cpuacct:/docker/1\n", CPU_V1("/cpu.cfs_quota_us"), "200000\n",
                 CPU_V1("/cpu.cfs_period_us"), "100000\n");
}
END_TEST

UNIT_MAIN("cgroup", test_cores_are_the_lowest_quota_of_version_2,
          test_cores_are_the_lowest_quota_of_version_1,
          test_memory_limit_is_that_of_the_machine_without_a_lower_one,
          test_memory_limit_is_the_lowest_of_version_2,
          test_memory_limit_is_the_lowest_of_version_1,
          test_memory_limit_of_a_container_is_at_the_top,
          test_memory_limit_kills_are_those_of_the_own_group)
