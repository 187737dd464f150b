/* Starting consensus: opening raft/, creating a cluster, and comparing the log with the store. */
#include "raftd/consensus/private.h"

#include "common/buffer.h"
#include "common/datadir.h"
#include "common/entropy.h"
#include "common/file.h"
#include "common/logger.h"
#include "proto/contracts/applied_file.h"
#include "proto/contracts/aside_file.h"
#include "proto/contracts/follow_pipe.h"
#include "proto/status/status.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

static int add_remedy(int code, struct error *error)
{
    if (code != -EBADMSG)
        return code;
    (void)mknod(DATADIR_REFUSED_PATH, S_IFREG | 0600, 0); /* for the doctor */
    struct error cause = *error;
    return error_set(error, code, "%s; deploy/docs/troubleshooting.md#damaged-files has the remedy%s", cause.text,
                     file_is_present(DATADIR_REPLICATED_PATH)
                         ? ""
                         : ", such as conure-launch restore --salvage");
}

/* ---- the core ---- */

static int load_members(struct consensus *consensus, uint64_t index, struct membership *membership,
                        struct error *error)
{
    if (consensus_load_membership(consensus, index, membership))
        return error_set(error, -EBADMSG, "the configuration at log index %llu is invalid",
                         (unsigned long long)index);
    return 0;
}

/* Initializes the core from the hard state and the log. Without a log, it has no entries or members. */
static int start_core(struct consensus *consensus, struct error *error)
{
    static struct raft_start start; /* large */
    static struct membership before;
    const struct config *config = consensus->options.config;
    consensus->random_state = entropy_number();
    start = (struct raft_start){
        .self = consensus->hard_state.identity.number,
        .timing = {.election_ms = config->election_timeout_ms,
                   .heartbeat_ms = config->heartbeat_interval_ms,
                   .disk_ms = 4 * config->election_timeout_ms},
        .hard_state = consensus->hard_state.raft,
        .random = consensus_random(consensus),
    };
    if (!consensus->log) {
        raft_init(&consensus->raft, &start);
        return 0;
    }
    start.terms = *log_terms_found(consensus->log);
    start.commit_index = consensus->hard_state.compacted_index;
    int code =
        load_members(consensus, log_configuration_before_index(consensus->log), &before, error);
    if (!code)
        code = load_members(consensus, log_configuration_index(consensus->log),
                            &consensus->membership, error);
    if (code)
        return code;
    start.is_new = !consensus->membership.index && consensus->membership.count > 1 &&
                   start.hard_state.term <= FOLLOW_TERM;
    membership_to_core(&before, &start.configuration_before);
    membership_to_core(&consensus->membership, &start.configuration);
    raft_init(&consensus->raft, &start);
    return 0;
}

/* ---- creating a cluster ---- */

void consensus_own_server(const struct config *config, struct raft_server *server)
{
    char address[LIMIT_ADDRESS_BYTES_MAX];
    *server = (struct raft_server){.voter = true};
    strcpy(server->id, config->node_id);
    config_address_format(&config->raft_advertise_address, server->raft_address,
                          sizeof(server->raft_address));
    config_address_format(&config->http_advertise_address, address, sizeof(address));
    snprintf(server->http_url, sizeof(server->http_url), "%s://%s",
             config->tls_cert[0] ? "https" : "http", address);
}

int consensus_create_cluster(struct consensus *consensus, struct error *error)
{
    struct hard_state state = {0};
    if (consensus->phase != PHASE_NO_CLUSTER)
        return 0;
    int code = identity_create(&state.identity, consensus->options.config->node_id);
    if (!code)
        code = identity_create_cluster(&state.identity);
    if (!code)
        code = file_sync_directory("raft.create", ".");
    state.membership.count = 1;
    state.membership.numbers[0] = state.identity.number;
    consensus_own_server(consensus->options.config, &state.membership.servers[0]);
    if (!code)
        code = consensus_save(consensus, &state);
    if (code)
        return error_set_errno(error, code, "cannot write raft/");
    consensus->hard_state = state;
    consensus->phase = PHASE_WAITING;
    logger_info("cluster_created", "node_id=%s", consensus->options.config->node_id);
    return consensus_open_log(consensus, error);
}

