/* conure-sim-cluster runs one seed after the other, each in a process of its own. See README.md. */
#include "tests/search/cluster/goals.h"
#include "tests/search/cluster/machine/process.h"
#include "tests/search/cluster/story.h"

#include <err.h>
#include <errno.h>
#include <execinfo.h>
#include <getopt.h>
#include <libgen.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#define USAGE                                                                                      \
    "usage: conure-sim-cluster [--seed N] [--seeds COUNT] [--goals] [--twice] [--keep-going] "     \
    "[--verbose]"
#define CPU_SECONDS_MAX 300 /* of a run; more means that a daemon is in an endless loop */

static struct {
    uint64_t seed, seeds;
    bool has_goals, is_twice, keeps_going;
} options = {.seed = 1, .seeds = 1};

static uint64_t parse_number(const char *text)
{
    char *end;
    errno = 0;
    uint64_t number = strtoull(text, &end, 10);
    if (errno || *end || *text < '0' || *text > '9')
        errx(2, "%s is not a number", text);
    return number;
}

static void parse_options(int argc, char **argv)
{
    static const struct option names[] = {
        {"seed", required_argument, NULL, 's'}, {"seeds", required_argument, NULL, 'n'},
        {"goals", no_argument, NULL, 'g'},      {"twice", no_argument, NULL, 't'},
        {"keep-going", no_argument, NULL, 'k'}, {"verbose", no_argument, NULL, 'v'},
        {"help", no_argument, NULL, 'h'},       {NULL},
    };
    int option;
    while ((option = getopt_long(argc, argv, "", names, NULL)) > 0 && option != '?') {
        options.seed = option == 's' ? parse_number(optarg) : options.seed;
        options.seeds = option == 'n' ? parse_number(optarg) : options.seeds;
        options.has_goals |= option == 'g';
        options.is_twice |= option == 't';
        options.keeps_going |= option == 'k';
        is_verbose |= option == 'v';
        if (option == 'h')
            exit(puts(USAGE) < 0);
    }
    if (option == '?' || optind < argc || !options.seeds)
        errx(2, USAGE);
    if (is_verbose && (options.seeds > 1 || options.is_twice))
        errx(2, "--verbose shows one run, so it excludes --seeds and --twice");
}

/* A report of a sanitizer becomes a violation, with its time. */
const char *__asan_default_options(void);
const char *__ubsan_default_options(void) __attribute__((alias("__asan_default_options")));
const char *__asan_default_options(void)
{
    return "abort_on_error=1:print_stacktrace=1";
}

static void on_crash(int number)
{
    void *frames[32];
    backtrace_symbols_fd(frames, is_verbose ? backtrace(frames, COUNT(frames)) : 0, STDOUT_FILENO);
    violation("%s: %s", running_process() ? running_process()->name : "the simulator",
              strsignal(number));
}

static void on_stop(int number)
{
    machines_exit(128 + number);
}

static void handle_signals(void)
{
    static char stack[1 << 16];
    static const struct {
        int number;
        void (*handler)(int);
    } signals[] = {{SIGABRT, on_crash}, {SIGFPE, on_crash}, {SIGSEGV, on_crash},
                   {SIGXCPU, on_crash}, {SIGHUP, on_stop},  {SIGINT, on_stop},
                   {SIGPIPE, on_stop},  {SIGTERM, on_stop}};
    (void)sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = sizeof(stack)}, NULL);
    for (unsigned i = 0; i < COUNT(signals); i++) {
        struct sigaction action = {.sa_handler = signals[i].handler, .sa_flags = SA_ONSTACK};
        (void)sigaction(signals[i].number, &action, NULL);
    }
    /* The handler of a daemon may wait or exit, so it needs the stack of its task. */
    (void)sigaction(SIGBUS,
                    &(struct sigaction){.sa_sigaction = process_on_bus_error,
                                        .sa_flags = SA_SIGINFO | SA_NODEFER},
                    NULL);
}

static _Noreturn void run_here(uint64_t seed, struct outcome *ret_outcome)
{
    struct rlimit files;
    handle_signals();
    (void)setrlimit(RLIMIT_CPU, &(struct rlimit){CPU_SECONDS_MAX, CPU_SECONDS_MAX + 1});
    if (!getrlimit(RLIMIT_NOFILE, &files))
        (void)setrlimit(RLIMIT_NOFILE, &(struct rlimit){files.rlim_max, files.rlim_max});
    (void)clearenv(); /* the daemons would read their settings from it */
    story_run(seed, ret_outcome);
}

static bool run_in_child(uint64_t seed, struct outcome *ret_outcome)
{
    int status;
    pid_t child = fork();
    if (!child && !prctl(PR_SET_PDEATHSIG, SIGTERM))
        run_here(seed, ret_outcome);
    if (child < 0 || waitpid(child, &status, 0) < 0)
        err(2, "cannot run a child");
    return !status;
}

static bool passes(uint64_t seed, struct outcome outcomes[2])
{
    if (!run_in_child(seed, &outcomes[0]) ||
        (options.is_twice && !run_in_child(seed, &outcomes[1])))
        return false;
    if (!options.is_twice || outcomes[0].digest == outcomes[1].digest)
        return true;
    printf("VIOLATION two runs differ; compare their logs\n");
    return false;
}

int main(int argc, char **argv)
{
    struct outcome total = {0},
                   *outcomes = mmap(NULL, 2 * sizeof(*outcomes), PROT_READ | PROT_WRITE,
                                    MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    uint64_t passed = 0, failed = 0;
    char *program = realpath("/proc/self/exe", NULL);
    parse_options(argc, argv);
    setlinebuf(stdout);
    machines_prepare(dirname(strdupa(program)));
    if (is_verbose) /* without a child, for gdb */
        run_here(options.seed, outcomes);
    while (passed + failed < options.seeds && (!failed || options.keeps_going)) {
        uint64_t seed = options.seed + passed + failed;
        if (passes(seed, outcomes)) {
            passed++;
            goals_add_run(outcomes->goals);
            total.simulated_us += outcomes->simulated_us;
            total.faults += outcomes->faults;
            total.requests += outcomes->requests;
        } else {
            failed++;
            printf("repeat: %s --seed %lu --verbose\n", program, seed);
        }
    }
    printf(
        "%lu seeds passed, with %lu simulated seconds, %lu faults and %lu requests; %lu failed\n",
        passed, total.simulated_us / SECOND, total.faults, total.requests, failed);
    free(program);
    return (options.has_goals && (!failed || options.keeps_going) && !goals_report()) || failed;
}
