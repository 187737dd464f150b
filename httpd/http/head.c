#include "httpd/http/head.h"

#include "common/text.h"
#include "proto/contracts/client_header.h"

#include <limits.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* What has been read so far. */
struct parser {
    char *at, *end;
    struct head head;
    const char *content_length, *transfer_encoding, *expect; /* NULL: there was no such field */
    const char *scheme, *authority;
    const char *token, *authorization, *has_leader; /* known_metadata */
    struct problem *problem;
};

struct known_field {
    const char *text;
    size_t bytes;
    /* A VALUE must not be sent several times. Of several METADATA, the first one counts. The
     * lines of a JOINED field are one list (RFC 9110, section 5.3). */
    enum { VALUE, METADATA, JOINED, LIST, PROXY, FORBIDDEN } kind;
    size_t offset; /* of a VALUE, METADATA and JOINED in struct parser */
};

/* The fields that every program uses. */
static const struct known_field known_fields[] = {
#define NAME(text) text, sizeof(text) - 1
#define KEPT_IN(member) VALUE, offsetof(struct parser, member)
#define FIRST_IN(member) METADATA, offsetof(struct parser, member)
#define JOINED_IN(member) JOINED, offsetof(struct parser, member)
    {NAME("Host"), KEPT_IN(head.host)},
    {NAME("Origin"), KEPT_IN(head.origin)},
    {NAME("Sec-Fetch-Site"), KEPT_IN(head.fetch_site)},
    {NAME("Sec-Fetch-Mode"), KEPT_IN(head.fetch_mode)},
    {NAME("Sec-Fetch-Dest"), KEPT_IN(head.fetch_dest)},
    {NAME("X-Conure-Page"), FIRST_IN(head.page)},
    {NAME("Content-Length"), KEPT_IN(content_length)},
    {NAME("Transfer-Encoding"), KEPT_IN(transfer_encoding)},
    {NAME("Expect"), KEPT_IN(expect)},
    {NAME("Accept"), FIRST_IN(head.accept)},
    {NAME("Accept-Language"), FIRST_IN(head.accept_language)},
    {NAME("If-Match"), JOINED_IN(head.if_match)},
    {NAME("If-None-Match"), JOINED_IN(head.if_none_match)},
    {NAME("Content-Range"), KEPT_IN(head.content_range)},
    {NAME(CLIENT_HEADER), KEPT_IN(head.program)},
    {NAME("Last-Event-ID"), KEPT_IN(head.last_event_id)},
    {NAME("X-Conure-Heartbeat"), KEPT_IN(head.heartbeat)},
    {NAME("Idempotency-Key"), KEPT_IN(head.idempotency_key)},
    {NAME("Authorization"), KEPT_IN(head.authorization)},
    {NAME("Connection"), LIST},
    {NAME("Forwarded"), PROXY},
    {NAME("X-Forwarded-For"), PROXY},
    {NAME("X-Forwarded-Proto"), PROXY},
    {NAME("X-Real-IP"), PROXY},
    {NAME("Via"), PROXY},
};
#define FIELDS_COUNT (sizeof(known_fields) / sizeof(*known_fields))

/* Those that only HTTP/2 has, or that are used only there. */
static const struct known_field known_fields_2[] = {
    {NAME(":method"), KEPT_IN(head.method)},
    {NAME(":scheme"), KEPT_IN(scheme)},
    {NAME(":path"), KEPT_IN(head.target)},
    {NAME(":authority"), KEPT_IN(authority)},
    {NAME("content-type"), KEPT_IN(head.content_type)},
    {NAME("user-agent"), FIRST_IN(head.user_agent)},
    {NAME("grpc-timeout"), KEPT_IN(head.timeout)},
    {NAME("grpc-encoding"), FIRST_IN(head.message_encoding)},
    {NAME("connection"), FORBIDDEN},
    {NAME("proxy-connection"), FORBIDDEN},
    {NAME("keep-alive"), FORBIDDEN},
    {NAME("transfer-encoding"), FORBIDDEN},
    {NAME("upgrade"), FORBIDDEN},
};
#define FIELDS_COUNT_2 (sizeof(known_fields_2) / sizeof(*known_fields_2))