/* ---- replacing the store ---- */

/* The store has been replaced, so the log is replaced by an empty one that begins after it.
 *
 * In another cluster, no vote counts any more. If the store has data there, this node has just founded
 * that cluster (new_cluster.h). Its leader then writes the configuration, because that has the index
 * 0. */
static int finish_install(struct consensus *consensus, struct error *error)
{
    struct hard_state state = consensus->hard_state;
    const struct install *install = &state.install;
    bool is_other_cluster = memcmp(state.identity.cluster_id, install->cluster_id, 16) != 0;
    if (is_other_cluster)
        state.raft = (struct raft_hard_state){.term = install->term};
    memcpy(state.identity.cluster_id, install->cluster_id, sizeof(install->cluster_id));
    state.compacted_index = install->index;
    state.compacted_term = install->term;
    state.membership = install->membership;
    state.membership.index = is_other_cluster ? 0 : install->index;
    log_close(consensus->log);
    consensus->log = NULL;
    if (consensus->damaged_path[0])
        (void)file_rename("log.remove", consensus->damaged_path, DATADIR_DAMAGED_LOG_PATH);
    int code = log_remove_files();
    if (!code && install->index)
        code = log_create_file(state.identity.cluster_id, install->index, install->term);
    logger_info(is_other_cluster ? "cluster_entered" : "snapshot_installed", "index=%llu term=%llu",
                (unsigned long long)install->index, (unsigned long long)install->term);
    state.install.is_pending = false;
    if (!code)
        code = consensus_save(consensus, &state);
    if (code)
        return error_set_errno(error, code, "cannot write raft/");
    consensus->hard_state = state;
    return consensus_open_log(consensus, error);
}

/* The core did not change while the store was replaced, so what it knew is still correct. */
static void report_installed(struct consensus *consensus)
{
    static struct raft_configuration configuration;
    const struct hard_state *state = &consensus->hard_state;
    membership_to_core(&state->membership, &configuration);
    events_on_truncated(consensus->options.raftd, state->compacted_index + 1);
    consensus_step(consensus, (struct raft_event){.type = RAFT_ON_INSTALLED,
                                                  .index = state->compacted_index,
                                                  .term = state->compacted_term,
                                                  .configuration = &configuration});
}

static int cancel_install(struct consensus *consensus, struct error *error)
{
    logger_warning("snapshot_not_installed", "index=%llu",
                   (unsigned long long)consensus->hard_state.install.index);
    consensus->hard_state.install.is_pending = false;
    int code = consensus_save(consensus, &consensus->hard_state);
    if (code)
        return error_set_errno(error, code, "cannot write raft/");
    return consensus->log || consensus->damaged_path[0] ? 0 : consensus_open_log(consensus, error);
}

/* The applied index of storaged shows whether the store was replaced. */
static int end_install(struct consensus *consensus, uint64_t stored_index, uint64_t stored_term,
                       struct error *error)
{
    const struct install *install = &consensus->hard_state.install;
    bool is_running = consensus->phase == PHASE_INSTALLING;
    bool is_done = stored_index == install->index && stored_term == install->term;
    int code = is_done ? finish_install(consensus, error) : cancel_install(consensus, error);
    if (code || !is_running)
        return code;
    if (is_done && !consensus->log) /* the next start asks for another snapshot */
        consensus_fail(-EBADMSG, "new log");
    consensus->phase = consensus->log ? PHASE_RUNNING : PHASE_WITHOUT_LOG;
    consensus->tick_ms = loop_now_ms(consensus->options.loop);
    if (is_done)
        report_installed(consensus);
    events_on_install_ended(consensus->options.raftd, is_done);
    return 0;
}

/* ---- comparing the log with the store ---- */

struct term_find {
    uint64_t term;
};

static bool term_on_record(void *context, const struct record *record)
{
    struct term_find *find = context;
    find->term = record->term;
    return false;
}

