#include "deploy/launch/command.h"

#include "deploy/launch/kinds.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

const struct config_program launch_program = {
    .name = "conure-launch",
    .purpose =
        "Starts the daemons of a ConureDB node and keeps them running. A command is sent to the "
        "launcher in the\ndata directory; D is " KINDS_NAMES ". new-key creates a "
        "cluster_key_file,\nnew-token an initial_token_file. ready exits with 0 if the node is "
        "ready.\nself-test shows whether the sandboxes of the daemons work on this "
        "machine. from-etcd converts etcd's settings.",
    .operands = "[status [--json] | start D | stop D | restart D | reload | ready | new-key [FILE] "
                "| new-token [FILE] | self-test | "
                "restore FILE | recover | doctor | from-etcd [FILE]]",
    .has_late_flags = true,
};

int command_find(const struct config_program *program, int argc, char **argv)
{
    int at = 1;
    while (at < argc && argv[at][0] == '-' && strcmp(argv[at], "--") != 0)
        at += config_takes_next(program, argv[at]) ? 2 : 1;
    at += at < argc && !strcmp(argv[at], "--");
    return at < argc ? at : argc;
}

int command_execute(char **argv)
{
    char directory[PATH_MAX], path[PATH_MAX + 32];
    struct error error = {""};
    if (!kinds_find_programs(directory, NULL, &error)) {
        snprintf(path, sizeof(path), "%s/conure-admin", directory);
        execv(path, argv);
        (void)error_set_errno(&error, -errno, "cannot run %s", path);
    }
    fprintf(stderr, "conure-launch: %s\n", error.text);
    return EXIT_CODE_USAGE;
}
