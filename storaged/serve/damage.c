#include "storaged/serve/damage.h"

#include "common/datadir.h"
#include "common/file.h"
#include "common/limits.h"
#include "common/logger.h"
#include "proto/message.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define STAND_IN_PATH DATADIR_STORE_PATH "/stand-in.db"

bool damage_can_be_repaired(void)
{
    return file_is_present(DATADIR_REPLICATED_PATH);
}

/* ---- an unusable store ---- */

/* If the file cannot be written, the next process meets the damage itself. */
void damage_leave_unusable(const char *reason)
{
    if (damage_can_be_repaired())
        (void)file_replace("store.unusable", DATADIR_UNUSABLE_PATH, reason,
                           strnlen(reason, ERROR_TEXT_BYTES - 1));
}

static bool was_left_unusable(struct error *ret_reason)
{
    size_t length = 0;
    if (file_read_whole("store.unusable", DATADIR_UNUSABLE_PATH, ret_reason->text,
                        sizeof(ret_reason->text) - 1, &length))
        length = 0;
    ret_reason->text[length] = '\0';
    if (!file_unlink("store.unusable",
                     DATADIR_UNUSABLE_PATH)) /* it must not condemn a later store */
        (void)file_sync_name("store.unusable", DATADIR_UNUSABLE_PATH);
    return length > 0;
}

static bool is_regular_file(const char *path)
{
    struct stat status;
    return !stat(path, &status) && S_ISREG(status.st_mode);
}

int damage_open_store(struct damage *damage, struct store **ret_store, struct error *error)
{
    char quoted[ERROR_TEXT_BYTES + 8];
    bool is_repairable = damage_can_be_repaired() && is_regular_file(DATADIR_TREE_PATH);
    bool is_unusable = was_left_unusable(error) && is_repairable;
    int code = is_unusable ? -EBADMSG : store_open(ret_store, DATADIR_TREE_PATH, error);
    if (code != -EBADMSG)
        return code;
    if (!is_repairable) {
        struct error cause = *error;
        return error_set(error, code, "%s; " DAMAGE_REMEDY_ALONE, cause.text);
    }
    logger_error("store_unusable", "reason=%s", logger_quoted(quoted, sizeof(quoted), error->text));
    damage->is_unusable = true;
    (void)snprintf(damage->found.text, sizeof(damage->found.text), "%.255s", error->text);
    (void)file_unlink("store.stand_in", STAND_IN_PATH);
    code = store_open(ret_store, STAND_IN_PATH, error);
    (void)file_unlink("store.stand_in", STAND_IN_PATH);
    return code;
}

/* ---- reporting ---- */

bool damage_is_new(struct damage *damage, const struct store *store)
{
    if (damage->found.text[0] || !store_damage(store)[0])
        return false;
    (void)snprintf(damage->found.text, sizeof(damage->found.text), "%s", store_damage(store));
    return true;
}

void damage_fill_status(const struct damage *damage, struct store_status *status)
{
    if (!damage->found.text[0])
        return;
    status->health = PROTO_STATUS_DAMAGED;
    (void)snprintf(status->health_text, sizeof(status->health_text), "%.120s%s", damage->found.text,
                   damage_can_be_repaired() ? " (deploy/docs/troubleshooting.md#damaged-files)"
                                            : "; " DAMAGE_REMEDY_ALONE);
}

/* ---- the evidence ---- */

/* The write may be only in memory until the next checkpoint. */
const char *damage_keep_lost(const struct store *store)
{
    char path[sizeof(DATADIR_LOST_TREE_PREFIX) + 20];
    if (!file_is_present(DATADIR_LOST_PATH))
        return NULL;
    if (store_durable_index(store) < store_applied_index(store))
        return "the data that the others have lost is not saved yet";
    (void)snprintf(path, sizeof(path), DATADIR_LOST_TREE_PREFIX "%llu",
                   (unsigned long long)store_applied_index(store));
    if (!link(DATADIR_TREE_PATH, path))
        logger_warning("lost_data_kept", "path=%s", path);
    return file_is_present(path) && !file_sync_name("store.evidence", path)
               ? NULL
               : "the data that the others have lost cannot be kept";
}

void damage_on_install_begun(const struct damage *damage)
{
    if (!damage->found.text[0])
        return;
    (void)file_unlink("store.evidence", DATADIR_DAMAGED_TREE_PATH);
    if (link(DATADIR_TREE_PATH, DATADIR_DAMAGED_TREE_PATH) < 0)
        logger_warning("damaged_file_dropped", "reason=\"%s\"", strerror(errno));
}

void damage_on_installed(struct damage *damage)
{
    uint64_t free_bytes = 0;
    if (damage->found.text[0] && !file_free_bytes("install.space", ".", &free_bytes) &&
        free_bytes < LIMIT_DISK_TIGHT_BYTES &&
        !file_unlink("store.evidence", DATADIR_DAMAGED_TREE_PATH))
        logger_warning("damaged_file_dropped", "reason=\"the disk is nearly full\"");
    if (file_is_present(DATADIR_LOST_PATH))
        (void)file_unlink("store.evidence", DATADIR_LOST_PATH);
    *damage = (struct damage){0};
}
