/* The commands that list keys. Each page is printed when it has arrived, so a terminal shows the first keys
 * at once. */
#include "repl/commands/functions.h"

#include "common/progress.h"
#include "repl/client/listing.h"

#include <inttypes.h>

struct scan {
    const struct invocation *invocation;
    struct listing listing;
    struct buffer text; /* of the page */
    bool is_export;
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

static int scan_all(struct scan *scan)
{
    const struct invocation *invocation = scan->invocation;
    const struct options *options = invocation->options;
    struct listing *listing = &scan->listing;
    bool is_json = options->json || scan->is_export;
    listing->invocation = invocation;
    listing->at = options->at;
    listing->keys_only = options->keys_only;
    listing->stale = options->stale;
    listing->search = options->search;
    listing->keeps_json = is_json;
    listing->on_page = print_page;
    listing->context = scan;
    int exit_code = listing_next(listing);
    for (; !exit_code && listing->has_record; exit_code = listing_next(listing))
        if (is_json)
            buffer_append(&scan->text, listing->json.bytes, listing->json.length);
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
    struct scan scan = {.invocation = invocation, .is_export = true, .listing.is_one_moment = true};
    if (invocation->words_count > 1 && !session_is_dash(invocation, 1))
        scan.listing.prefix = invocation->words[1];
    int exit_code = scan_all(&scan);
    if (!exit_code) {
        buffer_printf(&scan.text,
                      "{\"count\":%" PRIu64 ",\"more\":false,\"next\":null,\"revision\":%s}\n",
                      scan.listing.keys, scan.listing.revision);
        return print_result(invocation, &scan.text);
    }
    buffer_free(&scan.text);
    return exit_code;
}
