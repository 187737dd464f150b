#include "tests/search/fuzz/front/call.h"

#include "httpd/backend/auth/access.h"
#include "tests/search/fuzz/front/backend.h"
#include "tests/search/fuzz/front/world.h"

#include <stdio.h>
#include <string.h>

#define SECRET "sssssssssssssssssssssssssssssssssssssssssss"
#define STREAM_MS 300u /* how long a client watches at least */

/* A stream has its response before its first message, so it is reset without a reason if the memory
 * of bodies is full. This is when that happened last. */
static uint64_t overload_ms;

bool real_add_body(struct request *request, const uint8_t *bytes,
                   size_t length) __asm__("__real_request_add_body");
bool add_body(struct request *request, const uint8_t *bytes,
              size_t length) __asm__("__wrap_request_add_body");
bool add_body(struct request *request, const uint8_t *bytes, size_t length)
{
    if (request->on_body && request->server->bodies_bytes + length > HTTPD_BODIES_BYTES_MAX)
        overload_ms = clock_monotonic_ms();
    return real_add_body(request, bytes, length);
}

/* ---- the request ---- */

void call_create_tokens(void)
{
    static struct token tokens[] = {
        {.id = "all", .prefixes_count = 2, .prefixes = {{TOKEN_READ}, {TOKEN_WRITE}}},
        {.id = "other", .prefixes_count = 1, .prefixes = {{TOKEN_READ, (const uint8_t *)"b/", 2}}},
    };
    for (unsigned i = 0; i < COUNT(tokens); i++) {
        struct buffer command = {0};
        access_hash_secret(SECRET, TOKEN_SECRET_BYTES, tokens[i].hash);
        token_create_encode(&command, &tokens[i]);
        (void)backend_apply(&command);
    }
}

void call_open(struct fuzz_call *call, bool is_grpc, bool may_fail)
{
    static const char *const without_rights[] = {"other", "other", "unknown", NULL};
    *call = (struct fuzz_call){.is_grpc = is_grpc,
                               .may_fail = may_fail,
                               .method = "POST",
                               .began_ms = clock_monotonic_ms(),
                               .change = model_last_change()};
    call->is_forbidden = world_one_in(6);
    call->first = world_below(MODEL_KEYS);
    call->end = call->first + 1 + world_below(MODEL_KEYS - call->first);
    call->timeout_ms = is_grpc && world_one_in(8) ? 1 + world_below(300) : 0;
    const char *folder = call->is_forbidden ? FORBIDDEN : "a";
    const char *id =
        call->is_forbidden ? without_rights[world_below(COUNT(without_rights))] : "all";
    snprintf(call->key, sizeof(call->key), "%s/%02u", folder, call->first);
    snprintf(call->end_key, sizeof(call->end_key), "%s/%02u", folder, call->end);
    if (id)
        snprintf(call->token, sizeof(call->token), "%sconure_%s_" SECRET, fuzz_front.token_scheme,
                 id);
    fuzz_front.make(call);
    if (call->is_forbidden && world_one_in(8))
        strcpy(call->path, "/unknown");
}

void call_expect(struct fuzz_call *call, unsigned limit, bool is_reverse)
{
    for (unsigned i = 0; i < call->end - call->first && (!limit || i < limit); i++)
        call->keys[call->keys_count++] = is_reverse ? call->end - 1 - i : call->first + i;
}

uint64_t call_go_back(struct fuzz_call *call)
{
    unsigned back = world_below(10);
    call->is_past = true;
    if (call->change >= MODEL_KEYS + back)
        call->change -= back;
    return model_revision_of(call->change);
}

const char *call_write_value(struct fuzz_call *call)
{
    static char value[MODEL_VALUE_BYTES_MAX + 1];
    static unsigned count;
    size_t size = model_random_size();
    call->write = ++count;
    REQUIRE(count < WRITES_MAX, "too many writes");
    size_t length = (size_t)snprintf(value, sizeof(value), WRITE_MARK "%u", count);
    memset(value + length, 'w', size - length);
    value[size] = 0;
    return value;
}

const char *call_write_key(const struct fuzz_call *call)
{
    return call->is_forbidden ? FORBIDDEN : "w";
}

