/* Counts the wrong secrets of each address (HTTPD_WRONG_TOKENS_MAX), and for which users they were. */
#pragma once

#include "httpd/http/limits.h"

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>

/* Who has sent a secret. */
struct guesser {
    struct in6_addr address; /* IPv6 addresses of one /64 network count as one */
    uint64_t user;           /* the number of the user whose password it was; 0: all secrets */
};

struct attempts {
    struct attempt {
        struct guesser guesser;
        uint64_t until_ms; /* the end of the period in which `count` secrets were wrong */
        unsigned count;
    } lists[2]
           [HTTPD_WRONG_ADDRESSES_MAX]; /* without and with a user: neither displaces the other */
};

/* How many secrets were wrong in the current period. */
unsigned attempts_count(const struct attempts *attempts, struct guesser guesser, uint64_t now_ms);
/* Counts a wrong secret. Returns false if there are too many, together with those that were sent
 * `elsewhere`. *ret_is_first: this is the first one that was too many. */
bool attempts_add(struct attempts *attempts, struct guesser guesser, uint64_t now_ms,
                  unsigned elsewhere, bool *ret_is_first);
