/* conure-admin carries out the commands of conure-launch, whose arguments it receives unchanged. */
#include "deploy/admin/client.h"
#include "deploy/admin/doctor/doctor.h"
#include "deploy/admin/from_etcd/from_etcd.h"
#include "deploy/admin/new_key.h"
#include "deploy/admin/ready.h"
#include "deploy/admin/recover.h"
#include "deploy/admin/restore.h"
#include "deploy/admin/self_test.h"
#include "deploy/launch/command.h"

#include <string.h>

/* Returns the exit code. words[0] is the name of the command, if its program has operands. */
typedef int command_fn(const struct config *config, int words_count, char **words);

static const struct command {
    const char *name;
    command_fn *run;
    const struct config_program *program; /* its flags and --help; NULL: it reads them itself */
} commands[] = {
    {"doctor", doctor_run, &doctor_program},       {"from-etcd", from_etcd_run, NULL},
    {"new-key", new_key_run, &launch_program},     {"recover", recover_run, &recover_program},
    {"restore", restore_run, &restore_program},    {"self-test", self_test_run, &launch_program},
    {"new-token", new_token_run, &launch_program}, {"ready", ready_run, &ready_program},
    {NULL, client_run, &client_program}, /* all others are sent to the running launcher */
};

int main(int argc, char **argv)
{
    static struct config config;
    /* Only restore has a flag of its own that takes a value. */
    int word = command_find(&restore_program, argc, argv);
    if (word == argc) {
        (void)config_load_or_exit(&config, &launch_program, argc, argv);
        config_exit(&launch_program, &(struct error){"conure-admin needs a command"});
    }
    const struct command *command = commands;
    while (command->name && strcmp(argv[word], command->name) != 0)
        command++;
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
