/* Tells which program has written a JSON object, by its members. An object has the form of a program
 * only if that program writes each of its members, with a value of that type. */
#pragma once

#include "repl/commands/import/import_entry.h"

/* Each form is a bit, so that the table of members can name several. */
enum import_form : unsigned {
    IMPORT_CONUREDB_KEY = 1, /* also a plain {"key":"...","value":"..."} */
    IMPORT_ETCD_KEY = 2,
    IMPORT_CONSUL_KEY = 4,
    IMPORT_CONUREDB_END = 8, /* the last line of an export or of a page */
    IMPORT_ETCD_END = 16,    /* a response without the entries of its list "kvs" */
    IMPORT_CONUREDB_ERROR = 32,
    IMPORT_ETCD_ERROR = 64,
};
constexpr unsigned IMPORT_KEYS = IMPORT_CONUREDB_KEY | IMPORT_ETCD_KEY | IMPORT_CONSUL_KEY;
constexpr unsigned IMPORT_ERRORS = IMPORT_CONUREDB_ERROR | IMPORT_ETCD_ERROR;

struct import_object {
    enum import_form form;     /* the object has the members that this form requires */
    struct json_text unknown;  /* the name of a member that the form lacks; without bytes: none */
    struct import_entry entry; /* decoded, without its line */
    struct json_text message;  /* of an error */
    bool is_plain;             /* it has no member by which one could tell a program */
    bool has_flags;            /* of Consul, other than 0 */
    bool has_more, has_count;  /* of an end: another page follows; the count is not 0 */
};

/* Decodes the text in place. With `is_consul`, an entry is Consul's even without "flags". Returns
 * nullptr, or what is wrong. */
const char *import_object_parse(uint8_t *text, size_t length, bool is_consul,
                                struct import_object *ret_object);

/* Whether etcd or Consul could decode the text. */
bool import_object_is_base64(struct json_text text);
