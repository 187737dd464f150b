#include "storaged/serve/catch_up.h"

#include "common/logger.h"

#include <errno.h>
#include <string.h>

static uint64_t target_of(const struct catch_up *catch_up)
{
    return applied_file_get(catch_up->file).index;
}

static void remember(struct catch_up *catch_up)
{
    applied_file_set(catch_up->file, (struct applied_entry){store_applied_index(catch_up->store),
                                                            store_applied_term(catch_up->store)});
}

void catch_up_open(struct catch_up *catch_up, const struct store *store)
{
    *catch_up = (struct catch_up){.store = store, .file = applied_file_map()};
    if (!catch_up->file)
        logger_warning("catch_up_skipped", "reason=\"run/applied: %s\"", strerror(errno));
    else if (catch_up_is_pending(catch_up))
        logger_info("catching_up", "to_index=%llu", (unsigned long long)target_of(catch_up));
}

/* The next release to use the directory may be one that does not update the file. */
void catch_up_close(struct catch_up *catch_up)
{
    if (!catch_up->file)
        return;
    if (target_of(catch_up) <= store_durable_index(catch_up->store))
        applied_file_set(catch_up->file, (struct applied_entry){0});
    applied_file_unmap(catch_up->file);
    catch_up->file = NULL;
}

bool catch_up_is_pending(const struct catch_up *catch_up)
{
    return catch_up->file && !catch_up->is_skipped &&
           store_applied_index(catch_up->store) < target_of(catch_up);
}

void catch_up_on_applied(struct catch_up *catch_up)
{
    if (catch_up->file && store_applied_index(catch_up->store) > target_of(catch_up))
        remember(catch_up);
}

/* The data of another cluster may have a lower index. */
void catch_up_on_installed(struct catch_up *catch_up)
{
    if (catch_up->file)
        remember(catch_up);
}

void catch_up_skip(struct catch_up *catch_up, const char *reason)
{
    if (!catch_up_is_pending(catch_up))
        return;
    logger_warning("catch_up_skipped", "reason=\"%s\"", reason);
    catch_up->is_skipped = true;
}
