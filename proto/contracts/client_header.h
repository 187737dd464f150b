/* An HTTP header that proves that a request does not come from a web page: browsers do not let
 * scripts set headers that begin with "Sec-" (Fetch standard, "forbidden request-header"). The
 * programs of ConureDB send it with their name as value, and httpd then accepts any host name
 * (httpd/http/origin.c). Seeds, for example, may have names that the other nodes do not know.
 *
 * A node that wants to join a cluster with a cluster_key_file adds a proof that it has the key:
 *     Sec-Conure-Client: conure-raftd 64-HEXADECIMAL-DIGITS
 * The digits are a secret that is derived from the key (tls_prove). With it, a client may send
 * GET /status and POST /join. Data is only sent over connections that use the key itself. */
#pragma once

#define CLIENT_HEADER "Sec-Conure-Client"
#define CLIENT_HEADER_SHELL "conure-repl"
#define CLIENT_HEADER_NODE "conure-raftd"
#define CLIENT_HEADER_PROVES CLIENT_HEADER_NODE " "
