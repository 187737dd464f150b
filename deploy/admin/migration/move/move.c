/* The steps of a move are the table `steps`. Two rules make it safe at whichever moment it is killed:
 *
 *   etcd is fenced from before the final revision is read until it is gone, so the copies have all
 *   acknowledged writes.
 *   Copies are committed only under the fence, and that is lifted only if they can never serve
 *   (retreat.c). So there are never two stores that accept writes. */
#include "deploy/admin/migration/move/private.h"

#include "common/clock.h"
#include "common/datadir.h"
#include "common/file.h"
#include "deploy/admin/base/fail.h"
#include "deploy/admin/base/print.h"
#include "deploy/admin/base/user.h"
#include "deploy/admin/migration/move/admission.h"
#include "deploy/admin/migration/move/checks.h"
#include "deploy/admin/migration/move/members.h"
#include "deploy/admin/migration/move/record.h"
#include "deploy/admin/node/admin_limits.h"

#include <assert.h>
#include <curl/curl.h>
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#define WORD "move"
#define INPUT_POLL_MS 50u

static int ask(struct move *move, enum dialog_kind kind)
{
    return crew_ask(&move->crew, kind, (struct bytes){0}, &move->error);
}

/* ---- while etcd serves ---- */

static int load(struct move *move)
{
    attempts_limit(move, 0, MOVE_CALL_MS_MAX);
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
        code = attempts_run(move, follow_for_a_tick);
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
    print_escaped(stdout, "If this command is killed, lift the fence with: %s\n",
                  (const char *)move->undo.bytes);
    return 0;
}

/* ---- while clients wait ---- */

