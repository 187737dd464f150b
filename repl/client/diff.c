/* The output is that of `diff -u`, so other programs can read it. Starting that program for each
 * key would take most of the time of a plan. */
#include "repl/client/diff.h"

#include "repl/client/line_match.h"

#include <stdlib.h>
#include <sys/param.h>

constexpr size_t CONTEXT_LINES = 3; /* before and after a change */

/* A line of each side. */
struct place {
    size_t of[2];
};

static bool is_changed(const struct lines lines[2], struct place at, unsigned side)
{
    return at.of[side] < lines[side].count && lines[side].each[at.of[side]].is_changed;
}

static struct place forward(struct place at, size_t count)
{
    return (struct place){{at.of[0] + count, at.of[1] + count}};
}

static size_t count_unchanged(const struct lines lines[2], struct place from)
{
    struct place at = from;
    while (at.of[0] < lines[0].count && !is_changed(lines, at, 0) && !is_changed(lines, at, 1))
        at = forward(at, 1);
    return at.of[0] - from.of[0];
}

static bool is_end(const struct lines lines[2], struct place at)
{
    return at.of[0] == lines[0].count && at.of[1] == lines[1].count;
}

/* `at` is the first change of a hunk. Changes whose contexts touch belong to the same hunk. */
static struct place end_of_hunk(const struct lines lines[2], struct place at)
{
    for (;;) {
        for (unsigned side = 0; side < 2; side++)
            while (is_changed(lines, at, side))
                at.of[side]++;
        size_t unchanged = count_unchanged(lines, at);
        if (unchanged > 2 * CONTEXT_LINES || is_end(lines, forward(at, unchanged)))
            return forward(at, MIN(unchanged, CONTEXT_LINES));
        at = forward(at, unchanged);
    }
}

static bool ends_line(struct bytes text)
{
    return text.length && text.bytes[text.length - 1] == '\n';
}

static void append_line(char sign, struct bytes text, struct buffer *into)
{
    buffer_append(into, &sign, 1);
    buffer_append(into, text.bytes, text.length);
    if (!ends_line(text))
        buffer_printf(into, "\n\\ No newline at end of file\n");
}

static void append_hunk(const struct lines lines[2], struct place at, struct place end,
                        struct buffer *into)
{
    for (unsigned side = 0; side < 2; side++) {
        size_t count = end.of[side] - at.of[side];
        buffer_printf(into, "%s%zu", side ? " +" : "@@ -", at.of[side] + (count > 0));
        if (count != 1)
            buffer_printf(into, ",%zu", count);
    }
    buffer_printf(into, " @@\n");
    for (;; at = forward(at, 1)) {
        for (unsigned side = 0; side < 2; side++)
            while (at.of[side] < end.of[side] && is_changed(lines, at, side))
                append_line(side ? '+' : '-', lines[side].each[at.of[side]++].text, into);
        if (at.of[0] == end.of[0])
            return;
        append_line(' ', lines[0].each[at.of[0]].text, into);
    }
}

static void append_hunks(struct bytes before, struct bytes after, struct buffer *into)
{
    struct lines lines[2];
    line_match(before, after, lines);
    for (struct place at = {};;) {
        size_t unchanged = count_unchanged(lines, at);
        if (is_end(lines, forward(at, unchanged)))
            break;
        struct place end = end_of_hunk(lines, forward(at, unchanged));
        append_hunk(lines, forward(at, unchanged - MIN(unchanged, CONTEXT_LINES)), end, into);
        at = end;
    }
    free(lines[0].each);
    free(lines[1].each);
}

void diff_append(const struct display *display, struct bytes key, const struct diff_side sides[2],
                 struct buffer *into)
{
    struct buffer texts[2] = {};
    /* Otherwise the output would say that neither has a newline at the end. */
    bool adds_newline = !ends_line(sides[0].text) && !ends_line(sides[1].text);
    for (unsigned side = 0; side < 2; side++) {
        struct bytes text = sides[side].text;
        if (display->out_is_terminal)
            display_append_escaped((const char *)text.bytes, text.length, true, &texts[side]);
        else
            buffer_append(&texts[side], text.bytes, text.length);
        if (adds_newline && text.length)
            buffer_append(&texts[side], "\n", 1);
    }
    if (bytes_compare(buffer_bytes(&texts[0]), buffer_bytes(&texts[1]))) {
        for (unsigned side = 0; side < 2; side++) {
            buffer_printf(into, side ? "+++ " : "--- ");
            display_append_escaped((const char *)key.bytes, key.length, false, into);
            buffer_printf(into, "%s\n", sides[side].note);
        }
        append_hunks(buffer_bytes(&texts[0]), buffer_bytes(&texts[1]), into);
    }
    buffer_free(&texts[0]);
    buffer_free(&texts[1]);
}
