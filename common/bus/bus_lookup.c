#include "common/bus/bus_lookup.h"

#include "common/buffer.h"
#include "common/config/config.h"
#include "common/limits.h"

#include <errno.h>
#include <netdb.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Threads that wait for a name server, which may take half a minute if it does not answer. Each client
 * has at most one, besides those that it does not need any more. Above the limit, names are looked up
 * later. */
#define LOOKUPS_MAX 64u
/* Results that are kept: enough for two addresses of each member. The oldest one is replaced. */
#define RESULTS_MAX 32u

/* ---- addresses ---- */

static int errno_of(int gai_code)
{
    switch (gai_code) {
    case 0:
        return 0;
    case EAI_AGAIN:
        return -EAGAIN;
    case EAI_MEMORY:
        return -ENOMEM;
    case EAI_SYSTEM:
        return -errno;
    default:
        return -ENXIO;
    }
}

bool bus_address_is_equal(const struct bus_address *one, const struct bus_address *other)
{
    return one->bytes == other->bytes && !memcmp(&one->name, &other->name, one->bytes);
}

/* Adds the address, unless it is in the list. */
static void add(struct bus_addresses *addresses, const struct addrinfo *found)
{
    struct bus_address address = {.bytes = found->ai_addrlen};
    memcpy(&address.name, found->ai_addr, address.bytes);
    for (unsigned i = 0; i < addresses->count; i++)
        if (bus_address_is_equal(&addresses->list[i], &address))
            return;
    if (addresses->count < BUS_ADDRESSES_MAX)
        addresses->list[addresses->count++] = address;
}

/* Without AI_ADDRCONFIG, which refuses 127.0.0.1 on a machine whose network has only IPv6, and ::1 if
 * it has only IPv4. */
static int find(const char *url, int flags, struct bus_addresses *ret_addresses)
{
    static const char tcp[] = "tcp://";
    struct bus_addresses addresses = {.count = 0};
    struct addrinfo hints = {.ai_flags = flags | AI_NUMERICSERV, .ai_socktype = SOCK_STREAM};
    struct addrinfo *found = NULL;
    struct config_address address;
    char port[8];
    if (strncmp(url, tcp, strlen(tcp)) != 0) {
        *ret_addresses = (struct bus_addresses){.count = 1};
        return 0;
    }
    if (config_parse_address(url + strlen(tcp), &address, NULL) || !address.host[0])
        return -EINVAL;
    snprintf(port, sizeof(port), "%u", (unsigned)address.port);
    int code = errno_of(getaddrinfo(address.host, port, &hints, &found));
    if (code)
        return code;
    for (const struct addrinfo *each = found; each; each = each->ai_next)
        add(&addresses, each);
    freeaddrinfo(found);
    *ret_addresses = addresses;
    return addresses.count ? 0 : -ENXIO;
}

int bus_addresses_find(const char *url, struct bus_addresses *ret_addresses)
{
    return find(url, 0, ret_addresses);
}

/* ---- lookups ---- */

struct bus_lookup {
    char *url;
    struct loop_wakeup *wakeup; /* NULL: nobody waits for the result, so the thread frees it */
    bool has_ended;
    int code;
    struct bus_addresses found;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* for `wakeup`, `has_ended` and: */
static unsigned running, results_count;
static struct result {
    char url[LIMIT_URL_BYTES_MAX];
    struct bus_addresses addresses;
} results[RESULTS_MAX]; /* a ring */

static struct result *result_of(const char *url)
{
    for (unsigned i = 0; i < RESULTS_MAX && i < results_count; i++)
        if (!strcmp(results[i].url, url))
            return &results[i];
    return NULL;
}

static void remember(const struct bus_lookup *lookup)
{
    struct result *result = result_of(lookup->url);
    if (!result)
        result = &results[results_count++ % RESULTS_MAX];
    snprintf(result->url, sizeof(result->url), "%s", lookup->url);
    result->addresses = lookup->found;
}

void bus_addresses_recall(const char *url, struct bus_addresses *ret_addresses)
{
    pthread_mutex_lock(&mutex);
    const struct result *result = result_of(url);
    if (result)
        *ret_addresses = result->addresses;
    pthread_mutex_unlock(&mutex);
}

static void lookup_free(struct bus_lookup *lookup)
{
    free(lookup->url);
    free(lookup);
}

static void *lookup_run(void *context)
{
    struct bus_lookup *lookup = context;
    lookup->code = bus_addresses_find(lookup->url, &lookup->found);
    pthread_mutex_lock(&mutex);
    running--;
    if (!lookup->code || lookup->code == -ENXIO) /* a name server has answered */
        remember(lookup);
    lookup->has_ended = true;
    bool is_needed = lookup->wakeup;
    if (is_needed)
        loop_wakeup_send(lookup->wakeup);
    pthread_mutex_unlock(&mutex);
    if (!is_needed)
        lookup_free(lookup);
    return NULL;
}

static int lookup_start(struct bus_lookup *lookup)
{
    pthread_t thread;
    pthread_mutex_lock(&mutex);
    int code = running < LOOKUPS_MAX ? -pthread_create(&thread, NULL, lookup_run, lookup) : -EAGAIN;
    if (!code) {
        running++;
        (void)pthread_detach(thread);
    }
    pthread_mutex_unlock(&mutex);
    return code;
}

int bus_lookup_begin(struct bus_lookup **ret_lookup, const char *url, struct loop_wakeup *wakeup)
{
    struct bus_lookup *lookup = memory_new_zeroed(1, sizeof(*lookup));
    lookup->url = memory_copy_string(url);
    lookup->wakeup = wakeup;
    int code = find(url, AI_NUMERICHOST, &lookup->found);
    lookup->has_ended = !code;
    if (code == -ENXIO)
        code = lookup_start(lookup);
    if (code)
        lookup_free(lookup);
    else
        *ret_lookup = lookup;
    return code;
}

bool bus_lookup_has_ended(const struct bus_lookup *lookup)
{
    pthread_mutex_lock(&mutex);
    bool has_ended = lookup->has_ended;
    pthread_mutex_unlock(&mutex);
    return has_ended;
}

int bus_lookup_take(struct bus_lookup **lookup, struct bus_addresses *ret_addresses)
{
    struct bus_lookup *ended = *lookup;
    if (!bus_lookup_has_ended(ended))
        return -EINPROGRESS;
    int code = ended->code;
    if (!code)
        *ret_addresses = ended->found;
    lookup_free(ended);
    *lookup = NULL;
    return code;
}

void bus_lookup_end(struct bus_lookup **lookup)
{
    struct bus_lookup *ended = *lookup;
    if (!ended)
        return;
    pthread_mutex_lock(&mutex);
    bool has_ended = ended->has_ended;
    ended->wakeup = NULL;
    pthread_mutex_unlock(&mutex);
    if (has_ended)
        lookup_free(ended);
    *lookup = NULL;
}
