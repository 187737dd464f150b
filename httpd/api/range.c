#include "httpd/api/range.h"

#include "common/config/config.h"
#include "common/config/moment.h"
#include "common/text.h"
#include "httpd/backend/reads/bounds.h"

#include <string.h>

static const char *const own_parameters[] = {
    "prefix",     "start",     "end",    "limit",  "after", "reverse", "keys_only",
    "count_only", "delimiter", "search", "leases", "lease", NULL};

bool range_is_asked(const struct uri *uri)
{
    for (const char *const *name = own_parameters; *name; name++)
        if (uri_find(uri, *name))
            return true;
    return false;
}

/* false: it is too long, or contains a NUL. */
static bool copy_value(const struct uri_parameter *parameter, char *into, size_t into_bytes)
{
    if (parameter->value_bytes >= into_bytes)
        return false;
    memcpy(into, parameter->value, parameter->value_bytes);
    into[parameter->value_bytes] = '\0';
    return strlen(into) == parameter->value_bytes;
}

int range_read_flag(const struct uri *uri, const char *name, bool *ret_yes, struct problem *problem)
{
    const struct uri_parameter *parameter = uri_find(uri, name);
    if (!parameter)
        return 0;
    char text[8];
    if (!copy_value(parameter, text, sizeof(text)) || config_parse_bool(text, ret_yes, NULL))
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "query parameter %s: invalid value: use true, 1, false or 0", name);
    return 0;
}

/* ---- which keys ---- */

/* Parameters that cannot be combined with `other`; NULL: all that only ranges have. */
static const struct {
    const char *name, *other;
} exclusions[] = {
    {NULL, "key"},       {"start", "prefix"},    {"end", "prefix"},       {"stale", "at"},
    {"at", "versions"},  {NULL, "versions"},     {"leases", "delimiter"}, {"leases", "search"},
    {"lease", "leases"}, {"lease", "delimiter"}, {"lease", "search"},     {"lease", "at"},
    {"since", "at"},
};

static int check_exclusions(const struct uri *uri, struct problem *problem)
{
    if (uri->parameters_count < 2)
        return 0;
    for (unsigned i = 0; i < sizeof(exclusions) / sizeof(*exclusions); i++) {
        const char *const one[] = {exclusions[i].name, NULL};
        const char *const *name = one[0] ? one : own_parameters;
        while (*name && !uri_find(uri, *name))
            name++;
        if (*name && uri_find(uri, exclusions[i].other))
            return problem_set(problem, HTTP_BAD_REQUEST,
                               "query parameter %s: cannot be combined with %s", *name,
                               exclusions[i].other);
    }
    return 0;
}

static int check_combination(const struct uri *uri, struct problem *problem)
{
    bool has_start = uri_find(uri, "start"), has_end = uri_find(uri, "end");
    int status = check_exclusions(uri, problem);
    if (status)
        return status;
    if (has_start != has_end)
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "query parameter %s: requires %s as well (an empty one for no bound)",
                           has_start ? "start" : "end", has_start ? "end" : "start");
    if (!has_start && !uri_find(uri, "prefix"))
        return problem_set(
            problem, HTTP_BAD_REQUEST,
            "missing key: use key=K or /kv/K for one key, or prefix=P or start=A&end=B "
            "for a range");
    return 0;
}

static int read_bytes(const struct uri *uri, const char *name, const uint8_t **ret_bytes,
                      size_t *ret_length, struct problem *problem)
{
    const struct uri_parameter *parameter = uri_find(uri, name);
    if (!parameter)
        return 0;
    if (parameter->value_bytes > LIMIT_KEY_BYTES_CAP)
        return problem_set(problem, HTTP_CONTENT_TOO_LARGE,
                           "query parameter %s: has %zu bytes, the limit is %u", name,
                           parameter->value_bytes, LIMIT_KEY_BYTES_CAP);
    *ret_bytes = parameter->value;
    *ret_length = parameter->value_bytes;
    return 0;
}

/* The same for bytes that must not be empty. */
static int read_text(const struct uri *uri, const char *name, const uint8_t **ret_bytes,
                     size_t *ret_length, struct problem *problem)
{
    const struct uri_parameter *parameter = uri_find(uri, name);
    if (parameter && !parameter->value_bytes)
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "query parameter %s: is empty; it must have at least one byte", name);
    return read_bytes(uri, name, ret_bytes, ret_length, problem);
}

/* Unlike a key, a bound may have any length. */
static void read_bound(const struct uri *uri, const char *name, const uint8_t **ret_bytes,
                       size_t *ret_length)
{
    const struct uri_parameter *parameter = uri_find(uri, name);
    if (!parameter)
        return;
    *ret_bytes = parameter->value;
    *ret_length = parameter->value_bytes;
}

