/* Compares the search with a simple one. */
#include "storaged/serve/scan/text_search.h"

#include "tests/unit/unit.h"

#include <stdlib.h>
#include <string.h>

/* Letters, their neighbours, and bytes that differ from a letter only in the highest bit. */
static const uint8_t bytes[] = {'a', 'A', 'z', 'Z', '@', '`', '[', '{', 0, ' ', 0xc1, 0xe1};

static void fill(uint8_t *into, size_t length, unsigned kinds)
{
    for (size_t i = 0; i < length; i++)
        into[i] = bytes[(unsigned)rand() % kinds];
}

static uint8_t lower(uint8_t byte)
{
    return byte >= 'A' && byte <= 'Z' ? (uint8_t)(byte + 32) : byte;
}

static bool contains(struct bytes in, struct bytes text)
{
    for (size_t at = 0; at + text.length <= in.length; at++) {
        size_t equal = 0;
        while (equal < text.length && lower(in.bytes[at + equal]) == lower(text.bytes[equal]))
            equal++;
        if (equal == text.length)
            return true;
    }
    return false;
}

/* Each text is in memory of its size, so that a sanitizer finds reads beyond its end. */
START_TEST(test_text_search_finds_what_a_simple_search_finds)
{
    static struct text_search search;
    unsigned found = 0, rounds = 200000;
    srand(5);
    for (unsigned i = 0; i < rounds; i++) {
        unsigned kinds = 1 + (unsigned)rand() % sizeof(bytes);
        size_t in_bytes = (size_t)rand() % 70, text_bytes = 1 + (size_t)rand() % (i % 2 ? 3 : 40);
        uint8_t *in = malloc(in_bytes + !in_bytes), *text = malloc(text_bytes);
        fill(in, in_bytes, kinds);
        fill(text, text_bytes, kinds);
        text_search_init(&search, (struct bytes){text, text_bytes});
        bool expected = contains((struct bytes){in, in_bytes}, (struct bytes){text, text_bytes});
        found += expected;
        if (text_search_finds(&search, (struct bytes){in, in_bytes}) != expected)
            ck_abort_msg("round %u: expected %d", i, expected);
        free(in);
        free(text);
    }
    ck_assert_uint_gt(found, rounds / 10);
    ck_assert_uint_lt(found, rounds / 10 * 9);
}
END_TEST

/* Nearly every place begins and ends like the text. */
START_TEST(test_text_search_in_runs_of_a_letter_needs_linear_work)
{
    static struct text_search search;
    static uint8_t in[3000], text[200];
    unsigned found = 0, rounds = 2000;
    srand(6);
    for (unsigned i = 0; i < rounds; i++) {
        struct bytes wanted = {text, 1 + (size_t)rand() % sizeof(text)};
        fill(in, sizeof(in), 2);
        fill(text, sizeof(text), 2);
        for (unsigned k = 0; k < 2; k++)
            text[(size_t)rand() % wanted.length] = 'z';
        for (unsigned k = 0; k < 20; k++)
            in[sizeof(in) - 1 - (size_t)rand() % 400] = 'Z';
        text_search_init(&search, wanted);
        search.work = 0;
        bool expected = contains((struct bytes){in, sizeof(in)}, wanted);
        found += expected;
        ck_assert_int_eq(text_search_finds(&search, (struct bytes){in, sizeof(in)}), expected);
        ck_assert_uint_le(search.work, sizeof(in) + TEXT_SEARCH_BYTE_WORK *
                                                        (3 * sizeof(in) + 32 * wanted.length));
    }
    ck_assert_uint_gt(found, rounds / 20);
    ck_assert_uint_lt(found, rounds / 10 * 9);
}
END_TEST

UNIT_MAIN("text_search", test_text_search_finds_what_a_simple_search_finds,
          test_text_search_in_runs_of_a_letter_needs_linear_work)
