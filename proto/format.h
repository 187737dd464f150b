/* Formats: each message, command and record is described once, by a table of the members of a
 * struct in the order in which they are written. The table serves both directions.
 *
 * A member of the struct decides how it is written, in little-endian byte order:
 * - a number or a bool: with the size of its type. Enums have one byte (KIND).
 * - char[]: a text, which is a length (4 bytes) and the bytes without the final NUL.
 * - uint8_t[]: the bytes.
 * - a pointer NAME with a member NAME_bytes: a blob, which is a length (4 bytes) and the bytes.
 *   After decoding, it points into the message.
 *
 * Some messages also have a list: the number of its records (4 bytes), followed by the records,
 * which have a format of their own. A decoder checks the complete message before it returns anything
 * (invariant 9).
 *
 * The formats of local reads and status may grow, and so may their records: the members after the row
 * SINCE(version) were added with that MESSAGES_VERSION. Only format_convert leaves them out; all other
 * functions use all members. */
#pragma once

#include "common/buffer.h"
#include "common/wire.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum format_kind {
    FORMAT_TAG, /* a constant byte, which is not in the struct */
    FORMAT_NUMBER,
    FORMAT_TEXT,
    FORMAT_BYTES,
    FORMAT_BLOB,
    FORMAT_COPY,  /* a blob that is copied into an array */
    FORMAT_REST,  /* all remaining bytes */
    FORMAT_SINCE, /* no member: those that follow were added with the version in `min` */
};

struct format_member {
    enum format_kind kind;
    size_t offset, size;  /* in the struct */
    size_t length_offset; /* of NAME_bytes */
    size_t bytes;         /* in the message; 0: this varies */
    uint64_t min, max;    /* of a number, or of the length of a text or blob */
};

/* The largest struct of a record. */
#define FORMAT_RECORD_BYTES_MAX 2048u

struct format {
    size_t struct_bytes;
    const struct format_member *members; /* the last one has the size 0 */
    const struct format *record;         /* NULL: there is no list */
    bool (*is_valid)(const void *value); /* a rule for several members; NULL: there is none */
    /* The members as code (UNROLLED in format_table.h); NULL: the table is interpreted. */
    void (*put)(struct buffer *into, const void *value);
    bool (*get)(struct wire_reader *reader, void *ret_value);
};

/* A message without a body. */
extern const struct format empty_format;

/* A list whose records have been checked. It points into the message. */
struct message_list {
    struct wire_reader reader;
    uint32_t left;
};

/* ---- functions for each format ---- */

/* Declares NAME_format, NAME_encode, NAME_message (format_message) and NAME_decode for a message that
 * is a struct TYPE. */
