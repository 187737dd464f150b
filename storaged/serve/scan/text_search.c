/* The first and the last byte of the text are compared at 16 places at once, with the vector instructions
 * of the processor. Only where both are equal, the bytes between them are compared. If that happens too
 * often, as in a long run of one letter, the algorithm of Knuth, Morris and Pratt searches the rest, so
 * that the work is never the product of both lengths. */
#include "storaged/serve/scan/text_search.h"

#include <string.h>

#define CASE_BIT 0x20u /* the difference between an ASCII letter and its capital letter */

typedef uint8_t vector __attribute__((vector_size(16)));

/* How many bytes of the text are equal after one more byte. */
static size_t extend(const struct text_search *search, size_t equal, uint8_t byte)
{
    for (;; equal = search->borders[equal]) {
        if ((byte | search->case_bits[equal]) == search->text[equal])
            return equal + 1;
        if (!equal)
            return 0;
    }
}

void text_search_init(struct text_search *search, struct bytes text)
{
    search->length = text.length;
    for (size_t i = 0; i < text.length; i++) {
        uint8_t lower = text.bytes[i] | CASE_BIT;
        bool is_letter = lower >= 'a' && lower <= 'z';
        search->case_bits[i] = is_letter ? CASE_BIT : 0;
        search->text[i] = is_letter ? lower : text.bytes[i];
        search->borders[i + 1] =
            i ? (uint16_t)extend(search, search->borders[i], text.bytes[i]) : 0;
    }
}

static bool finds_bytewise(struct text_search *search, const uint8_t *at, const uint8_t *end)
{
    size_t equal = 0;
    search->work += (size_t)(end - at) * 2 * TEXT_SEARCH_BYTE_WORK;
    while (at < end && equal < search->length)
        equal = extend(search, equal, *at++);
    return equal == search->length;
}

static bool is_at(struct text_search *search, const uint8_t *at)
{
    size_t i = 0;
    while (i < search->length && (at[i] | search->case_bits[i]) == search->text[i])
        i++;
    search->work += (i + 1) * TEXT_SEARCH_BYTE_WORK;
    return i == search->length;
}

/* Where the byte `i` of the text is equal at 16 places. */
static vector compare(const struct text_search *search, size_t i, const uint8_t *at)
{
    vector bytes;
    memcpy(&bytes, at + i, sizeof(bytes));
    return (vector)((bytes | search->case_bits[i]) == search->text[i]);
}

static bool is_at_one_of_16(struct text_search *search, const uint8_t *at)
{
    vector equal = compare(search, 0, at) & compare(search, search->length - 1, at);
    uint64_t halves[2];
    memcpy(halves, &equal, sizeof(halves));
    if (!(halves[0] | halves[1]))
        return false;
    for (unsigned i = 0; i < sizeof(equal); i++)
        if (equal[i] && is_at(search, at + i))
            return true;
    return false;
}

bool text_search_finds(struct text_search *search, struct bytes in)
{
    if (in.length < search->length)
        return false;
    search->work += in.length;
    size_t places = in.length - search->length + 1, i = 0;
    size_t work_max = search->work + in.length * TEXT_SEARCH_BYTE_WORK;
    for (; i + sizeof(vector) <= places; i += sizeof(vector)) {
        if (search->work > work_max)
            return finds_bytewise(search, in.bytes + i, in.bytes + in.length);
        if (is_at_one_of_16(search, in.bytes + i))
            return true;
    }
    if (i < places && places >= sizeof(vector)) /* some of the last places for a second time */
        return is_at_one_of_16(search, in.bytes + places - sizeof(vector));
    for (; i < places; i++)
        if (is_at(search, in.bytes + i))
            return true;
    return false;
}
