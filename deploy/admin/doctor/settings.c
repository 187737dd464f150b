/* Decides which configuration is checked: the one that this command was given, or the one with which
 * the node was started. The second is often more complete, because of flags and variables. */
#include "common/config/value.h"
#include "deploy/admin/base/user.h"
#include "deploy/admin/doctor/checks.h"
#include "deploy/admin/node/invocation.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

static const struct config *defaults(void)
{
    static const struct config_program program = {.name = "conure-launch"};
    static struct config config;
    char *nothing[] = {NULL}, **variables = environ;
    int operands;
    if (config.node_id[0])
        return &config;
    environ = nothing;
    (void)config_load(&config, &program, 1, nothing, &operands, NULL);
    environ = variables;
    return &config;
}

static bool is_equal(const struct config_key *key, const struct config *a, const struct config *b)
{
    return !memcmp((const char *)a + key->offset, (const char *)b + key->offset, key->bytes);
}

/* The first key except data_dir that is set in `given`, and has another value in `other`; or NULL. */
static const char *find_difference(const struct config *given, const struct config *other)
{
    for (const struct config_key *key = config_keys; key->name; key++)
        if (key->kind != KIND_PATH && !is_equal(key, given, defaults()) &&
            !is_equal(key, given, other))
            return key->name;
    return NULL;
}

bool settings_are_defaults(const struct config *config)
{
    return !find_difference(config, defaults());
}

/* A stopped node may be about to start in another way, so every given setting rules out the old ones. */
void check_settings(struct doctor *doctor)
{
    static struct config started;
    const struct config *given = doctor->config;
    struct error error = {""};
    bool is_bare = settings_are_defaults(given);
    user_become_node();
    int code = !doctor->is_new && (is_bare || doctor->is_running)
                   ? invocation_load(&started, &error)
                   : -ENOENT;
    user_return();
    const char *difference = code ? NULL : find_difference(given, &started);
    if (!code && !difference) {
        memcpy(started.data_dir, given->data_dir, sizeof(started.data_dir));
        doctor->config = &started;
        finding_ok("the file, variables and flags of the node's last start");
    } else if (difference) {
        finding_ok("those of this command; the running node was started with another %s",
                   difference);
    } else if (is_bare && code != -ENOENT) {
        finding_problem("configuration.md",
                        "the node cannot start as it did last time: %s" THEN
                        "Correct this, or give this command the node's new --config.",
                        error.text);
    } else if (is_bare) {
        finding_ok("the defaults; if the node has others, give this command the same "
                   "--config, flags and variables");
    } else {
        finding_ok("those of this command");
    }
}
