/* The steps of a move are the table `steps`. Two rules make it safe at whichever moment it is killed:
 *
 *   etcd is fenced from before the final revision is read until it is gone, so the copy has all
 *   acknowledged writes.
 *   The data directory is committed only after etcd is gone, and a fence is lifted only while the
 *   directory is locked and not committed. So there are never two stores that accept writes. */
#include "deploy/admin/migration/move/move.h"

#include "common/clock.h"
#include "common/datadir.h"
#include "deploy/admin/base/fail.h"
#include "deploy/admin/base/findings.h"
#include "deploy/admin/migration/move/checks.h"
#include "deploy/admin/migration/move/fence.h"
#include "deploy/admin/migration/move/follower.h"
#include "deploy/admin/migration/move/hooks.h"
#include "deploy/admin/migration/move/members.h"
#include "deploy/admin/node/admin_limits.h"
#include "deploy/admin/node/staging.h"
#include "deploy/launch/child.h"

#include <curl/curl.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#define WORD "move"
#define INPUT_POLL_MS 50u
#define UNMOVED_TEXT "Nothing was moved: etcd serves as before.\n"
#define MOVED_TEXT "The data is in ConureDB. Do not start etcd: start the ConureDB nodes.\n"

enum { EXIT_CODE_FENCED = 3, EXIT_CODE_MOVED = 4 };

struct move {
    const struct config *config;
    const struct move_options *options;
    struct source source;
    struct follower follower;
    struct hook stop, start;
    struct error error;
    int lock_fd;
    struct buffer undo; /* the command line */

    struct buffer input; /* the line that is being typed */
    bool is_ready, has_word;
    uint64_t reviewed_ms;

    uint64_t fence_id;
    uint64_t fenced_ms;      /* when the fence was first requested; 0: there is none */
    bool may_be_fenced_late; /* a member may still execute a request that has failed */
    struct fence_lifted lifted;
    uint64_t give_up_ms; /* for all attempts; 0: each step has its own limit */
    struct replica_state final;
};

typedef int step_fn(struct move *move);

/* ---- signals ---- */

static volatile sig_atomic_t is_signalled;
static volatile sig_atomic_t on_signal; /* one of: */
enum { INTERRUPT, DEFER, LEAVE };

static void handle_signal(int number)
{
    if (number == SIGPIPE) /* unlike SIG_IGN, a handler is not inherited */
        return;
    is_signalled = true;
    etcd_client_interrupted = on_signal == INTERRUPT;
    if (on_signal != LEAVE)
        return;
    (void)!write(STDOUT_FILENO, MOVED_TEXT, strlen(MOVED_TEXT));
    _exit(EXIT_CODE_MOVED);
}

static void set_on_signal(int reaction)
{
    on_signal = reaction;
    etcd_client_interrupted = reaction == INTERRUPT && is_signalled;
}

static void catch_signals(void)
{
    static const int numbers[] = {SIGINT, SIGTERM, SIGHUP, SIGPIPE};
    struct sigaction action = {.sa_handler = handle_signal, .sa_flags = SA_RESTART}, before;
    for (size_t i = 0; i < sizeof(numbers) / sizeof(*numbers); i++)
        if (numbers[i] != SIGHUP ||
            (!sigaction(SIGHUP, NULL, &before) && before.sa_handler != SIG_IGN)) /* nohup */
            (void)sigaction(numbers[i], &action, NULL);
}

/* ---- attempts ---- */

/* Repeats a step with one member after the other. */
static int attempt(struct move *move, step_fn *step)
{
    uint64_t give_up_ms = move->give_up_ms, shown_ms = 0;
    int code;
    while ((code = etcd_client_interrupted ? -EINTR : step(move)) == SOURCE_LOST) {
        uint64_t now_ms = clock_monotonic_ms();
        give_up_ms = give_up_ms ? give_up_ms : now_ms + MOVE_LOST_MS_MAX;
        if (now_ms >= give_up_ms)
            return -ETIMEDOUT;
        if (!shown_ms || now_ms - shown_ms >= MOVE_REVIEW_MS) {
            printf("Reconnecting: %s\n", move->error.text);
            shown_ms = now_ms;
        }
        follower_disconnect(&move->follower);
        source_use(&move->source, move->source.current + 1);
        (void)usleep(MOVE_RETRY_MS * 1000);
    }
    return code;
}

