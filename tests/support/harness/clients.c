#include "tests/support/harness/clients.h"

#include "tests/support/lib/chance.h"
#include "tests/support/lib/operations.h"

#include <check.h>
#include <curl/curl.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define PAD_MAX 4000u
#define KNOWN_MAX 32u
/* some requests have a long time limit, to see the answers of a node that was paused */
#define LONG_TIMEOUT_FACTOR 6u

/* What the history does not store about an operation. */
struct details {
    uint64_t revision; /* 0: the answer had no revision */
    short status;
    unsigned char client, node, redirects, curl_code;
};

/* What a client last saw of a key. Its next swap depends on this. */
struct known {
    uint32_t key;
    uint64_t value; /* 0: the key is absent */
    char etag[32];
};

struct client_thread {
    struct clients *clients;
    unsigned number;
    unsigned node; /* gets the next request */
    uint64_t values;
    struct chance chance;
    struct session session;
    struct known known[KNOWN_MAX];
    char body[PAD_MAX + 32];
    pthread_t thread;
};

struct clients {
    const struct cluster *cluster;
    struct clients_options options;
    uint64_t began_ns;
    unsigned nodes;                                /* the nodes that get requests */
    struct client_thread threads[CLIENTS_MAX + 1]; /* one more for the test itself */
    pthread_mutex_t mutex;                         /* protects the fields below */
    struct operations history;
    struct details *details;
    uint32_t details_capacity;
    bool stop;
    char failure[1024]; /* an answer that contradicts the API; "": none */
};

uint64_t clients_now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

/* ---- the history ---- */

static uint32_t record_call(struct client_thread *client, struct operation operation)
{
    struct clients *clients = client->clients;
    uint32_t number;
    /* before the lock, because the recorded call must not be later than the real one */
    uint64_t now = clients_now_ns();
    pthread_mutex_lock(&clients->mutex);
    if (operation.kind == OPERATION_SWAP)
        number = operations_call_swap(&clients->history, operation.key, operation.expected,
                                      operation.value, now);
    else
        number =
            operations_call(&clients->history, operation.kind, operation.key, operation.value, now);
    if (number >= clients->details_capacity) {
        clients->details_capacity = number < 512 ? 1024 : 2 * number;
        clients->details =
            realloc(clients->details, clients->details_capacity * sizeof(*clients->details));
    }
    clients->details[number] = (struct details){.client = (unsigned char)client->number,
                                                .node = (unsigned char)client->node};
    pthread_mutex_unlock(&clients->mutex);
    return number;
}

static void record_answer(struct client_thread *client, uint32_t number,
                          enum operation_outcome outcome, uint64_t value,
                          const struct answer *answer)
{
    struct clients *clients = client->clients;
    uint64_t now = clients_now_ns();
    pthread_mutex_lock(&clients->mutex);
    struct details *details = &clients->details[number];
    details->node = (unsigned char)client->session.answered_by;
    details->redirects = (unsigned char)client->session.redirects;
    details->status = (short)answer->status;
    details->curl_code = (unsigned char)answer->curl_code;
    if (answer->status == 200 && answer->etag[0] == '"')
        details->revision = strtoull(answer->etag + 1, NULL, 10);
    if (outcome != OPERATION_OPEN)
        operations_answer(&clients->history, number, outcome, value, now);
    pthread_mutex_unlock(&clients->mutex);
}

static void record_failure(struct client_thread *client, const char *what, const char *target,
                           const struct answer *answer)
{
    struct clients *clients = client->clients;
    pthread_mutex_lock(&clients->mutex);
    if (!clients->failure[0])
        snprintf(clients->failure, sizeof(clients->failure),
                 "%s: %s at %s: status %d, curl %d, location \"%s\", body \"%.300s\"", what, target,
                 client->session.nodes[client->session.answered_by].id, answer->status,
                 answer->curl_code, answer->location, answer->body);
    pthread_mutex_unlock(&clients->mutex);
}

/* ---- values on the wire ---- */

