#include "repl/client/table.h"

#include "repl/client/display.h"

#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#define GAP 2u
#define ELLIPSIS "..."
#define SHORTENED_MIN 12u /* columns of a text */

static size_t width_of(const char *text)
{
    return display_width(text, strlen(text));
}

void table_add(struct table *table, const char *format, ...)
{
    char text[1024];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    table_add_bytes(table, text, strlen(text));
}

void table_add_bytes(struct table *table, const void *bytes, size_t length)
{
    size_t begin = table->text.length, *widest = &table->widths[table->cells++ % table->columns];
    display_append_escaped(bytes, length, false, &table->text);
    buffer_append(&table->text, "", 1);
    size_t width = width_of((const char *)table->text.bytes + begin);
    if (*widest < width)
        *widest = width;
}

static void append_spaces(struct buffer *into, size_t count)
{
    buffer_printf(into, "%*s", (int)count, "");
}

static void narrow(struct table *table)
{
    size_t *widths = table->widths, total = (size_t)GAP * (table->columns - 1);
    for (unsigned i = 0; i < table->columns; i++)
        total += widths[i];
    for (; table->width_max && total > table->width_max; total--) {
        unsigned widest = 0;
        for (unsigned i = 1; i < table->texts; i++)
            widest = widths[i] > widths[widest] ? i : widest;
        if (widths[widest] <= SHORTENED_MIN)
            break;
        widths[widest]--;
    }
}

/* Keys often begin alike, so two thirds of the width go to the end. Returns the width that it took. */
static size_t append_shortened(struct buffer *into, const char *cell, size_t width)
{
    size_t length = strlen(cell), whole = width_of(cell), kept = width - strlen(ELLIPSIS);
    size_t head = display_fit(cell, length, kept / 3), head_width = display_width(cell, head);
    size_t tail = display_fit(cell, length, whole - (kept - head_width));
    if (head_width + width_of(cell + tail) > kept) /* the cut is within a wide character */
        tail = display_fit(cell, length, whole - (kept - head_width) + 1);
    buffer_printf(into, "%.*s" ELLIPSIS "%s", (int)head, cell, cell + tail);
    return head_width + strlen(ELLIPSIS) + width_of(cell + tail);
}

void table_finish(struct table *table, struct buffer *into)
{
    const char *cell = (const char *)table->text.bytes;
    narrow(table);
    for (unsigned i = 0; i < table->cells; i++, cell += strlen(cell) + 1) {
        unsigned column = i % table->columns;
        bool is_last = column + 1 == table->columns, is_right = column >= table->texts;
        size_t width = width_of(cell), allowed = table->widths[column];
        if (is_right)
            append_spaces(into, allowed - width);
        if (width > allowed)
            width = append_shortened(into, cell, allowed);
        else
            buffer_append(into, cell, strlen(cell));
        if (!is_last)
            append_spaces(into, GAP + (is_right ? 0 : allowed - width));
        else
            buffer_append(into, "\n", 1);
    }
    buffer_free(&table->text);
}
