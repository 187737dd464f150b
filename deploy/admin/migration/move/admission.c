#include "deploy/admin/migration/move/admission.h"

#include "common/entropy.h"
#include "deploy/admin/base/findings.h"
#include "deploy/admin/base/print.h"
#include "deploy/admin/base/url.h"

#include <stdio.h>

#define PROBLEM(...) finding_problem("move.md", __VA_ARGS__)

/* Returns the number of problems. */
static unsigned print_findings(const struct crew_standby *standby, size_t offset)
{
    uint32_t problems = 1; /* a reply without the number admits nobody */
    size_t at = offset + sizeof(problems);
    if (standby->reply.length >= at) {
        memcpy(&problems, standby->reply.bytes + offset, sizeof(problems));
        print_escaped(stdout, "%.*s", (int)(standby->reply.length - at),
                      (const char *)standby->reply.bytes + at);
    }
    return problems;
}

static int ask_for_cards(struct crew *crew, const struct move_plan *plan,
                         const struct move_options *options, const struct source *source,
                         struct error *error)
{
    struct buffer data = {0};
    buffer_append(&data, plan, sizeof(*plan));
    buffer_printf(&data, "%s%c%s%c", options->stop ? options->stop : "", 0,
                  options->start ? options->start : "", 0);
    buffer_append(&data, source->peer_urls.bytes, source->peer_urls.length);
    buffer_append(&data, "", 1);
    buffer_append(&data, source->client_urls.bytes, source->client_urls.length);
    int code = crew_ask(crew, DIALOG_CHECK, buffer_bytes(&data), error);
    buffer_free(&data);
    return code;
}

static void compare(const struct crew *crew, const struct dialog_card *cards, unsigned last)
{
    const char *first = crew->list[0].name, *name = crew->list[last].name;
    const struct founder *founder = &cards[last].founder;
    for (unsigned i = 0; i < last; i++)
        if (!strcmp(cards[i].founder.node_id, founder->node_id) ||
            !strcmp(cards[i].founder.raft_address, founder->raft_address) ||
            !strcmp(cards[i].founder.http_url, founder->http_url)) {
            PROBLEM("the nodes of %s and %s have the same name or address" THEN
                    "Let --standby reach each member's machine with {host}, and give each its own "
                    "configuration.",
                    crew->list[i].name, name);
            return;
        }
    if (memcmp(cards[0].key_hash, cards[last].key_hash, sizeof(cards->key_hash)) != 0)
        PROBLEM("%s and %s have different cluster keys" THEN "Copy one cluster_key_file to all.",
                first, name);
    if (url_is_https(cards[0].founder.http_url) != url_is_https(founder->http_url))
        PROBLEM("only one of %s and %s uses TLS" THEN "Set tls_cert on all nodes, or on none.",
                first, name);
    if (cards[0].seeds_checksum != cards[last].seeds_checksum)
        PROBLEM("%s and %s have different seeds" THEN "List all nodes in the seeds of each.", first,
                name);
}

static void check_cards(const struct crew *crew, const struct dialog_card *cards,
                        const struct config *config)
{
    bool has_own = false;
    unsigned problems = findings_problems();
    for (unsigned i = 0; i < crew->count; i++) {
        compare(crew, cards, i);
        has_own |= !strcmp(cards[i].founder.node_id, config->node_id);
    }
    if (!has_own)
        PROBLEM("no standby is that of %s" THEN
                "Run this command on a member, with the configuration of its node.",
                config->node_id);
    if (problems == findings_problems())
        finding_ok("%u of one release, with the same cluster key and seeds", crew->count);
}

static void choose_founders(struct move_plan *plan, const struct dialog_card *cards)
{
    const uint64_t cluster_id[] = {entropy_number(), entropy_number()};
    struct founders *founders = &plan->founders;
    *founders = (struct founders){.count = plan->copies};
    memcpy(founders->cluster_id, cluster_id, sizeof(founders->cluster_id));
    for (unsigned i = 0; i < plan->copies; i++) {
        founders->list[i] = cards[i].founder;
        founders->list[i].number = entropy_number();
    }
}

unsigned admission_check(struct crew *crew, struct move_plan *plan, const struct config *config,
                         const struct move_options *options, const struct source *source)
{
    static struct dialog_card cards[MOVE_MEMBERS_MAX]; /* large */
    struct error error = {"a standby has sent no card"};
    unsigned before = findings_problems(), problems = 0;
    findings_begin("standbys");
    int code = ask_for_cards(crew, plan, options, source, &error);
    for (unsigned i = 0; !code && i < crew->count; i++) {
        if (plan->has_standbys)
            print_escaped(stdout, "On %s (%s):\n", plan->members[i].name, plan->members[i].host);
        code = !crew_reply(crew, i, &cards[i], sizeof(*cards));
        problems += code ? 0 : print_findings(&crew->list[i], sizeof(*cards));
    }
    choose_founders(plan, cards);
    if (!code && plan->has_standbys) {
        printf("Between the members:\n");
        check_cards(crew, cards, config);
    }
    bool may_meet = !code && plan->has_standbys && !problems && before == findings_problems();
    if (may_meet)
        code = crew_ask(crew, DIALOG_MEET, dialog_bytes_of(plan), &error);
    for (unsigned i = 0; may_meet && !code && i < crew->count; i++)
        problems += print_findings(&crew->list[i], 0);
    if (code)
        PROBLEM("%s", error.text);
    else if (!options->standby && plan->members_count > 1)
        PROBLEM("etcd has %u members, and their machines may have old data" THEN
                "Add --standby 'ssh {host} conure-launch standby --config FILE', which checks each "
                "and gives it a copy.",
                plan->members_count);
    return problems + findings_problems() - before;
}