/* The value is its number and as many dots as the number says, so that a mixed-up value is
 * recognised. */
static size_t value_format(const struct clients *clients, char *into, uint64_t value)
{
    size_t length = (size_t)sprintf(into, "%" PRIu64, value);
    size_t pad = (size_t)((value * 2654435761u >> 7) % (clients->options.value_pad_max + 1u));
    memset(into + length, '.', pad);
    into[length + pad] = '\0';
    return length + pad;
}

/* 0: not a value of this test. */
static uint64_t value_parse(const struct clients *clients, const struct answer *answer)
{
    char expected[PAD_MAX + 32];
    uint64_t value = strtoull(answer->body, NULL, 10);
    size_t length = value_format(clients, expected, value);
    bool ok = length == answer->body_bytes && !memcmp(expected, answer->body, length);
    return ok ? value : 0;
}

/* ---- one request ---- */

static enum operation_outcome outcome_of(const struct answer *answer)
{
    if (answer->status == 200)
        return OPERATION_DONE;
    if (answer->status == 504 || (answer->status == 0 && answer->sent))
        return OPERATION_OPEN;
    return OPERATION_REFUSED;
}

static bool status_is_allowed(const struct operation *operation, const struct answer *answer)
{
    switch (answer->status) {
    case 0:
    case 200:
    case 307:
    case 503:
        return true;
    case 404:
        return operation->kind == OPERATION_GET;
    case 412:
        return operation->kind == OPERATION_SWAP;
    case 504:
        return operation->kind != OPERATION_GET || strstr(answer->body, "unknown") == NULL;
    default:
        return false;
    }
}

static const char *method_of(const struct operation *operation)
{
    if (operation->kind == OPERATION_GET)
        return "GET";
    return operation->value ? "PUT" : "DELETE";
}

static struct known *known_of(struct client_thread *client, uint32_t key)
{
    return &client->known[key % KNOWN_MAX];
}

static void remember(struct client_thread *client, const struct operation *operation,
                     enum operation_outcome outcome, uint64_t value, const struct answer *answer)
{
    struct known *known = known_of(client, operation->key);
    *known = (struct known){.key = UINT32_MAX};
    if (outcome != OPERATION_DONE || (value && !answer->etag[0]))
        return;
    known->key = operation->key;
    known->value = value;
    strcpy(known->etag, answer->etag);
}

/* After a failed request, the client uses another node. */
static void choose_node(struct client_thread *client, const struct answer *answer)
{
    bool was_served = answer->status == 200 || answer->status == 404 || answer->status == 412;
    if (was_served && client->clients->options.only_leader)
        client->node = client->session.answered_by;
    else
        client->node = (unsigned)chance_below(&client->chance, client->clients->nodes);
}

static void carry_out(struct client_thread *client, struct operation operation, const char *etag)
{
    char target[64], header[64] = "";
    bool has_body = operation.kind != OPERATION_GET && operation.value;
    size_t bytes = has_body ? value_format(client->clients, client->body, operation.value) : 0;
    snprintf(target, sizeof(target), "/kv/clients-%06u", operation.key);
    if (operation.kind == OPERATION_SWAP && operation.expected)
        snprintf(header, sizeof(header), "If-Match: %s", etag);
    else if (operation.kind == OPERATION_SWAP)
        strcpy(header, "If-None-Match: *");
    uint32_t number = record_call(client, operation);
    struct answer answer =
        session_do(&client->session, client->node, method_of(&operation), target,
                   has_body ? client->body : NULL, bytes, header[0] ? header : NULL);
    enum operation_outcome outcome = outcome_of(&answer);
    uint64_t value = operation.value;
    if (operation.kind == OPERATION_GET && answer.status == 200) {
        value = value_parse(client->clients, &answer);
        if (!value)
            record_failure(client, "a value that was never written", target, &answer);
    } else if (operation.kind == OPERATION_GET && answer.status == 404) {
        outcome = OPERATION_DONE;
    } else if (answer.status == 412) {
        outcome = OPERATION_MISSED;
    }
    if (!status_is_allowed(&operation, &answer))
        record_failure(client, "unexpected answer", target, &answer);
    record_answer(client, number, outcome, value, &answer);
    remember(client, &operation, outcome, value, &answer);
    choose_node(client, &answer);
}

