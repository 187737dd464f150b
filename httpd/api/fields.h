/* Reads a body that is a JSON object of strings (RFC 8259), for example {"ID":"node2"}. Members
 * that are unknown, given twice or not strings are errors. */
#pragma once

#include "common/error.h"
#include "httpd/http/problem.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct field {
    const char *name; /* in upper or lower case */
    /* Checks and stores the text: 0, or -EINVAL and what is allowed. */
    int (*parse)(const char *text, void *into, struct error *error);
    void *into;
    const char *description; /* for errors: "the id of the node, such as node2" */
    bool is_optional;
    bool is_given; /* set by fields_read */
};

/* Returns 0, or 400 in `problem`. Some fields may have been stored in that case, too. */
int fields_read(const void *body, size_t body_bytes, struct field *fields, unsigned fields_count,
                struct problem *problem);
