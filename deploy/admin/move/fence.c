#include "deploy/admin/move/fence.h"

#include "common/datadir.h"
#include "common/entropy.h"
#include "common/file.h"

#include <errno.h>

#define ID_PATH DATADIR_RUN_PATH "/fence"
#define ID_PREFIX UINT64_C(0x636f6e75) /* "conu", in the upper half */

int fence_find_id(uint64_t *ret_id, struct error *error)
{
    size_t length;
    if (!file_read_whole("fence.read", ID_PATH, ret_id, sizeof(*ret_id), &length) &&
        length == sizeof(*ret_id))
        return 0;
    *ret_id = ID_PREFIX << 32 | (uint32_t)entropy_number();
    int code = file_replace("fence.write", ID_PATH, ret_id, sizeof(*ret_id));
    return code ? error_set_errno(error, code, "cannot write " ID_PATH " in the data directory")
                : 0;
}

bool fence_is_of_a_move(const struct etcd_alarm_member *alarm)
{
    return alarm->alarm == ETCD_ALARM_CORRUPT && alarm->memberID >> 32 == ID_PREFIX;
}

static int call(struct source *source, enum etcd_alarm_action action, uint64_t id,
                struct etcd_alarm_response *ret_response, struct error *error)
{
    struct etcd_alarm_request request = {action, id, id ? ETCD_ALARM_CORRUPT : ETCD_ALARM_NONE};
    return source_call(source, ETCD_ALARM, &request, ret_response, error);
}

int fence_raise(struct source *source, uint64_t id, struct error *error)
{
    struct etcd_alarm_response response;
    return call(source, ETCD_ALARM_ACTIVATE, id, &response, error);
}

/* The write revokes lease 0, which cannot exist. */
int fence_confirm(struct source *source, uint64_t id, struct error *error)
{
    struct etcd_alarm_response list;
    struct etcd_header_response revoked;
    int code = call(source, ETCD_ALARM_GET, 0, &list, error);
    if (code)
        return code;
    if (list.alarms_count > 1 || (list.alarms_count && list.alarms[0].memberID != id))
        return error_set(error, -EBUSY, "etcd has another alarm now: see etcdctl alarm list");
    code = source_call(source, ETCD_LEASE_REVOKE, &(struct etcd_lease){0}, &revoked, error);
    if (source->status == ETCD_STATUS_DATA_LOSS)
        return 0;
    if (code && source->status != ETCD_STATUS_NOT_FOUND)
        return code;
    return error_set(error, -EBUSY,
                     "etcd accepts writes again: another program disarms its alarms");
}

int fence_lift(struct source *source, uint64_t id, struct fence_lifted *lifted, struct error *error)
{
    struct etcd_alarm_response response;
    int code = call(source, ETCD_ALARM_DEACTIVATE, id, &response, error);
    lifted->was_raised |= !code && response.alarms_count;
    code = code ? code : call(source, ETCD_ALARM_GET, 0, &response, error);
    for (size_t i = 0; !code && i < response.alarms_count; i++)
        lifted->has_other |= fence_is_of_a_move(&response.alarms[i]);
    return code;
}
