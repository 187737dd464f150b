#include "deploy/admin/client.h"

#include "common/buffer.h"
#include "common/datadir.h"
#include "common/json_tree.h"
#include "deploy/admin/base/fail.h"
#include "deploy/admin/node/admin_limits.h"
#include "deploy/admin/node/kinds.h"
#include "deploy/admin/table.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

static const char *is_json;
static const struct config_flag flags[] = {
    {"json", NULL, "print the result as JSON", &is_json},
    {NULL},
};
/* The other commands parse --json only to say where it belongs. */
static const struct config_flag refused_flags[] = {{"json", nullptr, nullptr, &is_json}, {}};

#define OF_A_RUNNING_NODE                                                                          \
    .name = "conure-launch", .has_late_flags = true, .finds_node = true,                           \
    .shown_settings = "--data-dir"

const struct config_program client_status_program = {
    OF_A_RUNNING_NODE,
    .purpose =
        "Shows the state, process ID, uptime, number of restarts and memory use of each daemon "
        "of a running node.",
    .operands = "status",
    .flags = flags,
};

const struct config_program client_start_program = {
    OF_A_RUNNING_NODE,
    .purpose =
        "Starts a daemon that was stopped or has failed. DAEMON is " KINDS_NAMES
        ". After starting raftd "
        "or storaged, the command waits until the node has caught up, or until something has "
        "prevented that for 3 seconds.",
    .operands = "start DAEMON",
    .flags = refused_flags,
};

const struct config_program client_stop_program = {
    OF_A_RUNNING_NODE,
    .purpose = "Stops one daemon, and leaves the others running. DAEMON is " KINDS_NAMES
               ". To stop the whole "
               "node, send SIGTERM to the launcher.",
    .operands = "stop DAEMON",
    .flags = refused_flags,
};

const struct config_program client_restart_program = {
    OF_A_RUNNING_NODE,
    .purpose =
        "Stops one daemon, starts it again, and then waits like \"start\". DAEMON is " KINDS_NAMES
        ". "
        "The node refuses no connection in the meantime, and requests wait for the daemon. After "
        "you have installed a new release, this command upgrades only that daemon.",
    .operands = "restart DAEMON",
    .flags = refused_flags,
};

const struct config_program client_reload_program = {
    OF_A_RUNNING_NODE,
    .purpose =
        "Makes the node read its configuration file again, and restart the daemons whose "
        "settings have changed. The flags of this command only select the node, and change no "
        "setting.\n\n"
        "If the file is invalid, a daemon cannot use the new settings, or a changed setting "
        "needs a restart of the node, the command fails, and the node keeps its old settings.",
    .operands = "reload",
    .flags = refused_flags,
};

static int client_connect(const char *data_dir, int *ret_fd, struct error *error)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = DATADIR_CONTROL_PATH};
    struct timeval timeout = {.tv_sec = LAUNCH_ANSWER_MS_MAX / 1000};
    int code = datadir_visit(data_dir, error);
    if (code)
        return code;
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    code = fd < 0 ? -errno : 0;
    if (!code && (setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout)) < 0 ||
                  connect(fd, (const struct sockaddr *)&address, sizeof(address)) < 0))
        code = -errno;
    if (!code) {
        *ret_fd = fd;
        return 0;
    }
    if (fd >= 0)
        (void)close(fd);
    if (code == -ENOENT || code == -ECONNREFUSED)
        return error_set(error, code, "no launcher is running in %s", data_dir);
    return error_set_errno(error, code, "cannot reach the launcher in %s", data_dir);
}

static int client_receive(int fd, struct buffer *reply, struct error *error)
{
    while (reply->length <= LAUNCH_REPLY_BYTES_MAX) {
        ssize_t length = recv(fd, buffer_reserve(reply, 4096), 4096, 0);
        if (length < 0 && errno == EINTR)
            continue;
        if (length < 0 && errno == EAGAIN)
            return error_set(error, -ETIMEDOUT, "the launcher does not answer");
        if (length < 0)
            return error_set_errno(error, -errno, "cannot read the launcher's answer");
        if (length == 0)
            break;
        reply->length += (size_t)length;
    }
    if (reply->length == 0)
        return error_set(error, -EPIPE, "the launcher exited without an answer");
    return 0;
}