/* What etcd's clients send with a call. */
static const struct known_field known_metadata[] = {
    {NAME("token"), FIRST_IN(token)},
    {NAME("authorization"), FIRST_IN(authorization)},
    {NAME("hasleader"), FIRST_IN(has_leader)},
};
constexpr size_t METADATA_COUNT = sizeof(known_metadata) / sizeof(*known_metadata);

static int refuse(struct parser *parser, unsigned status, const char *detail)
{
    problem_set(parser->problem, status, "%s", detail);
    parser->problem->close = true;
    return (int)status;
}

/* ---- bytes ---- */

/* tchar of RFC 9110 section 5.6.2, without capital letters. */
#define SMALL_TOKEN_BYTES                                                                          \
    ['0' ... '9'] = true, ['a' ... 'z'] = true, ['!'] = true, ['#'] = true, ['$'] = true,          \
             ['%'] = true, ['&'] = true, ['\''] = true, ['*'] = true, ['+'] = true, ['-'] = true,  \
             ['.'] = true, ['^'] = true, ['_'] = true, ['`'] = true, ['|'] = true, ['~'] = true

static const bool token_bytes[UCHAR_MAX + 1] = {SMALL_TOKEN_BYTES, ['A' ... 'Z'] = true};
static const bool small_token_bytes[UCHAR_MAX + 1] = {SMALL_TOKEN_BYTES};

static bool consists_of(const bool bytes[UCHAR_MAX + 1], const char *text, size_t length)
{
    for (size_t i = 0; i < length; i++)
        if (!bytes[(unsigned char)text[i]])
            return false;
    return length > 0;
}

static bool is_token(const char *text, size_t length)
{
    return consists_of(token_bytes, text, length);
}

/* Whether one of these 8 bytes is below 0x20 or is 0x7f. */
static bool has_control(const char *text)
{
    const uint64_t each = 0x0101010101010101u, highest = each * 0x80;
    uint64_t bytes, deletes;
    memcpy(&bytes, text, sizeof(bytes));
    deletes = bytes ^ each * 0x7f;
    return (((bytes - each * 0x20) & ~bytes) | ((deletes - each) & ~deletes)) & highest;
}

static bool is_field_text(const char *text, size_t length)
{
    for (; length >= 8 && !has_control(text); length -= 8)
        text += 8;
    for (size_t i = 0; i < length; i++)
        if (((unsigned char)text[i] < 0x20 && text[i] != '\t') || text[i] == 0x7f)
            return false;
    return true;
}

static bool is_blank(char byte)
{
    return byte == ' ' || byte == '\t';
}

/* uri-host [":" port]. Only bytes are refused that could end the host for another parser. */
static bool is_host(const char *text)
{
    static const bool ends_host[UCHAR_MAX + 1] = {
        [','] = true,  ['/'] = true, ['?'] = true, ['#'] = true, ['@'] = true,
        ['\\'] = true, ['"'] = true, ['<'] = true, ['>'] = true,
    };
    for (; *text; text++)
        if (*text <= 0x20 || *text > 0x7e || ends_host[(unsigned char)*text])
            return false;
    return true;
}

/* ---- lines ---- */

size_t head_find_end(const char *bytes, size_t length)
{
    const char *end = bytes + length, *line = bytes, *feed;
    while ((feed = memchr(line, '\n', (size_t)(end - line)))) {
        if (feed == line || (feed == line + 1 && *line == '\r'))
            return (size_t)(feed + 1 - bytes);
        line = feed + 1;
    }
    return 0;
}

