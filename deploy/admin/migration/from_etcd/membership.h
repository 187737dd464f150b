/* Asks a running member for the members of its cluster. Its settings tell only those of the day on
 * which it joined. */
#pragma once

#include "deploy/admin/migration/etcd/client.h"
#include "deploy/admin/migration/from_etcd/convert.h"

/* Sets initial-cluster, initial-advertise-peer-urls and `client_urls`. `endpoints` is a list with
 * commas; NULL: the member's own URLs. The member's own files stand in for missing credentials.
 * Returns 0, or not 0 with the error of the conversion. */
int membership_read(struct conversion *conversion, int pid, const char *endpoints,
                    struct etcd_credentials *credentials);
