#include "tests/unit/unit.h"

#include "storaged/salvage/ranges.h"
#include "tests/support/lib/chance.h"

#define KEYS 27u

/* The numbers 0 and KEYS stand for no limit. */
static struct span span_between(uint64_t start, uint64_t end)
{
    static const uint8_t letters[] = " abcdefghijklmnopqrstuvwxyz";
    return (struct span){{letters + start, start > 0}, {letters + end, end < KEYS}};
}

START_TEST(test_ranges_match_a_model)
{
    struct chance chance = {1};
    for (unsigned round = 0; round < 300; round++) {
        struct ranges ranges = {0};
        bool has[KEYS + 1] = {false};
        for (unsigned i = 0; i < round % 12; i++) {
            uint64_t length = 1 + chance_below(&chance, 6),
                     start = chance_below(&chance, KEYS + 1 - length);
            ranges_add(&ranges, span_between(start, start + length));
            while (length--)
                has[start + length] = true;
        }
        size_t count = 0;
        for (unsigned key = 0; key < KEYS; key++) {
            ck_assert(ranges_intersect(&ranges, span_between(key, key + 1)) == has[key]);
            count += has[key] && !has[key + 1];
        }
        ck_assert_uint_eq(ranges.count, count);
        ranges_clear(&ranges);
    }
}
END_TEST

START_TEST(test_ranges_are_described_without_control_characters)
{
    struct ranges ranges = {0};
    struct buffer text = {0};
    ranges_add(&ranges, span_between(0, 1));
    ranges_add(&ranges, span_between(9, 5));
    ranges_add(&ranges, span_between(26, KEYS));
    ranges_add(&ranges, span_of_key(bytes_of_text("k\033")));
    ranges_describe(&ranges, "lost", &text);
    buffer_append(&text, "", 1);
    ck_assert_str_eq((const char *)text.bytes,
                     "lost: keys before \"a\"\nlost: key \"k\\u001b\"\nlost: keys from \"z\"\n");
    buffer_free(&text);
    ranges_clear(&ranges);
}
END_TEST

UNIT_MAIN("ranges", test_ranges_match_a_model, test_ranges_are_described_without_control_characters)
