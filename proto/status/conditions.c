#include "proto/status/conditions.h"

#include "proto/contracts/reasons.h"

#include <stddef.h>

static const struct condition rows[] = {
#define CONDITION(bit, name, clients, effects, code, text)                                         \
    {IS(name), clients, effects, #name, reason_##code, text},
#include "proto/status/conditions.def"
#undef CONDITION
    {0},
};

const struct condition *conditions_first(uint32_t conditions)
{
    for (const struct condition *row = rows; conditions && row->bit; row++)
        if (conditions & row->bit)
            return row;
    return NULL;
}

uint32_t conditions_at(uint32_t conditions, enum clients level)
{
    uint32_t found = 0;
    for (const struct condition *row = rows; conditions && row->bit; row++)
        found |= condition_if(row->clients >= level, row->bit);
    return conditions & found;
}
