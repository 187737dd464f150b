#include "tests/support/harness/certificates.h"

#include "tests/support/harness/node.h"

#include <check.h>

static const char make[] =
    "set -e; mkdir -p %s; cd %s; "
    "key='-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'; "
    "openssl req -x509 $key -keyout ca.key -out ca.pem -days 30 -subj /CN=authority; "
    "echo subjectAltName=DNS:localhost,IP:127.0.0.1 > names; "
    "for name in first second client; do "
    "  openssl req $key -keyout $name.key -out $name.csr -subj /CN=$name; "
    "  openssl x509 -req -in $name.csr -CA ca.pem -CAkey ca.key -CAcreateserial -days 20 "
    "    -out $name.pem -extfile names; "
    "done";

void certificates_make(const char *folder)
{
    static char output[16384];
    int code = run_command(output, sizeof(output), make, folder, folder);
    ck_assert_msg(code == 0, "exit %d: %s", code, output);
}
