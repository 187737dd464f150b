#include "storaged/serve/countdowns.h"

#include "common/buffer.h"

#include <stdbool.h>
#include <stdlib.h>

#define CAPACITY_MIN 64u

/* A place in the hash table contains the position of a countdown in the heap plus 1, or 0. A
 * countdown whose place is taken uses the next free one. The table has twice as many places as the
 * heap, so there is always a free one nearby. */
struct countdowns {
    struct countdown *heap;
    uint32_t *places;
    uint32_t count, capacity; /* of the heap; the capacity is a power of two, or 0 */
};

static uint32_t next_place(const struct countdowns *countdowns, uint32_t place)
{
    return (place + 1) & (2 * countdowns->capacity - 1);
}

/* The place that a countdown has if nobody else uses it. */
static uint32_t first_place(const struct countdowns *countdowns, uint64_t id)
{
    return (uint32_t)(id * 0x9e3779b97f4a7c15u >> 32) & (2 * countdowns->capacity - 1);
}

/* The place of the countdown, or the free one that it would get. */
static uint32_t place_of(const struct countdowns *countdowns, uint64_t id)
{
    uint32_t place = first_place(countdowns, id);
    while (countdowns->places[place] && countdowns->heap[countdowns->places[place] - 1].id != id)
        place = next_place(countdowns, place);
    return place;
}

static void resize(struct countdowns *countdowns, uint32_t capacity)
{
    countdowns->heap = memory_resize(countdowns->heap, capacity * sizeof(*countdowns->heap));
    countdowns->capacity = capacity;
    free(countdowns->places);
    countdowns->places = memory_new_zeroed(2 * (size_t)capacity, sizeof(*countdowns->places));
    for (uint32_t i = 0; i < countdowns->count; i++)
        countdowns->places[place_of(countdowns, countdowns->heap[i].id)] = i + 1;
}

/* Frees a place. The countdowns after it move up, so that place_of still finds them. */
static void free_place(struct countdowns *countdowns, uint32_t place)
{
    uint32_t mask = 2 * countdowns->capacity - 1;
    for (uint32_t at = next_place(countdowns, place); countdowns->places[at];
         at = next_place(countdowns, at)) {
        uint32_t first = first_place(countdowns, countdowns->heap[countdowns->places[at] - 1].id);
        if (((at - first) & mask) < ((at - place) & mask))
            continue;
        countdowns->places[place] = countdowns->places[at];
        place = at;
    }
    countdowns->places[place] = 0;
}

/* ---- the heap ---- */

static bool is_due_before(const struct countdowns *countdowns, uint32_t a, uint32_t b)
{
    return countdowns->heap[a].due_ms < countdowns->heap[b].due_ms;
}

static void swap(struct countdowns *countdowns, uint32_t a, uint32_t b)
{
    struct countdown moved = countdowns->heap[a];
    uint32_t place_a = place_of(countdowns, moved.id),
             place_b = place_of(countdowns, countdowns->heap[b].id);
    countdowns->heap[a] = countdowns->heap[b];
    countdowns->heap[b] = moved;
    countdowns->places[place_a] = b + 1;
    countdowns->places[place_b] = a + 1;
}

/* The countdown at this position has changed. */
static void sort(struct countdowns *countdowns, uint32_t position)
{
    for (uint32_t parent; position > 0; position = parent) {
        parent = (position - 1) / 2;
        if (!is_due_before(countdowns, position, parent))
            break;
        swap(countdowns, position, parent);
    }
    for (uint32_t child; (child = 2 * position + 1) < countdowns->count; position = child) {
        if (child + 1 < countdowns->count && is_due_before(countdowns, child + 1, child))
            child++;
        if (!is_due_before(countdowns, child, position))
            break;
        swap(countdowns, position, child);
    }
}

/* ---- countdowns ---- */

struct countdowns *countdowns_new(void)
{
    struct countdowns *countdowns = memory_new_zeroed(1, sizeof(*countdowns));
    resize(countdowns, CAPACITY_MIN);
    return countdowns;
}

void countdowns_free(struct countdowns *countdowns)
{
    if (!countdowns)
        return;
    free(countdowns->heap);
    free(countdowns->places);
    free(countdowns);
}

void countdowns_set(struct countdowns *countdowns, struct countdown countdown)
{
    if (countdowns->count == countdowns->capacity)
        resize(countdowns, 2 * countdowns->capacity);
    uint32_t *place = &countdowns->places[place_of(countdowns, countdown.id)];
    if (!*place)
        *place = ++countdowns->count;
    uint32_t position = *place - 1;
    countdowns->heap[position] = countdown;
    sort(countdowns, position);
}

void countdowns_remove(struct countdowns *countdowns, uint64_t id)
{
    uint32_t place = place_of(countdowns, id), position = countdowns->places[place];
    if (!position--)
        return;
    uint32_t last = countdowns->count - 1;
    if (position != last)
        swap(countdowns, position, last);
    free_place(countdowns, place);
    countdowns->count--;
    if (position != last)
        sort(countdowns, position);
    if (countdowns->capacity > CAPACITY_MIN && countdowns->count < countdowns->capacity / 8)
        resize(countdowns, countdowns->capacity / 2);
}

const struct countdown *countdowns_find(const struct countdowns *countdowns, uint64_t id)
{
    uint32_t position = countdowns->places[place_of(countdowns, id)];
    return position ? &countdowns->heap[position - 1] : NULL;
}

const struct countdown *countdowns_first(const struct countdowns *countdowns)
{
    return countdowns->count ? &countdowns->heap[0] : NULL;
}
