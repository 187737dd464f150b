/* Tests of the linearizability checker with histories whose result is known. */
#include "tests/unit/unit.h"

#include "tests/support/lib/chance.h"
#include "tests/support/lib/operations.h"

#include <string.h>

#define STEPS_MAX 10
#define NEVER UINT64_MAX

enum verdict { EXPLAINED, IMPOSSIBLE };

struct step {
    enum operation_kind kind;
    uint64_t value, expected;
    uint64_t from, to; /* NEVER: no answer */
    enum operation_outcome outcome;
};

#define PUT(value, from, to)                                                                       \
    {                                                                                              \
        OPERATION_PUT, value, 0, from, to, (to) == NEVER ? OPERATION_OPEN : OPERATION_DONE         \
    }
#define GET(value, from, to)                                                                       \
    {                                                                                              \
        OPERATION_GET, value, 0, from, to, OPERATION_DONE                                          \
    }
#define SWAP(expected, value, from, to)                                                            \
    {                                                                                              \
        OPERATION_SWAP, value, expected, from, to, (to) == NEVER ? OPERATION_OPEN : OPERATION_DONE \
    }
#define MISS(expected, value, from, to)                                                            \
    {                                                                                              \
        OPERATION_SWAP, value, expected, from, to, OPERATION_MISSED                                \
    }
#define REFUSED(value, from, to)                                                                   \
    {                                                                                              \
        OPERATION_PUT, value, 0, from, to, OPERATION_REFUSED                                       \
    }

static const struct {
    const char *name;
    enum verdict verdict;
    struct step steps[STEPS_MAX];
} cases[] = {
    {"nothing", EXPLAINED, {}},
    {"a read of an absent key", EXPLAINED, {GET(0, 1, 2)}},
    {"a read of what nobody wrote", IMPOSSIBLE, {GET(7, 1, 2)}},
    {"write then read", EXPLAINED, {PUT(1, 1, 2), GET(1, 3, 4)}},
    {"an acknowledged write is lost", IMPOSSIBLE, {PUT(1, 1, 2), GET(0, 3, 4)}},
    {"a stale read", IMPOSSIBLE, {PUT(1, 1, 2), PUT(2, 3, 4), GET(1, 5, 6)}},
    {"a read during a write sees either", EXPLAINED, {PUT(1, 1, 9), GET(0, 2, 3), GET(1, 4, 5)}},
    {"and not back again", IMPOSSIBLE, {PUT(1, 1, 9), GET(1, 2, 3), GET(0, 4, 5)}},
    {"two writes at once, in either order",
     EXPLAINED,
     {PUT(1, 1, 9), PUT(2, 1, 9), GET(2, 10, 11), GET(2, 12, 13)}},
    {"two readers disagree about it",
     IMPOSSIBLE,
     {PUT(1, 1, 9), PUT(2, 1, 9), GET(2, 10, 11), GET(1, 12, 13)}},
    {"an unknown write takes effect late",
     EXPLAINED,
     {PUT(1, 1, NEVER), GET(0, 50, 51), GET(1, 60, 61)}},
    {"or never", EXPLAINED, {PUT(1, 1, NEVER), GET(0, 50, 51)}},
    {"but once", IMPOSSIBLE, {PUT(1, 1, NEVER), GET(1, 3, 4), PUT(2, 5, 6), GET(1, 7, 8)}},
    {"not before its call", IMPOSSIBLE, {GET(1, 1, 2), PUT(1, 3, NEVER)}},
    {"a refused write took effect", IMPOSSIBLE, {REFUSED(1, 1, 2), GET(1, 3, 4)}},
    {"a refused write did not", EXPLAINED, {REFUSED(1, 1, 2), GET(0, 3, 4)}},
    {"a delete", EXPLAINED, {PUT(1, 1, 2), PUT(0, 3, 4), GET(0, 5, 6)}},
    {"a deleted value is back", IMPOSSIBLE, {PUT(1, 1, 2), PUT(0, 3, 4), GET(1, 5, 6)}},
    {"an unknown delete, seen", EXPLAINED, {PUT(1, 1, 2), PUT(0, 3, NEVER), GET(0, 5, 6)}},
    {"an unknown delete, applied twice",
     IMPOSSIBLE,
     {PUT(1, 1, 2), PUT(0, 3, NEVER), GET(0, 5, 6), PUT(2, 7, 8), GET(0, 9, 10)}},
    {"a swap", EXPLAINED, {PUT(1, 1, 2), SWAP(1, 2, 3, 4), GET(2, 5, 6)}},
    {"a swap on what was overwritten", IMPOSSIBLE, {PUT(1, 1, 2), PUT(2, 3, 4), SWAP(1, 3, 5, 6)}},
    {"two swaps of one value", IMPOSSIBLE, {PUT(1, 1, 2), SWAP(1, 2, 3, 9), SWAP(1, 3, 3, 9)}},
    {"one of two wins",
     EXPLAINED,
     {PUT(1, 1, 2), SWAP(1, 2, 3, 9), MISS(1, 3, 3, 9), GET(2, 10, 11)}},
    {"a miss where the value stood", IMPOSSIBLE, {PUT(1, 1, 2), MISS(1, 2, 3, 4)}},
    {"a miss wrote", IMPOSSIBLE, {PUT(1, 1, 2), MISS(9, 2, 3, 4), GET(2, 5, 6)}},
    {"a miss owed to an unknown write nobody saw",
     EXPLAINED,
     {PUT(1, 1, 2), PUT(2, 3, NEVER), MISS(1, 3, 5, 6)}},
    {"then it did happen",
     IMPOSSIBLE,
     {PUT(1, 1, 2), PUT(2, 3, NEVER), MISS(1, 3, 5, 6), GET(1, 7, 8)}},
    {"a swap owed to an unknown swap",
     EXPLAINED,
     {PUT(1, 1, 2), SWAP(1, 2, 3, NEVER), SWAP(2, 3, 5, 6)}},
    {"create on an absent key", EXPLAINED, {SWAP(0, 1, 1, 2), MISS(0, 2, 3, 4), GET(1, 5, 6)}},
    {"created twice", IMPOSSIBLE, {SWAP(0, 1, 1, 2), SWAP(0, 2, 3, 4)}},
};