/* A signal must not abandon the request, because the one that lifts the fence could overtake it. */
static int fence(struct move *move)
{
    if (!move->fenced_ms) {
        move->fenced_ms = clock_monotonic_ms();
        move->fence_id = fence_next_id(move->fence_id);
        attempts_limit(move, MOVE_FENCED_MS_MAX, MOVE_FENCED_CALL_MS_MAX);
    }
    attempts_on_signal(DEFER);
    int code = fence_raise(&move->source, move->fence_id, &move->error);
    move->may_be_fenced_late |= code == SOURCE_LOST && move->source.status != -ECONNREFUSED;
    attempts_on_signal(INTERRUPT);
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

static int commit(struct move *move)
{
    assert(move->fenced_ms);
    move->stage = STAGE_IN_DOUBT;
    int code = ask(move, DIALOG_COMMIT);
    move->stage = code ? STAGE_IN_DOUBT : STAGE_COMMITTED;
    return code;
}

/* The member of a lost standby would not stop. Open connections would delay a graceful stop. */
static int stop(struct move *move)
{
    assert(move->stage == STAGE_COMMITTED);
    int code = ask(move, DIALOG_PRESENCE);
    if (code)
        return code;
    attempts_on_signal(DEFER);
    follower_close(&move->follower);
    source_disconnect(&move->source);
    move->has_run_stop = true;
    return ask(move, DIALOG_STOP);
}

/* For each state, the number of standbys that are in it. */
static struct dialog_progress ask_progress(struct move *move, enum dialog_kind kind)
{
    struct dialog_progress sum = {0}, one;
    (void)ask(move, kind);
    for (unsigned i = 0; i < move->crew.count; i++) {
        (void)crew_reply(&move->crew, i, &one, sizeof(one));
        sum.is_stopping += one.is_stopping;
        sum.has_stop_failed += one.has_stop_failed;
        sum.has_seen_end += one.has_seen_end;
        sum.is_starting += one.is_starting;
        sum.has_start_failed += one.has_start_failed;
    }
    return sum;
}

/* A standby starts its node when it has seen etcd's end. It may do so after it was lost. */
static bool is_gone(struct dialog_progress progress)
{
    return progress.has_seen_end || file_is_present(DATADIR_ADMIN_PATH);
}

static int confirm_gone(struct move *move)
{
    uint64_t begin_ms = clock_monotonic_ms(), stopping_ms = begin_ms;
    struct dialog_progress progress;
    for (; !is_gone(progress = ask_progress(move, DIALOG_PROGRESS));
         (void)usleep(MOVE_POLL_MS * 1000)) {
        uint64_t now_ms = clock_monotonic_ms();
        stopping_ms = progress.is_stopping ? now_ms : stopping_ms;
        if (progress.is_stopping
                ? now_ms - begin_ms >= MOVE_STOP_MS_MAX
                : now_ms - stopping_ms >= (progress.has_stop_failed ? MOVE_GONE_AFTER_FAILURE_MS_MAX
                                                                    : MOVE_GONE_MS_MAX))
            break;
    }
    if (is_gone(progress) || is_gone(ask_progress(move, DIALOG_HALT)))
        return 0;
    if (progress.is_stopping)
        (void)fail(EXIT_CODE_FAILURE, "--stop has not ended within %u s", MOVE_STOP_MS_MAX / 1000);
    return ports_probe(&move->source.ports, NULL, &move->error);
}

/* The command may wait for the nodes, so it is not awaited once this node has begun to start. */
static int start(struct move *move)
{
    move->stage = STAGE_STARTING;
    struct dialog_progress progress = ask_progress(move, DIALOG_GONE);
    attempts_on_signal(LEAVE);
    uint64_t end_ms = clock_monotonic_ms() + MEMBERS_QUIET_MS_MAX;
    while (progress.is_starting && !file_is_present(DATADIR_ADMIN_PATH) &&
           clock_monotonic_ms() < end_ms) {
        (void)usleep(MOVE_POLL_MS * 1000);
        progress = ask_progress(move, DIALOG_PROGRESS);
    }
    if (progress.has_start_failed < move->crew.count)
        return 0;
    return error_set(&move->error, -ECHILD, "--start has failed");
}

static int await_standbys(struct move *move)
{
    int code;
    for (uint64_t end_ms = clock_monotonic_ms() + MEMBERS_QUIET_MS_MAX;
         (code = ask(move, DIALOG_READY)) && clock_monotonic_ms() < end_ms;)
        (void)usleep(MEMBERS_SERVING_POLL_MS * 1000);
    return code;
}

static int await_members(struct move *move)
{
    struct error token_error;
    int code = members_wait_until_serving(move->config, &move->error);
    move->stage = code ? STAGE_STARTING : STAGE_SERVING;
    code = code ? code : members_wait(move->config, move->source.members_count, &move->error);
    if (code)
        (void)crew_ask(&move->crew, DIALOG_PROGRESS, (struct bytes){0}, NULL); /* shows failures */
    code = code ? code : await_standbys(move);
    uint64_t paused_ms = clock_monotonic_ms() - move->fenced_ms;
    if (move->stage == STAGE_SERVING && members_give_token(move->config, &token_error))
        print_escaped(stderr, "conure-launch: %s\n", token_error.text);
    if (!code)
        printf("Moved %" PRId64 " keys at revision %" PRId64 ". Writes paused for %" PRIu64
               " ms.\n",
               move->final.keys, move->final.revision, paused_ms);
    return code;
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
    {"Committing the data directory.", commit},
    {"Stopping etcd.", stop},
    {"Confirming that etcd is gone.", confirm_gone},
    {"Starting ConureDB.", start},
    {"Waiting until all members vote.", await_members},
};

static int run_steps(struct move *move)
{
    int code = 0;
    for (size_t i = 0; !code && i < sizeof(steps) / sizeof(*steps); i++) {
        if (steps[i].line && !etcd_client_interrupted)
            printf("%s\n", steps[i].line);
        code = attempts_run(move, steps[i].run);
    }
    return code;
}

/* ---- the beginning ---- */

/* The last move from here may still raise its fence, so this one keeps the id. But a standby must not
 * vouch for a move in which it had no part. */
static void choose_fence_id(struct move *move)
{
    static struct move_plan last; /* large */
    record_read(move->config->data_dir, &last);
    move->plan.fence_id = last.copies == move->plan.copies ? last.fence_id : fence_new_id();
    move->fence_id = move->plan.fence_id;
}

static unsigned check(struct move *move)
{
    printf("Checking etcd and %s.\n", move->options->standby ? "its members" : "this node");
    unsigned problems = checks_run(move->config, move->options, &move->source, &move->plan);
    if (etcd_client_interrupted)
        return problems;
    choose_fence_id(move);
    crew_start(&move->crew, &move->plan, move->options->standby, move->config);
    return problems +
           admission_check(&move->crew, &move->plan, move->config, move->options, &move->source);
}

/* The command works in the data directory of one standby, where it later asks the node. */
static int lock(struct move *move)
{
    static struct move_plan stored; /* large */
    int lock_fd;                    /* closed when the process ends */
    int code = crew_ask(&move->crew, DIALOG_LOCK, dialog_bytes_of(&move->plan), &move->error);
    if (code)
        return code;
    record_read(move->config->data_dir, &stored);
    if (memcmp(stored.founders.cluster_id, move->plan.founders.cluster_id,
               sizeof(stored.founders.cluster_id)) != 0)
        return error_set(&move->error, -EXDEV,
                         "no standby uses %s on this machine: run this command on a member, with "
                         "the configuration of its node",
                         move->config->data_dir);
    code = datadir_visit(move->config->data_dir, &move->error);
    user_find(move->config, !code, false, false);
    user_become_writer();
    code = code ? code : datadir_lock("move", LAUNCH_LOCK_WAIT_MS, &lock_fd, &move->error);
    user_return();
    return code ? code : retreat_describe(move);
}

static int take_over(struct move *move)
{
    unsigned problems = check(move);
    if (etcd_client_interrupted)
        return retreat_give_up(move);
    if (problems) {
        printf("The checks found %u problem%s: nothing was changed.\n", problems,
               problems == 1 ? "" : "s");
        return EXIT_CODE_FAILURE;
    }
    printf("The checks found no problem.\n");
    if (move->options->is_dry_run)
        return EXIT_CODE_OK;
    int code = lock(move);
    if (code)
        return retreat_give_up(move);
    while ((code = run_steps(move)) == SOURCE_AHEAD) {
        struct error reason = move->error;
        if (move->fenced_ms && retreat_lift(move))
            break;
        print_escaped(stdout, "Starting again: %s\n", reason.text);
    }
    return code ? retreat_give_up(move) : EXIT_CODE_OK;
}

int move_run(const struct config *config, const struct move_options *options)
{
    static struct move move;
    move = (struct move){.config = config,
                         .options = options,
                         .source = {.credentials = options->credentials,
                                    .call_ms = MOVE_CALL_MS_MAX,
                                    .ports.wait_ms = MOVE_CONNECT_MS_MAX},
                         .follower = {.crew = &move.crew, .source = &move.source},
                         .has_word = options->is_confirmed != NULL};
    for (const char *at = options->endpoints; *(at += strspn(at, ", ")); at += strcspn(at, ", "))
        (void)source_add_endpoint(&move.source,
                                  (struct bytes){(const uint8_t *)at, strcspn(at, ", ")});
    bool has_commands = options->stop && options->stop[0] && options->start && options->start[0];
    int code = etcd_credentials_complete(&move.source.credentials, &move.error);
    if (!move.source.endpoints_count || options->endpoints[0] == '-')
        code = error_set(&move.error, -EINVAL, "--follow needs the URL of an etcd member");
    else if (options->standby && !options->standby[0])
        code = error_set(&move.error, -EINVAL, "--standby is empty: name a command");
    else if (options->is_undo && options->is_dry_run)
        code = error_set(&move.error, -EINVAL, "use either --undo or --dry-run");
    else if (!has_commands && !options->is_undo && !options->is_dry_run)
        code = error_set(&move.error, -EINVAL,
                         "--follow needs --stop and --start, or --dry-run, or --undo");
    if (code)
        return fail(EXIT_CODE_USAGE, "%s", move.error.text);
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    (void)curl_global_init(CURL_GLOBAL_DEFAULT);
    attempts_catch_signals();
    int exit_code = options->is_undo ? retreat_undo(&move) : take_over(&move);
    crew_end(&move.crew);
    return exit_code;
}
