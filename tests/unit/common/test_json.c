#include "common/base64.h"
#include "common/json.h"
#include "common/json_writer.h"
#include "common/text.h"

#include "common/utf8.h"
#include "tests/unit/unit.h"

#include <stdio.h>
#include <string.h>
#include <unistr.h>

static char room[4096];

static struct json_reader reader_of(const char *text)
{
    strcpy(room, text);
    return json_reader_of(room, strlen(text));
}

START_TEST(test_json_strings_are_decoded_to_their_bytes)
{
    static const struct {
        const char *text, *bytes;
        size_t length;
    } good[] = {
        {"\"\"", "", 0},
        {" \t\r\n\"a\"", "a", 1},
        {"\"\\\"\\\\\\/\\b\\f\\n\\r\\t\"", "\"\\/\b\f\n\r\t", 8},
        {"\"a\\u0000b\"", "a\0b", 3},
        {"\"\\u00e9\\u20AC\"", "\xc3\xa9\xe2\x82\xac", 5},
        {"\"\\ud83d\\ude00\"", "\xf0\x9f\x98\x80", 4},
        {"\"\xc3\xa9\"", "\xc3\xa9", 2},
    };
    static const char *const bad[] = {
        "",
        "a",
        "\"",
        "\"a",
        "\"\\\"",
        "\"\\x\"",
        "\"\\u12\"",
        "\"\\u12g4\"",
        "\"\\ud83d\"",
        "\"\\ude00\"",
        "\"\\ud83dx\"",
        "\"\n\"",
        "\"\xff\"",
        "\"\xc3\"",
        "\"\\ud83d\\u0041\"",
        "'a'",
    };
    struct json_text text;
    for (size_t i = 0; i < sizeof(good) / sizeof(*good); i++) {
        struct json_reader reader = reader_of(good[i].text);
        ck_assert_msg(json_read_string(&reader, &text), "%s", good[i].text);
        ck_assert_uint_eq(text.length, good[i].length);
        ck_assert_mem_eq(text.bytes, good[i].bytes, good[i].length);
        ck_assert(json_finished(&reader));
    }
    for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++) {
        struct json_reader reader = reader_of(bad[i]);
        ck_assert_msg(!json_read_string(&reader, &text), "%s", bad[i]);
    }
}
END_TEST

START_TEST(test_json_numbers_are_integers)
{
    static const char *const bad[] = {"", "-1", "01", "1e3x", "18446744073709551616", "x", "\"1\""};
    uint64_t number;
    struct json_reader reader = reader_of(" 18446744073709551615 ");
    ck_assert(json_read_number(&reader, &number) && json_finished(&reader));
    ck_assert_uint_eq(number, UINT64_MAX);
    reader = reader_of("0");
    ck_assert(json_read_number(&reader, &number) && number == 0);
    for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++) {
        reader = reader_of(bad[i]);
        ck_assert_msg(!json_read_number(&reader, &number) || !json_finished(&reader), "%s", bad[i]);
    }
}
END_TEST

START_TEST(test_json_any_value_is_skipped)
{
    static const char *const good[] = {
        "null",
        "true",
        "false",
        "-0.5e+10",
        "0",
        "12",
        "\"a\\u0000\"",
        "[]",
        "{}",
        " [ 1 , [ ] ] ",
        "{\"a\":{\"b\":[1,2,{\"c\":null}]},\"d\":\"e\"}",
    };
    static const char *const bad[] = {
        "",
        "nul",
        "+1",
        "01",
        "1.",
        ".5",
        "1e",
        "[",
        "[1",
        "[1,]",
        "{",
        "{\"a\"}",
        "{\"a\":}",
        "{a:1}",
        "{\"a\":1,}",
        "]",
        "[[[[[[[[[[[[[[[[[[[[1]]]]]]]]]]]]]]]]]]]]",
        "1 2",
    };
    for (size_t i = 0; i < sizeof(good) / sizeof(*good); i++) {
        struct json_reader reader = reader_of(good[i]);
        ck_assert_msg(json_skip_value(&reader) && json_finished(&reader), "%s", good[i]);
    }
    for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++) {
        struct json_reader reader = reader_of(bad[i]);
        ck_assert_msg(!json_skip_value(&reader) || !json_finished(&reader), "%s", bad[i]);
    }
}
END_TEST

