#include "deploy/admin/doctor/program.h"

#include <linux/limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

int program_run(const char *command, char *ret_line, size_t line_bytes)
{
    char directory[PATH_MAX] = "", line[PATH_MAX + 256];
    ret_line[0] = '\0';
    if (readlink("/proc/self/exe", directory, sizeof(directory) - 1) < 0)
        return -1;
    *strrchr(directory, '/') = '\0';
    snprintf(line, sizeof(line), "\"%s\"/%s 2>&1", directory, command);
    FILE *output = popen(line, "re");
    if (!output)
        return -1;
    if (!fgets(ret_line, (int)line_bytes, output))
        ret_line[0] = '\0';
    ret_line[strcspn(ret_line, "\n")] = '\0';
    return pclose(output);
}