/* The term of this entry, which may be the one before the first. */
static uint64_t log_term_at(struct consensus *consensus, uint64_t index)
{
    struct log *log = consensus->log;
    struct term_find find = {0};
    if (consensus->phase == PHASE_RUNNING && terms_knows(&consensus->raft.terms, index))
        return terms_at(&consensus->raft.terms, index);
    if (index < log_first_index(log))
        return terms_at(log_terms_found(log), index);
    int code = log_read(log, index, index, term_on_record, &find);
    if (code)
        consensus_fail(code, "log read");
    return find.term;
}

/* The log must contain the last entry that conure.db has applied, or begin right after it.
 * Otherwise one of them was removed or replaced. */
static int check_overlap(struct consensus *consensus, uint64_t stored_index, uint64_t stored_term,
                         struct error *error)
{
    struct log *log = consensus->log;
    unsigned long long stored = stored_index, term = stored_term;
    unsigned long long first = log ? log_first_index(log) : 1, last = log ? log_last_index(log) : 0;
    if (stored > last)
        return error_set(error, -EBADMSG,
                         "conure.db has applied index %llu, but the log in raft/ ends at %llu: "
                         "raft/ was removed, truncated or replaced",
                         stored, last);
    if (stored + 1 < first)
        return error_set(error, -EBADMSG,
                         "conure.db has applied index %llu, but the log in raft/ begins at %llu: "
                         "conure.db was removed or replaced",
                         stored, first);
    unsigned long long log_term = stored ? log_term_at(consensus, stored) : term;
    if (log_term != term)
        return error_set(error, -EBADMSG,
                         "conure.db has applied index %llu with term %llu, but in raft/ that entry "
                         "has term %llu: one of them was replaced",
                         stored, term, log_term);
    return 0;
}

/* What storaged had applied before a crash is committed (invariant 20). log_open has refused a log
 * that lacks a proven entry. An entry without proof may belong to other data, so storaged must not
 * wait for it if the log lacks it. */
static uint64_t check_applied_file(struct consensus *consensus, uint64_t stored_index)
{
    struct applied_entry entry = applied_file_read();
    if (entry.index <= stored_index)
        return stored_index;
    if (consensus->log && entry.index <= log_last_index(consensus->log) && entry.term &&
        log_term_at(consensus, entry.index) == entry.term)
        return entry.index;
    int code = applied_file_clear();
    logger_warning("catch_up_skipped", "reason=\"run/applied: %s\"",
                   code ? strerror(-code) : "its entry is not in the log");
    return stored_index;
}

/* Starts the core. */
static int start_running(struct consensus *consensus, uint64_t stored_index, struct error *error)
{
    int code = start_core(consensus, error);
    if (code)
        return code;
    /* If this fails, the file merely proves nothing. */
    (void)applied_file_claim(consensus->hard_state.identity.number);
    consensus->phase = PHASE_RUNNING;
    consensus->members_changed = true;
    consensus->tick_ms = loop_now_ms(consensus->options.loop);
    consensus_step(consensus, (struct raft_event){.type = RAFT_ON_STORED, .index = stored_index});
    struct applied_entry acknowledged =
        applied_file_read_acknowledged(consensus_cluster_number(consensus));
    consensus_on_committed(consensus, acknowledged.index, acknowledged.term);
    consensus_step(consensus, (struct raft_event){.type = RAFT_ON_TICK});
    consensus_start_timer(consensus);
    consensus_answer_again(consensus, consensus->last_append.from);
    return 0;
}

static int start_without_log(struct consensus *consensus, struct error *error)
{
    if (consensus->phase != PHASE_WAITING)
        return 0;
    consensus->phase = PHASE_WITHOUT_LOG;
    consensus->membership = (struct membership){0};
    consensus->members_changed = true;
    return start_core(consensus, error);
}

/* With seeds, seeds.c decides. */
static bool creates_cluster(const struct config *config)
{
    struct reason aside;
    char quoted[sizeof(aside.text) + 64];
    if (!config->bootstrap || config->seeds_count)
        return false;
    if (!aside_file_read(&aside))
        return true;
    logger_warning("joining", "reason=%s", logger_quoted(quoted, sizeof(quoted), aside.text));
    return false;
}

