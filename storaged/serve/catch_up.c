#include "storaged/serve/catch_up.h"

#include "common/clock.h"
#include "common/logger.h"

#include <string.h>

/* On a full btrfs, a write needs milliseconds to fail. */
#define RETRY_MS 1000u

/* The file is read again each time, because raftd clears it if its entry will never come. */
static bool is_behind(const struct catch_up *catch_up)
{
    return catch_up->is_behind && store_applied_index(catch_up->store) < applied_file_read().index;
}

static void remember(struct catch_up *catch_up)
{
    struct applied_entry entry = {store_applied_index(catch_up->store),
                                  store_applied_term(catch_up->store)};
    catch_up->is_behind = false;
    catch_up->index = entry.index;
    if (!catch_up->retry_ms || clock_monotonic_ms() >= catch_up->retry_ms)
        catch_up->retry_ms = applied_file_write(&entry) ? clock_monotonic_ms() + RETRY_MS : 0;
}

void catch_up_open(struct catch_up *catch_up, const struct store *store)
{
    int code = applied_file_map();
    if (code) {
        logger_warning("catch_up_skipped", "reason=\"run/applied: %s\"", strerror(-code));
        return;
    }
    *catch_up = (struct catch_up){.store = store, .is_behind = true};
    if (is_behind(catch_up))
        logger_info("catching_up", "to_index=%llu", (unsigned long long)applied_file_read().index);
}

/* The next release to use the directory may be one that does not update the file. */
void catch_up_close(struct catch_up *catch_up)
{
    if (!catch_up->store)
        return;
    if (applied_file_read().index <= store_durable_index(catch_up->store))
        (void)applied_file_write(&(struct applied_entry){0});
    applied_file_unmap();
    *catch_up = (struct catch_up){0};
}

bool catch_up_is_pending(const struct catch_up *catch_up)
{
    return !catch_up->is_skipped && is_behind(catch_up);
}

void catch_up_on_applied(struct catch_up *catch_up)
{
    if (catch_up->store && store_applied_index(catch_up->store) != catch_up->index &&
        !is_behind(catch_up))
        remember(catch_up);
}

/* The data of another cluster may have a lower index. */
void catch_up_on_installed(struct catch_up *catch_up)
{
    if (catch_up->store)
        remember(catch_up);
}

void catch_up_skip(struct catch_up *catch_up, const char *reason)
{
    if (!catch_up_is_pending(catch_up))
        return;
    logger_warning("catch_up_skipped", "reason=\"%s\"", reason);
    catch_up->is_skipped = true;
}
