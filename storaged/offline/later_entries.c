#include "storaged/offline/later_entries.h"

#include "common/datadir.h"
#include "common/file.h"
#include "common/text.h"
#include "storaged/offline/tools.h"

#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define ANSWER "last="

/* Returns UINT64_MAX if the log cannot be read. conure-raftd then prints the reason. */
static uint64_t ask_last_index(char *data_dir)
{
    char own[PATH_MAX] = "", program[PATH_MAX + 16], answer[64] = "";
    char *words[] = {program, (char[]){"--last-index"}, (char[]){"--data-dir"}, data_dir, NULL};
    posix_spawn_file_actions_t actions;
    uint64_t last = UINT64_MAX;
    int fds[2];
    pid_t pid;
    if (readlink("/proc/self/exe", own, sizeof(own) - 1) < 0 || pipe2(fds, O_CLOEXEC))
        return last;
    (void)snprintf(program, sizeof(program), "%s/conure-raftd", dirname(own));
    (void)posix_spawn_file_actions_init(&actions);
    if (!posix_spawn_file_actions_adddup2(&actions, fds[1], STDOUT_FILENO) &&
        !posix_spawn(&pid, program, &actions, NULL, words, environ))
        (void)waitpid(pid, NULL, 0);
    (void)posix_spawn_file_actions_destroy(&actions);
    (void)close(fds[1]);
    bool has_answer = read(fds[0], answer, sizeof(answer) - 1) > (ssize_t)strlen(ANSWER);
    (void)close(fds[0]);
    const char *digits = answer + strlen(ANSWER);
    return has_answer && text_read_number(digits, strcspn(digits, "\n"), &last) ? last : UINT64_MAX;
}

int later_entries_check(const char *path, uint64_t index, struct error *error)
{
    static const char tree[] = "/" DATADIR_TREE_PATH;
    char data_dir[PATH_MAX], log[PATH_MAX + sizeof(DATADIR_RAFT_PATH)];
    size_t length = realpath(path, data_dir) ? strlen(data_dir) : 0;
    if (length <= strlen(tree) || strcmp(data_dir + length - strlen(tree), tree) != 0)
        return 0;
    data_dir[length - strlen(tree)] = '\0';
    (void)snprintf(log, sizeof(log), "%s/" DATADIR_RAFT_PATH, data_dir);
    if (!file_is_present(log) || ask_last_index(data_dir) <= index)
        return 0;
    return error_set(error, TOOLS_FAILED,
                     "it has the changes until revision %llu. Later ones may be in %s: to keep "
                     "them, copy this data directory, and run conure-launch recover with the "
                     "node's settings and --data-dir COPY. To do "
                     "without them, copy " DATADIR_TREE_NAME " to another directory, and use the "
                     "copy. If a file is damaged, use conure-launch restore --salvage",
                     (unsigned long long)index, log);
}
