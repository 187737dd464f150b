/* Runs a fuzz target without libFuzzer, in every normal build: first on the given files, which once
 * found a bug, and then on COUNT random inputs from a fixed seed. It does not search for new inputs.
 *
 *   fuzz_X COUNT [FILE ...] */
#include "tests/search/fuzz/scratch.h"

#include "tests/search/crash/random.h"

#include <stdbool.h>

#define INPUT_BYTES_MAX 2000u

int LLVMFuzzerInitialize(int *argc, char ***argv) __attribute__((weak));

static void try_file(const char *path)
{
    static uint8_t bytes[INPUT_BYTES_MAX];
    FILE *file = fopen(path, "rb");
    if (!file) {
        fprintf(stderr, "%s cannot be read\n", path);
        exit(1);
    }
    size_t length = fread(bytes, 1, sizeof(bytes), file);
    fclose(file);
    LLVMFuzzerTestOneInput(bytes, length);
}

/* Each input has its own alphabet, and thereby its own mix of steps and sizes: all bytes, small numbers,
 * which reach further in a decoder, or a few random bytes. Most inputs are short. */
static void try_random(struct random *random)
{
    static uint8_t bytes[INPUT_BYTES_MAX];
    uint8_t alphabet[256];
    uint32_t letters = 4u << 2 * random_below(random, 4);
    bool is_ascending = random_below(random, 2);
    for (uint32_t i = 0; i < letters; i++)
        alphabet[i] = (uint8_t)(is_ascending ? i : random_below(random, 256));
    uint32_t length = random_below(random, INPUT_BYTES_MAX >> 2 * random_below(random, 3));
    for (uint32_t i = 0; i < length; i++)
        bytes[i] = alphabet[random_below(random, letters)];
    LLVMFuzzerTestOneInput(bytes, length);
}

int main(int argc, char **argv)
{
    struct random random = random_of(1);
    unsigned long count = argc > 1 ? strtoul(argv[1], NULL, 10) : 0;
    if (!count)
        return fprintf(stderr, "usage: %s COUNT [FILE ...]\n", argv[0]), 2;
    if (LLVMFuzzerInitialize)
        LLVMFuzzerInitialize(&argc, &argv);
    for (int i = 2; i < argc; i++)
        try_file(argv[i]);
    for (unsigned long i = 0; i < count; i++)
        try_random(&random);
    printf("%lu histories\n", count);
    return 0;
}