/* ---- a client ---- */

static uint64_t new_value(struct client_thread *client)
{
    return (uint64_t)(client->number + 1) * 10000000u + ++client->values;
}

static uint32_t current_key(struct client_thread *client)
{
    const struct clients *clients = client->clients;
    uint64_t ms = (clients_now_ns() - clients->began_ns) / 1000000u;
    uint32_t slot = (uint32_t)chance_below(&client->chance, clients->options.keys);
    /* Clients start at different moments. */
    uint64_t round =
        (ms + slot * clients->options.key_ms / clients->options.keys) / clients->options.key_ms;
    return (uint32_t)round * clients->options.keys + slot;
}

static void send_next(struct client_thread *client)
{
    uint32_t key = current_key(client);
    unsigned choice = (unsigned)chance_below(&client->chance, 100);
    const struct known *known = known_of(client, key);
    bool is_known = known->key == key;
    char etag[32] = "";
    struct operation operation = {.key = key};
    if (choice < 40 || (choice >= 70 && !is_known)) {
        operation.kind = OPERATION_GET;
    } else if (choice < 65) {
        operation.kind = OPERATION_PUT;
        operation.value = new_value(client);
    } else if (choice < 70) {
        operation.kind = OPERATION_PUT; /* a delete */
    } else {
        operation.kind = OPERATION_SWAP;
        operation.expected = known->value;
        operation.value = choice < 95 || !known->value ? new_value(client) : 0;
        strcpy(etag, known->etag);
    }
    carry_out(client, operation, etag);
}

static bool is_over(struct clients *clients)
{
    pthread_mutex_lock(&clients->mutex);
    bool stop = clients->stop || clients->failure[0];
    pthread_mutex_unlock(&clients->mutex);
    return stop;
}

static void *run_client(void *context)
{
    struct client_thread *client = context;
    while (!is_over(client->clients)) {
        send_next(client);
        usleep(client->clients->options.pace_us);
    }
    return NULL;
}

static void open_client(struct clients *clients, unsigned number)
{
    struct client_thread *client = &clients->threads[number];
    client->clients = clients;
    client->number = number;
    client->chance.state = clients->options.seed + number * 7919u;
    client->node = number % clients->nodes;
    memset(client->known, 0xff, sizeof(client->known));
    unsigned timeout_ms = clients->options.timeout_ms * (number % 4 == 0 ? LONG_TIMEOUT_FACTOR : 1);
    session_open(&client->session, clients->cluster->nodes, &clients->cluster->count, timeout_ms);
}

struct clients *clients_start(const struct cluster *cluster, const struct clients_options *options)
{
    struct clients *clients = calloc(1, sizeof(*clients));
    clients->cluster = cluster;
    clients->options = *options;
    struct clients_options *o = &clients->options;
    clients->nodes = o->nodes ? o->nodes : cluster->count;
    o->count = o->count ? o->count : 16;
    o->keys = o->keys ? o->keys : 8;
    o->key_ms = o->key_ms ? o->key_ms : 2000;
    o->pace_us = o->pace_us ? o->pace_us : 4000;
    o->timeout_ms = o->timeout_ms ? o->timeout_ms : 1500;
    o->value_pad_max = o->value_pad_max ? o->value_pad_max : 200;
    ck_assert(o->count <= CLIENTS_MAX && o->keys <= KNOWN_MAX && o->value_pad_max <= PAD_MAX);
    clients->began_ns = clients_now_ns();
    ck_assert_int_eq(pthread_mutex_init(&clients->mutex, NULL), 0);
    ck_assert_int_eq(curl_global_init(CURL_GLOBAL_DEFAULT), 0);
    for (unsigned i = 0; i < o->count; i++) {
        open_client(clients, i);
        ck_assert_int_eq(
            pthread_create(&clients->threads[i].thread, NULL, run_client, &clients->threads[i]), 0);
    }
    return clients;
}

