/* The ways back to etcd: after a failed step, and with --undo.
 *
 * Once a copy may be committed, the fence is lifted only after a majority of the copies is gone, none of
 * whose nodes has voted or stored an entry. A write would have reached one of these, and the remaining
 * copies can never elect a leader. */
#include "deploy/admin/migration/move/private.h"

#include "common/datadir.h"
#include "deploy/admin/base/fail.h"
#include "deploy/admin/base/findings.h"
#include "deploy/admin/base/print.h"
#include "deploy/admin/migration/move/hooks.h"
#include "deploy/admin/migration/move/record.h"
#include "deploy/launch/child.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

/* ---- what the operator is told ---- */

static void add_flag(struct buffer *line, const char *flag, const char *value)
{
    if (value)
        buffer_printf(line, " %s %s", flag, finding_word(value));
}

/* The command depends on no variable or working directory, and has no password. */
int retreat_describe(struct move *move)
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
    add_flag(&move->undo, "--standby", move->options->standby);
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

static void print_error(const struct move *move)
{
    print_escaped(stderr, "conure-launch: %s\n", move->error.text);
}

static int leave_moved(const struct move *move)
{
    if (move->stage != STAGE_SERVING)
        print_escaped(
            stdout,
            "Only if the nodes cannot be made to serve, return to etcd: stop and disable them, "
            "start its members, and run: %s\n",
            (const char *)move->undo.bytes);
    printf(MOVED_TEXT);
    return EXIT_CODE_MOVED;
}

static int leave_fenced(const struct move *move)
{
    if (move->stage == STAGE_COMMITTED)
        printf("The verified data is kept. To complete the migration instead, stop all members of "
               "etcd, and then start the nodes.\n");
    if (move->has_run_stop)
        printf("If --stop has left something that keeps etcd from starting, remove that first.\n");
    print_escaped(
        stdout,
        "Nothing was moved, but etcd may be stopped or fenced. Start its members, and run: %s\n",
        (const char *)move->undo.bytes);
    return EXIT_CODE_FENCED;
}

/* ---- the fence ---- */

static int try_to_look(struct move *move)
{
    uint64_t own_id;
    return fence_look(&move->source, move->fence_id, &move->lifted, &own_id, &move->error);
}

static int try_to_lift(struct move *move)
{
    return fence_lift(&move->source, move->fence_id, &move->lifted, &move->error);
}

static void begin_to_lift(struct move *move)
{
    printf("Lifting the fence.\n");
    attempts_on_signal(DEFER);
    attempts_limit(move, MOVE_LIFT_MS_MAX, MOVE_FENCED_CALL_MS_MAX);
}

static int lift(struct move *move)
{
    assert(move->stage == STAGE_STAGED);
    int code = attempts_run(move, try_to_lift);
    attempts_on_signal(INTERRUPT);
    move->fenced_ms = code ? move->fenced_ms : 0;
    return code;
}

int retreat_lift(struct move *move)
{
    begin_to_lift(move);
    return lift(move);
}

/* ---- committed copies ---- */

/* Counts the copies in each state, and sets the stage. Fails if one is in use, or has been. */
static int survey(struct move *move, enum dialog_kind kind, unsigned ret_counts[COPY_STATES])
{
    const char *names[COPY_STATES] = {NULL};
    if (crew_ask(&move->crew, kind, dialog_bytes_of(&move->plan), &move->error))
        print_error(move);
    memset(ret_counts, 0, COPY_STATES * sizeof(*ret_counts));
    for (unsigned i = 0; i < move->crew.count; i++) {
        uint8_t state;
        (void)crew_reply(&move->crew, i, &state, sizeof(state));
        state = state < COPY_STATES ? state : COPY_UNKNOWN;
        ret_counts[state]++;
        names[state] = move->crew.list[i].name;
    }
    move->stage = names[COPY_USED]                               ? STAGE_SERVING
                  : names[COPY_RUNNING]                          ? STAGE_STARTING
                  : ret_counts[COPY_UNUSED] == move->plan.copies ? STAGE_COMMITTED
                                                                 : STAGE_IN_DOUBT;
    if (move->stage < STAGE_STARTING)
        return 0;
    return error_set(&move->error, -EEXIST, "the fence stays, because ConureDB %s on %s",
                     names[COPY_USED] ? "may have served" : "runs",
                     names[names[COPY_USED] ? COPY_USED : COPY_RUNNING]);
}

static int require_majority(struct move *move, unsigned count)
{
    if (count > move->plan.copies / 2 || !move->lifted.was_raised)
        return 0;
    return error_set(&move->error, -EHOSTUNREACH,
                     "the fence stays, because only %u of %u members show that ConureDB has not "
                     "served: %s",
                     count, move->plan.copies,
                     move->crew.count < move->plan.copies
                         ? "add the --standby of the migration"
                         : "let --standby reach most of them, with their data directories");
}