/* Sets *ret_end to the CR that ends the line, and continues after its LF. */
static int take_line(struct parser *parser, char **ret_line, char **ret_end)
{
    char *feed = memchr(parser->at, '\n', (size_t)(parser->end - parser->at));
    if (!feed || feed == parser->at || feed[-1] != '\r')
        return refuse(parser, HTTP_BAD_REQUEST,
                      "the request headers contain a line feed without a carriage return");
    *ret_line = parser->at;
    *ret_end = feed - 1;
    parser->at = feed + 1;
    return 0;
}

/* ---- the first line ---- */

/* Every version 1.x is understood like 1.1 (RFC 9110, section 2.5). */
static int read_version(struct parser *parser, const char *text, size_t length)
{
    bool is_version = length == 8 && !memcmp(text, "HTTP/", 5) && text[6] == '.' &&
                      text[5] >= '0' && text[5] <= '9' && text[7] >= '0' && text[7] <= '9';
    if (!is_version)
        return refuse(parser, HTTP_BAD_REQUEST,
                      "the first line must be a method, a target and HTTP/1.1, each separated by "
                      "one space");
    if (text[5] != '1')
        return refuse(parser, HTTP_VERSION_NOT_SUPPORTED, "this node speaks HTTP/1.1");
    parser->head.is_1_0 = text[7] == '0';
    return 0;
}

/* Splits `http://authority/path`, which clients send to proxies, but may send to every server. */
static int split_absolute(struct parser *parser, char *target, char **ret_path,
                          const char **ret_authority)
{
    size_t scheme = !strncasecmp(target, "http://", 7) ? 7 : 8;
    char *authority = target + scheme, *path = strchr(authority, '/');
    if (!path || path == authority)
        return refuse(parser, HTTP_BAD_REQUEST,
                      "the request target must have a path that begins with '/'");
    memmove(target, authority, (size_t)(path - authority)); /* to have space for a NUL */
    target[path - authority] = '\0';
    *ret_authority = target;
    *ret_path = path;
    return 0;
}

/* Without bytes at which another parser could split it. */
static int read_target(struct parser *parser, char *target, size_t length,
                       const char **ret_authority)
{
    char *path = target;
    if (length > LIMIT_HTTP_URI_BYTES_MAX)
        return refuse(parser, HTTP_URI_TOO_LONG,
                      "the request target is longer than the limit of 10240 bytes");
    for (size_t i = 0; i < length; i++)
        if ((unsigned char)target[i] <= 0x20 || target[i] == 0x7f || target[i] == '#')
            return refuse(parser, HTTP_BAD_REQUEST,
                          "the request target contains a space, a control character or a '#'; "
                          "percent-encode it");
    if (!strncasecmp(target, "http://", 7) || !strncasecmp(target, "https://", 8)) {
        int status = split_absolute(parser, target, &path, ret_authority);
        if (status)
            return status;
    }
    bool is_asterisk = length == 1 && *path == '*' && !strcmp(parser->head.method, "OPTIONS");
    if (*path != '/' && !is_asterisk)
        return refuse(parser, HTTP_BAD_REQUEST, "the request target must begin with '/'");
    parser->head.target = path;
    parser->head.target_bytes = length - (size_t)(path - target);
    return 0;
}

/* method SP target SP version */
static int read_first_line(struct parser *parser, const char **ret_authority)
{
    char *line, *end;
    int status = take_line(parser, &line, &end);
    if (status)
        return status;
    char *target = memchr(line, ' ', (size_t)(end - line));
    char *version = target ? memrchr(target + 1, ' ', (size_t)(end - target - 1)) : NULL;
    size_t method_bytes = target ? (size_t)(target - line) : 0;
    if (!version)
        return read_version(parser, "", 0);
    if (method_bytes > HTTPD_METHOD_BYTES_MAX || !is_token(line, method_bytes))
        return refuse(parser, HTTP_BAD_REQUEST, "invalid method");
    status = read_version(parser, version + 1, (size_t)(end - version - 1));
    if (status)
        return status;
    *target++ = *version = '\0';
    parser->head.method = line;
    return read_target(parser, target, (size_t)(version - target), ret_authority);
}