static void limit_attempts(struct move *move, unsigned total_ms, unsigned call_ms)
{
    move->give_up_ms = total_ms ? clock_monotonic_ms() + total_ms : 0;
    move->source.call_ms = call_ms;
}

/* ---- while etcd serves ---- */

static int load(struct move *move)
{
    limit_attempts(move, 0, MOVE_CALL_MS_MAX);
    move->is_ready = false;
    return follower_load(&move->follower, &move->error);
}

static int read_word(struct move *move)
{
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    while (move->is_ready && !move->has_word && poll(&input, 1, 0) > 0) {
        char byte;
        bool has_ended = read(STDIN_FILENO, &byte, 1) != 1;
        if (!has_ended && byte != '\n') {
            buffer_append(&move->input, &byte, byte != '\r' && move->input.length <= strlen(WORD));
            continue;
        }
        move->has_word = !bytes_compare((struct bytes){move->input.bytes, move->input.length},
                                        bytes_of_text(WORD));
        move->input.length = 0;
        if (!move->has_word && has_ended)
            return error_set(&move->error, -ECANCELED,
                             "the input has ended without the word " WORD "; --yes needs none");
        if (!move->has_word)
            printf("Type " WORD " to take over, or press Ctrl-C to leave etcd as it is.\n");
    }
    return 0;
}

/* Finds what would end the move or begin it again, and does the work that would lengthen the pause. */
static int review(struct move *move)
{
    int code = follower_compare_users(&move->follower, &move->error);
    code = code ? code : follower_reconcile_leases(&move->follower, &move->error);
    code = code ? code : follower_catch_up(&move->follower, &move->error);
    code = code ? code : replica_sync(move->follower.replica, &move->error);
    move->reviewed_ms = clock_monotonic_ms();
    return code;
}

static int follow_for_a_tick(struct move *move)
{
    bool is_due = clock_monotonic_ms() - move->reviewed_ms >= MOVE_REVIEW_MS;
    int code = is_due ? review(move) : 0;
    uint64_t end_ms = clock_monotonic_ms() + MOVE_TICK_MS;
    code = code ? code : follower_catch_up(&move->follower, &move->error);
    if (!code && !move->is_ready && clock_monotonic_ms() < end_ms) {
        printf(move->has_word ? "Ready: taking over.\n"
                              : "Ready: type " WORD " to fence etcd and take over.\n");
        move->is_ready = true;
    }
    while (!code && !(code = read_word(move)) && !move->has_word && clock_monotonic_ms() < end_ms) {
        code = follower_receive(&move->follower, INPUT_POLL_MS, &move->error);
        code = code == -EAGAIN ? 0 : code;
    }
    return code;
}

static int follow(struct move *move)
{
    int code = 0;
    while (!code && !(move->is_ready && move->has_word))
        code = attempt(move, follow_for_a_tick);
    return code;
}

static int compare_members(struct move *move)
{
    struct etcd_members_response list;
    uint32_t checksum;
    int code = source_members(&move->source, &list, &checksum, &move->error);
    if (code || checksum == move->source.members_checksum)
        return code;
    return error_set(&move->error, -ESTALE,
                     "etcd's members have changed: update the configurations, and begin again");
}

/* A member whose end could not be proved would only turn the fence into an outage. */
static int compare(struct move *move)
{
    int code = compare_members(move);
    if (!code && ports_probe(&move->source.ports, NULL, &move->error) == -ETIMEDOUT)
        return SOURCE_LOST;
    move->source.call_ms = MOVE_SLOW_CALL_MS_MAX;
    code = code ? code : follower_count_keys(&move->follower, &move->error);
    move->source.call_ms = MOVE_CALL_MS_MAX;
    for (uint64_t last_ms = UINT64_MAX; !code;) {
        uint64_t begin_ms = clock_monotonic_ms();
        code = review(move);
        uint64_t round_ms = clock_monotonic_ms() - begin_ms;
        if (round_ms <= MOVE_ROUND_MS || round_ms >= last_ms)
            break;
        last_ms = round_ms;
    }
    return code;
}

static int print_undo(struct move *move)
{
    printf("If this command is killed, lift the fence with: %s\n", (const char *)move->undo.bytes);
    return 0;
}

/* ---- while clients wait ---- */

