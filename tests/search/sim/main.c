/* conure-sim [--seed N] [--seeds N] [--events N] [--twice] [--count] [--trace] [--verbose]
 *
 * Runs one cluster for each seed, and exits with 1 at the first violation. The same seed repeats
 * it. --trace prints a hash of all events in each run. It must be the same before and after a
 * change that does not change the behaviour. */
#include "tests/search/sim/cluster.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct options {
    uint64_t seed, seeds;
    struct cluster_options cluster;
    bool twice, count, trace;
};

static int parse(struct options *options, int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        uint64_t *number = !strcmp(argv[i], "--seed")     ? &options->seed
                           : !strcmp(argv[i], "--seeds")  ? &options->seeds
                           : !strcmp(argv[i], "--events") ? &options->cluster.events_min
                                                          : NULL;
        if (number && i + 1 < argc)
            *number = strtoull(argv[++i], NULL, 0);
        else if (!strcmp(argv[i], "--twice"))
            options->twice = true;
        else if (!strcmp(argv[i], "--count"))
            options->count = true;
        else if (!strcmp(argv[i], "--trace"))
            options->trace = true;
        else if (!strcmp(argv[i], "--verbose"))
            options->cluster.is_verbose = true;
        else
            return -1;
    }
    return 0;
}

static int run_seed(const struct options *options, uint64_t seed, struct cluster_result *total)
{
    struct cluster_result result, again;
    if (options->count) {
        printf("running %llu\n", (unsigned long long)seed);
        fflush(stdout); /* the next run may end with a failed assertion */
    }
    cluster_run(seed, &options->cluster, &result);
    if (!result.violation[0] && options->twice) {
        cluster_run(seed, &options->cluster, &again);
        if (again.trace != result.trace)
            strcpy(result.violation, "the same seed ran differently");
    }
    total->events += result.events;
    total->commits += result.commits;
    total->reads += result.reads;
    total->elections += result.elections;
    total->crashes += result.crashes;
    total->snapshots += result.snapshots;
    total->changes += result.changes;
    total->transfers += result.transfers;
    total->restores += result.restores;
    total->replacements += result.replacements;
    if (options->trace)
        printf("seed %llu trace %016llx\n", (unsigned long long)seed,
               (unsigned long long)result.trace);
    if (!result.violation[0])
        return 0;
    printf("seed %llu: %s (event %llu)\n", (unsigned long long)seed, result.violation,
           (unsigned long long)result.events);
    return 1;
}

int main(int argc, char **argv)
{
    struct options options = {.seed = 1, .seeds = 100, .cluster.events_min = 10000};
    struct cluster_result total = {0};
    if (parse(&options, argc, argv) || !options.seeds) {
        fprintf(stderr, "usage: conure-sim [--seed N] [--seeds N] [--events N] [--twice] "
                        "[--count] [--trace] [--verbose]\n");
        return 2;
    }
    printf("seeds %llu to %llu\n", (unsigned long long)options.seed,
           (unsigned long long)(options.seed + options.seeds - 1));
    fflush(stdout);
    for (uint64_t i = 0; i < options.seeds; i++)
        if (run_seed(&options, options.seed + i, &total))
            return 1;
    printf("no violation in %llu histories: ", (unsigned long long)options.seeds);
    printf("events %llu, commits %llu, reads %llu, elections %llu, crashes %llu, "
           "snapshots %llu, changes %llu, transfers %llu, restores %llu, replacements %llu\n",
           (unsigned long long)total.events, (unsigned long long)total.commits,
           (unsigned long long)total.reads, (unsigned long long)total.elections,
           (unsigned long long)total.crashes, (unsigned long long)total.snapshots,
           (unsigned long long)total.changes, (unsigned long long)total.transfers,
           (unsigned long long)total.restores, (unsigned long long)total.replacements);
    return 0;
}
