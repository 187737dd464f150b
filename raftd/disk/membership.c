#include "raftd/disk/membership.h"

#include <errno.h>
#include <stdio.h>

enum { FLAG_STAYS_LEARNER = 1, FLAG_HTTPS = 2, FLAG_SPARE = 4 };

static void put_traits(struct buffer *into, const struct membership *membership)
{
    size_t start = into->length;
    wire_put_u8(into, (uint8_t)membership->unstarted_count);
    for (uint32_t i = 0; i < membership_total(membership); i++) {
        const struct member_traits *traits = &membership->servers[i].traits;
        bool is_spare = traits->is_spare && !membership->servers[i].voter && i > 0;
        wire_put_u64(into, traits->member_id);
        wire_put_u16(into, traits->etcd_port);
        wire_put_u8(into, (traits->stays_learner ? FLAG_STAYS_LEARNER : 0) |
                              (traits->is_https ? FLAG_HTTPS : 0) | (is_spare ? FLAG_SPARE : 0));
        if (is_spare)
            wire_put_u16(into, MEMBER_AT(i) - 1);
        wire_put_text(into, i < membership->count ? membership->former_addresses[i]
                                                  : membership->servers[i].raft_address);
    }
    for (size_t i = start; i < into->length; i++)
        if (into->bytes[i])
            return;
    into->length = start;
}

static bool get_spare(struct wire_reader *body, struct membership *membership, uint32_t position)
{
    member_set earlier = wire_get_u16(body);
    membership->servers[position].traits.is_spare = !membership->servers[position].voter;
    return membership->version_min >= MEMBERSHIP_SPARES_SINCE && position < membership->count &&
           earlier && earlier < MEMBER_AT(position);
}

static bool get_traits(struct wire_reader *body, struct membership *membership)
{
    membership->unstarted_count = wire_get_u8(body);
    if (membership->version_min < MEMBER_TRAITS_SINCE ||
        membership_total(membership) > RAFT_MEMBERS_MAX)
        return false;
    for (uint32_t i = 0; i < membership_total(membership); i++) {
        struct raft_server *server = &membership->servers[i];
        bool is_started = i < membership->count;
        server->traits.member_id = wire_get_u64(body);
        server->traits.etcd_port = wire_get_u16(body);
        uint8_t flags = wire_get_u8(body);
        if (flags & ~(FLAG_STAYS_LEARNER | FLAG_HTTPS | FLAG_SPARE) ||
            (flags & FLAG_SPARE && !get_spare(body, membership, i)))
            return false;
        server->traits.stays_learner = flags & FLAG_STAYS_LEARNER;
        server->traits.is_https = flags & FLAG_HTTPS;
        wire_get_text(body, is_started ? membership->former_addresses[i] : server->raft_address,
                      LIMIT_ADDRESS_BYTES_MAX);
        if (!is_started)
            snprintf(server->id, sizeof(server->id), "unstarted-%llx",
                     (unsigned long long)server->traits.member_id);
    }
    return true;
}

void membership_encode(struct buffer *into, const struct membership *membership)
{
    wire_put_u32(into, membership->count);
    for (uint32_t i = 0; i < membership->count; i++) {
        wire_put_u64(into, membership->numbers[i]);
        wire_put_u8(into, membership->servers[i].voter);
        wire_put_text(into, membership->servers[i].id);
        wire_put_text(into, membership->servers[i].raft_address);
        wire_put_text(into, membership->servers[i].http_url);
    }
    if (membership->version_min)
        wire_put_u16(into, membership->version_min);
    if (membership->version_min >= MEMBER_TRAITS_SINCE)
        put_traits(into, membership);
}

bool membership_fits(const struct membership *membership)
{
    struct buffer entry = {0};
    membership_encode(&entry, membership);
    bool fits = entry.length <= LIMIT_CONFIGURATION_BYTES_MAX;
    buffer_free(&entry);
    return fits;
}

int membership_decode(struct wire_reader *body, struct membership *ret_membership)
{
    struct membership membership = {0};
    membership.count = wire_get_u32(body);
    if (membership.count > RAFT_MEMBERS_MAX)
        return -EPROTO;
    for (uint32_t i = 0; i < membership.count; i++) {
        struct raft_server *server = &membership.servers[i];
        membership.numbers[i] = wire_get_u64(body);
        uint8_t voter = wire_get_u8(body);
        wire_get_text(body, server->id, sizeof(server->id));
        wire_get_text(body, server->raft_address, sizeof(server->raft_address));
        wire_get_text(body, server->http_url, sizeof(server->http_url));
        if (body->failed || voter > 1 || membership.numbers[i] == 0)
            return -EPROTO;
        server->voter = voter;
    }
    if (body->left && !(membership.version_min = wire_get_u16(body)))
        return -EPROTO;
    if ((body->left && !get_traits(body, &membership)) || !wire_finished(body))
        return -EPROTO;
    *ret_membership = membership;
    return 0;
}

void membership_to_core(const struct membership *membership,
                        struct raft_configuration *configuration)
{
    *configuration =
        (struct raft_configuration){.index = membership->index, .members_count = membership->count};
    for (uint32_t i = 0; i < membership->count; i++)
        configuration->members[i] =
            (struct raft_member){membership->numbers[i], membership->servers[i].voter};
}

bool membership_is_same(const struct membership *a, const struct membership *b)
{
    struct buffer of_a = {0}, of_b = {0};
    membership_encode(&of_a, a);
    membership_encode(&of_b, b);
    bool is_same = of_a.length == of_b.length && !memcmp(of_a.bytes, of_b.bytes, of_a.length);
    buffer_free(&of_a);
    buffer_free(&of_b);
    return is_same;
}

uint32_t membership_find(const struct membership *membership, uint64_t number)
{
    uint32_t i = 0;
    while (i < membership->count && membership->numbers[i] != number)
        i++;
    return i;
}

const struct raft_server *membership_server(const struct membership *membership, uint64_t number)
{
    uint32_t i = membership_find(membership, number);
    return i < membership->count ? &membership->servers[i] : NULL;
}

uint32_t membership_total(const struct membership *membership)
{
    return membership->count + membership->unstarted_count;
}

void membership_grow(struct membership *membership)
{
    struct raft_server *server = &membership->servers[membership->count];
    memmove(server + 1, server, membership->unstarted_count * sizeof(*server));
    *server = (struct raft_server){0};
    membership->former_addresses[membership->count++][0] = '\0';
}

void membership_remove(struct membership *membership, uint32_t position)
{
    if (position < membership->count)
        membership->count--;
    else
        membership->unstarted_count--;
    for (uint32_t i = position; i < membership_total(membership); i++) {
        membership->numbers[i] = membership->numbers[i + 1];
        membership->servers[i] = membership->servers[i + 1];
        memcpy(membership->former_addresses[i], membership->former_addresses[i + 1],
               LIMIT_ADDRESS_BYTES_MAX);
    }
}