/* Encodes bytes of all kinds and lengths, at once and in several steps, and parses them again. */
START_TEST(test_json_written_bytes_are_read_back)
{
    uint32_t random = 1;
    for (unsigned round = 0; round < 3000; round++) {
        uint8_t bytes[64];
        struct buffer at_once = {0}, in_pieces = {0};
        struct json_text name, back;
        size_t length = round % sizeof(bytes);
        for (size_t i = 0; i < length; i++) {
            random = random * 1103515245u + 12345u;
            bytes[i] = (uint8_t)(random >> 16) & (round % 3 ? 0x7f : 0xff);
        }
        json_begin_object(&at_once, JSON_ALONE);
        json_begin_object(&in_pieces, JSON_ALONE);
        json_add_bytes(&at_once, "k", bytes, length);
        struct json_bytes member = json_begin_bytes(&in_pieces, "k", bytes, length);
        while (json_more_bytes(&in_pieces, &member, round % 7))
            ;
        ck_assert_uint_eq(at_once.length, in_pieces.length);
        ck_assert_mem_eq(at_once.bytes, in_pieces.bytes, at_once.length);
        struct json_reader reader = json_reader_of(at_once.bytes + 1, at_once.length - 1);
        ck_assert(json_read_string(&reader, &name) && json_take(&reader, ':'));
        bool is_text = json_text_is(&name, "k");
        ck_assert(is_text || json_text_is(&name, "k_base64"));
        ck_assert(is_text == utf8_is_valid(bytes, length));
        ck_assert(is_text ? json_read_string(&reader, &back) : json_read_base64(&reader, &back));
        ck_assert(json_finished(&reader));
        ck_assert_uint_eq(back.length, length);
        if (length)
            ck_assert_mem_eq(back.bytes, bytes, length);
        buffer_free(&at_once);
        buffer_free(&in_pieces);
    }
}
END_TEST

static const struct {
    const char *text, *bytes; /* bytes: NULL if the text is invalid */
    bool is_strict;           /* base64_decode accepts it, too */
} base64_texts[] = {
    {"", "", true},
    {"Zg==", "f", true},
    {"Zm8=", "fo", true},
    {"Zm9v", "foo", true},
    {"/+++", "\xff\xef\xbe", true},
    {"_---", "\xff\xef\xbe", false},
    {"Zg", "f", false},
    {"Zm9vYg", "foob", false},
    {"Zm8", "fo", false},
    {"Zm9vYmFy", "foobar", true},
    {"Zm\r\n9v\r\n", "foo", false},
    {"Zg=\n=\n", "f", false},
    {"\r", "", false},
    {"Z\n", NULL, false},
    {"Zh==", NULL, false},
    {"Zm9", NULL, false},
    {"Z", NULL, false},
    {"Z===", NULL, false},
    {"Zm9v=", "foo", false},
    {"Zg==Zg==", NULL, false},
    {"Zm 9", NULL, false},
    {"Zm9{", NULL, false},
    {"Zm9*", NULL, false},
    {"====", NULL, false},
    {"Zm9\xff", NULL, false},
};

/* Also empties the buffer, as a stream does. */
static void expect_written(struct buffer *text, const char *expected)
{
    buffer_append(text, "", 1);
    ck_assert_str_eq((const char *)text->bytes, expected);
    buffer_free(text);
}

START_TEST(test_json_writer_places_commas_and_quotes)
{
    struct buffer text = {};
    buffer_printf(&text, "data: ");
    json_begin_object(&text, JSON_ALONE);
    json_begin_array(&text, "a");
    json_begin_object(&text, JSON_ELEMENT);
    json_end_object(&text);
    JSON_ADD(&text, JSON_ELEMENT, "[");
    json_add_string(&text, JSON_ELEMENT, "\0\n\"\\\x7f{", 6);
    json_end_array(&text);
    JSON_ADD(&text, "b", false, "n", nullptr);
    expect_written(&text,
                   "data: {\"a\":[{},\"[\",\"\\u0000\\n\\\"\\\\\\u007f{\"],\"b\":false,\"n\":null");
    json_add_bytes(&text, "c", "\xff", 1);
    json_add_printf(&text, "d", "%d\"", 5);
    json_add_time(&text, "e", 0);
    json_add_time(&text, "f", 1999);
    json_end_line(&text);
    expect_written(
        &text,
        ",\"c_base64\":\"/w==\",\"d\":\"5\\\"\",\"e\":null,\"f\":\"1970-01-01T00:00:01Z\"}\n");
}
END_TEST

