/* conure-raftd: reads the configuration and runs the event loop. */
#include "common/ballast.h"
#include "common/config/config.h"
#include "common/curl_ca.h"
#include "common/datadir.h"
#include "common/entropy.h"
#include "common/logger.h"
#include "common/memory_limit.h"
#include "common/process/daemon.h"
#include "common/process/inherit.h"
#include "common/process/replaced.h"
#include "common/process/sandbox.h"
#include "common/process/socket_owner.h"
#include "proto/message.h"
#include "raftd/members/seeds.h"
#include "raftd/new_cluster.h"
#include "raftd/raftd.h"
#include "raftd/survey.h"

static const char *position, *is_survey, *after_index, *is_end, *founders, *is_term, *is_salvage;
static const struct config_flag flags[] = {
    {"begin-cluster", "INDEX:TERM",
     "bootstrap a new single-member cluster after this entry; used by "
     "conure-launch restore and recover",
     &position},
    {"founders", "FILE",
     "with --begin-cluster: begin with these members instead; used by conure-launch restore "
     "--follow",
     &founders},
    {"current-term", NULL,
     "print the term and the cluster id; used by conure-launch restore --undo", &is_term},
    {"survey", NULL, "print a summary of the log; used by conure-launch recover", &is_survey},
    {"entries-after", "INDEX",
     "write the entries after this one to standard output; used by conure-launch recover",
     &after_index},
    {"salvage", NULL,
     "write all valid entries to standard output; used by conure-launch restore --salvage",
     &is_salvage},
    {"last-index", NULL, "print the index of the last entry; used by conure-launch restore",
     &is_end},
    {NULL},
};
static const struct config_program program = {
    .name = "conure-raftd",
    .purpose = "Keeps the Raft log of a ConureDB node, and replicates it to the other nodes. "
               "conure-launch starts this daemon.",
    .shown_settings = "--data-dir",
    .flags = flags,
};

/* ---- start and stop ---- */

/* An invalid file is an error of the configuration, so it is reported before the daemon starts. */
static struct cluster_keys *open_keys(const struct config *config)
{
    static struct cluster_keys keys;
    struct error error = {""};
    if (!config->cluster_key_file[0])
        return NULL;
    if (cluster_keys_open(&keys, config->cluster_key_file, &error))
        config_exit(&program, &error);
    return &keys;
}

static void on_stop_signal(void *context, int signal_number)
{
    (void)signal_number;
    raftd_begin_drain(context);
}

static int prepare(struct raftd *raftd, struct error *error)
{
    const struct config *config = raftd->config;
    bool shows_certificate = seeds_get_certificate(config);
    const char *const files[] = {config->cluster_key_file,
                                 config->members_file,
                                 config->tls_ca[0] ? config->tls_ca : curl_ca_system_file(),
                                 shows_certificate ? config->tls_cert : "",
                                 shows_certificate ? config->tls_key : "",
                                 NULL};
    int code =
        daemon_open("raftd", raftd->config->data_dir, on_stop_signal, raftd, &raftd->loop, error);
    if (!code)
        code = datadir_make(DATADIR_RAFT_PATH, error);
    if (!code)
        ballast_make_folder();
    (void)memory_limit_bytes(); /* the sandbox hides it */
    if (!code && !config->insecure)
        code = socket_owner_open(error);
    if (!code)
        code = sandbox_enter("raftd", files, NULL, error);
    if (!code)
        replaced_watch(raftd->loop, files);
    raftd->hello = hello_of(PROTO_ROLE_RAFTD, entropy_number(), raftd->config->node_id);
    return code ? code : raftd_open(raftd, error);
}

static int run(struct raftd *raftd)
{
    const struct log *log = consensus_log(raftd->consensus);
    logger_info("ready", "last_index=%llu", log ? (unsigned long long)log_last_index(log) : 0);
    raftd_watch_network_files(raftd);
    catch_up_flush(&raftd->catch_up, feed_health(raftd->feed));
    daemon_ready(raftd->loop);
    int exit_code = loop_run(raftd->loop);
    inherit_notify("STOPPING=1");
    raftd_close(raftd);
    loop_free(raftd->loop);
    if (exit_code == EXIT_CODE_OK)
        logger_info("stopped", "reason=signal");
    return exit_code;
}

int main(int argc, char **argv)
{
    static struct config config;
    static struct raftd raftd;
    struct error error = {""};
    config_load_or_exit(&config, &program, argc, argv);
    if (position)
        return new_cluster_begin_log(&config, position, founders);
    if (is_term)
        return new_cluster_print_term(&config);
    if (is_survey)
        return survey_print(&config);
    if (after_index)
        return survey_write_entries(&config, after_index);
    if (is_salvage)
        return survey_salvage(&config);
    if (is_end)
        return survey_print_last(&config);
    raftd.config = &config;
    raftd.keys = open_keys(&config);
    daemon_begin("raftd");
    int code = prepare(&raftd, &error);
    return code ? daemon_fail(code, &error) : run(&raftd);
}
