#include "repl/client/rights.h"

#include "repl/client/request.h"

static int ask(struct rights *rights, const struct invocation *invocation)
{
    const struct exchange_answer *answer = &invocation->session->client.answer;
    struct client_request request = {.method = "GET", .path = "/whoami"};
    struct error error = {""};
    rights->was_asked = true;
    if (!invocation->options->token[0])
        return EXIT_CODE_OK;
    enum client_result result = request_send(invocation, &request, &error);
    if (result == CLIENT_FOREIGN ||
        (result == CLIENT_ANSWERED && (answer->status == 403 || answer->status == 404)))
        return EXIT_CODE_OK; /* a proxy may pass only some paths */
    int exit_code = request_check(invocation, &request, result, &error);
    rights->json = exit_code ? nullptr : client_json(answer);
    return exit_code;
}

int rights_find(struct rights *rights, const struct invocation *invocation, enum right right,
                struct bytes key, bool *ret_is_allowed, struct bytes *ret_prefix)
{
    int exit_code = rights->was_asked ? EXIT_CODE_OK : ask(rights, invocation);
    const cJSON *prefixes = json_get(rights->json, right == RIGHT_READ ? "read" : "write"), *each;
    struct bytes shortest = {};
    *ret_is_allowed = !cJSON_IsArray(prefixes);
    cJSON_ArrayForEach(each, prefixes)
    {
        struct bytes prefix = bytes_of_text(cJSON_IsString(each) ? each->valuestring : "");
        if (bytes_begin_with(key, prefix) &&
            (!*ret_is_allowed || prefix.length < shortest.length)) {
            *ret_is_allowed = true;
            shortest = prefix;
        }
    }
    if (ret_prefix)
        *ret_prefix = shortest;
    return exit_code;
}

void rights_free(struct rights *rights)
{
    cJSON_Delete(rights->json);
}
