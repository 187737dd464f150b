/* The entries of a configuration file. Unlike an export, such a file is read completely before its
 * first key is written, so that a mistake in it changes nothing.
 *
 * The functions return 0, or -EINVAL with the line and the reason in `error`. */
#pragma once

#include "common/buffer.h"
#include "repl/commands/import/import_entry.h"

/* Zero-initialised except for `error` and `wanted_document`. */
struct import_document {
    struct error *error;
    uint64_t wanted_document; /* --document, from 1; 0: the file must have only one */
    uint64_t documents;       /* the number of those that have begun */
    uint64_t second_line;     /* where the second one begins */
    struct buffer path;       /* the names of the open folders, each followed by a slash */
    struct buffer names;      /* struct name, in the order in which they were added */
    struct buffer bytes;      /* their keys and values */
    void *labels;             /* a tree of search.h */
    size_t size;              /* counts towards REPL_IMPORT_DOCUMENT_BYTES_MAX */
};

/* A parser adds the entries of a text, which is valid UTF-8, has only LF as its line ending, and
 * ends at its first NUL. The parser may change the text. */
typedef int import_parser(struct import_document *document, char *text);
import_parser import_parse_json, import_parse_yaml, import_parse_env, import_parse_properties;

/* Parses the rest of the file. */
int import_document_read(struct import_document *document, struct text_file *file,
                         import_parser *parse);

/* Counts a document of the file that is not empty. True if the parser must add its entries. */
bool import_document_begin(struct import_document *document, uint64_t line);
/* After the last document: fails unless exactly one is selected. `hint` ends the error about a
 * second document. */
int import_document_check_selection(const struct import_document *document, const char *hint);

/* Adds a value to the open folder. If `value` is NULL, the name opens a folder instead, which lasts
 * until the caller restores the length of `path`. */
int import_document_add(struct import_document *document, uint64_t line, struct bytes name,
                        const struct bytes *value);
/* Counts a name of so many bytes towards the limit. */
int import_document_count(struct import_document *document, uint64_t line, size_t bytes);
int import_document_fail(const struct import_document *document, uint64_t line, const char *format,
                         ...) __attribute__((format(printf, 3, 4)));
/* Refuses a line that is only a section header, such as [db]. `text` begins at its first word. */
int import_document_check_section(const struct import_document *document, uint64_t line,
                                  const char *text);
int import_document_check_duplicates(const struct import_document *document);

/* A label is a name by which the file refers to an earlier part of itself: an anchor of YAML, or a
 * variable of .env. The parser chooses what `place` means. False if the label already exists. */
bool import_document_add_label(struct import_document *document, struct bytes name, size_t place);
bool import_document_find_label(const struct import_document *document, struct bytes name,
                                size_t *ret_place);

/* Gets the entry at *at, which begins at 0, and advances. False after the last entry. */
bool import_document_next(const struct import_document *document, size_t *at,
                          struct import_entry *ret_entry);
void import_document_free(struct import_document *document);

/* The number of line endings in these bytes. */
uint64_t import_count_lines(const void *bytes, size_t length);
