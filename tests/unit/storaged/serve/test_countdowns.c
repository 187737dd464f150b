/* Random changes of countdowns, compared with an array. */
#include "tests/unit/storaged/fixture.h"

#include "storaged/serve/countdowns.h"

#include <stdlib.h>

#define IDS 3000u
#define CHANGES 15000u

static uint64_t due[IDS]; /* of the lease with this number; 0: it has no countdown */

/* Ids are as far apart as those of leases. */
static uint64_t id_of(unsigned number)
{
    return 1024ull * number + number % 2;
}

static void change(struct countdowns *countdowns, unsigned number, bool removes)
{
    due[number] = removes ? 0 : 1 + random_next() % 100000;
    if (removes)
        countdowns_remove(countdowns, id_of(number));
    else
        countdowns_set(countdowns, (struct countdown){.id = id_of(number),
                                                      .due_ms = due[number] & COUNTDOWN_DUE_MS_MAX,
                                                      .state = number % 3 == 0});
}

static void check_find(const struct countdowns *countdowns, unsigned number)
{
    const struct countdown *found = countdowns_find(countdowns, id_of(number));
    ck_assert_int_eq(found != NULL, due[number] != 0);
    if (!found)
        return;
    ck_assert(found->id == id_of(number) && found->due_ms == due[number]);
    ck_assert_int_eq(found->state, number % 3 == 0);
}

/* Takes all countdowns out. Each time is at least as high as the one before. */
static void check_order(struct countdowns *countdowns)
{
    const struct countdown *first;
    uint64_t before = 0;
    while ((first = countdowns_first(countdowns))) {
        unsigned number = (unsigned)(first->id / 1024);
        ck_assert_uint_ge(first->due_ms, before);
        ck_assert_uint_eq(first->due_ms, due[number]);
        before = first->due_ms;
        change(countdowns, number, true);
    }
    for (unsigned i = 0; i < IDS; i++)
        ck_assert_uint_eq(due[i], 0);
}

START_TEST(test_countdowns_are_found_and_ordered)
{
    struct countdowns *countdowns = countdowns_new();
    random_state = 3;
    ck_assert_ptr_null(countdowns_first(countdowns));
    for (unsigned round = 0; round < 3; round++) {
        for (unsigned i = 0; i < CHANGES; i++) {
            /* Their number grows in one half of the round, and falls in the other. */
            bool removes = random_next() % 8 < (i < CHANGES / 2 ? 2 : 6);
            change(countdowns, (unsigned)(random_next() % IDS), removes);
            check_find(countdowns, (unsigned)(random_next() % IDS));
        }
        for (unsigned i = 0; i < IDS; i++)
            check_find(countdowns, i);
        check_order(countdowns);
    }
    countdowns_free(countdowns);
}
END_TEST

UNIT_MAIN("countdowns", test_countdowns_are_found_and_ordered)
