/* The extended key usage of a client certificate from conure-launch init --limited-client. Such a
 * certificate has the rights of the token that its common name names, whatever the node's settings.
 *
 * It has this purpose instead of clientAuth. So a server that does not know the limit refuses the
 * certificate, instead of giving it all rights as a certificate of a trusted CA. That includes
 * release 0.5 and etcd.
 *
 * The OID is a UUID below the arc that Microsoft offers for unregistered use. Go cannot parse the
 * single large number that a UUID is below 2.25. */
#pragma once

#define LIMITED_PURPOSE_OID                                                                        \
    "1.2.840.113556.1.8000.2554.31190.33567.53129.20041.41672.2339342.11073781"
