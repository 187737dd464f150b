/* E. W. Myers, "An O(ND) Difference Algorithm and Its Variations". A path leads through both lists
 * of lines. An edit passes a line of one list, and equal lines are passed without an edit. A
 * position in the lists is (x, y), and its diagonal is x - y. */
#include "repl/client/line_match.h"

#include "repl/client/limits.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <xxhash.h>

/* The lines that are not passed yet, and that may have an equal in the other text. */
struct candidates {
    struct line **each;
    ptrdiff_t count;
};

static struct lines split(struct bytes text)
{
    struct buffer all = {};
    for (size_t at = 0, length; at < text.length; at += length) {
        const uint8_t *start = text.bytes + at, *end = memchr(start, '\n', text.length - at);
        length = end ? (size_t)(end + 1 - start) : text.length - at;
        struct line line = {{start, length}, XXH3_64bits(start, length)};
        buffer_append(&all, &line, sizeof(line));
    }
    return (struct lines){(void *)all.bytes, all.length / sizeof(struct line)};
}

static int compare_hashes(const void *a, const void *b)
{
    uint64_t first = *(const uint64_t *)a, second = *(const uint64_t *)b;
    return (first > second) - (first < second);
}

/* Most changed lines do not occur in the other text at all, so the search need not try them. */
static struct candidates select_candidates(struct lines own, struct lines other)
{
    struct candidates found = {memory_new((own.count + 1) * sizeof(struct line *))};
    uint64_t *hashes = memory_new((other.count + 1) * sizeof(*hashes));
    for (size_t i = 0; i < other.count; i++)
        hashes[i] = other.each[i].hash;
    qsort(hashes, other.count, sizeof(*hashes), compare_hashes);
    for (size_t i = 0; i < own.count; i++) {
        struct line *line = &own.each[i];
        if (bsearch(&line->hash, hashes, other.count, sizeof(*hashes), compare_hashes))
            found.each[found.count++] = line;
        else
            line->is_changed = true;
    }
    free(hashes);
    return found;
}

static bool are_equal(const struct line *a, const struct line *b)
{
    return a->hash == b->hash && !bytes_compare(a->text, b->text);
}

/* The furthest x that a path with so many edits reaches on a diagonal. */
static ptrdiff_t *reach(const struct buffer *paths, ptrdiff_t edits, ptrdiff_t diagonal)
{
    return (ptrdiff_t *)(void *)paths->bytes + (edits * (edits + 1) + edits + diagonal) / 2;
}

/* Whether the last edit of that path adds a line, instead of removing one. */
static bool adds_line(const struct buffer *paths, ptrdiff_t edits, ptrdiff_t diagonal)
{
    return diagonal == -edits || (diagonal != edits && *reach(paths, edits - 1, diagonal - 1) <
                                                           *reach(paths, edits - 1, diagonal + 1));
}

/* Extends all paths to so many edits, and returns the diagonal of the one that passes the most lines. */
static ptrdiff_t extend(struct buffer *paths, ptrdiff_t edits, const struct candidates sides[2],
                        ptrdiff_t *ret_passed)
{
    ptrdiff_t best = 0;
    *ret_passed = -1;
    (void)buffer_extend(paths, (size_t)(edits + 1) * sizeof(ptrdiff_t));
    for (ptrdiff_t diagonal = -edits; diagonal <= edits; diagonal += 2) {
        ptrdiff_t x = !edits ? 0
                      : adds_line(paths, edits, diagonal)
                          ? *reach(paths, edits - 1, diagonal + 1)
                          : *reach(paths, edits - 1, diagonal - 1) + 1;
        while (x < sides[0].count && x - diagonal < sides[1].count &&
               are_equal(sides[0].each[x], sides[1].each[x - diagonal]))
            x++;
        *reach(paths, edits, diagonal) = x;
        ptrdiff_t passed = MIN(x, sides[0].count) + MIN(x - diagonal, sides[1].count);
        if (passed > *ret_passed) {
            *ret_passed = passed;
            best = diagonal;
        }
    }
    return best;
}

/* Marks the edits of the best path, and passes its lines. A path may go on beyond the end of one list. */
static void follow_best_path(struct candidates sides[2])
{
    struct buffer paths = {};
    ptrdiff_t edits = 0, passed, diagonal = extend(&paths, edits, sides, &passed);
    while (passed < sides[0].count + sides[1].count && edits < REPL_DIFF_EDITS_MAX)
        diagonal = extend(&paths, ++edits, sides, &passed);
    ptrdiff_t x = *reach(&paths, edits, diagonal), ends[] = {x, x - diagonal};
    for (; edits; edits--) {
        bool side = adds_line(&paths, edits, diagonal);
        diagonal += side ? 1 : -1;
        ptrdiff_t at = *reach(&paths, edits - 1, diagonal) - (side ? diagonal : 0);
        if (at < sides[side].count)
            sides[side].each[at]->is_changed = true;
    }
    for (unsigned side = 0; side < 2; side++) {
        sides[side].each += MIN(ends[side], sides[side].count);
        sides[side].count -= MIN(ends[side], sides[side].count);
    }
    buffer_free(&paths);
}

void line_match(struct bytes before, struct bytes after, struct lines ret_lines[2])
{
    ret_lines[0] = split(before);
    ret_lines[1] = split(after);
    const struct candidates all[] = {select_candidates(ret_lines[0], ret_lines[1]),
                                     select_candidates(ret_lines[1], ret_lines[0])};
    for (struct candidates left[] = {all[0], all[1]}; left[0].count || left[1].count;)
        follow_best_path(left);
    free((void *)all[0].each);
    free((void *)all[1].each);
}
