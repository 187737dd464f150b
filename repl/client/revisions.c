#include "repl/client/revisions.h"

#include "common/text.h"

#include <inttypes.h>
#include <stdlib.h>

struct range {
    uint64_t first, last;
};

static struct range *ranges_of(const struct revisions *revisions)
{
    return (struct range *)(void *)revisions->ranges.bytes;
}

static size_t count_of(const struct revisions *revisions)
{
    return revisions->ranges.length / sizeof(struct range);
}

uint64_t revisions_first(const struct revisions *revisions)
{
    return count_of(revisions) ? ranges_of(revisions)->first : 0;
}

uint64_t revisions_last(const struct revisions *revisions)
{
    return count_of(revisions) ? ranges_of(revisions)[count_of(revisions) - 1].last : 0;
}

void revisions_add(struct revisions *revisions, uint64_t revision)
{
    if (count_of(revisions) && revision == revisions_last(revisions) + 1)
        ranges_of(revisions)[count_of(revisions) - 1].last = revision;
    else
        buffer_append(&revisions->ranges, &(struct range){revision, revision},
                      sizeof(struct range));
}

static int compare_with_range(const void *revision, const void *element)
{
    const struct range *range = element;
    return (*(const uint64_t *)revision > range->last) -
           (*(const uint64_t *)revision < range->first);
}

bool revisions_contain(const struct revisions *revisions, uint64_t revision)
{
    return count_of(revisions) && bsearch(&revision, ranges_of(revisions), count_of(revisions),
                                          sizeof(struct range), compare_with_range);
}

bool revisions_parse(struct revisions *revisions, const char *text)
{
    do {
        struct range range;
        size_t first = strcspn(text, "-,"), whole = strcspn(text, ","),
               last = first < whole ? first + 1 : 0;
        if (!text_read_number(text, first, &range.first) ||
            !text_read_number(text + last, whole - last, &range.last) ||
            range.first <= revisions_last(revisions) || range.last < range.first)
            return false;
        buffer_append(&revisions->ranges, &range, sizeof(range));
        text += whole;
    } while (*text++);
    return true;
}

void revisions_append(const struct revisions *revisions, struct buffer *into)
{
    for (size_t i = 0; i < count_of(revisions); i++) {
        const struct range *range = &ranges_of(revisions)[i];
        buffer_printf(into, "%s%" PRIu64, i ? "," : "", range->first);
        if (range->last != range->first)
            buffer_printf(into, "-%" PRIu64, range->last);
    }
}
