#include "httpd/http/attempts.h"

#include <string.h>

static struct guesser network_of(struct guesser guesser)
{
    if (!IN6_IS_ADDR_V4MAPPED(&guesser.address))
        memset(guesser.address.s6_addr + 8, 0, 8);
    return guesser;
}

static bool is_of(const struct attempt *attempt, const struct guesser *network)
{
    return attempt->guesser.user == network->user &&
           IN6_ARE_ADDR_EQUAL(&attempt->guesser.address, &network->address);
}

/* Finds the record of this network, or replaces the one that ends first. */
static struct attempt *find(struct attempts *attempts, const struct guesser *network)
{
    struct attempt *list = attempts->lists[network->user != 0], *oldest = list;
    for (struct attempt *each = list; each < list + HTTPD_WRONG_ADDRESSES_MAX; each++) {
        if (each->until_ms && is_of(each, network))
            return each;
        if (each->until_ms < oldest->until_ms)
            oldest = each;
    }
    *oldest = (struct attempt){.guesser = *network};
    return oldest;
}

unsigned attempts_count(const struct attempts *attempts, struct guesser guesser, uint64_t now_ms)
{
    struct guesser network = network_of(guesser);
    const struct attempt *list = attempts->lists[network.user != 0];
    for (const struct attempt *each = list; each < list + HTTPD_WRONG_ADDRESSES_MAX; each++)
        if (now_ms < each->until_ms && is_of(each, &network))
            return each->count;
    return 0;
}

bool attempts_add(struct attempts *attempts, struct guesser guesser, uint64_t now_ms,
                  unsigned elsewhere, bool *ret_is_first)
{
    struct guesser network = network_of(guesser);
    struct attempt *attempt = find(attempts, &network);
    if (now_ms >= attempt->until_ms)
        *attempt = (struct attempt){.guesser = network, .until_ms = now_ms + HTTPD_WRONG_TOKENS_MS};
    attempt->count++;
    unsigned count = attempt->count + elsewhere;
    *ret_is_first = count == HTTPD_WRONG_TOKENS_MAX + 1;
    if (*ret_is_first)
        attempt->until_ms = now_ms + HTTPD_WRONG_TOKENS_MS;
    return count <= HTTPD_WRONG_TOKENS_MAX;
}
