#include "tests/search/fuzz/front/model.h"

#include "proto/commands/command.h"
#include "tests/search/fuzz/front/backend.h"
#include "tests/search/fuzz/front/world.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MARK "value#"
#define HEAD_BYTES (sizeof(MARK "00.00000.") - 1)

static struct {
    unsigned key;
    uint64_t revision;
    struct buffer value;
} changes[4096];
static unsigned count, large_one_in;

size_t model_random_size(void)
{
    return 32 + world_below(world_one_in(large_one_in) ? MODEL_VALUE_BYTES_MAX - 32 : 1500);
}

static void put(unsigned key)
{
    char name[16];
    struct buffer *value = &changes[count].value, command = {0};
    size_t size = model_random_size();
    buffer_printf(value, MARK "%02u.%05u.", key, count);
    (void)buffer_reserve(value, size);
    while (value->length < size)
        value->bytes[value->length++] = (uint8_t)('A' + world_below(26));
    snprintf(name, sizeof(name), "a/%02u", key);
    command_encode(&command, &(struct command){.operation = COMMAND_PUT,
                                               .key = (uint8_t *)name,
                                               .key_bytes = strlen(name),
                                               .value = value->bytes,
                                               .value_bytes = value->length});
    changes[count].key = key;
    changes[count++].revision = backend_apply(&command);
}

void model_open(void)
{
    struct buffer command = {0};
    count_versions_encode(&command, &(struct count_versions){});
    (void)backend_apply(&command);
    large_one_in = 1u << world_below(4);
    for (unsigned key = 0; key < MODEL_KEYS; key++)
        put(key);
}

/* The first key is the leader of the election "a". */
void model_change(void)
{
    if (count < COUNT(changes))
        put(world_one_in(5) ? 0 : world_below(MODEL_KEYS));
}

unsigned model_last_change(void)
{
    return count - 1;
}

unsigned model_key_of(unsigned change)
{
    return changes[change].key;
}

uint64_t model_revision_of(unsigned change)
{
    return changes[change].revision;
}

unsigned model_state(unsigned key, unsigned change)
{
    while (changes[change].key != key)
        change--;
    return change;
}

bool model_take_value(struct buffer *text, unsigned *ret_change)
{
    const char *at = find_text(text, MARK);
    size_t before = at ? (size_t)(at - (const char *)text->bytes) : 0;
    if (!at || text->length < before + HEAD_BYTES)
        return false;
    *ret_change = (unsigned)strtoul(at + strlen(MARK "00."), NULL, 10);
    REQUIRE(*ret_change < count, "a response has a value that was never written");
    const struct buffer *value = &changes[*ret_change].value;
    if (text->length < before + value->length)
        return false;
    REQUIRE(!memcmp(at, value->bytes, value->length), "a response has a damaged value");
    drop_front(text, before + value->length);
    return true;
}
