/* conure-admin receives the arguments of conure-launch unchanged. It carries out the command, or
 * starts a node if there is none. */
#include "common/buffer.h"
#include "common/config/environment.h"
#include "deploy/admin/client.h"
#include "deploy/admin/doctor/doctor.h"
#include "deploy/admin/help.h"
#include "deploy/admin/init/init.h"
#include "deploy/admin/migration/from_etcd/from_etcd.h"
#include "deploy/admin/migration/move/standby.h"
#include "deploy/admin/migration/to_etcd.h"
#include "deploy/admin/new_key.h"
#include "deploy/admin/ready.h"
#include "deploy/admin/recover.h"
#include "deploy/admin/refuse.h"
#include "deploy/admin/reload.h"
#include "deploy/admin/restore.h"
#include "deploy/admin/self_test.h"
#include "deploy/admin/start.h"
#include "deploy/launch/child.h"
#include "deploy/launch/plan.h"

#include <string.h>

/* Its purpose is the text of describe_commands. */
static struct config_program launch_program = {
    .name = "conure-launch",
    .operands = "[COMMAND]",
    .has_late_flags = true,
    .shown_settings = "--data-dir",
};

static const struct config_program new_key_program = {
    .name = "conure-launch",
    .purpose =
        "Creates a key for cluster_key_file. Writes it to the new FILE, which only this user can "
        "access, or to standard output.",
    .operands = "new-key [FILE]",
    .has_late_flags = true,
    .shown_settings = "",
};

static const struct config_program new_token_program = {
    .name = "conure-launch",
    .purpose =
        "Creates a token for initial_token_file. Writes it to the new FILE, which only this user "
        "can access, or to standard output.",
    .operands = "new-token [FILE]",
    .has_late_flags = true,
    .shown_settings = "",
};

static const struct config_program self_test_program = {
    .name = "conure-launch",
    .purpose =
        "Shows whether the sandboxes of the daemons work on this machine. No node needs to run.",
    .operands = "self-test",
    .has_late_flags = true,
    .shown_settings = "--data-dir",
};

/* Returns the exit code. words[0] is the name of the command, if its program has operands. */
typedef int command_fn(const struct config *config, int words_count, char **words);

static const struct command {
    const char *name;
    const char *usage; /* what follows the name; NULL: the command is not for users */
    command_fn *run;
    const struct config_program *program; /* its flags and --help; NULL: it reads them itself */
    const char *help;
} commands[] = {
    {"init", "DIR NAME=HOST...", init_run, NULL, "create the files of a new cluster"},
    {"status", "[--json]", client_run, &client_status_program, "show the state of each daemon"},
    {"start", "DAEMON", client_run_for_daemon, &client_start_program,
     "start a daemon that was stopped or has failed"},
    {"stop", "DAEMON", client_run_for_daemon, &client_stop_program,
     "stop one daemon, and leave the others running"},
    {"restart", "DAEMON", client_run_for_daemon, &client_restart_program,
     "stop one daemon, and start it again"},
    {"reload", "", client_run, &client_reload_program, "apply a changed configuration file"},
    {"ready", "[URL]", ready_run, &ready_program, "exit with 0 if the node can serve clients"},
    {"doctor", "", doctor_run, &doctor_program, "find problems, and name their remedies"},
    {"bootstrap", "", bootstrap_run, &bootstrap_program, "create an empty cluster on this node"},
    {"restore", "FILE|DIR", restore_run, &restore_program,
     "restore a backup, --follow etcd, or --salvage data"},
    {"recover", "", recover_run, &recover_program, "recover a cluster that has lost its quorum"},
    {"from-etcd", "[FILE]", from_etcd_run, NULL, "convert the settings of an etcd member"},
    {"standby", "", standby_run, &standby_program, "keep a member's copy for \"restore --follow\""},
    {"to-etcd", "FILE", to_etcd_run, &to_etcd_program, "save the data as a snapshot for etcd"},
    {"new-key", "[FILE]", new_key_run, &new_key_program, "create a key for cluster_key_file"},
    {"new-token", "[FILE]", new_token_run, &new_token_program,
     "create a token for initial_token_file"},
    {"self-test", "", self_test_run, &self_test_program,
     "show whether the daemons' sandboxes work here"},
    {"help", "[COMMAND|TOPIC]", help_run, NULL,
     "explain a command; \"help help\" lists the topics"},
    {PLAN_RELOAD, NULL, reload_run, NULL},
    {PLAN_RESTART, NULL, reload_note_restart, NULL},
    {PLAN_CHECK, NULL, reload_check_files, NULL},
    {PLAN_REFUSE, NULL, refuse_run, NULL},
};
#define COMMANDS (sizeof(commands) / sizeof(*commands))