static int client_ask(const char *data_dir, const char *line, struct buffer *reply,
                      struct error *error)
{
    char sent[LAUNCH_REQUEST_BYTES_MAX + 1];
    int fd = -1;
    int code = client_connect(data_dir, &fd, error);
    if (code)
        return code;
    int length = snprintf(sent, sizeof(sent), "%s\n", line);
    if (send(fd, sent, (size_t)length, MSG_NOSIGNAL) != length)
        code = error_set(error, -EPIPE, "the launcher exited without an answer");
    if (!code)
        code = client_receive(fd, reply, error);
    (void)close(fd);
    return code;
}

/* Prints the message of an answer {"ok":...,"message":...} and returns the exit code. */
static int client_show_message(const cJSON *reply)
{
    const char *message = json_get_text_or(reply, "message", NULL);
    if (!cJSON_IsTrue(json_get(reply, "ok")))
        return fail(EXIT_CODE_FAILURE, "%s",
                    message ? message : "the launcher's answer is invalid");
    printf("%s\n", message ? message : "done");
    return EXIT_CODE_OK;
}

static int client_show(const struct buffer *text)
{
    cJSON *reply = cJSON_ParseWithLength((const char *)text->bytes, text->length);
    int exit_code = EXIT_CODE_OK;
    if (!reply || !json_get(reply, "daemons"))
        exit_code = client_show_message(reply);
    else if (is_json)
        (void)fwrite(text->bytes, 1, text->length, stdout);
    else
        table_print(stdout, reply);
    cJSON_Delete(reply);
    if (fflush(stdout) != 0)
        return fail(EXIT_CODE_FAILURE, "cannot write to standard output");
    return exit_code;
}

static int client_send(const struct config *config, const char *line)
{
    struct error error = {""};
    struct buffer reply = {0};
    if (is_json && strcmp(line, "status") != 0)
        return fail(EXIT_CODE_USAGE, "--json: only the command status has this flag");
    int exit_code = client_ask(config->data_dir, line, &reply, &error)
                        ? fail(EXIT_CODE_FAILURE, "%s", error.text)
                        : client_show(&reply);
    buffer_free(&reply);
    return exit_code;
}

int client_run(const struct config *config, int words_count, char **words)
{
    if (words_count == 1)
        return client_send(config, words[0]);
    return fail(EXIT_CODE_USAGE, "%s: unexpected argument \"%.40s\"", words[0], words[1]);
}

int client_run_for_daemon(const struct config *config, int words_count, char **words)
{
    char line[LAUNCH_REQUEST_BYTES_MAX];
    const char *names[KINDS_COUNT + 1] = {NULL};
    if (words_count != 2)
        return fail(EXIT_CODE_USAGE, "%s: name one daemon: " KINDS_NAMES, words[0]);
    for (unsigned i = 0; i < KINDS_COUNT; i++)
        names[i] = kinds[i].name;
    if (!kinds_find(words[1]))
        return client_fail_unknown("daemon", words[1], names);
    snprintf(line, sizeof(line), "%s %s", words[0], words[1]);
    return client_send(config, line);
}

int client_fail_unknown(const char *what, const char *word, const char *const *allowed)
{
    const char *near = config_suggest(word, allowed);
    fprintf(stderr, "conure-launch: unknown %s \"%.40s\": ", what, word);
    if (near)
        fprintf(stderr, "did you mean %s?", near);
    for (unsigned i = 0; !near && allowed[i]; i++)
        fprintf(stderr, "%s%s", !i ? "use " : allowed[i + 1] ? ", " : " or ", allowed[i]);
    fputc('\n', stderr);
    return EXIT_CODE_USAGE;
}