START_TEST(test_json_writer_keeps_all_digits)
{
    struct buffer text = {};
    JSON_LINE(&text, "a", UINT64_MAX, "b", INT64_MIN, "c", (uint8_t)0);
    json_add_digits(&text, JSON_ALONE, UINT64_MAX, true);
    json_add_real(&text, JSON_ELEMENT, 2, 1);
    json_add_seconds(&text, JSON_ELEMENT, 31536000001);
    expect_written(
        &text,
        "{\"a\":18446744073709551615,\"b\":-9223372036854775808,\"c\":0}\n\"-1\",2.0,31536000.001");
}
END_TEST

START_TEST(test_json_names_are_always_text)
{
    static const struct {
        const char *name, *json;
    } cases[] = {
        {"", "null"},
        {"zo\xc3\xab\"", "\"zo\xc3\xab\\\"\""},
        {"\xffz\xc3", "\"\\\\xffz\\\\xc3\""},
    };
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct buffer text = {0};
        json_add_label(&text, JSON_ALONE, (const uint8_t *)cases[i].name, strlen(cases[i].name));
        expect_written(&text, cases[i].json);
    }
}
END_TEST

/* The buffer has no spare memory, so a sanitizer notices a read beyond its end. */
static struct buffer surrounded(size_t before, const char *middle, size_t after)
{
    size_t length = before + strlen(middle) + after;
    struct buffer text = {memset(memory_new(length), 'a', length), length, length, false};
    memcpy(text.bytes + before, middle, length - before - after);
    return text;
}

static void expect_surrounded(struct bytes text, size_t before, const char *middle, size_t after)
{
    struct buffer expected = surrounded(before, middle, after);
    if (bytes_compare(text, buffer_bytes(&expected)))
        ck_abort_msg("%s is wrong between %zu and %zu bytes", middle, before, after);
    buffer_free(&expected);
}

static const struct {
    const char *text, *json, *shown;
} escapes[] = {
    {"\"\\\n", "\\\"\\\\\\n", "\"\\\\x0a"},
    {"\x1f \x7f~", "\\u001f \\u007f~", "\\x1f \\x7f~"},
    {"\u00e9\u4e16\U0001f600", "\u00e9\u4e16\U0001f600", "\u00e9\u4e16\U0001f600"},
    {"\xc2\x9b\xe2\x81\xa9", "\xc2\x9b\xe2\x81\xa9", "\\xc2\\x9b\\xe2\\x81\\xa9"},
    {"\xe4\xb8", nullptr, "\\xe4\\xb8"},
};

static void expect_escaped(unsigned row, size_t before, size_t after)
{
    struct buffer text = surrounded(before, escapes[row].text, after), escaped = {};
    text_append_escaped(&escaped, text.bytes, text.length, false, -1);
    expect_surrounded(buffer_bytes(&escaped), before, escapes[row].shown, after);
    ck_assert(utf8_is_valid(text.bytes, text.length) == (escapes[row].json != nullptr));
    if (escapes[row].json) {
        struct json_text read;
        escaped.length = 0;
        json_add_string(&escaped, JSON_ALONE, text.bytes, text.length);
        expect_surrounded((struct bytes){escaped.bytes + 1, escaped.length - 2}, before,
                          escapes[row].json, after);
        struct json_reader reader = json_reader_of((char *)escaped.bytes, escaped.length);
        ck_assert(json_read_string(&reader, &read) && json_finished(&reader));
        expect_surrounded((struct bytes){read.bytes, read.length}, before, escapes[row].text,
                          after);
    }
    buffer_free(&text);
    buffer_free(&escaped);
}

START_TEST(test_escapes_at_each_place_of_a_window)
{
    for (unsigned row = 0; row < sizeof(escapes) / sizeof(*escapes); row++)
        for (size_t before = 0; before < 140; before++)
            for (size_t after = 0; after < 140; after = 2 * after + 1)
                expect_escaped(row, before, after);
}
END_TEST

