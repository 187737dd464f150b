/* Runs a front end with one seed after the other, each in a process of its own (../README.md).
 *
 * Clients and backend act, and time passes, while the event loop waits. So the loop has no turn that
 * it would not have in a node, and a lost wake-up leaves a client waiting. */
#include "httpd/backend/reads/parts.h"
#include "httpd/backend/reads/views.h"
#include "httpd/http/connection.h"
#include "httpd/http/share.h"
#include "tests/search/fuzz/front/backend.h"
#include "tests/search/fuzz/front/bus.h"
#include "tests/search/fuzz/front/call.h"
#include "tests/search/fuzz/front/client.h"
#include "tests/search/fuzz/front/world.h"

#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define SEEDS_DEFAULT 50u
#define BUSY_MS 5000u /* in a long history; the others take a quarter to a 32nd of it */
#define LONG_EVERY 5u
#define PATIENCE_MS 60000u /* for the requests that are in progress after that */
#define SETTLE_MS 1000u
#define RUN_S_MAX 120u /* of real time */
/* Above the account: the small responses of each connection, and one large response. */
#define RESPONSES_BOUND                                                                            \
    (HTTPD_RESPONSES_BYTES_MAX + CLIENTS_MAX * HTTPD_RESPONSE_SMALL_BYTES +                        \
     4 * MODEL_VALUE_BYTES_MAX)
/* Their messages are not scaled down, and those of httpd take a step without asking. */
#define WATCHES_BOUND (CLIENTS_MAX * 2 * HTTPD_STREAM_STEP_BYTES)

static const char *const goal_names[GOALS_COUNT] = {
    [GOAL_CORRECT] = "correct responses",
    [GOAL_WATCHED] = "correct events",
    [GOAL_REFUSED] = "requests without rights",
    [GOAL_RESTART] = "restarts of the backend",
    [GOAL_BODIES] = "refusals for the memory of bodies",
    [GOAL_MEMORY_WAIT] = "turns with waits for memory",
    [GOAL_MEMORY_ABORT] = "aborts for memory",
    [GOAL_VIEWS] = "turns without a free view",
    [GOAL_VIEW_ABORT] = "aborts for a view",
    [GOAL_SEND_TIME] = "aborts for the send time",
    [GOAL_STREAMS] = "refused streams",
    [GOAL_CONNECTION_VIEWS] = "connections at their limit of views",
    [GOAL_DEADLINE] = "missed deadlines",
};

static struct front *front;
static bool has_faults;
static uint64_t phase_end_ms;

/* The audit log has no level that turns it off. */
void skip_log(void) __asm__("__wrap_logger_event");
void skip_log(void)
{
}

/* ---- while the loop waits ---- */

static bool step(void)
{
    static uint64_t moves, idle_steps;
    idle_steps = moves == world.moves ? idle_steps + 1 : 0;
    moves = world.moves;
    world.now_us += idle_steps > 8 ? 10000 : 1000;
    if (!world.is_ending && world_one_in(40))
        model_change();
    if (!world.is_ending && has_faults && clock_monotonic_ms() > world.fault_end_ms &&
        world_one_in(1500))
        backend_fault();
    clients_step();
    backend_step();
    return bus_step();
}

int real_wait(int fd, struct epoll_event *events, int count_max,
              int wait_ms) __asm__("__real_epoll_wait");
int simulate(int fd, struct epoll_event *events, int count_max,
             int wait_ms) __asm__("__wrap_epoll_wait");
int simulate_briefly(int fd, struct epoll_event *events,
                     int count_max) __asm__("__wrap_epoll_pwait2");

int simulate(int fd, struct epoll_event *events, int count_max, int wait_ms)
{
    uint64_t until_ms = wait_ms < 0 ? UINT64_MAX : clock_monotonic_ms() + (unsigned)wait_ms;
    for (;;) {
        bool has_work = (wait_ms || world_one_in(3)) && step();
        int count = real_wait(fd, events, count_max, 0);
        if (count || has_work || clock_monotonic_ms() >= until_ms ||
            clock_monotonic_ms() >= phase_end_ms)
            return count;
    }
}

