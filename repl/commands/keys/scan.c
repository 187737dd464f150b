/* The commands that list keys. Each page is printed when it has arrived, so a terminal shows the first keys
 * at once. */
#include "repl/commands/functions.h"

#include "common/json_writer.h"
#include "common/progress.h"
#include "repl/client/changes.h"
#include "repl/client/lease_times.h"
#include "repl/client/listing.h"

#include <inttypes.h>
#include <stdio.h>

struct scan {
    const struct invocation *invocation;
    struct listing listing;
    struct buffer text; /* of the page */
    bool is_export;
    struct lease_times leases; /* of an export */
    struct listing leased;     /* a search has no leases, so its export reads them here */
    char revision[24];
};

/* An export writes the newline of a page's last line only with the next page or the end. So if it is
 * interrupted, its last line is incomplete, and import notices that. */
static int print_page(void *context)
{
    struct scan *scan = context;
    bool keeps_newline = scan->is_export && scan->text.length;
    scan->text.length -= keeps_newline;
    if (scan->text.length && scan->invocation->session->display.out_is_terminal)
        progress_end();
    int exit_code = print_part(scan->invocation, &scan->text);
    buffer_append(&scan->text, "\n", keeps_newline);
    return exit_code;
}

static int find_lease(struct scan *scan, uint64_t *ret_lease)
{
    const struct listing *listing = &scan->listing;
    uint64_t revision = 0;
    *ret_lease = listing->record.lease;
    if (!scan->is_export || !listing->search || listing->keys_only)
        return EXIT_CODE_OK;
    if (!scan->leased.invocation) {
        (void)snprintf(scan->revision, sizeof(scan->revision), "%" PRIu64, listing->first_revision);
        scan->leased = (struct listing){.invocation = scan->invocation,
                                        .prefix = listing->prefix,
                                        .keys_only = true,
                                        .leases = true,
                                        .stale = listing->stale,
                                        .at = listing->stale ? nullptr : scan->revision};
    }
    int exit_code = listing_seek(&scan->leased, record_key(&listing->record), &revision);
    *ret_lease = revision ? scan->leased.record.lease : 0;
    return exit_code;
}

/* A key that expires has its lease in its line, and the seconds that it has left, if they are known. They are not
 * known for a lease that has ended since a moment in the past, or without a leader. */
static int append_json(struct scan *scan)
{
    const struct options *options = scan->invocation->options;
    const struct listing *listing = &scan->listing;
    struct lease_time time = {.state = LEASE_FORBIDDEN};
    uint64_t lease;
    int exit_code = find_lease(scan, &lease);
    if (!exit_code && lease && !options->stale)
        exit_code = lease_times_find(&scan->leases, lease, false, &time);
    if (exit_code)
        return exit_code;
    buffer_append(&scan->text, listing->json.bytes, listing->json.length - strlen("}\n"));
    if (lease != listing->record.lease)
        JSON_ADD(&scan->text, "lease", lease);
    if (time.state == LEASE_LIVES || (time.state == LEASE_ENDED && !options->at))
        JSON_ADD(&scan->text, "ttl", (time.ttl_ms + 999) / 1000);
    json_end_line(&scan->text);
    return EXIT_CODE_OK;
}

static int scan_all(struct scan *scan)
{
    const struct invocation *invocation = scan->invocation;
    const struct options *options = invocation->options;
    struct listing *listing = &scan->listing;
    bool is_json = options->json || scan->is_export;
    listing->invocation = invocation;
    listing->keys_only = options->keys_only;
    listing->stale = options->stale;
    listing->search = options->search;
    listing->keeps_json = is_json;
    listing->on_page = print_page;
    listing->context = scan;
    int exit_code = EXIT_CODE_OK;
    while (!exit_code && !(exit_code = listing_next(listing)) && listing->has_record)
        if (is_json)
            exit_code = append_json(scan);
        else
            record_append(&listing->record, options->format, &scan->text);
    if (exit_code && scan->text.length && !scan->is_export)
        (void)print_page(scan); /* what has arrived */
    listing_free(listing);
    return exit_code;
}

int command_scan(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    struct scan scan = {.invocation = invocation,
                        .listing.at = options->at,
                        .listing.limit = options->limit,
                        .listing.delimiter = options->delimiter};
    if (invocation->words_count > 1)
        scan.listing.prefix = invocation->words[1];
    int exit_code = scan_all(&scan);
    buffer_free(&scan.text);
    return exit_code;
}

/* `export -` names the standard output, not a prefix. The last line shows a reader that nothing is
 * missing. */
int command_export(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    struct scan scan = {
        .invocation = invocation,
        .is_export = true,
        .leases.invocation = invocation,
        .listing = {.is_one_moment = true, .leases = !options->keys_only && !options->search}};
    char at[24];
    uint64_t revision = 0;
    if (invocation->words_count > 1 && !session_is_dash(invocation, 1))
        scan.listing.prefix = invocation->words[1];
    /* The server lists leases only at a revision, not at a time. */
    int exit_code = options->at ? changes_find_revision(invocation, scan.listing.prefix,
                                                        options->at, &revision, nullptr)
                                : EXIT_CODE_OK;
    (void)snprintf(at, sizeof(at), "%" PRIu64, revision);
    scan.listing.at = options->at ? at : nullptr;
    if (!exit_code)
        exit_code = scan_all(&scan);
    lease_times_free(&scan.leases);
    listing_free(&scan.leased);
    if (!exit_code) {
        json_begin_object(&scan.text, JSON_ALONE);
        JSON_ADD(&scan.text, "count", scan.listing.keys, "more", false, "next", nullptr);
        json_add_raw(&scan.text, "revision", bytes_of_text(scan.listing.revision));
        json_end_line(&scan.text);
        return print_result(invocation, &scan.text);
    }
    buffer_free(&scan.text);
    return exit_code;
}