/* ---- fields ---- */

/* A list like "keep-alive, Upgrade" (RFC 9110, section 7.6.1). */
static void read_connection(struct head *head, const char *value)
{
    while (*value) {
        size_t length = strcspn(value, ", \t");
        head->closes = head->closes || (length == 5 && !strncasecmp(value, "close", length));
        head->keeps_open =
            head->keeps_open || (length == 10 && !strncasecmp(value, "keep-alive", length));
        value += length + strspn(value + length, ", \t");
    }
}

/* Most names of the same length differ here, which is faster than to compare them. */
static bool is_same_letter(char a, char b)
{
    return (a | 0x20) == (b | 0x20);
}

/* NULL: nobody uses the field. */
static const struct known_field *find_known(const struct known_field *fields, size_t count,
                                            const char *name, size_t name_bytes)
{
    for (const struct known_field *field = fields; field < fields + count; field++)
        if (name_bytes == field->bytes &&
            is_same_letter(name[name_bytes - 1], field->text[name_bytes - 1]) &&
            !strncasecmp(name, field->text, name_bytes))
            return field;
    return NULL;
}

/* As in etcd's JSON gateway, the field Grpc-Metadata-NAME is the metadata NAME. */
static const struct known_field *find_field(const char *name, size_t name_bytes)
{
    static constexpr char prefix[] = "Grpc-Metadata-";
    constexpr size_t skipped = sizeof(prefix) - 1;
    if (name_bytes <= skipped || strncasecmp(name, prefix, skipped))
        return find_known(known_fields, FIELDS_COUNT, name, name_bytes);
    return find_known(known_metadata, METADATA_COUNT, name + skipped, name_bytes - skipped);
}

static const char **kept_value(struct parser *parser, const struct known_field *field)
{
    return (const char **)(void *)((char *)parser + field->offset);
}

static void move_values(struct parser *parser, const struct known_field *fields, size_t count,
                        const char *after, size_t distance)
{
    for (const struct known_field *field = fields; field < fields + count; field++) {
        const char **kept = kept_value(parser, field);
        if (field->offset && *kept && *kept > after)
            *kept += distance;
    }
}

/* Moves the value of this line behind `list` and a comma. The text between them is shifted. */
static void join(struct parser *parser, const char *list, const char *value)
{
    char *end = (char *)(uintptr_t)list + strlen(list);
    size_t length = strlen(value);
    char *copy = memcpy(memory_new(length + 1), value, length + 1);
    memmove(end + 1 + length, end, (size_t)(value - 1 - end));
    *end = ',';
    memcpy(end + 1, copy, length + 1);
    free(copy);
    move_values(parser, known_fields, FIELDS_COUNT, end, 1 + length);
    move_values(parser, known_fields_2, FIELDS_COUNT_2, end, 1 + length);
    move_values(parser, known_metadata, METADATA_COUNT, end, 1 + length);
}

static int keep(struct parser *parser, const struct known_field *field, const char *value)
{
    const char **kept = kept_value(parser, field);
    if (field->kind == LIST) {
        read_connection(&parser->head, value);
    } else if (field->kind == PROXY) {
        parser->head.is_proxied = true;
    } else if (field->kind == FORBIDDEN) {
        return refuse(parser, HTTP_BAD_REQUEST, "HTTP/2 has no header fields for the connection");
    } else if (!*kept) {
        *kept = value;
    } else if (field->kind == JOINED) {
        join(parser, *kept, value);
    } else if (field->kind == VALUE) {
        problem_set(parser->problem, HTTP_BAD_REQUEST, "header field %s is given twice",
                    field->text);
        parser->problem->close = true;
        return HTTP_BAD_REQUEST;
    }
    return 0;
}

