#include "tests/unit/unit.h"

#include "proto/message.h"
#include "raftd/raftd.h"

/* Every message that messages.def addresses to raftd has a handler, and no other message has
 * one. Those of storaged arrive on the connection of replication/feed.c. */
START_TEST(test_dispatch_handles_what_the_table_addresses_here)
{
    for (const struct proto_entry *entry = proto_table(); entry->number; entry++) {
        const struct router_rule *rule = &raftd_rules[entry->number];
        bool is_for_raftd = entry->to == PROTO_ROLE_RAFTD && entry->kind != PROTO_KIND_REPLY &&
                            entry->from != PROTO_ROLE_STORAGED;
        ck_assert_msg(!!rule->serve == is_for_raftd, "%s", entry->name);
        ck_assert_msg((rule->refuse && rule->ms_max) == (rule->server == LEADER), "%s",
                      entry->name);
    }
}
END_TEST

START_TEST(test_peers_handle_what_the_table_addresses_to_members)
{
    for (const struct proto_entry *entry = proto_table(); entry->number; entry++) {
        bool is_for_member = entry->to == PROTO_ROLE_MEMBER && entry->kind != PROTO_KIND_REPLY;
        ck_assert_msg(peers_handles(entry->number) == is_for_member, "%s", entry->name);
    }
}
END_TEST

UNIT_MAIN("dispatch", test_dispatch_handles_what_the_table_addresses_here,
          test_peers_handle_what_the_table_addresses_to_members)
