/* Certificates for tests of TLS, made by openssl. */
#pragma once

/* Creates the folder, with an authority (ca.pem, ca.key) and certificates for localhost that it has signed:
 * first and second for nodes, and client, whose common name is "client". */
void certificates_make(const char *folder);
