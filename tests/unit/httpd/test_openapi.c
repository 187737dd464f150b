/* Compares openapi.json with the table of routes and with the reason codes, in both directions. */
#include "httpd/api/openapi.h"
#include "httpd/routes.h"

#include "tests/unit/unit.h"

#include <cjson/cJSON.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

static const unsigned methods[] = {METHOD_GET, METHOD_HEAD, METHOD_PUT, METHOD_DELETE, METHOD_POST};
#define METHODS_COUNT (sizeof(methods) / sizeof(*methods))

static cJSON *document;

static void read_document(void)
{
    document = cJSON_Parse(openapi_text);
    ck_assert_ptr_nonnull(document);
}

/* The component a "$ref" names, or the object itself. */
static const cJSON *resolve(const cJSON *object)
{
    const char *text = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(object, "$ref"));
    char path[128], *rest = NULL;
    if (!text)
        return object;
    ck_assert_msg(!strncmp(text, "#/", 2), "%s", text);
    snprintf(path, sizeof(path), "%s", text + 2);
    const cJSON *at = document;
    for (char *part = strtok_r(path, "/", &rest); part; part = strtok_r(NULL, "/", &rest))
        at = cJSON_GetObjectItemCaseSensitive(at, part);
    ck_assert_msg(at != NULL, "%s leads nowhere", text);
    return at;
}

/* The name of the rest of the path, if the route has one. */
static const char *name_in_path(const struct route *route)
{
    if (!strcmp(route->path, "/locks/"))
        return "name";
    if (!strcmp(route->path, "/console/"))
        return "file";
    return !strcmp(route->path, "/kv/") || !strcmp(route->path, "/ttl/") ? "key" : "id";
}

static const cJSON *operation_of(const struct route *route, unsigned method)
{
    char path[64], name[16] = "";
    const char *upper = route_method_name(method);
    snprintf(path, sizeof(path), route->kind == ROUTE_BELOW ? "%s{%s}" : "%s", route->path,
             name_in_path(route));
    for (size_t i = 0; upper[i]; i++)
        name[i] = (char)(upper[i] | 0x20);
    const cJSON *paths = cJSON_GetObjectItem(document, "paths");
    return cJSON_GetObjectItemCaseSensitive(cJSON_GetObjectItemCaseSensitive(paths, path), name);
}

static unsigned parameters_in(const cJSON *operation, const char *location, const char *name)
{
    const cJSON *each;
    unsigned count = 0;
    cJSON_ArrayForEach(each, cJSON_GetObjectItem(operation, "parameters"))
    {
        const cJSON *parameter = resolve(each);
        const char *in = cJSON_GetStringValue(cJSON_GetObjectItem(parameter, "in"));
        const char *own = cJSON_GetStringValue(cJSON_GetObjectItem(parameter, "name"));
        count += !strcmp(in, location) && (!name || !strcmp(own, name));
    }
    return count;
}

/* With the key in the path, the parameter `key` is allowed by the table only to get a better
 * error. */
static bool is_shown(const struct route *route, const char *parameter)
{
    return route->kind != ROUTE_BELOW || strcmp(parameter, "key");
}

static void check_operation(const struct route *route, unsigned method)
{
    const cJSON *operation = operation_of(route, method);
    const char *name = route_method_name(method);
    unsigned parameters_count = 0;
    ck_assert_msg(operation != NULL, "%s %s is not in openapi.json", name, route->path);
    for (const char *const *at = route->parameters; *at; at++) {
        if (!is_shown(route, *at))
            continue;
        parameters_count++;
        ck_assert_msg(parameters_in(operation, "query", *at) == 1, "%s %s: no parameter %s", name,
                      route->path, *at);
    }
    ck_assert_msg(parameters_in(operation, "query", NULL) == parameters_count,
                  "%s %s: too many parameters", name, route->path);
    ck_assert_uint_eq(parameters_in(operation, "path", name_in_path(route)),
                      route->kind == ROUTE_BELOW);
    ck_assert_msg(!cJSON_GetObjectItem(operation, "requestBody") == !route->body_bytes_max,
                  "%s %s: body", name, route->path);
    ck_assert_ptr_nonnull(cJSON_GetObjectItem(cJSON_GetObjectItem(operation, "responses"), "200"));
}

START_TEST(test_openapi_has_every_route)
{
    read_document();
    for (const struct route *route = routes; route->path; route++)
        for (unsigned i = 0; i < METHODS_COUNT; i++)
            if (route->methods & methods[i])
                check_operation(route, methods[i]);
    cJSON_Delete(document);
}
END_TEST

