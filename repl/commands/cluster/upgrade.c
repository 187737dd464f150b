#include "repl/commands/cluster/upgrade.h"

#include "repl/client/question.h"
#include "repl/client/request.h"

#include <string.h>

/* The servers whose /status is read. The first one may have passed the request on to the leader. */
enum { ASKED, LEADER, SOURCES };

/* Returns NULL after a failure, which must not hide the result of the command. */
static cJSON *fetch(const struct invocation *invocation, const struct url_servers *servers,
                    const char *path)
{
    struct client_request request = {.method = "GET",
                                     .path = path,
                                     .servers = servers,
                                     .timeout_ms = servers ? REPL_LEADER_TIMEOUT_MS : 0};
    const struct exchange_answer *answer = &invocation->session->client.answer;
    struct error error;
    bool is_answered = request_send(invocation, &request, &error) == CLIENT_ANSWERED;
    return is_answered && answer->status == 200 ? client_json(answer) : NULL;
}

/* The version in /status is current, while that in /nodes may be five seconds old. "": it is unknown. */
static const char *version_of(const cJSON *member, cJSON *const statuses[SOURCES])
{
    for (unsigned i = 0; i < SOURCES; i++)
        if (!strcmp(json_get_text(statuses[i], "node_id"), json_get_text(member, "id")))
            return json_get_text(statuses[i], "version");
    return json_get_text(member, "version");
}

static const char *newest_version(cJSON *const statuses[SOURCES], const cJSON *members)
{
    const cJSON *member;
    const char *newest = "";
    cJSON_ArrayForEach(member, members)
    {
        if (strverscmp(version_of(member, statuses), newest) > 0)
            newest = version_of(member, statuses);
    }
    return newest;
}

static int judge(const struct invocation *invocation, int exit_code, cJSON *const statuses[SOURCES],
                 const cJSON *members)
{
    const cJSON *member;
    const char *newest = newest_version(statuses, members);
    bool is_refused = exit_code != EXIT_CODE_OK;
    for (unsigned i = 0; i < SOURCES; i++)
        if (cJSON_IsTrue(json_get(statuses[i], "upgrade_finished")) &&
            strverscmp(json_get_text(statuses[i], "version"), newest) >= 0)
            members = NULL; /* their samples are outdated */
    cJSON_ArrayForEach(member, members)
    {
        const char *id = json_get_text(member, "id"), *version = version_of(member, statuses);
        if (version[0] && strverscmp(version, newest) < 0)
            exit_code = FAIL(invocation, EXIT_CODE_FAILURE,
                             "%s still runs %s: upgrade it to %s first", id, version, newest);
        else if (is_refused && cJSON_IsFalse(json_get(member, "reachable")))
            (void)FAIL(invocation, exit_code, "%s cannot be reached", id);
    }
    return exit_code;
}

int upgrade_confirm(const struct invocation *invocation)
{
    cJSON *statuses[SOURCES] = {fetch(invocation, nullptr, "/status")};
    const char *own = json_get_text(statuses[ASKED], "version");
    bool is_older = own[0] && strverscmp(own, CONURE_VERSION) < 0;
    cJSON *nodes = is_older ? fetch(invocation, nullptr, "/nodes") : nullptr;
    const char *newest = newest_version(statuses, json_get(nodes, "members"));
    is_older = is_older && strverscmp(newest, CONURE_VERSION) < 0;
    if (is_older)
        WARN(invocation, "the members run %s, so this finishes only the upgrade to that release",
             newest[0] ? newest : own);
    cJSON_Delete(statuses[ASKED]);
    cJSON_Delete(nodes);
    return is_older ? question_ask(invocation) : EXIT_CODE_OK;
}

int upgrade_check(const struct invocation *invocation, int exit_code)
{
    struct url_servers leader;
    if (exit_code &&
        (exit_code != EXIT_CODE_FAILURE || invocation->session->client.answer.status != 409))
        return exit_code;
    cJSON *statuses[SOURCES] = {fetch(invocation, NULL, "/status")};
    cJSON *nodes = fetch(invocation, NULL, "/nodes");
    if (!cJSON_IsTrue(json_get(statuses[ASKED], "upgrade_finished")) &&
        !invocation->options->servers.socket[0] &&
        !url_parse_servers(json_get_text(statuses[ASKED], "leader_url"), &leader, NULL))
        statuses[LEADER] = fetch(invocation, &leader, "/status");
    exit_code = judge(invocation, exit_code, statuses, json_get(nodes, "members"));
    cJSON_Delete(statuses[ASKED]);
    cJSON_Delete(statuses[LEADER]);
    cJSON_Delete(nodes);
    return exit_code;
}