/* The text of --help before the flags. completion.bash takes the commands from it. */
static const char *describe_commands(void)
{
    static struct buffer text;
    buffer_printf(&text,
                  "Without a command, conure-launch runs a ConureDB node. A command acts on the "
                  "node that --config or --data-dir selects. Without these flags, it uses the "
                  "node in ./data, or else the installed one in /etc/conuredb/conuredb.yaml.\n\n"
                  "commands:");
    for (size_t i = 0; i < COMMANDS; i++)
        if (commands[i].usage)
            buffer_printf(&text, "\n  %-9s %-16s  \t%s", commands[i].name, commands[i].usage,
                          commands[i].help);
    buffer_append(&text, "", 1);
    return (const char *)text.bytes;
}

/* Returns the index of the command, or argc if there is none. Flags may precede it. */
static int find_word(int argc, char **argv)
{
    int at = 1;
    while (at < argc && argv[at][0] == '-' && strcmp(argv[at], "--") != 0) {
        bool takes_next = false;
        for (size_t i = 0; i < COMMANDS; i++)
            takes_next |= commands[i].program && config_takes_next(commands[i].program, argv[at]);
        at += takes_next ? 2 : 1;
    }
    at += at < argc && !strcmp(argv[at], "--");
    return at < argc ? at : argc;
}

static const struct command *find_command(const char *name)
{
    for (size_t i = 0; i < COMMANDS; i++)
        if (!strcmp(name, commands[i].name))
            return &commands[i];
    return nullptr;
}

/* "help" means "--help", and "help COMMAND" means "COMMAND --help". */
static void rewrite_help(int argc, char **argv)
{
    if (argc < 2 || argc > 3 || strcmp(argv[1], "help") != 0)
        return;
    const struct command *command = argc == 3 ? find_command(argv[2]) : nullptr;
    if (command && command->usage)
        argv[1] = argv[2];
    if (argc == 2 || (command && command->usage))
        argv[argc - 1] = "--help";
}

int main(int argc, char **argv)
{
    static struct config config;
    const char *names[COMMANDS + 1] = {NULL};
    rewrite_help(argc, argv);
    int word = find_word(argc, argv);
    const struct command *command = word < argc ? find_command(argv[word]) : nullptr;
    for (size_t i = 0, listed = 0; i < COMMANDS; i++)
        if (commands[i].usage)
            names[listed++] = commands[i].name;
    launch_program.purpose = describe_commands();

    struct error error = {""};
    if ((!command || command->usage) && environment_check(&error))
        config_exit(&launch_program, &error);
    if (!command) {
        const char *unknown = word < argc ? argv[word] : NULL;
        if (unknown) /* "stat --json" has a wrong command, not a wrong flag */
            launch_program.flags = client_status_program.flags;
        (void)config_load_or_exit(&config, &launch_program, argc, argv);
        return unknown ? client_fail_unknown("command", unknown, names) : start_run(&config, argv);
    }
    child_hold_stop_signals(false);
    if (!command->program && command->usage && word > 1 && !strcmp(argv[1], "--help"))
        return command->run(NULL, 2, (char *[]){argv[word], argv[1], NULL});
    if (!command->program && word > 1)
        config_exit(&launch_program, &(struct error){"the flags of this command must follow it"});
    if (!command->program)
        return command->run(NULL, argc - word, argv + word);
    if (!command->program->operands) { /* the name would be refused as an operand */
        memmove(argv + word, argv + word + 1, (size_t)(argc - word) * sizeof(*argv));
        argc--;
    }
    int operands = config_load_or_exit(&config, command->program, argc, argv);
    return command->run(&config, argc - operands, argv + operands);
}
