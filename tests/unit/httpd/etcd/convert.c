/* Converts etcd's messages between protobuf and JSON, for messages.py.
 *
 * Reads any number of lines "NAME FROM TO LENGTH", each followed by a message of this length. FROM and TO
 * are the numbers of an enum encoding. Writes for each "ok LENGTH" and the message, or "error LENGTH" and
 * the reason. */
#include "httpd/etcd/codec/codec.h"
#include "tests/support/lib/etcd_schemas.h"

#include <stdio.h>
#include <stdlib.h>

static const struct schema *schema_of(const char *name)
{
    for (size_t i = 0; i < ETCD_SCHEMAS_COUNT; i++)
        if (!strcmp(etcd_schemas[i].name, name))
            return etcd_schemas[i].schema;
    fprintf(stderr, "etcd_schemas.h has no message %s\n", name);
    exit(1);
}

static void print(const char *outcome, const void *bytes, size_t length)
{
    printf("%s %zu\n", outcome, length);
    fwrite(bytes, 1, length, stdout);
}

int main(void)
{
    char name[64];
    unsigned from, to;
    size_t length;
    struct arena arena = {0};
    struct buffer answer = {0};
    struct error error;
    while (scanf("%63s %u %u %zu", name, &from, &to, &length) == 4 && getchar() == '\n') {
        const struct schema *schema = schema_of(name);
        uint8_t *bytes =
            memory_new(length); /* exactly, so that AddressSanitizer detects reads after it */
        void *message = memory_new(schema->struct_bytes);
        if (fread(bytes, 1, length, stdin) != length)
            return 1;
        if (message_decode(schema, from, bytes, length, &arena, message, &error)) {
            print("error", error.text, strlen(error.text));
        } else {
            answer.length = 0;
            message_encode(schema, to, message, &answer);
            print("ok", answer.bytes, answer.length);
        }
        arena_clear(&arena);
        free(message);
        free(bytes);
    }
    arena_free(&arena);
    buffer_free(&answer);
    return 0;
}
