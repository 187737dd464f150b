/* A sample of each message: its values, and the bytes that it must have. */
#pragma once

#include <stdint.h>

struct sample {
    uint16_t number;
    const void *head;    /* the struct of the message; NULL: it is only a list, or empty */
    const void *records; /* the structs in its list */
    unsigned records_count;
    const char *golden; /* the expected bytes in hexadecimal; they never change after a release */
    /* With the members SINCE(14), which `golden` lacks. NULL: there are none. */
    const char *golden_14;
};

/* The last one has the number 0. */
extern const struct sample samples[];
