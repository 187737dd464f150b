/* How often the daemons of a node copy a large value in memory. */
#include "tests/unit/unit.h"

#include "tests/support/harness/client.h"
#include "tests/support/harness/node.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define VALUE_BYTES (1u << 20)

static const atomic_ullong *copied; /* bytes, by all daemons */

/* The daemons that are started from now on count what they copy. */
static void count_copies(void)
{
    char path[64], *library = realpath(binary("tests/support/harness/copies_preload.so"), NULL);
    int fd = memfd_create("copies", MFD_CLOEXEC);
    ck_assert_ptr_nonnull(library);
    ck_assert_int_eq(ftruncate(fd, sizeof(*copied)), 0);
    copied = mmap(NULL, sizeof(*copied), PROT_READ, MAP_SHARED, fd, 0);
    ck_assert_ptr_ne((const void *)copied, MAP_FAILED);
    snprintf(path, sizeof(path), "/proc/%d/fd/%d", getpid(), fd);
    setenv("COPIED_BYTES", path, 1);
    setenv("LD_PRELOAD", library, 1);
    free(library);
}

START_TEST(test_copies_of_a_large_value)
{
    static const struct {
        const char *method, *target;
        unsigned copies;
    } cases[] = {
        /* to the log, to the message to storaged, to the tree, and to the latest changes */
        {"PUT", "/kv/a", 4},
        /* to the reply of storaged, and to the answer */
        {"GET", "/kv/a", 2},
    };
    static char value[VALUE_BYTES];
    struct node node;
    count_copies();
    node_new(&node, NULL);
    node_start(&node);
    unsetenv("LD_PRELOAD");
    struct client *client = client_new(node.url, 10000);
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        unsigned long long before = *copied;
        bool has_body = !strcmp(cases[i].method, "PUT");
        struct answer answer = client_do(client, cases[i].method, cases[i].target,
                                         has_body ? value : NULL, has_body ? VALUE_BYTES : 0, NULL);
        ck_assert_int_eq(answer.status, 200);
        double copies = (double)(*copied - before) / VALUE_BYTES;
        fprintf(stderr, "%s: %.2f copies\n", cases[i].method, copies);
        ck_assert_msg((unsigned)(copies + 0.5) == cases[i].copies, "%s: %.2f copies instead of %u",
                      cases[i].method, copies, cases[i].copies);
    }
    client_free(client);
    node_free(&node);
}
END_TEST

UNIT_MAIN("copies", test_copies_of_a_large_value)