/* ---- the response ---- */

static void show(const struct buffer *text)
{
    if (text->length)
        (void)fwrite(text->bytes, 1, text->length < 400 ? text->length : 400, stderr);
}

void call_require(const struct fuzz_call *call, bool condition, const char *problem)
{
    if (condition)
        return;
    show(&call->fields);
    show(call->text.length ? &call->text : &call->received);
    world_fail("\n%s: %s %s (%s to %s), begun at %llu ms", problem, call->method, call->path,
               call->key, call->end_key, (unsigned long long)call->began_ms);
}

/* All values are of one state, which is not older than the request. */
static void check_values(struct fuzz_call *call)
{
    unsigned found[COUNT(call->keys)], count = 0, state = call->change;
    for (unsigned change; model_take_value(&call->text, &change); found[count++] = change) {
        call_require(call, count < call->keys_count, "too many values");
        if (change > state && !call->is_past)
            state = change;
    }
    call_require(call, count == call->keys_count, "values are missing");
    for (unsigned i = 0; i < count; i++)
        call_require(call, found[i] == model_state(call->keys[i], state), "a wrong value");
}

static unsigned next_watched(struct fuzz_call *call)
{
    while (call->change <= model_last_change() &&
           (model_key_of(call->change) < call->first || model_key_of(call->change) >= call->end))
        call->change++;
    return call->change;
}

/* Observe may skip changes. */
bool call_is_satisfied(struct fuzz_call *call)
{
    if (call->kind == CALL_UNARY || call->status != HTTP_OK)
        return false;
    fuzz_front.decode(call, false);
    for (unsigned change; model_take_value(&call->text, &change); call->change = change + 1) {
        bool is_next = call->kind == CALL_WATCH ? change == next_watched(call)
                                                : change >= call->change && !model_key_of(change);
        call_require(call, is_next && !call->is_forbidden, "a wrong event");
        world.reached[GOAL_WATCHED]++;
    }
    if (call->is_forbidden)
        return fuzz_front.outcome(call) == OUTCOME_DENIED;
    return clock_monotonic_ms() > call->began_ms + STREAM_MS &&
           next_watched(call) > model_last_change();
}

enum outcome call_outcome(struct fuzz_call *call)
{
    (void)call_is_satisfied(call);
    fuzz_front.decode(call, true);
    enum outcome outcome = fuzz_front.outcome(call);
    return outcome == OUTCOME_OK && call->kind != CALL_UNARY ? OUTCOME_UNKNOWN : outcome;
}

void call_close(struct fuzz_call *call, enum outcome outcome)
{
    static const enum goal goals[] = {[OUTCOME_OK] = GOAL_CORRECT,
                                      [OUTCOME_DENIED] = GOAL_REFUSED,
                                      [OUTCOME_OVERLOADED] = GOAL_BODIES,
                                      [OUTCOME_NO_STREAM] = GOAL_STREAMS};
    struct backend_write *write = &backend_writes[call->write];
    if (call->kind != CALL_UNARY && call->began_ms <= overload_ms)
        call->may_fail = true;
    if (outcome < COUNT(goals))
        world.reached[goals[outcome]]++;
    else if (call->timeout_ms && clock_monotonic_ms() >= call->began_ms + call->timeout_ms)
        world.reached[GOAL_DEADLINE] += !call->may_fail;
    else
        call_require(call, call->may_fail || call->began_ms < world.fault_end_ms,
                     "a client that reads was failed");
    call_require(call, outcome != (call->is_forbidden ? OUTCOME_OK : OUTCOME_DENIED),
                 "wrong rights");
    if (outcome == OUTCOME_OK) {
        call_require(call, !call->received.length, "an incomplete message");
        check_values(call);
    }
    if (call->write && outcome != OUTCOME_UNKNOWN) {
        write->is_refused = outcome != OUTCOME_OK;
        call_require(call, write->is_applied != write->is_refused, "the wrong outcome of a write");
    }
    buffer_free(&call->body);
    buffer_free(&call->fields);
    buffer_free(&call->received);
    buffer_free(&call->text);
}
