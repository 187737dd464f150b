/* The clients whose certificates expire soon, for the log, /metrics and the doctor. A client is a
 * common name at an address, because several machines may share a name and be renewed one by one.
 *
 * A warning lasts while a connection with that certificate is open. It then ends if the client has
 * shown a later certificate to any process of the node, or else after HTTPD_EXPIRING_KEEP_S. All
 * times are in seconds since 1970. */
#pragma once

#include "httpd/http/channel.h"
#include "httpd/http/request.h"
#include "httpd/http/share.h"

/* For server.on_certificate. Connections can last for months, so this also starts regular reviews of
 * those that are open. */
void expiring_on_certificate(const struct request *request, struct channel_client client);
/* The clients of all processes whose certificates expire first. Returns their number. */
unsigned expiring_list(struct expiring_client ret_clients[HTTPD_EXPIRING_MAX]);

/* The steps of expiring_on_certificate and of a review, for tests. */

/* The certificate of a connection. */
struct expiring_use {
    const char *name;
    const struct in6_addr *address;
    int64_t expires_s; /* 0: there is none */
};

/* For a new connection, whose certificate may end a warning of any process. */
void expiring_note_renewal(struct expiring_use use, int64_t now_s);
/* For a new or open connection. Does nothing unless its certificate expires soon. */
void expiring_note_use(struct expiring_use use, bool is_new, int64_t now_s);
/* To be called after expiring_note_use for all open connections, with the same time. Ends the
 * warnings that are over. Logs each of the others once a day, but only one in each call. */
void expiring_review(int64_t now_s);
