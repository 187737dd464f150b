#include "proto/contracts/aside_file.h"

#include "common/datadir.h"
#include "common/file.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

int aside_file_write(const struct reason *reason)
{
    char line[sizeof(*reason)];
    int length = snprintf(line, sizeof(line), "%s %s", reason->code, reason->text);
    int code = reason->code[0]
                   ? file_replace("aside.write", DATADIR_ASIDE_PATH, line, (size_t)length)
                   : file_unlink("aside.write", DATADIR_ASIDE_PATH);
    return code == -ENOENT ? 0 : code;
}

/* A file without a reason still keeps the node from creating a cluster. */
bool aside_file_read(struct reason *ret_reason)
{
    char line[sizeof(*ret_reason) + 1] = "";
    size_t length = 0;
    if (file_read_whole("aside.read", DATADIR_ASIDE_PATH, line, sizeof(line) - 1, &length) ==
        -ENOENT)
        return false;
    char *space = strchr(line, ' ');
    if (space && space > line) {
        *space = '\0';
        reason_set(ret_reason, line, "%s", space + 1);
    } else {
        reason_set(ret_reason, BECAUSE(data_aside));
    }
    return true;
}
