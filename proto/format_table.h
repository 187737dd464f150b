/* The rows of a format (format.h), for the files that define formats. */
#pragma once

#include "proto/format_member.h"

#define MEMBERS(...) ((const struct format_member[]){__VA_ARGS__, {.size = 0}})
#define NO_MEMBERS ((const struct format_member[]){{.size = 0}})

/* For the records of long lists: the compiler turns these rows into code, which is about twice as
 * fast. The format then begins with UNROLLED(type). */
#define UNROLL_MEMBERS(type, ...)                                                                  \
    static const struct format_member type##_rows[] = {__VA_ARGS__, {.size = 0}};                  \
    static void type##_put_rows(struct buffer *into, const void *value)                            \
    {                                                                                              \
        EACH_ROW(type##_rows, i)                                                                   \
        {                                                                                          \
            member_put(into, &type##_rows[i], value);                                              \
        }                                                                                          \
    }                                                                                              \
    static bool type##_get_rows(struct wire_reader *restrict reader, void *restrict ret_value)     \
    {                                                                                              \
        bool is_valid = true;                                                                      \
        memset(ret_value, 0, sizeof(struct type));                                                 \
        EACH_ROW(type##_rows, i)                                                                   \
        {                                                                                          \
            is_valid = is_valid && member_get(reader, &type##_rows[i], ret_value);                 \
        }                                                                                          \
        return is_valid;                                                                           \
    }                                                                                              \
    _Static_assert(sizeof(struct type) <= FORMAT_RECORD_BYTES_MAX, "it is a record")
#define UNROLLED(type)                                                                             \
    sizeof(struct type), type##_rows, .put = type##_put_rows, .get = type##_get_rows

#define FORMAT_MEMBER(type, name) ((struct type *)0)->name
#define FORMAT_ROW(type, name, ...)                                                                \
    {                                                                                              \
        .offset = offsetof(struct type, name), .size = sizeof(FORMAT_MEMBER(type, name)),          \
        __VA_ARGS__                                                                                \
    }
#define FORMAT_LENGTH(type, name) .length_offset = offsetof(struct type, name##_bytes)

/* The first byte of a command, which says what it is. */
#define TAG(value)                                                                                 \
    {                                                                                              \
        .kind = FORMAT_TAG, .size = 1, .bytes = 1, .min = (value)                                  \
    }
/* A number, bool, text or array of bytes. */
#define MEMBER(type, name) MEMBER_FROM_TO(type, name, 0, UINT64_MAX)
/* The same with limits, which are those of the length if it is a text. */
#define MEMBER_FROM_TO(type, name, least, most)                                                    \
    FORMAT_ROW(type, name,                                                                         \
               .kind = _Generic(FORMAT_MEMBER(type, name), char *                                  \
                                : FORMAT_TEXT, uint8_t *                                           \
                                : FORMAT_BYTES, default                                            \
                                : FORMAT_NUMBER),                                                  \
               .bytes = _Generic(FORMAT_MEMBER(type, name), char *                                 \
                                 : 0, default                                                      \
                                 : sizeof(FORMAT_MEMBER(type, name))),                             \
               .min = least, .max = _Generic(FORMAT_MEMBER(type, name), bool : 1, default : most))
#define MEMBER_UP_TO(type, name, most) MEMBER_FROM_TO(type, name, 0, most)
/* A text that is not empty, or a number that is not 0. */
#define MEMBER_NOT_EMPTY(type, name) MEMBER_FROM_TO(type, name, 1, UINT64_MAX)
/* An enum. */
#define KIND(type, name, least, most)                                                              \
    FORMAT_ROW(type, name, .kind = FORMAT_NUMBER, .bytes = 1, .min = least, .max = most)
/* A blob. */
#define BLOB(type, name, least, most)                                                              \
    FORMAT_ROW(type, name, .kind = FORMAT_BLOB, FORMAT_LENGTH(type, name), .min = least,           \
               .max = most)
/* A blob that is copied into an array. */
#define COPY(type, name)                                                                           \
    FORMAT_ROW(type, name, .kind = FORMAT_COPY, FORMAT_LENGTH(type, name),                         \
               .max = sizeof(FORMAT_MEMBER(type, name)))
/* A struct histogram. It is copied as bytes, which are little-endian (wire.h). */
#define HISTOGRAM(type, name)                                                                      \
    FORMAT_ROW(type, name, .kind = FORMAT_BYTES, .bytes = sizeof(struct histogram))
/* All remaining bytes, as a pointer with a length. */
#define REST(type, name, least)                                                                    \
    FORMAT_ROW(type, name, .kind = FORMAT_REST, FORMAT_LENGTH(type, name), .min = least)

/* The members that follow were added with this MESSAGES_VERSION. An older process does not get them, and
 * in its messages they are 0. Only for the messages in convert/convert.c. */
#define SINCE(version)                                                                             \
    {                                                                                              \
        .kind = FORMAT_SINCE, .size = 1, .min = (version)                                          \
    }

/* The only member of a message that is one number. */
#define NUMBER_UP_TO(most)                                                                         \
    {                                                                                              \
        .kind = FORMAT_NUMBER, .size = sizeof(uint64_t), .bytes = sizeof(uint64_t), .max = (most)  \
    }
