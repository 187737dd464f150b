#include "storaged/tree/origin.h"

static size_t store_number(uint8_t *at, uint64_t number)
{
    size_t bytes = origin_number_bytes(number);
    for (size_t i = 0; i < bytes; i++)
        at[i] = (uint8_t)(number >> 8 * i);
    return bytes;
}

static uint64_t load_number(const uint8_t *at, size_t bytes)
{
    uint64_t number = 0;
    while (bytes-- > 0)
        number = number << 8 | at[bytes];
    return number;
}

void origin_encode(uint8_t *at, struct origin origin)
{
    size_t created_bytes = store_number(at + 1, origin.created);
    size_t version_bytes = store_number(at + 1 + created_bytes, origin.version);
    at[0] = (uint8_t)((created_bytes - 1) | (version_bytes - 1) << 3);
}

struct origin origin_decode(const uint8_t *at)
{
    size_t created_bytes = (at[0] & 7u) + 1, version_bytes = (at[0] >> 3 & 7u) + 1;
    return (struct origin){.created = load_number(at + 1, created_bytes),
                           .version = load_number(at + 1 + created_bytes, version_bytes)};
}
