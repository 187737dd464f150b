#include "deploy/admin/node/offline.h"

#include "deploy/admin/base/fail.h"
#include "deploy/admin/node/kinds.h"

#include <assert.h>
#include <errno.h>
#include <sys/wait.h>

struct program offline_task(const struct config *config, unsigned kind, const char *data_dir,
                            const char *flag, const char *value)
{
    assert(kind == KIND_STORAGED || kind == KIND_RAFTD);
    return (struct program){.words = {kinds[kind].program, "--node-id", config->node_id,
                                      "--data-dir", data_dir, flag, value},
                            .hides_settings = true};
}

int offline_run(struct program task, char ret_output[OFFLINE_OUTPUT_BYTES])
{
    struct error error = {""};
    int status = program_run(task, ret_output, ret_output ? OFFLINE_OUTPUT_BYTES : 0, &error);
    if (status >= 0 && WIFEXITED(status))
        return WEXITSTATUS(status);
    if (status >= 0)
        status =
            error_set(&error, -EPIPE, "%s was ended by signal %d", task.words[0], WTERMSIG(status));
    return fail_with(status, &error);
}
