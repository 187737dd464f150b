#include "httpd/backend/program.h"

#include "common/cores.h"
#include "common/datadir.h"
#include "common/logger.h"
#include "common/memory_limit.h"
#include "common/process/daemon.h"
#include "common/process/inherit.h"
#include "common/process/listen.h"
#include "common/process/replaced.h"
#include "common/process/sandbox.h"
#include "common/process/socket_owner.h"
#include "httpd/backend/auth/initial_token.h"
#include "httpd/backend/front.h"
#include "httpd/http/certificate.h"
#include "httpd/http/listener.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

static const struct program *program;

/* If the node stops, this is the last copy of the socket. */
static void drain(struct front *front)
{
    if (server_is_stopping(&front->server))
        return;
    front_drain(front);
    (void)close(front->server.listen_fd);
}

static void drain_when_retired(void *context)
{
    static struct loop_timer timer;
    struct front *front = context;
    if (server_retire(&front->server))
        loop_timer_set(front->loop, &timer, loop_now_ms(front->loop) + HTTPD_DRAIN_POLL_MS,
                       drain_when_retired, front);
    else
        drain(front);
}

static void on_stop_signal(void *context, int signal_number)
{
    logger_info("draining", "signal=%d", signal_number);
    inherit_notify("STOPPING=1");
    if (inherit_has_mark(INHERIT_RESTART_FRONT))
        drain_when_retired(context);
    else
        drain(context);
}

/* Landlock cannot hide one file of a directory. Without Landlock, sandbox_enter has already warned. */
static void warn_if_key_is_readable(const struct config *config)
{
    if (!sandbox_hides("/"))
        return;
    int fd =
        config->cluster_key_file[0] ? open(config->cluster_key_file, O_RDONLY | O_CLOEXEC) : -1;
    if (fd < 0)
        return;
    (void)close(fd);
    logger_warning("sandbox_incomplete",
                   "missing=cluster_key_file reason=\"%s can read it, because it is in the "
                   "directory of tls_cert, tls_key or tls_client_ca, or below /usr\"",
                   program->name);
}

/* Tools use the socket of the first process. */
static int open_admin_socket(int *ret_fd, struct error *error)
{
    char path[48], suffix[16] = "";
    if (!program->admin_path)
        return 0;
    if (daemon_number() > 1)
        snprintf(suffix, sizeof(suffix), ".%u", daemon_number());
    snprintf(path, sizeof(path), "%s%s", program->admin_path, suffix);
    return listener_open_local(path, ret_fd, error);
}

static int serve(struct front *front, int admin_fd)
{
    char address[LIMIT_ADDRESS_BYTES_MAX + 8];
    config_address_format(program->address_of(front->config), address, sizeof(address));
    logger_info("ready", "%s=%s", program->address_key, address);
    certificate_watch(front->loop);
    if (front->config->insecure)
        logger_warning("insecure", "reason=\"insecure is true: clients on other machines need no "
                                   "token as long as there is none, and no encryption\"");
    daemon_ready(front->loop);
    int exit_code = loop_run(front->loop);
    program->end(front);
    certificate_close();
    loop_free(front->loop);
    if (admin_fd >= 0)
        (void)close(admin_fd);
    logger_info("stopped", "code=%d", exit_code);
    return exit_code;
}

static void load(struct config *config, int argc, char **argv)
{
    struct error error = {""};
    (void)config_load_or_exit(config, &program->config, argc, argv);
    if (program->address_of(config)->port)
        return;
    (void)error_set(&error, 0, "%s is not set", program->address_key);
    config_exit(&program->config, &error);
}

int program_run(const struct program *which, struct front *front, int argc, char **argv)
{
    static struct config config;
    struct error error = {""};
    const char *const certificates[] = {config.tls_cert, config.tls_key, config.tls_client_ca,
                                        NULL};
    program = which;
    front->config = &config;
    share_open(program->kind);
    load(&config, argc, argv);
    daemon_begin(program->name);
    (void)memory_limit_bytes(); /* the sandbox will hide both */
    (void)cores_count();
    int listen_fd = inherit_listen_fd(), admin_fd = -1;
    int code =
        daemon_open(program->name, config.data_dir, on_stop_signal, front, &front->loop, &error);
    if (!code && listen_fd < 0)
        code = listen_open(program->address_of(&config), program->protocol, &listen_fd, &error);
    if (!code)
        code = certificate_open(&config, &error);
    if (!code && program->kind == SHARE_HTTPD)
        code = initial_token_open(&config, &error);
    if (!code)
        code = open_admin_socket(&admin_fd, &error);
    if (!code && !config.insecure)
        code = socket_owner_open(&error);
    if (!code)
        code = sandbox_enter(program->name, certificates, NULL, &error);
    if (!code)
        replaced_watch(front->loop, certificates);
    if (!code)
        warn_if_key_is_readable(&config);
    if (!code)
        code = program->start(front, listen_fd, admin_fd, &error);
    return code ? daemon_fail(code, &error) : serve(front, admin_fd);
}
