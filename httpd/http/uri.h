/* Splits the target of a request into its path and its query parameters, and decodes their
 * percent-encoding exactly once. */
#pragma once

#include "common/error.h"
#include "httpd/http/limits.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct uri_parameter {
    const uint8_t *name, *value; /* decoded; not terminated */
    size_t name_bytes, value_bytes;
};

struct uri {
    const uint8_t *path; /* in the target, not decoded */
    size_t path_bytes;
    struct uri_parameter parameters[HTTPD_PARAMETERS_MAX];
    unsigned parameters_count;
    uint8_t *scratch; /* the unused rest: large enough for the decoded path */
};

/* `target` was accepted by head_parse. Decodes the parameters into `scratch`, which has at least as
 * many bytes as the target and must live as long as `ret_uri`. -EINVAL with a reason: invalid
 * percent-encoding, or a parameter that is empty, given twice, or one too many. */
int uri_parse(const char *target, size_t target_bytes, uint8_t *scratch, struct uri *ret_uri,
              struct error *error);

/* Decodes `length` bytes to at most as many. In a query, '+' is a space. -EINVAL: invalid
 * percent-encoding. */
int uri_decode(const uint8_t *text, size_t length, bool is_query, uint8_t *into,
               size_t *ret_length);

/* NULL if there is no parameter with this name. */
const struct uri_parameter *uri_find(const struct uri *uri, const char *name);
bool uri_value_is(const struct uri_parameter *parameter, const char *text);
/* Looks at all parameters of this name: only `exclude` may be repeated. */
bool uri_has(const struct uri *uri, const char *name, const char *value);
/* The first parameter whose name is not in the list (which ends with NULL), or NULL. */
const struct uri_parameter *uri_find_unknown(const struct uri *uri, const char *const *names);