static void fill(struct operations *history, uint32_t key, const struct step *steps)
{
    for (unsigned i = 0; i < STEPS_MAX && steps[i].kind; i++) {
        uint32_t number =
            steps[i].kind == OPERATION_SWAP
                ? operations_call_swap(history, key, steps[i].expected, steps[i].value,
                                       steps[i].from)
                : operations_call(history, steps[i].kind, key, steps[i].value, steps[i].from);
        if (steps[i].outcome != OPERATION_OPEN)
            operations_answer(history, number, steps[i].outcome, steps[i].value, steps[i].to);
    }
}

START_TEST(test_operations_verdicts)
{
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct operations history = {0};
        struct operations_finding finding;
        fill(&history, 0, cases[i].steps);
        bool explained = operations_are_linearizable(&history, 1, &finding);
        ck_assert_msg(explained == (cases[i].verdict == EXPLAINED), "%s", cases[i].name);
        operations_free(&history);
    }
}
END_TEST

/* Only one of several keys is wrong: the result names it and the operation that is not possible. */
START_TEST(test_operations_names_the_key_and_the_operation)
{
    struct operations history = {0};
    struct operations_finding finding;
    char *text = NULL;
    size_t bytes = 0;
    const struct step sound[STEPS_MAX] = {PUT(1, 1, 2), GET(1, 3, 4)};
    const struct step stale[STEPS_MAX] = {PUT(11, 1, 2), PUT(12, 3, 4), GET(11, 5, 6),
                                          GET(12, 7, 8)};
    for (uint32_t key = 0; key < 10; key++)
        fill(&history, key, key == 6 ? stale : sound);
    ck_assert(!operations_are_linearizable(&history, 10, &finding));
    ck_assert_uint_eq(finding.key, 6);
    ck_assert_uint_eq(history.operations[finding.operation].kind, OPERATION_GET);
    ck_assert_uint_eq(history.operations[finding.operation].called_at, 5);
    FILE *file = open_memstream(&text, &bytes);
    operations_print(&history, &finding, 1, NULL, NULL, file);
    fclose(file);
    ck_assert_ptr_nonnull(strstr(text, "> [       4.000        5.000] get  11: done"));
    free(text);
    operations_free(&history);
}
END_TEST

/* A correct register with many concurrent clients and lost answers is accepted with every seed.
 * After one read is changed to an older value, it is rejected. */
static void run_register(struct operations *history, uint64_t seed)
{
    struct chance chance = {seed};
    uint64_t value = 0, values = 0, now = 1;
    for (unsigned i = 0; i < 400; i++) {
        bool is_get = chance_is(&chance, 500), lost = chance_is(&chance, 50);
        uint64_t wanted = ++values, effect = now + chance_below(&chance, 40);
        uint32_t number = operations_call(history, is_get ? OPERATION_GET : OPERATION_PUT, 0,
                                          is_get ? 0 : wanted, now > 20 ? now - 20 : 0);
        now = effect + 1;
        if (!is_get && (!lost || chance_is(&chance, 500)))
            value = wanted;
        if (!lost)
            operations_answer(history, number, OPERATION_DONE, value,
                              effect + chance_below(&chance, 60));
    }
}

static bool make_one_read_stale(struct operations *history)
{
    uint64_t old = 0;
    for (uint32_t i = 0; i < history->count; i++) {
        struct operation *operation = &history->operations[i];
        if (operation->outcome != OPERATION_DONE)
            continue;
        if (operation->kind == OPERATION_PUT && !old)
            old = operation->value;
        if (operation->kind == OPERATION_GET && i > 300) {
            operation->value = old;
            return true;
        }
    }
    return false;
}

START_TEST(test_operations_of_a_register_is_explained_and_a_stale_read_is_not)
{
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct operations history = {0};
        struct operations_finding finding;
        run_register(&history, seed);
        ck_assert_msg(operations_are_linearizable(&history, 1, &finding), "seed %u",
                      (unsigned)seed);
        ck_assert(make_one_read_stale(&history));
        ck_assert_msg(!operations_are_linearizable(&history, 1, &finding), "seed %u",
                      (unsigned)seed);
        operations_free(&history);
    }
}
END_TEST

UNIT_MAIN("operations", test_operations_verdicts, test_operations_names_the_key_and_the_operation,
          test_operations_of_a_register_is_explained_and_a_stale_read_is_not)
