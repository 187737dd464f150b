/* conure-scenario [--rewrite] FILE ...
 *
 * Runs the commands of each file on real Raft cores, and compares what happens with the text in the
 * file. With --rewrite, it replaces the text instead. Exits with 1 if there is a difference, and
 * with 2 if a line is invalid.
 *
 *   # a comment between two blocks
 *   command
 *   another command
 *   ----
 *   what happened ("ok": nothing)
 *
 * An empty line ends a block. */
#include "tests/unit/scenarios/commands.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

struct text {
    char *bytes;
    size_t count;
};

static struct text text_read(const char *path)
{
    struct text text = {0};
    FILE *file = fopen(path, "re"), *copy = open_memstream(&text.bytes, &text.count);
    char buffer[4096];
    size_t count;
    if (!file || !copy) {
        fprintf(stderr, "%s: cannot be read\n", path);
        exit(2);
    }
    while ((count = fread(buffer, 1, sizeof(buffer), file)) > 0)
        fwrite(buffer, 1, count, copy);
    fclose(copy);
    fclose(file);
    return text;
}

/* Runs the commands, and writes the text with what happened instead of what was expected. */
static void play(const char *path, char *script, FILE *out)
{
    struct scenario *scenario = malloc(sizeof(*scenario));
    struct text happened = {0};
    unsigned number = 0;
    bool is_expectation = false;
    assert(scenario);
    scenario_init(scenario);
    scenario->out = open_memstream(&happened.bytes, &happened.count);
    for (char *line; (line = strsep(&script, "\n")) != NULL && (*line || script);) {
        number++;
        if (!strcmp(line, "----")) {
            fclose(scenario->out);
            fprintf(out, "----\n%s", happened.count ? happened.bytes : "ok\n");
            free(happened.bytes);
            scenario->out = open_memstream(&happened.bytes, &happened.count);
            is_expectation = true;
        } else if (!*line || !is_expectation) {
            const char *problem = *line && *line != '#' ? command_run(scenario, line) : NULL;
            is_expectation = false;
            fprintf(out, "%s\n", line);
            if (problem) {
                fprintf(stderr, "%s:%u: %s: %s\n", path, number, line, problem);
                exit(2);
            }
        }
    }
    fclose(scenario->out);
    free(happened.bytes);
    scenario_free(scenario);
    free(scenario);
}

/* Prints the first line that differs. */
static void show_difference(const char *path, char *expected, char *happened)
{
    for (unsigned number = 1; expected || happened; number++) {
        const char *want = expected ? strsep(&expected, "\n") : NULL;
        const char *have = happened ? strsep(&happened, "\n") : NULL;
        if (want && have && !strcmp(want, have))
            continue;
        printf("%s:%u: differs from here on\n  expected: %s\n  happened: %s\n", path, number,
               want ? want : "(the end)", have ? have : "(the end)");
        return;
    }
}

static int run_file(const char *path, bool is_rewriting)
{
    struct text expected = text_read(path), copy = text_read(path), happened = {0};
    FILE *out = open_memstream(&happened.bytes, &happened.count);
    int failed = 0;
    assert(out);
    play(path, copy.bytes, out);
    fclose(out);
    if (is_rewriting) {
        FILE *file = fopen(path, "we");
        failed = !file || fwrite(happened.bytes, 1, happened.count, file) != happened.count ||
                 fclose(file);
        if (failed)
            fprintf(stderr, "%s: cannot be written\n", path);
    } else if (strcmp(expected.bytes, happened.bytes)) {
        show_difference(path, expected.bytes, happened.bytes);
        failed = 1;
    }
    free(expected.bytes);
    free(copy.bytes);
    free(happened.bytes);
    return failed;
}

int main(int argc, char **argv)
{
    bool is_rewriting = argc > 1 && !strcmp(argv[1], "--rewrite");
    int failed = 0;
    if (argc < 2 + is_rewriting) {
        fprintf(stderr, "usage: conure-scenario [--rewrite] FILE ...\n");
        return 2;
    }
    for (int i = 1 + is_rewriting; i < argc; i++)
        failed |= run_file(argv[i], is_rewriting);
    return failed;
}