void clients_stop(struct clients *clients)
{
    pthread_mutex_lock(&clients->mutex);
    clients->stop = true;
    pthread_mutex_unlock(&clients->mutex);
    for (unsigned i = 0; i < clients->options.count; i++) {
        pthread_join(clients->threads[i].thread, NULL);
        session_close(&clients->threads[i].session);
    }
}

static uint32_t keys_count(const struct clients *clients)
{
    uint32_t keys = 0;
    for (uint32_t i = 0; i < clients->history.count; i++)
        if (clients->history.operations[i].key >= keys)
            keys = clients->history.operations[i].key + 1;
    return keys;
}

void clients_read_all(struct clients *clients)
{
    struct client_thread *client = &clients->threads[clients->options.count];
    uint32_t keys = keys_count(clients);
    open_client(clients, clients->options.count);
    for (uint32_t key = 0; key < keys; key++)
        carry_out(client, (struct operation){.kind = OPERATION_GET, .key = key}, "");
    session_close(&client->session);
}

void clients_free(struct clients *clients)
{
    pthread_mutex_destroy(&clients->mutex);
    operations_free(&clients->history);
    free(clients->details);
    free(clients);
}

/* ---- the check ---- */

static void print_footnote(void *context, uint32_t number, FILE *file)
{
    const struct clients *clients = context;
    const struct details *details = &clients->details[number];
    fprintf(file, "  client %u, %s", details->client, clients->cluster->nodes[details->node].id);
    if (details->redirects)
        fprintf(file, " (redirected)");
    if (details->status || details->curl_code)
        fprintf(file, ", %d", details->status);
    if (details->curl_code)
        fprintf(file, " curl %u", details->curl_code);
    if (details->revision)
        fprintf(file, ", revision %" PRIu64, details->revision);
}

static void fail_with_key(struct clients *clients, const struct operations_finding *finding,
                          const char *what)
{
    fprintf(stderr, "---- %s: key clients-%06u, times in ms:\n", what, finding->key);
    operations_print(&clients->history, finding, 1000000, print_footnote, clients, stderr);
    fprintf(stderr, "----\n");
    cluster_fail(clients->cluster, __FILE__, __LINE__, what);
}

struct written {
    uint64_t value, revision;
    uint32_t operation;
};

static int compare_written(const void *a, const void *b)
{
    const struct written *x = a, *y = b;
    return (x->value > y->value) - (x->value < y->value);
}

/* A value must have the same revision in all answers. */
static void check_revisions(struct clients *clients)
{
    uint32_t count = 0;
    struct written *all = calloc(clients->history.count + 1u, sizeof(*all));
    for (uint32_t i = 0; i < clients->history.count; i++) {
        const struct operation *operation = &clients->history.operations[i];
        if (operation->outcome == OPERATION_DONE && operation->value)
            all[count++] = (struct written){operation->value, clients->details[i].revision, i};
    }
    qsort(all, count, sizeof(*all), compare_written);
    for (uint32_t i = 1; i < count; i++)
        if (all[i].value == all[i - 1].value && all[i].revision != all[i - 1].revision) {
            struct operations_finding finding = {
                .key = clients->history.operations[all[i].operation].key,
                .operation = all[i].operation};
            fail_with_key(clients, &finding, "one value under two revisions");
        }
    free(all);
}

static void print_summary(const struct clients *clients, uint32_t keys)
{
    static const char *const kinds[] = {"", "puts and deletes", "gets", "swaps"};
    unsigned counts[4][4] = {{0}}, unavailable = 0;
    for (uint32_t i = 0; i < clients->history.count; i++) {
        const struct operation *operation = &clients->history.operations[i];
        counts[operation->kind][operation->outcome]++;
        unavailable += clients->details[i].status == 503;
    }
    fprintf(stderr, "%u operations on %u keys", clients->history.count, keys);
    for (unsigned kind = OPERATION_PUT; kind <= OPERATION_SWAP; kind++)
        fprintf(stderr, "; %s: %u done, %u refused, %u unknown", kinds[kind],
                counts[kind][OPERATION_DONE] + counts[kind][OPERATION_MISSED],
                counts[kind][OPERATION_REFUSED], counts[kind][OPERATION_OPEN]);
    fprintf(stderr, "; %u x 503\n", unavailable);
}

