#include "deploy/admin/help.h"

#include "common/config/usage.h"
#include "deploy/admin/base/fail.h"

#include <string.h>

static const char usage[] = "usage: conure-launch help [COMMAND|TOPIC]\n"
                            "Explains a command, or one of these topics.\n\n"
                            "topics:\n"
                            "  settings    \tthe settings of a node, with their defaults\n"
                            "  node        \tthe signals and variables of a running node\n"
                            "  exit-codes  \twhat each exit code means\n";

static const char node[] =
    "The launcher stays in the foreground, and writes the log of all daemons to standard error. "
    "It restarts a daemon that crashes, or that does not respond for 10 seconds. The daemons and "
    "conure-admin, which carries out the commands, must be in the same directory as "
    "conure-launch.\n\n"
    "signals:\n"
    "  SIGTERM, SIGINT  \tstop the node cleanly; a second SIGINT kills the daemons\n"
    "  SIGHUP           \treload the configuration, and log the result\n\n"
    "variables:\n"
    "  CONURE_CONFIG    \tthe default for --config\n"
    "  CONURE_LOG       \tthe log level: \"error\", \"warning\", \"info\" (the default) or "
    "\"debug\"\n"
    "  NOTIFY_SOCKET    \tset by systemd, so that the launcher reports readiness\n"
    "  WATCHDOG_USEC    \tset by systemd, so that the launcher notifies the watchdog\n"
    "  LISTEN_FDS       \tset by systemd, so that the client ports stay open while the node "
    "restarts\n";

static const char exit_codes[] =
    "The systemd unit restarts a node that fails, except after the exit codes 2 and 125.\n\n"
    "  0    \tsuccess, or the node has stopped on request\n"
    "  1    \tfailure; for a node, the cause may be temporary, such as a port in use\n"
    "  2    \tinvalid flags or settings\n"
    "  3    \t\"restore --follow\" has migrated nothing, but etcd may be stopped or may refuse "
    "writes; see move.md\n"
    "  4    \t\"restore --follow\" has migrated the data, but not all nodes vote yet; see "
    "move.md\n"
    "  125  \tthe node cannot start until you remove the cause, such as missing permissions or "
    "damaged files\n";

int help_run(const struct config *, int words_count, char **words)
{
    const char *topic = words_count == 2 ? words[1] : "";
    if (!strcmp(topic, "--help") || !strcmp(topic, "-h"))
        return usage_print(usage);
    if (!strcmp(topic, "settings"))
        return usage_print_settings();
    if (!strcmp(topic, "node"))
        return usage_print(node);
    if (!strcmp(topic, "exit-codes"))
        return usage_print(exit_codes);
    return fail(EXIT_CODE_USAGE, "help: name one command, or settings, node or exit-codes");
}