/* Clients may need a token for each path, except for those that are open to everyone. */
START_TEST(test_openapi_says_which_paths_need_a_token)
{
    read_document();
    const cJSON *schemes =
        cJSON_GetObjectItem(cJSON_GetObjectItem(document, "components"), "securitySchemes");
    const cJSON *scheme = cJSON_GetObjectItem(schemes, "token");
    ck_assert_str_eq(cJSON_GetStringValue(cJSON_GetObjectItem(scheme, "scheme")), "bearer");
    const cJSON *usual = cJSON_GetObjectItem(document, "security");
    ck_assert_ptr_nonnull(cJSON_GetObjectItem(cJSON_GetArrayItem(usual, 1), "token"));
    for (const struct route *route = routes; route->path; route++)
        for (unsigned i = 0; i < METHODS_COUNT; i++) {
            if (!(route->methods & methods[i]))
                continue;
            const cJSON *own = cJSON_GetObjectItem(operation_of(route, methods[i]), "security");
            bool is_open = own && cJSON_GetArraySize(own) == 0;
            ck_assert_msg(is_open == (route->access == ACCESS_EVERYONE) && (is_open || !own),
                          "%s %s", route_method_name(methods[i]), route->path);
        }
    cJSON_Delete(document);
}
END_TEST

START_TEST(test_openapi_has_nothing_else)
{
    const cJSON *path, *operation;
    read_document();
    cJSON_ArrayForEach(path, cJSON_GetObjectItem(document, "paths"))
    {
        cJSON_ArrayForEach(operation, path)
        {
            bool found = false;
            for (const struct route *route = routes; route->path; route++)
                for (unsigned i = 0; i < METHODS_COUNT; i++)
                    found = found || ((route->methods & methods[i]) &&
                                      operation_of(route, methods[i]) == operation);
            ck_assert_msg(found, "%s %s is no route", operation->string, path->string);
        }
    }
    cJSON_Delete(document);
}
END_TEST

static void check_references(const cJSON *object, unsigned *count)
{
    const cJSON *each;
    *count += resolve(object) != object;
    cJSON_ArrayForEach(each, object) check_references(each, count);
}

START_TEST(test_openapi_references_exist_and_names_are_unique)
{
    unsigned count = 0;
    const cJSON *path, *operation, *other_path, *other;
    read_document();
    check_references(document, &count);
    ck_assert_uint_gt(count, 50);
    ck_assert_str_eq(cJSON_GetStringValue(cJSON_GetObjectItem(document, "openapi")), "3.1.0");
    ck_assert_str_eq(
        cJSON_GetStringValue(cJSON_GetObjectItem(cJSON_GetObjectItem(document, "info"), "version")),
        CONURE_VERSION);
    cJSON_ArrayForEach(path, cJSON_GetObjectItem(document, "paths"))
    {
        cJSON_ArrayForEach(operation, path)
        {
            unsigned same = 0;
            const char *id = cJSON_GetStringValue(cJSON_GetObjectItem(operation, "operationId"));
            cJSON_ArrayForEach(other_path, cJSON_GetObjectItem(document, "paths"))
            {
                cJSON_ArrayForEach(other, other_path) same +=
                    !strcmp(id, cJSON_GetStringValue(cJSON_GetObjectItem(other, "operationId")));
            }
            ck_assert_msg(same == 1, "operationId %s", id);
        }
    }
    cJSON_Delete(document);
}
END_TEST

/* Responses and logs show only the sentences of these reasons, so their codes are not documented. */
static const char *const unseen_codes[] = {
    "cluster_may_exist", "seed_in_other_cluster", "seeds_need_token", "unhealthy",
    "address_taken",     "not_learner",           "learner_lags",     "peer_without_cluster",
    "versions_differ",   "release_ruled_out",     "known_copy",
};

static const char *const all_codes[] = {
#define REASON(name, advice, sentence) #name,
#include "proto/contracts/reasons.def"
#undef REASON
};

static unsigned meanings_of(const cJSON *choices, const char *code)
{
    const cJSON *each;
    unsigned count = 0;
    cJSON_ArrayForEach(each, choices)
    {
        const char *own = cJSON_GetStringValue(cJSON_GetObjectItem(each, "const"));
        count += own && !strcmp(own, code) && cJSON_HasObjectItem(each, "description");
    }
    return count;
}

START_TEST(test_openapi_explains_the_codes_that_responses_show)
{
    constexpr size_t all_count = sizeof(all_codes) / sizeof(*all_codes);
    constexpr size_t unseen_count = sizeof(unseen_codes) / sizeof(*unseen_codes);
    read_document();
    const cJSON *schemas =
        cJSON_GetObjectItem(cJSON_GetObjectItem(document, "components"), "schemas");
    const cJSON *choices = cJSON_GetObjectItem(cJSON_GetObjectItem(schemas, "ReasonCode"), "anyOf");
    for (size_t i = 0; i < all_count; i++) {
        unsigned count = meanings_of(choices, all_codes[i]);
        for (size_t j = 0; j < unseen_count; j++)
            count += !strcmp(unseen_codes[j], all_codes[i]);
        ck_assert_msg(count == 1, "%s must be in either ReasonCode or unseen_codes, once",
                      all_codes[i]);
    }
    /* One more choice admits the codes of later releases. */
    ck_assert_msg((size_t)cJSON_GetArraySize(choices) + unseen_count == all_count + 1,
                  "ReasonCode or unseen_codes has a code that reasons.def lacks");
    cJSON_Delete(document);
}
END_TEST

UNIT_MAIN("openapi", test_openapi_has_every_route, test_openapi_says_which_paths_need_a_token,
          test_openapi_has_nothing_else, test_openapi_references_exist_and_names_are_unique,
          test_openapi_explains_the_codes_that_responses_show)