/* name ":" blanks value blanks */
static int read_field(struct parser *parser, char *line, char *end)
{
    char *colon = memchr(line, ':', (size_t)(end - line));
    if (is_blank(*line))
        return refuse(parser, HTTP_BAD_REQUEST, "the request headers contain a folded line");
    if (!colon || !is_token(line, (size_t)(colon - line)))
        return refuse(parser, HTTP_BAD_REQUEST, "invalid name of a header field");
    char *value = colon + 1;
    if (!is_field_text(value, (size_t)(end - value)))
        return refuse(parser, HTTP_BAD_REQUEST, "a header field contains control characters");
    while (value < end && is_blank(*value))
        value++;
    while (value < end && is_blank(end[-1]))
        end--;
    *end = '\0';
    const struct known_field *known = find_field(line, (size_t)(colon - line));
    return known ? keep(parser, known, value) : 0;
}

static int refuse_many(struct parser *parser)
{
    return refuse(parser, HTTP_FIELDS_TOO_LARGE, "the request has more than 100 header fields");
}

static int read_fields(struct parser *parser)
{
    char *line, *end;
    for (unsigned count = 0;; count++) {
        int status = take_line(parser, &line, &end);
        if (status || line == end)
            return status;
        if (count == HTTPD_FIELDS_MAX)
            return refuse_many(parser);
        status = read_field(parser, line, end);
        if (status)
            return status;
    }
}

/* ---- what the fields say ---- */

/* The authority of an absolute target counts instead of Host (RFC 9112, section 3.2.2). */
static int check_host(struct parser *parser, const char *authority)
{
    const char *host = parser->head.host;
    if (!parser->head.is_1_0 && !host)
        return refuse(parser, HTTP_BAD_REQUEST, "missing Host header");
    if ((host && !is_host(host)) || (authority && !is_host(authority)))
        return refuse(parser, HTTP_BAD_REQUEST, "invalid Host header");
    parser->head.host = authority ? authority : host;
    return 0;
}

static int check_framing(struct parser *parser)
{
    struct head *head = &parser->head;
    const char *encoding = parser->transfer_encoding;
    const char *length = parser->content_length;
    const char *expect = parser->expect;
    if (encoding && length)
        return refuse(parser, HTTP_BAD_REQUEST,
                      "Content-Length and Transfer-Encoding must not be used together");
    if (encoding && (head->is_1_0 || strcasecmp(encoding, "chunked")))
        return refuse(
            parser, HTTP_BAD_REQUEST,
            "unsupported Transfer-Encoding: only chunked is allowed, and only in HTTP/1.1");
    if (length && !text_read_number(length, strlen(length), &head->content_length))
        return refuse(parser, HTTP_BAD_REQUEST, "Content-Length is not a number");
    head->is_chunked = encoding != NULL;
    head->has_length = length != NULL;
    head->expects_continue = !head->is_1_0 && expect && !strcasecmp(expect, "100-continue");
    return 0;
}

/* etcd prefers `token`, and takes either form of `authorization` at random if it gets both. */
static void use_metadata(struct parser *parser)
{
    struct head *head = &parser->head;
    const char *authorization = head->authorization ? head->authorization : parser->authorization;
    head->login = parser->token ? parser->token : authorization;
    head->has_leader = parser->has_leader && !strcmp(parser->has_leader, "true");
}

int head_parse(char *text, size_t length, struct head *ret_head, struct problem *problem)
{
    struct parser parser = {.at = text, .end = text + length, .problem = problem};
    const char *authority = NULL;
    int status = read_first_line(&parser, &authority);
    if (!status && length > HTTPD_HEADER_BYTES_MAX)
        status = refuse(&parser, HTTP_FIELDS_TOO_LARGE,
                        "the request headers are larger than the limit of 16384 bytes");
    if (!status)
        status = read_fields(&parser);
    if (!status)
        status = check_host(&parser, authority);
    if (!status)
        status = check_framing(&parser);
    if (status)
        return status;
    use_metadata(&parser);
    parser.head.closes = parser.head.closes || (parser.head.is_1_0 && !parser.head.keeps_open);
    *ret_head = parser.head;
    return 0;
}

