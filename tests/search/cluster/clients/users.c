/* Each node grants exactly the permissions that a user of etcd has through its role, as soon as a change is
 * acknowledged (invariant 26). A round has its own user and role, and ends if a change is in doubt. */
#include "tests/search/cluster/clients/client.h"
#include "tests/search/cluster/goals.h"
#include "tests/search/cluster/ledger.h"

#include <stdio.h>
#include <stdlib.h>

#define KEY "dS9rZXk="                                   /* "u/key" */
#define FOLDER "\"key\":\"dS8=\",\"range_end\":\"dTA=\"" /* "u/" */
#define REPEATS_MAX 8u /* each front end of a node may be late, and by several changes */

enum { READ = 1, WRITE = 2 };

/* The lowest cost of bcrypt keeps a login cheap. */
static const struct {
    const char *text, *hash;
} passwords[] = {
    {"first", "$2a$04$simulatedsimulatedsimuBW6SDF2G9x8AoSCGJFa5ByCIpXUv8hK"},
    {"second", "$2a$04$simulatedsimulatedsimuuxlx9tKWmTqmtwmQYKK4l7hT0FMQ/0O"},
};

struct user {
    struct client *client;
    char name[16]; /* of the role, too */
    char *login;
    unsigned password, rights; /* of the role */
    bool has_role, has_lost_right, is_in_doubt;
};

static struct client *as_admin(const struct user *user)
{
    user->client->token = token_for_all;
    return user->client;
}

/* A node that learns of a lost right during a request refuses the login once, so that the client repeats it. */
static int ask_as_user(const struct user *user, bool is_allowed, const char *request)
{
    struct client *client = user->client;
    int result = 401;
    for (unsigned attempts = 0; result == 401;) {
        REQUIRE(attempts++ <= (user->has_lost_right ? REPEATS_MAX : 0), "%s loses its login",
                user->name);
        client->token = user->login;
        result = ask(client, is_allowed ? "200 401" : "403 401", "%s", request);
        client->pinned = client->node;
        /* etcd's clients now log in again, which waits until a lagging node is current. So does this read. */
        if (result == 401 && user->has_lost_right &&
            ask(as_admin(user), "200", "GET /kv/secret") < 0)
            result = NOT_DONE;
    }
    client->pinned = NULL;
    return result;
}

static bool may(const struct user *user, unsigned right)
{
    return user->has_role && user->rights & right;
}

/* Returns whether the change was made. */
static bool note_change(struct user *user, int result)
{
    user->is_in_doubt |= result == UNKNOWN;
    return result == 200;
}

static bool log_in(struct user *user)
{
    user->client->token = NULL;
    if (ask(user->client, "200",
            "POST /v3/auth/authenticate\n\n{\"name\":\"%s\",\"password\":\"%s\"}", user->name,
            passwords[user->password].text) != 200)
        return false;
    free(user->login);
    user->login = memory_copy_string(json_get_text(user->client->json, "token"));
    return true;
}

/* ---- what the user does ---- */

static void read_key(struct user *user)
{
    static const char *const requests[] = {
        "POST /v3/kv/range\n\n{\"key\":\"" KEY "\"}",
        "POST /v3/kv/range\n\n{" FOLDER "}",
        "POST /v3/kv/txn\n\n{\"success\":[{\"request_range\":{" FOLDER "}}]}",
    };
    if (ask_as_user(user, may(user, READ), requests[random_below(COUNT(requests))]) == 403)
        goal_reach("a user without a permission");
}

static void write_key(struct user *user)
{
    struct write *write = write_of_size(1, 0);
    bool reads = one_in(3), is_allowed = may(user, WRITE) && (!reads || may(user, READ));
    char request[128];
    snprintf(request, sizeof(request),
             "POST /v3/kv/put\n\n{\"key\":\"" KEY "\",\"value\":\"%s\",\"prev_kv\":%s}",
             base64(write->value), reads ? "true" : "false");
    if (!is_allowed)
        write_refuse(write);
    int result = ask_as_user(user, is_allowed, request);
    REQUIRE(result != 200 || write->applied, "the write of %s is lost", user->name);
    user->is_in_doubt |= !is_allowed && result == UNKNOWN; /* a later grant would let it through */
}

static bool lists_name(const struct user *user, const char *field)
{
    const cJSON *name;
    cJSON_ArrayForEach(name, json_get(user->client->json, field))
    {
        if (!strcmp(cJSON_GetStringValue(name), user->name))
            return true;
    }
    return false;
}

static void look_up_user(struct user *user)
{
    char request[64];
    snprintf(request, sizeof(request), "POST /v3/auth/user/get\n\n{\"name\":\"%s\"}", user->name);
    if (ask_as_user(user, true, request) == 200)
        REQUIRE(lists_name(user, "roles") == user->has_role, "%s has other roles", user->name);
}

static void look_up_role(struct user *user)
{
    static const char *const types[] = {"", "READ", "WRITE", "READWRITE"};
    char request[64];
    snprintf(request, sizeof(request), "POST /v3/auth/role/get\n\n{\"role\":\"%s\"}", user->name);
    if (ask_as_user(user, user->has_role, request) != 200)
        return;
    const cJSON *perm = cJSON_GetArrayItem(json_get(user->client->json, "perm"), 0);
    REQUIRE(!strcmp(perm ? json_get_text_or(perm, "permType", "READ") : "", types[user->rights]),
            "the role %s has other permissions: %s", user->name, body_of(user->client));
}

