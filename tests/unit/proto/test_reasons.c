/* The sentences that the frozen messages depend on. tests/system/operation/reasons.py
 * shows with real nodes that the wording does not matter otherwise. */
#include "tests/unit/unit.h"

#include "proto/contracts/reasons.h"

#include <string.h>

enum place { ANYWHERE, AT_THE_START };

struct pin {
    const char *code, *sentence, *phrase;
    enum place place;
};

/* What every release searches for in the frozen messages between nodes. Never change a phrase. */
static const struct pin frozen[] = {
    {BECAUSE(not_listed), "the members_file of the leader does not list it"},
    {BECAUSE(key_rejected), "Key was rejected"},
    {BECAUSE(tls_not_negotiated), "TLS negotiation failed"},
    {BECAUSE(unhealthy), "unhealthy cluster: ", AT_THE_START},
    {BECAUSE(address_taken), "the address belongs to another member", AT_THE_START},
    {BECAUSE(not_learner), "the member is not a learner", AT_THE_START},
    {BECAUSE(learner_lags), "the learner has not caught up", AT_THE_START},
    {BECAUSE(peer_without_cluster), " is in no cluster"},
    {BECAUSE(versions_differ), " supports message versions "},
    {BECAUSE(release_ruled_out), " runs an earlier release, which cannot apply"},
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
    ck_assert(reason_is(reason_known_copy, "known_copy", "other words"));
    ck_assert(!reason_is(reason_known_copy, "of_a_later_release", sentence_known_copy));
    ck_assert(reason_is(reason_known_copy, "", sentence_known_copy));
    ck_assert(!reason_is(reason_known_copy, "", "other words"));
    ck_assert(!reason_is(reason_needs_https, "", sentence_needs_https));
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

UNIT_MAIN("reasons", test_each_reason_in_a_frozen_message_is_recognized_and_no_other,
          test_the_text_does_not_count_if_there_is_a_code, test_a_long_sentence_is_truncated)