/* A signal must not abandon the request, because the one that lifts the fence could overtake it. */
static int fence(struct move *move)
{
    if (!move->fenced_ms) {
        move->fenced_ms = clock_monotonic_ms();
        move->fence_id = fence_next_id(move->fence_id);
        limit_attempts(move, MOVE_FENCED_MS_MAX, MOVE_FENCED_CALL_MS_MAX);
    }
    set_on_signal(DEFER);
    int code = fence_raise(&move->source, move->fence_id, &move->error);
    move->may_be_fenced_late |= code == SOURCE_LOST && move->source.status != -ECONNREFUSED;
    set_on_signal(INTERRUPT);
    code = code ? code : fence_confirm(&move->source, move->fence_id, &move->error);
    code = code ? code : source_revision(&move->source, &move->final.revision, &move->error);
    move->follower.is_fenced = true;
    if (!code)
        printf("Draining to revision %" PRId64 ".\n", move->final.revision);
    return code;
}

static int drain(struct move *move)
{
    return follower_reach(&move->follower, move->final.revision, &move->error);
}

static int reconcile_leases(struct move *move)
{
    return follower_reconcile_leases(&move->follower, &move->error);
}

static int finish_copy(struct move *move)
{
    return follower_finish(&move->follower, &move->final, &move->error);
}

/* This is the last look at etcd, because the fence does not hold back changes of users or members. */
static int verify(struct move *move)
{
    int64_t revision;
    int code = fence_confirm(&move->source, move->fence_id, &move->error);
    code = code ? code : source_revision(&move->source, &revision, &move->error);
    if (!code && revision != move->final.revision)
        return error_set(&move->error, -EBUSY, "etcd has accepted a write despite the fence");
    code = code ? code : compare_members(move);
    return code ? code : follower_compare_users(&move->follower, &move->error);
}

/* Open connections would delay a graceful stop. */
static int stop(struct move *move)
{
    set_on_signal(DEFER);
    follower_close(&move->follower);
    source_disconnect(&move->source);
    hook_begin(&move->stop, &move->source);
    for (uint64_t end_ms = clock_monotonic_ms() + MOVE_STOP_MS_MAX; hook_is_running(&move->stop);) {
        if (clock_monotonic_ms() >= end_ms) {
            hook_kill(&move->stop);
            return error_set(&move->error, -ETIMEDOUT, "--stop has not ended within %u s",
                             MOVE_STOP_MS_MAX / 1000);
        }
        (void)usleep(MOVE_POLL_MS * 1000);
    }
    return 0;
}

static int confirm_gone(struct move *move)
{
    uint64_t end_ms = clock_monotonic_ms() +
                      (move->stop.failed ? MOVE_GONE_AFTER_FAILURE_MS_MAX : MOVE_GONE_MS_MAX);
    int code;
    while ((code = ports_probe(&move->source.ports, NULL, &move->error)) &&
           clock_monotonic_ms() < end_ms)
        (void)usleep(MOVE_POLL_MS * 1000);
    if (!code && move->stop.failed)
        fprintf(stderr,
                "conure-launch: etcd is gone nevertheless. Make sure that nothing starts it "
                "again: it would refuse writes, but serve old data\n");
    return code;
}

static int commit(struct move *move)
{
    int code = staging_commit(&move->error);
    if (!code)
        (void)close(move->lock_fd);
    return code;
}

/* The command may wait for the nodes, so it is not awaited once this node has begun to start. */
static int start(struct move *move)
{
    hook_begin(&move->start, &move->source);
    set_on_signal(LEAVE);
    uint64_t end_ms = clock_monotonic_ms() + MEMBERS_QUIET_MS_MAX;
    while (hook_is_running(&move->start) && access(DATADIR_ADMIN_PATH, F_OK) < 0 &&
           clock_monotonic_ms() < end_ms)
        (void)usleep(MOVE_POLL_MS * 1000);
    if (move->start.failed < move->start.count)
        return 0;
    return error_set(&move->error, -ECHILD, "--start has failed");
}

static int await_members(struct move *move)
{
    const char *names[MOVE_MEMBERS_MAX];
    struct members_moments moments;
    struct error token_error;
    for (unsigned i = 0; i < move->source.members_count; i++)
        names[i] = move->source.members[i].name;
    int code =
        members_wait(move->config, names, move->source.members_count, &moments, &move->error);
    (void)hook_is_running(&move->start);
    if (moments.serving_ms && members_give_token(move->config, &token_error))
        fprintf(stderr, "conure-launch: %s\n", token_error.text);
    if (code)
        return code;
    printf("Moved %" PRId64 " keys at revision %" PRId64 ". Writes paused for %" PRIu64 " ms",
           move->final.keys, move->final.revision, moments.serving_ms - move->fenced_ms);
    if (moments.copied_ms)
        printf(", and had one copy for %" PRIu64 " ms", moments.copied_ms - moments.serving_ms);
    printf(".\n");
    return 0;
}

