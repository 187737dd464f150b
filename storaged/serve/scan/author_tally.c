#include "storaged/serve/scan/author_tally.h"

#include "storaged/history/authors.h"
#include "storaged/tree/record.h"

int author_hashes_find(struct author_hashes *hashes, const struct view *view,
                       struct author_count *count)
{
    size_t slot = count->id % AUTHOR_HASHES_MAX;
    if (hashes->known[slot].id != count->id) {
        struct bytes name;
        int code = authors_load(view, count->id, &name);
        if (code)
            return code;
        hashes->known[slot].id = count->id;
        hashes->known[slot].hash = name.length ? record_value_hash(name) : 0;
        hashes->searches++;
    }
    count->hash = hashes->known[slot].hash;
    return 0;
}

void author_tally_add(struct author_tally *tally, struct author_count count)
{
    struct author_count *place, *least = tally->places, *end = least + AUTHOR_TALLY_PLACES;
    for (place = tally->places; place < end; place++) {
        if (place->bytes && place->hash == count.hash) {
            place->bytes += count.bytes;
            return;
        }
        least = place->bytes < least->bytes ? place : least;
    }
    uint64_t loss = least->bytes < count.bytes ? least->bytes : count.bytes;
    for (place = tally->places; place < end; place++)
        place->bytes -= loss;
    count.bytes -= loss;
    if (count.bytes)
        *least = count;
}

void author_tally_merge(struct author_tally *into, const struct author_tally *tally)
{
    for (unsigned i = 0; i < AUTHOR_TALLY_PLACES; i++)
        if (tally->places[i].bytes)
            author_tally_add(into, tally->places[i]);
}

struct author_count author_tally_winner(const struct author_tally *tally)
{
    struct author_count winner = {0};
    for (unsigned i = 0; i < AUTHOR_TALLY_PLACES; i++)
        if (tally->places[i].bytes > winner.bytes)
            winner = tally->places[i];
    return winner;
}
