/* The parts of URLs. Hosts keep their spelling, because they are compared with addresses in the
 * configuration and passed to hooks. That rules out curl_url, which normalises them. */
#pragma once

#include "common/config/config.h"

/* What follows "://", or NULL. */
const char *url_after_scheme(const char *url);
bool url_is_https(const char *url);
/* Accepts only http:// or https:// with an address as in the configuration, and no path. Errors: -EINVAL. */
int url_parse(const char *url, struct config_address *ret_address, struct error *error);
/* For the URLs of etcd's members, which may have any scheme and host. Returns the text of the port, or NULL
 * if that or the host is missing. An IPv6 host loses its brackets. */
const char *url_split(const char *url, char ret_host[LIMIT_HOST_BYTES_MAX]);
