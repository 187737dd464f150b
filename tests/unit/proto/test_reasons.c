/* The sentences that release 0.5 and the frozen messages depend on. tests/system/operation/reasons.py
 * shows with real nodes that the wording does not matter otherwise. */
#include "tests/unit/unit.h"

#include "httpd/http/distrust.h"
#include "proto/contracts/reasons.h"

#include <string.h>

enum place { ANYWHERE, AT_THE_START };

struct pin {
    const char *code, *sentence, *phrase;
    enum place place;
};

/* What the programs of 0.5 search for. Never change a phrase; delete it when no release needs it. */
static const struct pin pinned[] = {
    /* Its front ends. The first is the guard against a second cluster. */
    {BECAUSE(cluster_may_exist),
     "this node belongs to no cluster yet, but one may exist: ", AT_THE_START},
    {BECAUSE(catching_up), "this node is catching up: ", AT_THE_START},
    {BECAUSE(awaits_leader), "this node is catching up: ", AT_THE_START},
    {BECAUSE(awaits_storaged), "this node is catching up: ", AT_THE_START},
    {BECAUSE(awaits_upgrade), "this node is catching up: ", AT_THE_START},
    /* Its seeds and conure-admin. */
    {BECAUSE(needs_https), "this port uses TLS: use https:// instead of http://"},
    {BECAUSE(certificate_refused), "only clients with a certificate of its authority"},
    {BECAUSE(front_end_stopped), "%s of this node was stopped"},
    /* Its doctor. */
    {BECAUSE(no_cluster), "belongs to no cluster"},
    {BECAUSE(first_seed_without_bootstrap), "bootstrap is false on this node"},
    {BECAUSE(no_bootstrap), "bootstrap is false"},
    {BECAUSE(seeds_differ), "different list of seeds"},
    {BECAUSE(cluster_without_leader), "there is no leader"},
    {BECAUSE(election), "there is no leader"},
    {BECAUSE(quorum_unreachable), "there is no leader"},
    {BECAUSE(quorum_without_data), "there is no leader"},
    {BECAUSE(seed_needs_certificate), "certificate"},
    {BECAUSE(needs_http), "instead of http"},
    {BECAUSE(seed_needs_key), "cluster_key_file"},
    {BECAUSE(node_unreachable), "cannot connect to"},
    {BECAUSE(first_seed_waits), "has not created the cluster"},
    {BECAUSE(too_few_seeds), "answer"},
    {BECAUSE(first_seed_silent), "answer"},
    {BECAUSE(member_silent), "answer"},
    {BECAUSE(seed_silent), "answer"},
    {BECAUSE(learning), "catching up"},
    {BECAUSE(added), "waiting for its leader"},
    {BECAUSE(removed), "delete its data directory and add it"},
    {BECAUSE(removed_until_listed), "returns through its seeds"},
    {BECAUSE(displaced), "a cluster of its own"},
    {BECAUSE(storaged_down), "does not answer"},
    {BECAUSE(awaits_token), "initial_token_file"},
};

/* The same for the frozen messages between nodes, which every release reads like this. */
static const struct pin frozen[] = {
    {BECAUSE(not_listed), "the members_file of the leader does not list it"},
    {BECAUSE(key_rejected), "Key was rejected"},
    {BECAUSE(unhealthy), "unhealthy cluster: ", AT_THE_START},
    {BECAUSE(address_taken), "the address belongs to another member", AT_THE_START},
    {BECAUSE(not_learner), "the member is not a learner", AT_THE_START},
    {BECAUSE(learner_lags), "the learner has not caught up", AT_THE_START},
    {BECAUSE(peer_without_cluster), " is in no cluster"},
    {BECAUSE(known_copy), "known copy: ", AT_THE_START},
};
#define FROZEN_COUNT (sizeof(frozen) / sizeof(*frozen))

static void expect_phrase(const char *code, const char *sentence, const char *phrase,
                          enum place place)
{
    const char *found = strstr(sentence, phrase);
    ck_assert_msg(found && (place == ANYWHERE || found == sentence), "%s must keep \"%s\"", code,
                  phrase);
}

START_TEST(test_sentences_keep_the_phrases_that_the_previous_release_needs)
{
    for (unsigned i = 0; i < sizeof(pinned) / sizeof(*pinned); i++)
        expect_phrase(pinned[i].code, pinned[i].sentence, pinned[i].phrase, pinned[i].place);
    for (enum distrust cause = DISTRUST_EXPIRED; cause < DISTRUSTS_COUNT; cause++)
        expect_phrase(reason_certificate_flawed, distrust_reason(cause),
                      "the client certificate or one of its CAs ", AT_THE_START);
}
END_TEST

START_TEST(test_each_reason_in_a_frozen_message_is_recognized_and_no_other)
{
    for (unsigned i = 0; i < FROZEN_COUNT; i++) {
        expect_phrase(frozen[i].code, frozen[i].sentence, frozen[i].phrase, frozen[i].place);
        ck_assert(reason_is(frozen[i].code, "", frozen[i].phrase));
#define REASON(name, advice, sentence)                                                             \
    ck_assert_msg(reason_is(frozen[i].code, "", sentence) == !strcmp(frozen[i].code, #name), "%s", \
                  #name);
#include "proto/contracts/reasons.def"
    }
}
END_TEST

START_TEST(test_the_text_does_not_count_if_there_is_a_code)
{
    ck_assert(reason_is(reason_needs_https, "needs_https", "other words"));
    ck_assert(!reason_is(reason_needs_https, "of_a_later_release", sentence_needs_https));
    ck_assert(reason_is(reason_needs_https, "", sentence_needs_https));
    ck_assert(!reason_is(reason_needs_https, "", "other words"));
    ck_assert_str_eq(reason_of_previous("other words"), "");
}
END_TEST

/* The decoder of the previous release refuses a longer text. */
START_TEST(test_a_long_sentence_is_truncated)
{
    struct reason reason;
    char name[1000] = "";
    memset(name, 'x', sizeof(name) - 1);
    reason_set(&reason, BECAUSE(first_seed_silent), name);
    ck_assert_str_eq(reason.code, "first_seed_silent");
    ck_assert_uint_eq(strlen(reason.text), 479);
}
END_TEST

UNIT_MAIN("reasons", test_sentences_keep_the_phrases_that_the_previous_release_needs,
          test_each_reason_in_a_frozen_message_is_recognized_and_no_other,
          test_the_text_does_not_count_if_there_is_a_code, test_a_long_sentence_is_truncated)
