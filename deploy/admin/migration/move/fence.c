#include "deploy/admin/migration/move/fence.h"

#include "common/entropy.h"

#include <errno.h>

/* An id has 24 constant bits, 24 for the data directory, and 16 for the attempt. */
#define ID_PREFIX UINT64_C(0x636f6e) /* "con" */
#define ID_PREFIX_SHIFT 40
#define ID_ATTEMPT_MASK UINT64_C(0xffff)

uint64_t fence_new_id(void)
{
    return ID_PREFIX << ID_PREFIX_SHIFT | entropy_number() >> (64 - ID_PREFIX_SHIFT);
}

/* It is random, because an earlier run may have made attempts, too. */
uint64_t fence_next_id(uint64_t id)
{
    return id ^ (1 + entropy_number() % ID_ATTEMPT_MASK);
}

static bool is_own(const struct etcd_alarm_member *alarm, uint64_t id)
{
    return alarm->alarm == ETCD_ALARM_CORRUPT && (alarm->memberID ^ id) <= ID_ATTEMPT_MASK;
}

bool fence_is_of_a_move(const struct etcd_alarm_member *alarm)
{
    return alarm->alarm == ETCD_ALARM_CORRUPT && alarm->memberID >> ID_PREFIX_SHIFT == ID_PREFIX;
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
    for (size_t i = 0; i < list.alarms_count; i++)
        if (!is_own(&list.alarms[i], id))
            return error_set(error, -EBUSY, "etcd has another alarm now: see etcdctl alarm list");
    code = source_call(source, ETCD_LEASE_REVOKE, &(struct etcd_lease){0}, &revoked, error);
    if (source->status == ETCD_STATUS_DATA_LOSS)
        return 0;
    if (code && source->status != ETCD_STATUS_NOT_FOUND)
        return code;
    return error_set(error, -EBUSY,
                     "etcd accepts writes again: another program disarms its alarms");
}

int fence_look(struct source *source, uint64_t id, struct fence_lifted *lifted, uint64_t *ret_id,
               struct error *error)
{
    struct etcd_alarm_response list;
    int code = call(source, ETCD_ALARM_GET, 0, &list, error);
    *ret_id = 0;
    for (size_t i = 0; !code && i < list.alarms_count; i++)
        if (is_own(&list.alarms[i], id))
            *ret_id = list.alarms[i].memberID;
        else
            lifted->has_other |= fence_is_of_a_move(&list.alarms[i]);
    lifted->was_raised |= *ret_id != 0;
    return code;
}

int fence_lift(struct source *source, uint64_t id, struct fence_lifted *lifted, struct error *error)
{
    struct etcd_alarm_response list;
    uint64_t own_id;
    int code;
    while (!(code = fence_look(source, id, lifted, &own_id, error)) && own_id &&
           !(code = call(source, ETCD_ALARM_DEACTIVATE, own_id, &list, error)))
        ;
    return code;
}
