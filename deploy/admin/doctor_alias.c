/* conure-doctor is another name for `conure-launch doctor`. */
#include "common/buffer.h"
#include "deploy/launch/child.h"

int main(int argc, char **argv)
{
    char *first[] = {argv[0], "doctor"};
    struct buffer words = {0};
    buffer_append(&words, first, sizeof(first));
    buffer_append(&words, argv + 1, (size_t)argc * sizeof(*argv)); /* with the final NULL */
    int exit_code = child_become_admin((void *)words.bytes);
    buffer_free(&words);
    return exit_code;
}
