#include "httpd/http/chunks.h"

#include "httpd/http/limits.h"
#include "tests/unit/unit.h"

#include <stdio.h>
#include <string.h>

/* Reads the text in pieces of `step` bytes. Returns the outcome, the data, and what is left. */
static enum chunks_outcome read_all(const char *text, size_t length, size_t step, char *ret_data,
                                    size_t *ret_left)
{
    struct chunks chunks = {0};
    enum chunks_outcome outcome = CHUNKS_MORE;
    const uint8_t *at = (const uint8_t *)text, *end = at + length, *data = NULL;
    size_t data_bytes = 0;
    ret_data[0] = '\0';
    while (outcome == CHUNKS_MORE && at < end) {
        size_t left = (size_t)(end - at) < step ? (size_t)(end - at) : step;
        while ((outcome = chunks_read(&chunks, &at, &left, &data, &data_bytes)) == CHUNKS_DATA)
            strncat(ret_data, (const char *)data, data_bytes);
    }
    *ret_left = (size_t)(end - at);
    return outcome;
}

START_TEST(test_chunks_have_the_same_data_however_they_are_divided)
{
    static const struct {
        const char *text, *data;
        enum chunks_outcome outcome;
        size_t left;
    } cases[] = {
        {"0\r\n\r\n", "", CHUNKS_END, 0},
        {"5\r\nhello\r\n0\r\n\r\nGET", "hello", CHUNKS_END, 3},
        {"0A;name=\"v\"\r\n0123456789\r\n1\r\nx\r\n000\r\nTrailer: y\r\nZ:\r\n\r\n", "0123456789x",
         CHUNKS_END, 0},
        {"a\r\n01234", "01234", CHUNKS_MORE, 0},
        {"5\r\nhello0\r\n\r\n", "hello", CHUNKS_INVALID, 5},
        {"5\nhello", "", CHUNKS_INVALID, 6},
        {"5 \r\nhello", "", CHUNKS_INVALID, 7},
        {"1 \t; a = b\r\nx\r\n0 ;c\r\n\r\n", "x", CHUNKS_END, 0},
        {"1 1;a\r\n", "", CHUNKS_INVALID, 5},
        {" 1\r\n", "", CHUNKS_INVALID, 4},
        {"\r\n", "", CHUNKS_INVALID, 2},
        {";a\r\n", "", CHUNKS_INVALID, 4},
        {"-1\r\n", "", CHUNKS_INVALID, 4},
        {"0x1\r\n", "", CHUNKS_INVALID, 4},
        {"1;a\x01\r\n", "", CHUNKS_INVALID, 3},
        {"0\r\nA: b\n\r\n", "", CHUNKS_INVALID, 3},
        {"10000000000000000\r\n", "", CHUNKS_INVALID, 3},
    };
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++)
        for (size_t step = 1; step <= strlen(cases[i].text); step++) {
            char data[64];
            size_t left;
            enum chunks_outcome outcome =
                read_all(cases[i].text, strlen(cases[i].text), step, data, &left);
            ck_assert_msg(outcome == cases[i].outcome && left == cases[i].left &&
                              !strcmp(data, cases[i].data),
                          "%s in steps of %zu: %d, \"%s\", %zu left", cases[i].text, step, outcome,
                          data, left);
        }
}
END_TEST

START_TEST(test_chunks_limit_their_lines)
{
    static char text[2 * HTTPD_CHUNK_LINE_BYTES_MAX];
    static const char *const begins[] = {"1;", "0\r\nTrailer: "};
    for (unsigned i = 0; i < 2; i++) {
        char data[4];
        size_t left;
        memset(text, 'a', sizeof(text));
        memcpy(text, begins[i], strlen(begins[i]));
        ck_assert_int_eq(read_all(text, HTTPD_CHUNK_LINE_BYTES_MAX, 100, data, &left), CHUNKS_MORE);
        ck_assert_int_eq(read_all(text, sizeof(text), 100, data, &left), CHUNKS_INVALID);
    }
}
END_TEST

UNIT_MAIN("chunks", test_chunks_have_the_same_data_however_they_are_divided,
          test_chunks_limit_their_lines)
