/* The keys a/00, a/01, ..., which other nodes change all the time. Each value names its key and its
 * change, so the values in a response can be checked whatever surrounds them. The order of the keys is
 * also that of their values and of their creation. */
#pragma once

#include "common/buffer.h"

#include <stdbool.h>

#define MODEL_KEYS 24u
#define MODEL_VALUE_BYTES_MAX (16u << 10)

void model_open(void);
void model_change(void);
size_t model_random_size(void);
/* Changes are numbered from 0. */
unsigned model_last_change(void);
unsigned model_key_of(unsigned change);
uint64_t model_revision_of(unsigned change);
/* The last change of the key that is not after `change`. */
unsigned model_state(unsigned key, unsigned change);
/* Removes the text up to the end of its first value, which must be intact. false: there is none. */
bool model_take_value(struct buffer *text, unsigned *ret_change);