/* The copies are kept until etcd has shown that it can serve again. */
static int discard_and_lift(struct move *move)
{
    unsigned counts[COPY_STATES];
    begin_to_lift(move);
    int code = attempts_run(move, try_to_look);
    code = code ? code : survey(move, DIALOG_SEIZE, counts);
    code = code ? code : require_majority(move, counts[COPY_NONE] + counts[COPY_UNUSED]);
    if (code)
        return code;
    unsigned unused = counts[COPY_UNUSED];
    code = survey(move, DIALOG_DISCARD, counts);
    code = code ? code : require_majority(move, counts[COPY_NONE]);
    if (code)
        return code;
    if (unused > counts[COPY_UNUSED] && move->options->is_undo)
        printf("Unused copies of the data were removed.\n");
    if (move->plan.has_standbys && counts[COPY_NONE] < move->plan.copies)
        print_escaped(
            stdout,
            "A member that was not reached may still have a copy, which must not be started. To "
            "remove it later, run: %s\n",
            (const char *)move->undo.bytes);
    move->stage = STAGE_STAGED;
    attempts_limit(move, MOVE_LIFT_MS_MAX, MOVE_FENCED_CALL_MS_MAX);
    return counts[COPY_NONE] > move->plan.copies / 2 ? lift(move) : 0;
}

int retreat_give_up(struct move *move)
{
    bool is_whole = true;
    if (etcd_client_interrupted)
        (void)error_set(&move->error, -EINTR, "interrupted");
    print_error(move);
    follower_close(&move->follower);
    if (move->fenced_ms && move->stage < STAGE_STARTING &&
        (move->stage == STAGE_STAGED ? retreat_lift(move) : discard_and_lift(move)))
        print_error(move);
    if (move->stage >= STAGE_STARTING)
        return leave_moved(move);
    if (move->has_run_stop)
        (void)ports_probe(&move->source.ports, &is_whole, NULL);
    if (move->fenced_ms || move->may_be_fenced_late || !is_whole)
        return leave_fenced(move);
    printf(UNMOVED_TEXT);
    return EXIT_CODE_FAILURE;
}

/* ---- --undo ---- */

/* Without --standby, only this node can be asked. */
static int gather(struct move *move)
{
    static struct move_plan asked; /* large */
    const char *hook = move->options->standby;
    record_read(move->config->data_dir, &move->plan);
    if (!move->plan.copies)
        move->plan = (struct move_plan){.fence_id = fence_new_id(), .copies = 1};
    move->fence_id = move->plan.fence_id;
    asked = hook ? move->plan : (struct move_plan){.copies = 1};
    int code = 0;
    for (unsigned i = 0; !code && i < asked.members_count; i++)
        code = hook_check(hook, &asked.members[i], &move->error);
    if (code)
        return code;
    crew_start(&move->crew, &asked, hook, move->config);
    code = datadir_visit(move->config->data_dir, &move->error);
    pid_t owner = code ? 0 : datadir_lock_owner("move");
    if (owner)
        return error_set(&move->error, -EBUSY, "the migration is still running, with pid %d",
                         owner);
    return code && code != -ENOENT ? code : retreat_describe(move);
}

static bool is_etcd_gone(struct source *source)
{
    for (unsigned i = 0; i < source->endpoints_count; i++) {
        int64_t revision;
        source_use(source, i);
        if (!source_revision(source, &revision, NULL) || source->status != -ECONNREFUSED)
            return false;
    }
    return true;
}

int retreat_undo(struct move *move)
{
    unsigned counts[COPY_STATES];
    if (gather(move))
        return fail(EXIT_CODE_FAILURE, "%s", move->error.text);
    int code = survey(move, DIALOG_EXAMINE, counts);
    if (move->stage == STAGE_COMMITTED && is_etcd_gone(&move->source)) {
        printf(
            "No node has served, and etcd does not run at the addresses of --follow. To complete "
            "the migration, first stop any other member of etcd.\n");
        return leave_moved(move);
    }
    code = code ? code : discard_and_lift(move);
    if (code) {
        print_error(move);
        return move->stage >= STAGE_STARTING ? leave_moved(move) : leave_fenced(move);
    }
    if (move->lifted.has_other)
        return fail(EXIT_CODE_FENCED,
                    "etcd has the fence of a migration into another data directory: "
                    "run --undo with that one");
    printf(move->lifted.was_raised ? "The fence is lifted: etcd accepts writes.\n"
                                   : "etcd has no fence of this node.\n");
    return EXIT_CODE_OK;
}
