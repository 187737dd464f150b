#include "common/config/hostname.h"

#include <errno.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

int hostname_expand(const char *text, struct buffer *into, struct error *error)
{
    static const char mark[] = "{hostname}";
    for (const char *found; (found = strstr(text, mark)); text = found + strlen(mark)) {
        char name[HOST_NAME_MAX + 1] = "";
        if (gethostname(name, sizeof(name)) < 0 || !strcspn(name, "."))
            return error_set(error, -EINVAL, "this machine has no host name");
        buffer_printf(into, "%.*s%.*s", (int)(found - text), text, (int)strcspn(name, "."), name);
    }
    buffer_append(into, text, strlen(text) + 1);
    return 0;
}