#define MESSAGE_FORMAT(name, type)                                                                 \
    extern const struct format name##_format;                                                      \
    static inline void name##_encode(struct buffer *into, const struct type *message)              \
    {                                                                                              \
        format_encode(into, &name##_format, message);                                              \
    }                                                                                              \
    static inline struct buffer *name##_message(const struct type *message)                        \
    {                                                                                              \
        return format_message(&name##_format, message);                                            \
    }                                                                                              \
    static inline int name##_decode(struct wire_reader *body, struct type *ret_message)            \
    {                                                                                              \
        return format_decode(body, &name##_format, ret_message);                                   \
    }

/* A message that is one number. */
#define NUMBER_FORMAT(name)                                                                        \
    extern const struct format name##_format;                                                      \
    static inline void name##_encode(struct buffer *into, uint64_t number)                         \
    {                                                                                              \
        format_encode(into, &name##_format, &number);                                              \
    }                                                                                              \
    static inline struct buffer *name##_message(uint64_t number)                                   \
    {                                                                                              \
        return format_message(&name##_format, &number);                                            \
    }                                                                                              \
    static inline int name##_decode(struct wire_reader *body, uint64_t *ret_number)                \
    {                                                                                              \
        return format_decode(body, &name##_format, ret_number);                                    \
    }
/* A command or its result, which is a part of messages: NAME_encode appends it. */
#define COMMAND_FORMAT(name, type)                                                                 \
    extern const struct format name##_format;                                                      \
    static inline void name##_encode(struct buffer *into, const struct type *command)              \
    {                                                                                              \
        format_put(into, &name##_format, command);                                                 \
    }                                                                                              \
    static inline int name##_decode(const uint8_t *bytes, size_t length, struct type *ret_command) \
    {                                                                                              \
        struct wire_reader reader = wire_reader_of(bytes, length);                                 \
        return format_decode(&reader, &name##_format, ret_command);                                \
    }

/* A message with a list: a struct HEAD and any number of struct RECORD. NAME_begin and one NAME_add
 * for each record build it. The head may be NULL if NAME_finish writes it later. */
#define LIST_FORMAT(name, head_type, record_type)                                                  \
    extern const struct format name##_format;                                                      \
    static inline void name##_begin(struct buffer *into, const struct head_type *head)             \
    {                                                                                              \
        format_begin(into, &name##_format, head);                                                  \
    }                                                                                              \
    static inline void name##_finish(struct buffer *into, const struct head_type *head)            \
    {                                                                                              \
        format_finish(into, &name##_format, head);                                                 \
    }                                                                                              \
    static inline int name##_decode(struct wire_reader *body, struct head_type *ret_head,          \
                                    struct message_list *ret_list)                                 \
    {                                                                                              \
        return format_decode_list(body, &name##_format, ret_head, ret_list);                       \
    }                                                                                              \
    FORMAT_OF_RECORDS(name, record_type)
/* A message that is only a list. */
#define RECORDS_FORMAT(name, record_type)                                                          \
    extern const struct format name##_format;                                                      \
    static inline void name##_begin(struct buffer *into)                                           \
    {                                                                                              \
        format_begin(into, &name##_format, NULL);                                                  \
    }                                                                                              \
    static inline int name##_decode(struct wire_reader *body, struct message_list *ret_list)       \
    {                                                                                              \
        return format_decode_list(body, &name##_format, NULL, ret_list);                           \
    }                                                                                              \
    FORMAT_OF_RECORDS(name, record_type)
#define FORMAT_OF_RECORDS(name, record_type)                                                       \
    _Static_assert(sizeof(struct record_type) <= FORMAT_RECORD_BYTES_MAX, "format_get_list");      \
    static inline void name##_add(struct buffer *into, const struct record_type *record)           \
    {                                                                                              \
        format_add(into, &name##_format, record);                                                  \
    }                                                                                              \
    static inline bool name##_next(struct message_list *list, struct record_type *ret_record)      \
    {                                                                                              \
        return format_next(list, name##_format.record, ret_record);                                \
    }

/* Appends the members. */
void format_put(struct buffer *into, const struct format *format, const void *value);
/* Reads the members. False if one of them is invalid; reader->failed is then set. */
bool format_get(struct wire_reader *reader, const struct format *format, void *ret_value);
/* Reads and checks a list of at most `count_max` records. */
bool format_get_list(struct wire_reader *reader, const struct format *record, uint32_t count_max,
                     struct message_list *ret_list);

/* Replaces the content of the buffer by a message. */
void format_encode(struct buffer *into, const struct format *format, const void *message);
/* Returns the message in a buffer that all calls share, so it is valid until the next call. Only for
 * processes that send messages from one thread. */
struct buffer *format_message(const struct format *format, const void *message);
/* Returns 0, or -EPROTO if this is not exactly one valid message. */
int format_decode(struct wire_reader *body, const struct format *format, void *ret_message);

void format_begin(struct buffer *into, const struct format *format, const void *head);
void format_add(struct buffer *into, const struct format *format, const void *record);
/* The bytes of a blob that points here are skipped instead of written. The caller fills their place. */
extern const uint8_t format_gap[];
/* As format_add, for a record with one such blob. Returns its place in the message. */
uint8_t *format_add_with_gap(struct buffer *into, const struct format *format, const void *record);
void format_finish(struct buffer *into, const struct format *format, const void *head);
uint32_t format_count(const struct buffer *message, const struct format *format);
int format_decode_list(struct wire_reader *body, const struct format *format, void *ret_head,
                       struct message_list *ret_list);
bool format_next(struct message_list *list, const struct format *record, void *ret_record);

/* Replaces the content of `into` by the same message of another MESSAGES_VERSION. The members that the
 * version `from` lacks are zeros. Returns 0 or -EPROTO. */
int format_convert(struct wire_reader body, const struct format *format, uint16_t from, uint16_t to,
                   struct buffer *into);