int consensus_on_store_status(struct consensus *consensus, uint64_t stored_index,
                              uint64_t stored_term, enum consensus_next *ret_next,
                              struct error *error)
{
    consensus->store_reports++;
    const struct install *install = &consensus->hard_state.install;
    int code = 0;
    *ret_next = CONSENSUS_FEED;
    if (install->is_pending && install->index == 0 && stored_index > 0) {
        *ret_next = CONSENSUS_EMPTY_STORE;
        return 0;
    }
    if (install->is_pending)
        code = end_install(consensus, stored_index, stored_term, error);
    /* A store of a later term shows that raft/ was replaced, which is refused below. */
    if (!code && consensus->damaged_path[0] && stored_term <= consensus->hard_state.raft.term)
        return start_without_log(consensus, error);
    if (!code && check_overlap(consensus, stored_index, stored_term, error))
        return consensus_give_up_log(consensus, stored_term, error)
                   ? start_without_log(consensus, error)
                   : add_remedy(-EBADMSG, error);
    uint64_t applied_index = code ? 0 : check_applied_file(consensus, stored_index);
    if (!code && consensus->phase == PHASE_NO_CLUSTER) {
        if (!creates_cluster(consensus->options.config)) {
            *ret_next = CONSENSUS_IDLE;
            return 0;
        }
        code = consensus_create_cluster(consensus, error);
    }
    if (!code && consensus->phase == PHASE_WAITING)
        code = start_running(consensus, applied_index, error);
    return code;
}

/* ---- opening ---- */

static bool has_log_files(void)
{
    bool found = false;
    DIR *directory = opendir("raft");
    for (struct dirent *entry = directory ? readdir(directory) : NULL; entry;
         entry = readdir(directory)) {
        size_t length = strlen(entry->d_name);
        found = found || (length == 24 && !strcmp(entry->d_name + 20, ".log"));
    }
    if (directory)
        (void)closedir(directory);
    return found;
}

/* If a replacement of the store was interrupted, the log is opened after storaged has reported its
 * status. The members are known before that, because the front ends ask for them. */
static int open_state(struct consensus *consensus, struct error *error)
{
    int code = hard_state_load(&consensus->hard_state, consensus->options.config->node_id, error);
    if (code == -ENOENT && has_log_files())
        return error_set(error, -EBADMSG, "raft/hard_state is missing, but the log files exist");
    if (code)
        return code == -ENOENT ? 0 : code;
    consensus->phase = PHASE_WAITING;
    if (consensus->hard_state.install.is_pending) {
        consensus->membership = consensus->hard_state.install.membership;
        return 0;
    }
    code = consensus_open_log(consensus, error);
    return code || !consensus->log
               ? code
               : load_members(consensus, log_configuration_index(consensus->log),
                              &consensus->membership, error);
}

int consensus_open(struct consensus **ret_consensus, const struct consensus_options *options,
                   struct error *error)
{
    struct consensus *consensus = memory_new_zeroed(1, sizeof(*consensus));
    int guard_fd; /* stays open until the process ends */
    consensus->options = *options;
    consensus->raft.role = RAFT_FOLLOWER;
    consensus->keep_after_index = UINT64_MAX;
    int code = datadir_make(DATADIR_RAFT_PATH, error);
    if (!code)
        code = datadir_lock_directory(DATADIR_RAFT_PATH, "raftd", LIMIT_LOCK_WAIT_MS, &guard_fd,
                                      error);
    if (!code && (code = worker_new(&consensus->compaction.worker, options->loop)))
        (void)error_set_errno(error, code, "cannot start a thread");
    if (!code)
        code = open_state(consensus, error);
    if (code) {
        consensus_close(consensus);
        return add_remedy(code, error);
    }
    (void)remove(DATADIR_REFUSED_PATH);
    *ret_consensus = consensus;
    return 0;
}

void consensus_close(struct consensus *consensus)
{
    if (!consensus)
        return;
    loop_timer_cancel(consensus->options.loop, &consensus->tick_timer);
    worker_free(consensus->compaction.worker);
    if (consensus->log)
        log_seal(consensus->log);
    log_close(consensus->log);
    free(consensus);
}