/* A line is printed before its step. Steps without one print their own. */
static const struct step {
    const char *line;
    step_fn *run;
} steps[] = {
    {NULL, load},
    {NULL, follow},
    {"Comparing the copy with etcd.", compare},
    {NULL, print_undo},
    {"Fencing etcd.", fence},
    {NULL, drain},
    {"Reconciling the leases.", reconcile_leases},
    {"Verifying the copy, the fence, the users and the members.", finish_copy},
    {NULL, verify},
    {"Stopping etcd.", stop},
    {"Confirming that etcd is gone.", confirm_gone},
    {"Committing the data directory.", commit},
    {"Starting ConureDB.", start},
    {"Waiting until all members vote.", await_members},
};

static int run_steps(struct move *move)
{
    int code = 0;
    for (size_t i = 0; !code && i < sizeof(steps) / sizeof(*steps); i++) {
        if (steps[i].line && !etcd_client_interrupted)
            printf("%s\n", steps[i].line);
        code = attempt(move, steps[i].run);
    }
    return code;
}

/* ---- the ways back ---- */

static int try_to_lift(struct move *move)
{
    return fence_lift(&move->source, move->fence_id, &move->lifted, &move->error);
}

static int lift(struct move *move)
{
    printf("Lifting the fence.\n");
    set_on_signal(DEFER);
    limit_attempts(move, MOVE_LIFT_MS_MAX, MOVE_FENCED_CALL_MS_MAX);
    int code = attempt(move, try_to_lift);
    set_on_signal(INTERRUPT);
    move->fenced_ms = code ? move->fenced_ms : 0;
    return code;
}

static void print_error(const struct move *move)
{
    fprintf(stderr, "conure-launch: %s\n", move->error.text);
}

static int leave_moved(void)
{
    printf(MOVED_TEXT);
    return EXIT_CODE_MOVED;
}

/* The staged directory stays, so that this node does not start without data. */
static int leave_fenced(const struct move *move)
{
    printf("Nothing was moved, but etcd may be stopped or fenced. Start its members, and run: %s\n",
           (const char *)move->undo.bytes);
    return EXIT_CODE_FENCED;
}

static int give_up(struct move *move)
{
    bool is_whole = true;
    if (etcd_client_interrupted)
        (void)error_set(&move->error, -EINTR, "interrupted");
    print_error(move);
    if (staging_has_data())
        return leave_moved();
    if (move->fenced_ms && lift(move))
        print_error(move);
    follower_close(&move->follower);
    if (move->stop.count)
        (void)ports_probe(&move->source.ports, &is_whole, NULL);
    if (move->fenced_ms || move->may_be_fenced_late || !is_whole)
        return leave_fenced(move);
    staging_abandon();
    printf(UNMOVED_TEXT);
    return EXIT_CODE_FAILURE;
}

static void add_flag(struct buffer *line, const char *flag, const char *value)
{
    if (value)
        buffer_printf(line, " %s %s", flag, finding_word(value));
}

/* The command depends on no variable or working directory, and has no password. */
static int write_undo(struct move *move)
{
    const struct source *source = &move->source;
    char path[PATH_MAX];
    struct buffer text = {0};
    int code = child_find_programs(path, &move->error);
    if (code)
        return code;
    buffer_printf(&move->undo, "%s/conure-launch restore --undo", finding_word(path));
    for (unsigned i = 0; i < source->endpoints_count; i++)
        buffer_printf(&text, "%s%s", i ? "," : "", source->endpoints[i].url);
    buffer_append(&text, "", 1);
    add_flag(&move->undo, "--follow", (const char *)text.bytes);
    buffer_free(&text);
    add_flag(&move->undo, "--data-dir", getcwd(path, sizeof(path)));
    add_flag(&move->undo, "--cacert", source->credentials.cacert);
    add_flag(&move->undo, "--cert", source->credentials.cert);
    add_flag(&move->undo, "--key", source->credentials.key);
    const char *user = source->credentials.user;
    if (user)
        snprintf(path, sizeof(path), "%.*s",
                 (int)(source->credentials.password ? strlen(user) : strcspn(user, ":")), user);
    add_flag(&move->undo, "--user", user ? path : NULL);
    buffer_append(&move->undo, "", 1);
    return 0;
}