void range_set_end_after(struct range *range, struct bytes prefix)
{
    range->open.end_bytes = bounds_after_prefix(prefix, range->end);
    range->open.end = range->open.end_bytes ? range->end : NULL;
}

void range_set_key(struct range *range, const uint8_t *key, size_t key_bytes)
{
    range->open = (struct scan_open){
        .start = key, .start_bytes = key_bytes, .end = range->end, .end_bytes = key_bytes + 1};
    range->has_leases = false;
    memcpy(range->end, key, key_bytes);
    range->end[key_bytes] = 0;
}

static int read_keys(const struct uri *uri, struct range *range, struct problem *problem)
{
    struct scan_open *open = &range->open;
    int status = read_bytes(uri, "prefix", &open->start, &open->start_bytes, problem);
    range_set_end_after(range, (struct bytes){open->start, open->start_bytes});
    read_bound(uri, "start", &open->start, &open->start_bytes);
    read_bound(uri, "end", &open->end, &open->end_bytes);
    bounds_shorten(open, range->start);
    if (!status)
        status = read_bytes(uri, "after", &open->after, &open->after_bytes, problem);
    if (!status)
        status = read_text(uri, "delimiter", &open->delimiter, &open->delimiter_bytes, problem);
    if (!status)
        status = read_text(uri, "search", &open->search, &open->search_bytes, problem);
    open->delimiter_from = uri_find(uri, "prefix") ? (uint16_t)open->start_bytes : 0;
    return status;
}

/* ---- the other parameters ---- */

int range_read_number(const struct uri *uri, const char *name, const char *what,
                      uint64_t *ret_value, struct problem *problem)
{
    const struct uri_parameter *parameter = uri_find(uri, name);
    if (!parameter)
        return 0;
    if (!text_read_number(parameter->value, parameter->value_bytes, ret_value) || !*ret_value)
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "query parameter %s: invalid value: use a %s, 1 or more", name, what);
    return 0;
}

static int read_flags(const struct uri *uri, struct range *range, struct problem *problem)
{
    static const struct {
        const char *name;
        uint8_t flag;
    } flags[] = {
        {"reverse", SCAN_REVERSE}, {"keys_only", SCAN_KEYS_ONLY}, {"count_only", SCAN_COUNT_ONLY}};
    int status = 0;
    for (unsigned i = 0; !status && i < sizeof(flags) / sizeof(*flags); i++) {
        bool yes = false;
        status = range_read_flag(uri, flags[i].name, &yes, problem);
        if (yes)
            range->open.flags |= flags[i].flag;
    }
    if (!status && range->open.flags & SCAN_KEYS_ONLY && range->open.flags & SCAN_COUNT_ONLY)
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "query parameter keys_only: cannot be combined with count_only");
    return status;
}

int range_read_page(const struct uri *uri, struct range *ret_range, struct problem *problem)
{
    ret_range->open = (struct scan_open){.flags = 0};
    ret_range->has_leases = false;
    int status = read_keys(uri, ret_range, problem);
    return status ? status
                  : range_read_number(uri, "limit", "number", &ret_range->open.keys_max, problem);
}

int range_read(const struct uri *uri, struct range *ret_range, struct problem *problem)
{
    int status = check_combination(uri, problem);
    if (!status)
        status = range_read_page(uri, ret_range, problem);
    if (!status)
        status = read_flags(uri, ret_range, problem);
    if (!status)
        status = range_read_flag(uri, "leases", &ret_range->has_leases, problem);
    if (!status)
        status = range_read_number(uri, "lease", "number", &ret_range->open.lease, problem);
    if (!status && ret_range->open.lease)
        ret_range->open.flags |= SCAN_KEYS_ONLY;
    return status;
}

/* Times without a zone are those of this machine, as in conure-launch restore --at. */
static int read_at(const struct uri *uri, const char *name, struct kv_read *read,
                   struct problem *problem)
{
    const struct uri_parameter *parameter = uri_find(uri, name);
    struct moment moment = {.value = 0};
    char text[64];
    if (!parameter)
        return 0;
    if (!copy_value(parameter, text, sizeof(text)) || !moment_parse(text, &moment) || !moment.value)
        return problem_set(
            problem, HTTP_BAD_REQUEST,
            "query parameter %s: invalid value: use a revision, 1 or more, or a time "
            "such as 2026-12-01T14:03:20Z, or 10m for ten minutes ago",
            name);
    *(moment.kind == MOMENT_TIME ? &read->at_ms : &read->at) = moment.value;
    return 0;
}

int range_read_moment(const struct uri *uri, struct kv_read *read, struct problem *problem)
{
    int status = check_exclusions(uri, problem);
    if (!status)
        status = range_read_flag(uri, "stale", &read->is_stale, problem);
    if (!status)
        status = range_read_flag(uri, "versions", &read->all_versions, problem);
    if (!status)
        status = read_at(uri, uri_find(uri, "since") ? "since" : "at", read, problem);
    return status;
}
