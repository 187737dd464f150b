/* Finds the addresses of a host name, without blocking the event loop. Private to bus_*.c. */
#pragma once

#include "common/bus/bus_socket.h"

/* Further addresses of a name are ignored. */
#define BUS_ADDRESSES_MAX 16u

struct bus_addresses {
    unsigned count;
    struct bus_address list[BUS_ADDRESSES_MAX];
};

bool bus_address_is_equal(const struct bus_address *one, const struct bus_address *other);

/* Waits for the answer, so it must not be called while the loop runs. The errors of this and the other
 * functions: -EINVAL for an invalid URL, -ENXIO if there is no such host, -EAGAIN if it could not be
 * found out, and others. */
int bus_addresses_find(const char *url, struct bus_addresses *ret_addresses);

/* The result of the last lookup of this URL in a thread, also if nobody waited for it. So a slow name
 * server delays only the first connection to a host. If there is none, *ret_addresses is unchanged. */
void bus_addresses_recall(const char *url, struct bus_addresses *ret_addresses);

struct bus_lookup;

/* Does the same in a thread, which wakes the loop at the end. If the URL contains no name, no thread is
 * needed. Returns -EAGAIN if too many lookups are running. */
int bus_lookup_begin(struct bus_lookup **ret_lookup, const char *url, struct loop_wakeup *wakeup);
bool bus_lookup_has_ended(const struct bus_lookup *lookup);
/* Returns -EINPROGRESS while the thread runs. Otherwise ends the lookup and returns 0 or its error;
 * after an error, *ret_addresses is unchanged. */
int bus_lookup_take(struct bus_lookup **lookup, struct bus_addresses *ret_addresses);
/* Ends the lookup, if there is one, without waiting for the thread. */
void bus_lookup_end(struct bus_lookup **lookup);
