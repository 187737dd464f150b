#include "deploy/admin/ready.h"

#include "common/datadir.h"
#include "deploy/admin/base/fail.h"
#include "deploy/admin/base/fetch.h"

#include <stdio.h>

const struct config_program ready_program = {
    .name = "conure-launch ready",
    .purpose = "Exits with 0 if the node is ready, as /readyz reports it, and otherwise with 1.\n"
               "With a URL, it asks that node instead, and trusts tls_ca.",
    .operands = "[URL]",
    .has_late_flags = true,
    .finds_node = true,
};

int ready_run(const struct config *config, int words_count, char **words)
{
    struct error error = {""};
    struct fetched answer = {.status = 0};
    const char *url = words_count > 1 ? words[1] : NULL;
    if (words_count > 2)
        return fail(EXIT_CODE_USAGE, "ready: name at most one URL");
    if (url || !datadir_visit(config->data_dir, &error))
        answer = fetch(config, (struct fetch_call){.url = url, .path = "/readyz"});
    fetched_free(&answer);
    if (answer.status != 200)
        return fail(EXIT_CODE_FAILURE, "%s", error.text[0] ? error.text : answer.reason);
    printf("ready\n");
    return EXIT_CODE_OK;
}