int simulate_briefly(int fd, struct epoll_event *events, int count_max)
{
    return simulate(fd, events, count_max, 1);
}

/* ---- checks ---- */

static void show_holders(void)
{
    const struct budget_claim *claim;
    TAILQ_FOREACH(claim, &front->server.budget.holders, holder_link)
    {
        const struct route *route = claim->request->route;
        (void)fprintf(stderr, "fd %d %s holds %zu (%zu reserved, %zu sending), wants %zu\n",
                      claim->request->connection->channel.fd, route ? route->path : "-",
                      claim->bytes, claim->reserved, claim->sending,
                      claim->on_granted ? claim->wanted : 0);
    }
}

static void check_account(size_t bytes)
{
    const struct budget_claim *claim;
    size_t of_watches = 0;
    TAILQ_FOREACH(claim, &front->server.budget.holders, holder_link)
    {
        const struct route *route = claim->request->route;
        of_watches += route && strcasestr(route->path, "/watch") ? claim->bytes : 0;
    }
    if (of_watches <= WATCHES_BOUND && bytes - of_watches <= RESPONSES_BOUND)
        return;
    show_holders();
    world_fail("responses have %zu bytes, of which watches have %zu", bytes, of_watches);
}

/* All scans share one wake-up, so the next scan would hide that it was lost. */
static void check_parts(void)
{
    const struct parts *parts;
    TAILQ_FOREACH(parts, &front->parts, link)
    {
        bool is_granted = parts->view && !parts->is_asked && parts->out.request->claim.reserved;
        REQUIRE(!is_granted || front->parts_wait, "a scan has its memory, but does not go on");
    }
}

static void check_turn(void)
{
    const struct share_gauges *now = &share_own()->figures.now;
    const struct connection *connection;
    size_t bytes = 0, waits = 0;
    TAILQ_FOREACH(connection, &front->server.connections, link)
    {
        bytes += connection->share.bytes;
        waits += connection->share.waiting_count;
        REQUIRE(connection->views_count <= HTTPD_CONNECTION_VIEWS_MAX,
                "a connection has too many views");
        world.reached[GOAL_CONNECTION_VIEWS] +=
            connection->views_count == HTTPD_CONNECTION_VIEWS_MAX;
    }
    REQUIRE(bytes == now->response_bytes && waits == now->response_waits,
            "the account is not the sum of the connections");
    check_account(bytes);
    check_parts();
    REQUIRE(front->server.bodies_bytes <= HTTPD_BODIES_BYTES_MAX, "bodies have too many bytes");
    REQUIRE(views_count(front) <= LIMIT_SCANS_MAX, "too many views");
    world.reached[GOAL_MEMORY_WAIT] += waits > 0;
    world.reached[GOAL_VIEWS] += views_count(front) == LIMIT_SCANS_MAX;
}

#define REQUIRE_ZERO(counter) REQUIRE(!(counter), #counter " has not returned to zero")

static void check_idle(void)
{
    static const struct pool_client nothing[POOL_CLIENTS_MAX];
    const struct share_figures *figures = &share_own()->figures;
    REQUIRE_ZERO(front->server.sockets_count);
    REQUIRE_ZERO(front->server.streams_count);
    REQUIRE_ZERO(front->server.bodies_bytes);
    REQUIRE(!memcmp(share_own()->clients, nothing, sizeof(nothing)),
            "a client still holds a part of a pool");
    REQUIRE_ZERO(figures->now.response_bytes);
    REQUIRE_ZERO(figures->now.response_waits);
    REQUIRE_ZERO(figures->now.watches);
    REQUIRE_ZERO(views_count(front));
    backend_check_idle();
    world.reached[GOAL_MEMORY_ABORT] += figures->overruns[OVERRUN_RESPONSE_MEMORY];
    world.reached[GOAL_VIEW_ABORT] += figures->overruns[OVERRUN_VIEWS];
    world.reached[GOAL_SEND_TIME] += figures->overruns[OVERRUN_SEND_TIME];
}

