#include "storaged/etcd/refusals.h"

#include "common/limits.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/param.h>

static const struct cause {
    const char *subject, *text;
    uint64_t limit;
    const char *unit; /* NULL: `text` is complete */
} causes[REFUSAL_CAUSES] = {
    [REFUSAL_KEY] = {"key", "longer than", LIMIT_KEY_BYTES_CAP, "bytes"},
    [REFUSAL_VALUE] = {"key", "with a value above", LIMIT_VALUE_BYTES_CAP >> 20, "MiB"},
    [REFUSAL_NO_LEASE] = {"key", "with a lease that does not exist"},
    [REFUSAL_TTL] = {"lease", "with a TTL above", LIMIT_TTL_MS_MAX / 1000, "seconds"},
    [REFUSAL_LEASE_KEYS] = {"lease", "with more than", LIMIT_BUDGET_KEYS_MAX, "keys"},
    [REFUSAL_LEASES] = {"lease", "beyond", LIMIT_LEASES_MAX, "leases"},
    [REFUSAL_USER] = {"user", "beyond the limits of users and roles"},
    [REFUSAL_ROLE] = {"role", "beyond the limits of users and roles"},
};

/* Returns where its line goes, or NULL if it is not listed. */
static struct buffer *count(struct refusals *refusals, enum refusal_cause cause)
{
    refusals->total++;
    return ++refusals->counts[cause] <= REFUSALS_LISTED_MAX ? &refusals->lines[cause] : NULL;
}

static void end_line(struct buffer *lines, uint64_t number, const char *detail)
{
    if (number)
        buffer_printf(lines, " (%" PRIu64 " %s)\n", number, detail);
    else
        buffer_printf(lines, " (%s)\n", detail);
}

void refusals_quote(struct buffer *into, struct bytes name, size_t bytes_max)
{
    buffer_printf(into, "\"");
    for (size_t at = 0; at < MIN(name.length, bytes_max); at++) {
        uint8_t byte = name.bytes[at];
        if (byte < ' ' || byte > '~' || byte == '"' || byte == '\\')
            buffer_printf(into, "\\x%02x", byte);
        else
            buffer_append(into, &byte, 1);
    }
    buffer_printf(into, "\"%s", name.length > bytes_max ? "..." : "");
}

void refusals_add(struct refusals *refusals, enum refusal_cause cause, struct bytes name,
                  uint64_t number, const char *detail)
{
    struct buffer *lines = count(refusals, cause);
    if (!lines)
        return;
    buffer_printf(lines, "  ");
    refusals_quote(lines, name, REFUSALS_NAME_BYTES_MAX);
    end_line(lines, number, detail);
}

void refusals_add_lease(struct refusals *refusals, enum refusal_cause cause, uint64_t id,
                        uint64_t number, const char *detail)
{
    struct buffer *lines = count(refusals, cause);
    if (!lines)
        return;
    buffer_printf(lines, "  %016" PRIx64, id);
    end_line(lines, number, detail);
}

static void print_cause(const struct cause *cause, uint64_t total, const struct buffer *lines,
                        FILE *out)
{
    fprintf(out, "%" PRIu64 " %s%s %s", total, cause->subject, total == 1 ? "" : "s", cause->text);
    if (cause->unit)
        fprintf(out, " the limit of %" PRIu64 " %s", cause->limit, cause->unit);
    fprintf(out, ":\n%.*s", (int)lines->length, (const char *)lines->bytes);
    if (total > REFUSALS_LISTED_MAX)
        fprintf(out, "  and %" PRIu64 " more\n", total - REFUSALS_LISTED_MAX);
}

int refusals_report(const struct refusals *refusals, FILE *out, struct error *error)
{
    if (!refusals->total)
        return 0;
    for (unsigned cause = 0; cause < REFUSAL_CAUSES; cause++)
        if (refusals->counts[cause])
            print_cause(&causes[cause], refusals->counts[cause], &refusals->lines[cause], out);
    return error_set(error, -EBADMSG,
                     "ConureDB cannot take what is listed above (%" PRIu64
                     " in total): delete or change it in etcd, and try again with a new snapshot",
                     refusals->total);
}

void refusals_free(struct refusals *refusals)
{
    for (unsigned cause = 0; cause < REFUSAL_CAUSES; cause++)
        buffer_free(&refusals->lines[cause]);
}
