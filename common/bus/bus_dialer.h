/* Works around two races in nng's TCP dialer: it may report success too early (see getsockopt in
 * bus_dialer.c), and it cannot be freed safely after a cancelled attempt. Private to bus_*.c.
 *
 * A TCP dialer contains two aios, which nng's resolver and poll threads complete. In nng 1.8 to
 * 1.11, nng_stream_dialer_free does not wait for a thread that is just doing so (nanomsg/nng#2208),
 * and nng then runs a callback in freed memory. The API cannot tell when that moment has passed, so
 * the dialer is kept for much longer than a thread waits for the CPU. */
#pragma once

#include <nng/nng.h>

/* Each peer that does not respond causes a few cancelled attempts a second. */
#define BUS_DIALER_KEPT_MS 10000u

/* Takes a closed dialer, which has no socket any more. Frees those that were kept long enough. */
void bus_dialer_free_later(nng_stream_dialer *dialer);
