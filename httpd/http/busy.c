#include "httpd/http/busy.h"

#include "common/crc32c.h"

#include <stddef.h>
#include <string.h>

/* ---- tables ---- */

static unsigned least_of(const struct busy_row *rows, unsigned count)
{
    const struct busy_row *least = rows;
    for (const struct busy_row *row = rows + 1; row < rows + count; row++)
        if (row->rank < least->rank)
            least = row;
    return (unsigned)(least - rows);
}

/* Returns the index of the row with this text. A new one has no load but this. */
static unsigned add(struct busy_row *rows, unsigned *count, unsigned count_max, struct bytes text,
                    const struct busy_load *load)
{
    uint32_t hash = crc32c(0, text.bytes, text.length);
    unsigned index = 0;
    while (index < *count && (rows[index].hash != hash || rows[index].length != text.length ||
                              memcmp(rows[index].text, text.bytes, text.length) != 0))
        index++;
    if (index == *count) {
        bool is_full = *count == count_max;
        index = is_full ? least_of(rows, count_max) : (*count)++;
        rows[index] = (struct busy_row){
            .rank = is_full ? rows[index].rank : 0, .hash = hash, .length = (uint8_t)text.length};
        memcpy(rows[index].text, text.bytes, text.length);
    }
    struct busy_row *row = &rows[index];
    row->rank += busy_work(load);
    row->load.reads += load->reads;
    row->load.writes += load->writes;
    row->load.keys += load->keys;
    row->load.bytes += load->bytes;
    return index;
}

static void add_prefix(struct busy_period *period, unsigned depth, struct bytes prefix,
                       const struct busy_load *load)
{
    (void)add(period->prefixes[depth], &period->prefixes_count[depth], BUSY_PREFIXES_MAX, prefix,
              load);
}

static struct busy_targets *add_client(struct busy_period *period, struct bytes client,
                                       const struct busy_load *load)
{
    unsigned index = add(period->clients, &period->clients_count, BUSY_CLIENTS_MAX, client, load);
    if (busy_work(&period->clients[index].load) == busy_work(load))
        period->targets[index] = (struct busy_targets){0};
    return &period->targets[index];
}

static void vote_for(struct busy_vote *vote, struct bytes prefix, uint64_t work)
{
    if (vote->length == prefix.length && !memcmp(vote->prefix, prefix.bytes, prefix.length)) {
        vote->lead += work;
    } else if (vote->lead >= work) {
        vote->lead -= work;
    } else {
        vote->lead = work - vote->lead;
        vote->length = (uint8_t)prefix.length;
        memcpy(vote->prefix, prefix.bytes, prefix.length);
    }
}

/* ---- counting ---- */

struct busy_period *busy_sample(struct busy *busy, struct busy_load *load, uint64_t now_ms)
{
    uint64_t number = now_ms / BUSY_PERIOD_MS, work = busy_work(load);
    struct busy_period *period = &busy->periods[number % 2];
    if (!work)
        return NULL;
    if (period->number != number) {
        memset(period, 0, offsetof(struct busy_period, prefixes));
        period->number = number;
    }
    uint64_t units = 1 + period->loads++ / BUSY_SAMPLE_STEP;
    uint64_t weight =
        (units < BUSY_SAMPLED_UNITS_MAX ? units : BUSY_SAMPLED_UNITS_MAX) * BUSY_UNIT_BYTES / work;
    if (weight <= 1)
        return period;
    /* By chance, because clients that take turns could always fall between regular samples. */
    busy->random = busy->random * 6364136223846793005u + 1442695040888963407u;
    if ((busy->random >> 32) % weight)
        return NULL;
    *load = (struct busy_load){load->reads * weight, load->writes * weight, load->keys * weight,
                               load->bytes * weight};
    return period;
}

/* Not in the middle of a character. */
static struct bytes shorten(struct bytes text, size_t bytes_max)
{
    size_t length = text.length < bytes_max ? text.length : bytes_max;
    while (length < text.length && length > 0 && (text.bytes[length] & 0xc0) == 0x80)
        length--;
    return (struct bytes){text.bytes, length};
}

/* The length of the prefix that follows the one with `length` bytes, or the same if there is none. A
 * separator at the beginning does not count, and a key without another one is its own prefix. */
static size_t deepen(struct bytes key, size_t length)
{
    for (size_t at = length ? length : 1; at < key.length; at++)
        if (busy_is_separator(key.bytes[at]))
            return at + 1;
    return length ? length : key.length;
}

void busy_count(struct busy_period *period, const struct in6_addr *address, struct bytes name,
                const struct bytes *key, const struct busy_load *load)
{
    uint8_t client[sizeof(period->clients->text)];
    struct bytes text = shorten(name, BUSY_NAME_BYTES_MAX);
    memcpy(client, address, sizeof(*address));
    memcpy(client + sizeof(*address), text.bytes, text.length);
    struct busy_targets *targets =
        add_client(period, (struct bytes){client, sizeof(*address) + text.length}, load);
    if (!key)
        return;
    struct bytes whole = shorten(*key, BUSY_PREFIX_BYTES_MAX), prefix = {whole.bytes, 0};
    targets->work += busy_work(load);
    for (unsigned depth = 0; depth < BUSY_DEPTHS; depth++) {
        size_t before = prefix.length;
        prefix.length = deepen(whole, before);
        if (!depth || prefix.length > before)
            add_prefix(period, depth, prefix, load);
        vote_for(&targets->votes[depth], prefix, busy_work(load));
    }
}

/* ---- several processes ---- */

/* The other process writes only to its other period. If this one is so slow that the periods change
 * meanwhile, the figures are wrong once, but all counts and lengths are within their limits. */
void busy_merge(struct busy_period *total, const struct busy *busy, uint64_t now_ms)
{
    uint64_t number = now_ms / BUSY_PERIOD_MS - 1;
    const struct busy_period *period = &busy->periods[number % 2];
    if (period->number != number)
        return;
    for (unsigned depth = 0; depth < BUSY_DEPTHS; depth++)
        for (unsigned i = 0; i < period->prefixes_count[depth]; i++) {
            struct busy_row row = period->prefixes[depth][i];
            add_prefix(total, depth, (struct bytes){row.text, row.length}, &row.load);
        }
    for (unsigned i = 0; i < period->clients_count; i++) {
        struct busy_row row = period->clients[i];
        if (row.length < sizeof(struct in6_addr))
            continue;
        struct busy_targets *sum =
            add_client(total, (struct bytes){row.text, row.length}, &row.load);
        sum->work += period->targets[i].work;
        for (unsigned depth = 0; depth < BUSY_DEPTHS; depth++) {
            struct busy_vote vote = period->targets[i].votes[depth];
            vote_for(&sum->votes[depth], (struct bytes){vote.prefix, vote.length}, vote.lead);
        }
    }
}