static int lock(struct move *move, const char *data_dir)
{
    int code = datadir_enter(data_dir, &move->error);
    code = code ? code : datadir_lock("launch", LAUNCH_LOCK_WAIT_MS, &move->lock_fd, &move->error);
    if (!code && staging_has_data())
        code = error_set(&move->error, -EEXIST, "%s contains the data of a node", data_dir);
    code = code ? code : fence_find_id(&move->fence_id, &move->error);
    code = code ? code : write_undo(move);
    if (code)
        print_error(move);
    return code;
}

static int undo(struct move *move)
{
    bool exists = !datadir_visit(move->config->data_dir, NULL);
    if (exists && staging_has_data())
        return leave_moved();
    int code = lock(move, exists ? "." : move->config->data_dir);
    if (code)
        return code == -EEXIST ? leave_moved() : EXIT_CODE_FAILURE;
    if (lift(move)) {
        print_error(move);
        return leave_fenced(move);
    }
    if (move->lifted.has_other)
        return fail(EXIT_CODE_FENCED, "etcd has the fence of a move into another data directory: "
                                      "run --undo with that one");
    staging_abandon();
    printf(move->lifted.was_raised ? "The fence is lifted: etcd accepts writes.\n"
                                   : "etcd has no fence of this node.\n");
    return EXIT_CODE_OK;
}

static int take_over(struct move *move)
{
    printf("Checking etcd and this node.\n");
    unsigned problems = checks_run(move->config, move->options, &move->source);
    if (etcd_client_interrupted) {
        fprintf(stderr, "conure-launch: interrupted\n");
        printf(UNMOVED_TEXT);
        return EXIT_CODE_FAILURE;
    }
    if (problems) {
        printf("The checks found %u problem%s: nothing was changed.\n", problems,
               problems == 1 ? "" : "s");
        return EXIT_CODE_FAILURE;
    }
    printf("The checks found no problem.\n");
    if (move->options->is_dry_run)
        return EXIT_CODE_OK;
    if (lock(move, move->config->data_dir))
        return EXIT_CODE_FAILURE;
    int code;
    while ((code = run_steps(move)) == SOURCE_AHEAD) {
        struct error reason = move->error;
        if (move->fenced_ms && lift(move))
            break;
        printf("Starting again: %s\n", reason.text);
    }
    return code ? give_up(move) : EXIT_CODE_OK;
}

int move_run(const struct config *config, const struct move_options *options)
{
    static struct move move;
    int directory_fd = open(".", O_PATH | O_CLOEXEC);
    move = (struct move){
        .config = config,
        .options = options,
        .source = {.credentials = options->credentials,
                   .call_ms = MOVE_CALL_MS_MAX,
                   .ports.wait_ms = MOVE_CONNECT_MS_MAX},
        .follower = {.config = config, .source = &move.source},
        .stop = {.flag = "--stop", .command = options->stop, .directory_fd = directory_fd},
        .start = {.flag = "--start", .command = options->start, .directory_fd = directory_fd},
        .has_word = options->is_confirmed != NULL};
    for (const char *at = options->endpoints; *(at += strspn(at, ", ")); at += strcspn(at, ", "))
        (void)source_add_endpoint(&move.source,
                                  (struct bytes){(const uint8_t *)at, strcspn(at, ", ")});
    bool has_commands = options->stop && options->stop[0] && options->start && options->start[0];
    int code = etcd_credentials_complete(&move.source.credentials, &move.error);
    if (!move.source.endpoints_count || options->endpoints[0] == '-')
        code = error_set(&move.error, -EINVAL, "--follow needs the URL of an etcd member");
    else if (options->is_undo && options->is_dry_run)
        code = error_set(&move.error, -EINVAL, "use either --undo or --dry-run");
    else if (!has_commands && !options->is_undo && !options->is_dry_run)
        code = error_set(&move.error, -EINVAL,
                         "--follow needs --stop and --start, or --dry-run, or --undo");
    if (code) {
        print_error(&move);
        return EXIT_CODE_USAGE;
    }
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    (void)curl_global_init(CURL_GLOBAL_DEFAULT);
    catch_signals();
    return options->is_undo ? undo(&move) : take_over(&move);
}