START_TEST(test_json_string_of_escapes_is_decoded_in_place)
{
    struct buffer json = {}, expected = {};
    struct json_text read;
    buffer_printf(&json, "\"");
    for (int i = 0; i < 100; i++) {
        buffer_printf(&json, "\\ud83d\\ude00\x7f\\/%*s", i, "");
        buffer_printf(&expected, "\U0001f600\x7f/%*s", i, "");
    }
    buffer_printf(&json, "\",\"next\"");
    struct json_reader reader = json_reader_of((char *)json.bytes, json.length);
    ck_assert(json_read_string(&reader, &read));
    ck_assert(!bytes_compare((struct bytes){read.bytes, read.length}, buffer_bytes(&expected)));
    ck_assert(json_take(&reader, ',') && json_read_string(&reader, &read) &&
              json_text_is(&read, "next"));
    buffer_free(&json);
    buffer_free(&expected);
}
END_TEST

START_TEST(test_utf8_lengths_are_those_of_libunistring)
{
    static const uint8_t later[] = {0x7f, 0x80, 0xbf, 0xc0};
    for (unsigned i = 0; i < 1 << 22; i++) {
        uint8_t bytes[] = {(uint8_t)i, (uint8_t)(i >> 8), later[i >> 16 & 3], later[i >> 18 & 3]};
        size_t left = (i >> 20) + 1;
        ucs4_t point;
        int expected = u8_mbtoucr(&point, bytes, left);
        if (utf8_length(bytes, left) != (size_t)(expected < 0 ? 0 : expected))
            ck_abort_msg("case %x", i);
    }
}
END_TEST

START_TEST(test_text_base64)
{
    for (unsigned i = 0; i < sizeof(base64_texts) / sizeof(*base64_texts); i++) {
        const char *text = base64_texts[i].text, *bytes = base64_texts[i].bytes;
        for (unsigned is_strict = 0; is_strict <= 1; is_strict++) {
            uint8_t copy[16];
            size_t length = strlen(text);
            memcpy(copy, text, length + 1);
            bool is_valid = is_strict ? base64_decode(copy, length, &length)
                                      : base64_decode_any(copy, length, &length);
            ck_assert_msg(is_valid == (is_strict ? base64_texts[i].is_strict : bytes != NULL), "%s",
                          text);
            ck_assert_msg(!is_valid || (length == strlen(bytes) && !memcmp(copy, bytes, length)),
                          "%s", text);
        }
    }
}
END_TEST

static const struct {
    uint64_t ms;
    const char *text;
} durations[] = {
    {0, "0ms"},         {999, "999ms"},       {1000, "1s"},        {59999, "59s"},
    {60000, "1m00s"},   {187000, "3m07s"},    {3599999, "59m59s"}, {3600000, "1h00m"},
    {7500000, "2h05m"}, {86399999, "23h59m"}, {86400000, "1d00h"}, {356400000, "4d03h"},
};

START_TEST(test_text_durations_are_short)
{
    for (unsigned i = 0; i < sizeof(durations) / sizeof(*durations); i++) {
        char text[32];
        text_format_duration(durations[i].ms, text);
        ck_assert_str_eq(text, durations[i].text);
    }
}
END_TEST

START_TEST(test_text_numbers_are_those_of_printf)
{
    static const uint64_t numbers[] = {0, 9, 10, 4294967296, UINT64_MAX};
    for (unsigned i = 0; i < sizeof(numbers) / sizeof(*numbers); i++) {
        char text[TEXT_NUMBER_BYTES], expected[TEXT_NUMBER_BYTES];
        int length = snprintf(expected, sizeof(expected), "%llu", (unsigned long long)numbers[i]);
        ck_assert_ptr_eq(text_write_number(text, numbers[i]), text + length);
        ck_assert_str_eq(text, expected);
    }
}
END_TEST

START_TEST(test_text_times_are_in_utc)
{
    char text[32];
    text_format_time(951827696789, text);
    ck_assert_str_eq(text, "2000-02-29T12:34:56Z");
    text_format_time(UINT64_MAX, text); /* any number can be formatted */
}
END_TEST

UNIT_MAIN("json", test_json_strings_are_decoded_to_their_bytes, test_json_numbers_are_integers,
          test_json_any_value_is_skipped, test_json_written_bytes_are_read_back,
          test_json_writer_places_commas_and_quotes, test_json_writer_keeps_all_digits,
          test_json_names_are_always_text, test_escapes_at_each_place_of_a_window,
          test_json_string_of_escapes_is_decoded_in_place,
          test_utf8_lengths_are_those_of_libunistring, test_text_base64,
          test_text_durations_are_short, test_text_numbers_are_those_of_printf,
          test_text_times_are_in_utc)
