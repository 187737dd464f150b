#include "httpd/report/busiest.h"

#include "common/json_writer.h"
#include "httpd/http/request.h"

#include <stdlib.h>
#include <string.h>

/* A client's main prefix leads the others by at least this part of its work. */
#define LEAD_PART 5u

/* A row that may be shown. */
struct entry {
    const struct busy_row *row;
    struct busy_load load;
};

static uint64_t operations_of(const struct busy_load *load)
{
    return load->reads + load->writes;
}

static int compare_entries(const void *a, const void *b)
{
    uint64_t left = busy_work(&((const struct entry *)a)->load),
             right = busy_work(&((const struct entry *)b)->load);
    return (left < right) - (left > right);
}

static void append_rates(struct buffer *into, const struct busy_load *load)
{
    const double seconds = BUSY_PERIOD_MS / 1000.0;
    json_add_real(into, "reads_per_second", (double)load->reads / seconds, 1);
    json_add_real(into, "writes_per_second", (double)load->writes / seconds, 1);
    json_add_real(into, "bytes_per_second", (double)load->bytes / seconds, 0);
    json_add_real(into, "work_per_second", (double)busy_work(load) / BUSY_UNIT_BYTES / seconds, 1);
}

/* ---- prefixes ---- */

static uint64_t minus(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

/* Whether `row` is within `outer` and a notable part of it, unlike one of a thousand sessions. */
static bool is_part(const struct busy_row *row, const struct busy_row *outer)
{
    return outer->length > 1 && busy_is_separator(outer->text[outer->length - 1]) &&
           row->length > outer->length && !memcmp(row->text, outer->text, outer->length) &&
           (busy_work(&row->load) > busy_work(&outer->load) / BUSY_PREFIXES_MAX ||
            operations_of(&row->load) > operations_of(&outer->load) / BUSY_PREFIXES_MAX);
}

/* Descends from a prefix of the first depth for as long as one longer prefix has all of its load.
 * Stores the parts into which it divides there, and the rest. Returns their number. */
static unsigned divide(const struct busy_period *period, const struct busy_row *outer,
                       struct entry *entries)
{
    unsigned count = 0;
    for (unsigned depth = 1; depth < BUSY_DEPTHS && !count; depth++) {
        for (unsigned i = 0; i < period->prefixes_count[depth]; i++) {
            const struct busy_row *row = &period->prefixes[depth][i];
            if (is_part(row, outer))
                entries[count++] = (struct entry){row, row->load};
        }
        if (!count)
            break;
        if (count == 1 && busy_work(&entries->load) >= busy_work(&outer->load))
            outer = entries[--count].row;
    }
    struct busy_load rest = outer->load;
    for (unsigned i = 0; i < count; i++) {
        const struct busy_load *part = &entries[i].load;
        rest = (struct busy_load){minus(rest.reads, part->reads), minus(rest.writes, part->writes),
                                  minus(rest.keys, part->keys), minus(rest.bytes, part->bytes)};
    }
    if (busy_work(&rest))
        entries[count++] = (struct entry){outer, rest};
    return count;
}

static void append_prefixes(struct buffer *into, const struct busy_period *period)
{
    struct entry entries[BUSY_DEPTHS * BUSY_PREFIXES_MAX]; /* each row is there at most once */
    unsigned count = 0;
    for (unsigned i = 0; i < period->prefixes_count[0]; i++)
        count += divide(period, &period->prefixes[0][i], entries + count);
    qsort(entries, count, sizeof(*entries), compare_entries);
    json_begin_array(into, "busy_prefixes");
    for (unsigned i = 0; i < count && i < BUSIEST_SHOWN_MAX; i++) {
        json_begin_object(into, JSON_ELEMENT);
        json_add_bytes(into, "prefix", entries[i].row->text, entries[i].row->length);
        append_rates(into, &entries[i].load);
        json_end_object(into);
    }
    json_end_array(into);
}

/* ---- clients ---- */

/* Whether it is among the first by operations or by bytes. Of equal ones, the earlier counts. */
static bool stands_out(const struct entry *entries, unsigned count, unsigned index)
{
    const struct busy_load *own = &entries[index].load;
    unsigned by_operations = 0, by_bytes = 0;
    for (unsigned i = 0; i < count; i++) {
        by_operations += operations_of(&entries[i].load) + (i < index) > operations_of(own);
        by_bytes += entries[i].load.bytes + (i < index) > own->bytes;
    }
    return by_operations < BUSIEST_SHOWN_MAX / 2 || by_bytes < BUSIEST_SHOWN_MAX / 2;
}

/* The longest one that has a clear lead. */
static void append_main_prefix(struct buffer *into, const struct busy_targets *targets)
{
    unsigned depth = BUSY_DEPTHS - 1;
    while (depth && targets->votes[depth].lead < targets->work / LEAD_PART)
        depth--;
    const struct busy_vote *vote = &targets->votes[depth];
    json_add_bytes(into, "prefix", vote->prefix,
                   vote->lead < targets->work / LEAD_PART ? 0 : vote->length);
}

static void append_client(struct buffer *into, const struct busy_row *row,
                          const struct busy_targets *targets)
{
    struct in6_addr address;
    char text[INET6_ADDRSTRLEN];
    memcpy(&address, row->text, sizeof(address));
    json_begin_object(into, JSON_ELEMENT);
    json_add_bytes(into, "client", row->text + sizeof(address), row->length - sizeof(address));
    JSON_ADD(into, "address", request_format_address(&address, text));
    if (targets->work)
        append_main_prefix(into, targets);
    append_rates(into, &row->load);
    json_end_object(into);
}

static void append_clients(struct buffer *into, const struct busy_period *period)
{
    struct entry entries[BUSY_CLIENTS_MAX];
    unsigned count = period->clients_count;
    for (unsigned i = 0; i < count; i++)
        entries[i] = (struct entry){&period->clients[i], period->clients[i].load};
    qsort(entries, count, sizeof(*entries), compare_entries);
    json_begin_array(into, "busy_clients");
    for (unsigned i = 0; i < count; i++) {
        if (i >= BUSIEST_SHOWN_MAX && !stands_out(entries, count, i))
            continue;
        append_client(into, entries[i].row, &period->targets[entries[i].row - period->clients]);
    }
    json_end_array(into);
}

void busiest_append(struct buffer *into, const struct busy_period *period)
{
    append_prefixes(into, period);
    append_clients(into, period);
}
