#include "httpd/http/capacity.h"

#include "httpd/http/limits.h"

#include <errno.h>
#include <sys/param.h>
#include <sys/resource.h>

int capacity_check(const struct config *config, struct error *error)
{
    struct rlimit files;
    uint64_t connections = MAX(config->connections_max, LIMIT_CONNECTIONS_MIN);
    unsigned long long needed = connections + MIN(connections, HTTPD_SPARE_FDS);
    if (getrlimit(RLIMIT_NOFILE, &files) < 0 || files.rlim_max >= needed)
        return 0;
    return error_set(error, -EMFILE, "the limit of open files is %llu; it must be at least %llu%s",
                     (unsigned long long)files.rlim_max, needed,
                     config->connections_max ? " for this connections_max" : "");
}

int capacity_take(const struct config *config, unsigned *ret_connections_max,
                  unsigned *ret_reserve_max, struct error *error)
{
    struct rlimit files;
    uint64_t wanted = config->connections_max ? config->connections_max : HTTPD_CONNECTIONS_DEFAULT;
    int code = capacity_check(config, error);
    if (code)
        return code;
    if (getrlimit(RLIMIT_NOFILE, &files) < 0)
        return error_set_errno(error, -errno, "cannot read the limit of open files");
    files.rlim_cur = MAX(files.rlim_cur, MIN(wanted + HTTPD_SPARE_FDS, files.rlim_max));
    if (setrlimit(RLIMIT_NOFILE, &files) < 0)
        return error_set_errno(error, -errno, "cannot raise the limit of open files");
    uint64_t spare = MIN(files.rlim_cur / 2, HTTPD_SPARE_FDS);
    *ret_connections_max = (unsigned)MIN(wanted, files.rlim_cur - spare);
    *ret_reserve_max = (unsigned)HTTPD_RESERVE_OF(spare);
    return 0;
}