/* Only the administrator may list users and roles. */
static void list_names(struct user *user)
{
    bool is_of_users = one_in(2);
    const char *request =
        is_of_users ? "POST /v3/auth/user/list\n\n{}" : "POST /v3/auth/role/list\n\n{}";
    if (one_in(3))
        (void)ask_as_user(user, false, request);
    else if (ask(as_admin(user), "200", "%s", request) == 200)
        REQUIRE(lists_name(user, is_of_users ? "users" : "roles"), "no list has %s", user->name);
}

/* ---- what the administrator does ---- */

static void change_permission(struct user *user)
{
    unsigned rights = user->rights && one_in(2) ? 0 : 1 + (unsigned)random_below(READ | WRITE);
    user->has_lost_right |= user->rights & ~rights;
    if (note_change(user, rights ? ask(as_admin(user), "200",
                                       "POST /v3/auth/role/grant\n\n{\"name\":\"%s\",\"perm\":"
                                       "{\"permType\":%u," FOLDER "}}",
                                       user->name, rights - 1)
                                 : ask(as_admin(user), "200",
                                       "POST /v3/auth/role/revoke\n\n{\"role\":\"%s\"," FOLDER "}",
                                       user->name)))
        user->rights = rights;
}

static void change_role(struct user *user)
{
    user->has_lost_right |= user->has_role;
    user->has_role ^= note_change(
        user,
        ask(as_admin(user), "200",
            user->has_role ? "POST /v3/auth/user/revoke\n\n{\"name\":\"%1$s\",\"role\":\"%1$s\"}"
                           : "POST /v3/auth/user/grant\n\n{\"user\":\"%1$s\",\"role\":\"%1$s\"}",
            user->name));
}

static bool set_password(struct user *user, const char *method)
{
    user->password = !user->password;
    return ask(as_admin(user), "200",
               "POST /v3/auth/user/%s\n\n{\"name\":\"%s\",\"hashedPassword\":\"%s\"}", method,
               user->name, base64(passwords[user->password].hash)) == 200;
}

static void be_logged_out(struct user *user)
{
    user->client->token = user->login;
    (void)ask(user->client, "401", "POST /v3/kv/range\n\n{\"key\":\"" KEY "\"}");
}

/* Too many wrong passwords would block the address. */
static void change_password(struct user *user)
{
    const char *old = passwords[user->password].text;
    user->is_in_doubt = true;
    if (!set_password(user, "changepw"))
        return;
    be_logged_out(user);
    user->is_in_doubt = !log_in(user);
    user->client->token = NULL;
    if (one_in(3))
        (void)ask(user->client, "400",
                  "POST /v3/auth/authenticate\n\n{\"name\":\"%s\",\"password\":\"%s\"}", user->name,
                  old);
}

/* A watch shows no write that follows the loss of its permission, or that it has never had. */
static void lose_watch(struct user *user)
{
    struct client *watch = client_new("user");
    watch->token = user->login;
    if (ask_stream(watch, user->has_lost_right ? "200 401" : "200",
                   "POST /v3/watch\n\n{\"create_request\":{" FOLDER "}}") != 200)
        return;
    if (may(user, READ))
        change_role(user);
    const char *value = write_of_size(1, 0)->value;
    if (!may(user, READ) && ask(as_admin(user), "200", "PUT /kv/u/key\n\n%s", value) == 200) {
        for (uint64_t until_us = now_us + SECOND; http_continue(&watch->http, until_us);)
            continue;
        char quoted[32];
        snprintf(quoted, sizeof(quoted), "\"%s\"", base64(value));
        REQUIRE(!strstr(body_of(watch), quoted), "a watch shows %s without a permission", value);
    }
    http_close(&watch->http);
}

void users_round(struct client *client)
{
    static void (*const steps[])(struct user *) = {
        read_key,          read_key,          read_key,     write_key,       write_key,
        write_key,         look_up_user,      look_up_role, list_names,      change_role,
        change_permission, change_permission, lose_watch,   change_password,
    };
    struct user user = {client};
    snprintf(user.name, sizeof(user.name), "u%u", requests_count);
    if (!set_password(&user, "add") || !log_in(&user) ||
        ask(as_admin(&user), "200", "POST /v3/auth/role/add\n\n{\"name\":\"%s\"}", user.name) !=
            200)
        return;
    for (change_role(&user); !user.is_in_doubt && !one_in(16); client_pause())
        steps[random_below(COUNT(steps))](&user);
    if (ask(as_admin(&user), "200", "POST /v3/auth/user/delete\n\n{\"name\":\"%s\"}", user.name) ==
        200)
        be_logged_out(&user);
    (void)ask(as_admin(&user), "200", "POST /v3/auth/role/delete\n\n{\"role\":\"%s\"}", user.name);
    free(user.login);
}

/* The other clients keep their tokens. */
void users_enable(struct client *client)
{
    const char *const steps[] = {
        one_in(8) ? "user/add\n\n{\"name\":\"root\",\"password\":\"root\"}"
                  : "user/add\n\n{\"name\":\"root\",\"options\":{\"no_password\":true}}",
        "user/grant\n\n{\"user\":\"root\",\"role\":\"root\"}",
        "enable\n\n{}",
        "status\n\n{}",
    };
    for (unsigned i = 0; i < COUNT(steps); i++)
        REQUIRE(ask(client, "200", "POST /v3/auth/%s", steps[i]) == 200, "auth cannot be enabled");
    REQUIRE(cJSON_IsTrue(json_get(client->json, "enabled")), "auth is not enabled");
}