/* ---- one seed ---- */

static void run_for(unsigned ms, bool (*goes_on)(void))
{
    phase_end_ms = clock_monotonic_ms() + ms;
    while (clock_monotonic_ms() < phase_end_ms && (!goes_on || goes_on())) {
        loop_turn(front->loop, -1);
        check_turn();
    }
}

static bool is_unfinished(void)
{
    return clients_find_waiting() || clock_monotonic_ms() < world.fault_end_ms;
}

static void start(void)
{
    static const struct config config = {.node_id = "node1",
                                         .barrier_timeout_ms = 3000,
                                         .key_bytes_max = LIMIT_KEY_BYTES_CAP,
                                         .value_bytes_max = MODEL_VALUE_BYTES_MAX};
    struct error error = {""};
    int silent[2]; /* in place of a listening socket */
    backend_open();
    model_open();
    call_create_tokens();
    share_open(fuzz_front.has_http2 ? SHARE_ETCDD : SHARE_HTTPD);
    front = fuzz_front.front;
    front->config = &config;
    REQUIRE(!pipe(silent) && !loop_new(&front->loop) &&
                !fuzz_front.start(front, silent[0], -1, &error),
            "cannot start: %s", error.text);
    run_for(SETTLE_MS, NULL);
}

static void run(uint64_t seed)
{
    alarm(RUN_S_MAX);
    world.chance.state = seed;
    start();
    front->node_state.version_min = seed % 4 ? MESSAGES_VERSION : MESSAGES_VERSION_MIN;
    has_faults = world_one_in(2);
    clients_open(&front->server);
    run_for(seed % LONG_EVERY ? BUSY_MS >> (2 + world_below(4)) : BUSY_MS, NULL);
    world.is_ending = true;
    run_for(PATIENCE_MS, is_unfinished);
    if (clients_find_waiting())
        show_holders();
    call_require(clients_find_waiting(), !clients_find_waiting(),
                 "a client that reads still waits");
    if (world_one_in(2))
        run_for(HTTPD_SEND_MS_MAX, NULL);
    clients_close();
    run_for(SETTLE_MS, NULL);
    check_idle();
    fuzz_front.end(front);
}

/* ---- all seeds ---- */

static bool passes(uint64_t seed)
{
    int status;
    pid_t child = fork();
    if (!child) {
        run(seed);
        exit(0);
    }
    return child > 0 && waitpid(child, &status, 0) == child && !status;
}

static bool report_goals(void)
{
    bool has_all = true;
    for (unsigned i = 0; i < (fuzz_front.has_http2 ? GOALS_COUNT : GOALS_OF_HTTP1); i++) {
        printf("%10llu %s%s\n", (unsigned long long)world.reached[i], goal_names[i],
               world.reached[i] ? "" : ": never reached");
        has_all = has_all && world.reached[i];
    }
    return has_all;
}

int main(int argc, char **argv)
{
    static const struct option options[] = {
        {"seed", required_argument, NULL, 's'}, {"seeds", required_argument, NULL, 'n'}, {0}};
    unsigned long long first = 1, count = SEEDS_DEFAULT;
    for (int name; (name = getopt_long(argc, argv, "", options, NULL)) != -1;) {
        if (name == '?')
            return 2;
        *(name == 's' ? &first : &count) = strtoull(optarg, NULL, 10);
    }
    world.reached = mmap(NULL, GOALS_COUNT * sizeof(uint64_t), PROT_READ | PROT_WRITE,
                         MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    REQUIRE(world.reached != MAP_FAILED, "no memory");
    if (count == 1) {
        run(first);
        return 0;
    }
    for (unsigned long long seed = first; seed < first + count; seed++)
        if (!passes(seed)) {
            printf("failed; to repeat it: %s --seed %llu --seeds 1\n", argv[0], seed);
            return 1;
        }
    printf("%10llu histories\n", count);
    return !report_goals();
}
