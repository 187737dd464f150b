/* Counters: values that hold a signed 64-bit integer in decimal. An increment writes the value again,
 * so only the shortest form of a number counts. "007" or "7\n" would lose bytes that somebody has stored.
 *
 * Commands in the log depend on these rules, so they must never change. */
#pragma once

#include "common/buffer.h"

#include <stdint.h>

#define COUNTER_RANGE "from -9223372036854775808 to 9223372036854775807"
constexpr size_t COUNTER_BYTES_MAX = sizeof("-9223372036854775808") - 1;

struct counter {
    size_t length;
    uint8_t text[COUNTER_BYTES_MAX + 2]; /* with space for text_write_number after the sign */
};

bool counter_is_valid(struct bytes text);
/* False if one of the two is not valid, or if their sum does not fit. `value` may point into *ret_sum. */
bool counter_add(struct bytes value, struct bytes amount, struct counter *ret_sum);
