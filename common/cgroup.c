#include "common/cgroup.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define LINE_BYTES 1024u

uint64_t cgroup_read(const char *directory, const char *name, const char *label, unsigned index)
{
    char text[3 * LINE_BYTES];
    unsigned long long numbers[2] = {UINT64_MAX, UINT64_MAX};
    assert(index < 2);
    (void)snprintf(text, sizeof(text), "%s/%s", directory, name);
    FILE *file = fopen(text, "re");
    while (file && fgets(text, sizeof(text), file))
        if (!strncmp(text, label, strlen(label)))
            (void)sscanf(text + strlen(label), "%llu %llu", &numbers[0], &numbers[1]);
    if (file)
        (void)fclose(file);
    return numbers[index];
}

/* A line has the group in version 2, "0::/system.slice/a.service", or in version 1,
 * "4:cpu,cpuacct:/system.slice/a.service". There, each controller has a directory or a link. */
static void walk_line(char *line, const char *controller, cgroup_fn *fn, void *context)
{
    char directory[2 * LINE_BYTES];
    (void)strsep(&line, ":");
    char *names = strsep(&line, ":"), *group = strsep(&line, "\n");
    bool is_version_1 = group && names[0], applies = group && !is_version_1;
    while (group && names && !applies)
        applies = !strcmp(strsep(&names, ","), controller);
    for (char *end = applies ? strchr(group, '\0') : NULL; end; end = strrchr(group, '/')) {
        *end = '\0';
        (void)snprintf(directory, sizeof(directory), "/sys/fs/cgroup%s%s%s",
                       is_version_1 ? "/" : "", is_version_1 ? controller : "", group);
        fn(context, directory, is_version_1);
    }
}

void cgroup_walk(pid_t pid, const char *controller, cgroup_fn *fn, void *context)
{
    char line[LINE_BYTES] = "/proc/self/cgroup";
    if (pid)
        (void)snprintf(line, sizeof(line), "/proc/%d/cgroup", (int)pid);
    FILE *groups = fopen(line, "re");
    while (groups && fgets(line, sizeof(line), groups))
        walk_line(line, controller, fn, context);
    if (groups)
        (void)fclose(groups);
}