/* ---- HTTP/2 ---- */

bool head_is_grpc(const struct head *head)
{
    return head->content_type && !strncmp(head->content_type, "application/grpc", 16);
}

bool head_is_grpc_go(const struct head *head)
{
    return head->user_agent && strstr(head->user_agent, "grpc-go/");
}

bool head_is_valid_field(struct bytes name, struct bytes value)
{
    const char *text = (const char *)name.bytes;
    size_t skipped = name.length && *text == ':';
    return consists_of(small_token_bytes, text + skipped, name.length - skipped) &&
           is_field_text((const char *)value.bytes, value.length);
}

static int read_fields_2(struct parser *parser)
{
    bool has_others = false;
    for (unsigned count = 0; parser->at < parser->end; count++) {
        const char *name = parser->at;
        size_t name_bytes = strlen(name);
        const char *value = name + name_bytes + 1;
        const struct known_field *known =
            find_known(known_fields_2, FIELDS_COUNT_2, name, name_bytes);
        bool is_pseudo = *name == ':';
        parser->at += name_bytes + strlen(value) + 2;
        if (is_pseudo && (!known || has_others))
            return refuse(parser, HTTP_BAD_REQUEST, "invalid pseudo-header field");
        has_others = !is_pseudo;
        if (!known)
            known = find_field(name, name_bytes);
        if (!known) /* gRPC sends metadata without a prefix */
            known = find_known(known_metadata, METADATA_COUNT, name, name_bytes);
        int status = known ? keep(parser, known, value) : 0;
        if (status)
            return status;
        if (count == HTTPD_FIELDS_MAX)
            return refuse_many(parser);
    }
    return 0;
}

/* CONNECT has neither a scheme nor a path. */
static int check_first_line(struct parser *parser)
{
    const struct head *head = &parser->head;
    const char *authority = NULL;
    size_t method_bytes = head->method ? strlen(head->method) : 0;
    if (method_bytes > HTTPD_METHOD_BYTES_MAX || !is_token(head->method, method_bytes))
        return refuse(parser, HTTP_BAD_REQUEST, "invalid method");
    if (!parser->scheme || !head->target || *head->target != '/')
        return refuse(parser, HTTP_BAD_REQUEST, "the request target must begin with '/'");
    return read_target(parser, (char *)(uintptr_t)head->target, strlen(head->target), &authority);
}

/* Clients of gRPC choose any authority; etcd's client 3.5.0 sends a list of servers. It need not be
 * checked, because no web page can use HTTP/2 without a certificate for its name (origin.c). */
static int check_authority(struct parser *parser)
{
    struct head *head = &parser->head;
    if (head_is_grpc(head)) {
        head->host = NULL;
        return 0;
    }
    if (!head->host)
        head->host = parser->authority;
    return check_host(parser, parser->authority);
}

/* It may follow the field for which the head was refused. */
static const char *find_content_type(const struct parser *parser)
{
    const char *type = parser->head.content_type;
    for (const char *name = parser->at; !type && name < parser->end;) {
        const char *value = name + strlen(name) + 1;
        type = !strcmp(name, "content-type") ? value : NULL;
        name = value + strlen(value) + 1;
    }
    return type;
}

int head_read_fields(char *text, size_t length, bool has_body, struct head *ret_head,
                     struct problem *problem)
{
    struct parser parser = {.at = text, .end = text + length, .problem = problem};
    int status = read_fields_2(&parser);
    if (!status)
        status = check_first_line(&parser);
    if (!status)
        status = check_authority(&parser);
    if (!status)
        status = check_framing(&parser);
    ret_head->content_type = find_content_type(&parser);
    if (status)
        return status;
    use_metadata(&parser);
    parser.head.is_chunked = has_body && !parser.head.has_length;
    *ret_head = parser.head;
    return 0;
}
