/* Searches a text in keys and values. ASCII letters match regardless of their case; all other bytes must
 * be equal. Owner: storaged. */
#pragma once

#include "common/limits.h"
#include "storaged/tree/node.h"

#include <stdbool.h>

#define TEXT_SEARCH_BYTE_WORK 16u

struct text_search {
    size_t length; /* 0: there is no text to search */
    uint8_t text[LIMIT_KEY_BYTES_CAP];
    uint8_t case_bits[LIMIT_KEY_BYTES_CAP]; /* that each byte of the text ignores */
    /* For each number of equal bytes, the longest proper suffix of them with which the text begins. */
    uint16_t borders[LIMIT_KEY_BYTES_CAP + 1];
    /* Grows by about 1 for each byte that is searched with vectors, and by TEXT_SEARCH_BYTE_WORK for each
     * that is compared alone. The latter happens at most three times for each byte that is
     * searched, and 32 times for each byte of the text. */
    size_t work;
};

/* The text has at most LIMIT_KEY_BYTES_CAP bytes. */
void text_search_init(struct text_search *search, struct bytes text);
bool text_search_finds(struct text_search *search, struct bytes in);
