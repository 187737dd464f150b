/* Applies the events of a running etcd to the store that was restored from its snapshot, and checks
 * that both stay equal (storaged/etcd/README.md). Owner: storaged. */
#pragma once

#include "storaged/store/store.h"

#include <stdio.h>

/* Serves the requests of proto/contracts/follow_pipe.h until the input ends. Returns 0, or a negative
 * errno whose reason was sent as a reply. */
int follow_etcd(struct store *store, FILE *in, FILE *out);