void clients_check(struct clients *clients)
{
    struct operations_finding finding;
    uint32_t keys = keys_count(clients);
    print_summary(clients, keys);
    if (clients->failure[0])
        cluster_fail(clients->cluster, __FILE__, __LINE__, clients->failure);
    check_revisions(clients);
    uint64_t began_ms = now_ms();
    if (!operations_are_linearizable(&clients->history, keys, &finding))
        fail_with_key(clients, &finding, "no order of effects explains what clients saw");
    fprintf(stderr, "linearizable (searched %" PRIu64 " ms)\n", now_ms() - began_ms);
}

/* ---- figures ---- */

static bool is_acknowledged_write(const struct operation *operation)
{
    return operation->kind != OPERATION_GET && operation->outcome == OPERATION_DONE;
}

unsigned clients_writes_since(struct clients *clients, uint64_t since_ns)
{
    unsigned count = 0;
    pthread_mutex_lock(&clients->mutex);
    bool has_failed = clients->failure[0];
    for (uint32_t i = clients->history.count; i > 0; i--) {
        const struct operation *operation = &clients->history.operations[i - 1];
        if (operation->called_at + 1000000000u < since_ns)
            break; /* calls are nearly in order */
        count += operation->called_at >= since_ns && is_acknowledged_write(operation);
    }
    pthread_mutex_unlock(&clients->mutex);
    if (has_failed) /* the clients have stopped, so no further write would come */
        cluster_fail(clients->cluster, __FILE__, __LINE__, clients->failure);
    return count;
}

static int compare_numbers(const void *a, const void *b)
{
    const uint64_t *x = a, *y = b;
    return (*x > *y) - (*x < *y);
}

/* The times at which writes were answered between two moments (or how long they took), sorted. The
 * caller frees them. */
static uint64_t *collect(struct clients *clients, uint64_t from_ns, uint64_t to_ns,
                         bool wants_latency, unsigned *ret_count)
{
    unsigned count = 0;
    pthread_mutex_lock(&clients->mutex);
    uint64_t *numbers = calloc(clients->history.count + 2u, sizeof(*numbers));
    for (uint32_t i = 0; i < clients->history.count; i++) {
        const struct operation *operation = &clients->history.operations[i];
        if (is_acknowledged_write(operation) && operation->answered_at >= from_ns &&
            operation->answered_at <= to_ns)
            numbers[count++] = wants_latency ? operation->answered_at - operation->called_at
                                             : operation->answered_at;
    }
    pthread_mutex_unlock(&clients->mutex);
    qsort(numbers, count, sizeof(*numbers), compare_numbers);
    *ret_count = count;
    return numbers;
}

unsigned clients_longest_gap_ms(struct clients *clients, uint64_t from_ns, uint64_t to_ns)
{
    unsigned count;
    uint64_t *moments = collect(clients, from_ns, to_ns, false, &count);
    uint64_t last = from_ns, longest = 0;
    moments[count++] = to_ns;
    for (unsigned i = 0; i < count; i++) {
        longest = moments[i] - last > longest ? moments[i] - last : longest;
        last = moments[i];
    }
    free(moments);
    return (unsigned)(longest / 1000000u);
}

double clients_write_ms(struct clients *clients, uint64_t from_ns, uint64_t to_ns, double share,
                        unsigned *ret_count)
{
    uint64_t *latencies = collect(clients, from_ns, to_ns, true, ret_count);
    unsigned index = *ret_count ? (unsigned)(share * (*ret_count - 1)) : 0;
    double ms = (double)latencies[index] / 1e6;
    free(latencies);
    return ms;
}
