#include "deploy/admin/from_etcd/files.h"

#include "common/text_file.h"
#include "proto/contracts/etcd_file.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>
#include <yaml.h>

/* Anything larger is another kind of file. etcd has about 120 flags. */
#define FILE_BYTES_MAX (256u << 10)
#define WORDS_MAX 512u
#define BLANKS " \t"

struct words {
    char *list[WORDS_MAX];
    size_t count; /* may exceed the list */
};

static void add_word(struct words *words, char *word)
{
    if (words->count++ < WORDS_MAX)
        words->list[words->count - 1] = word;
}

/* The first `skipped` words are the program. */
static int add_flags(struct settings *settings, const struct words *words, size_t skipped,
                     struct error *error)
{
    if (words->count > WORDS_MAX)
        return error_set(error, -EINVAL, "the command has more than %u words", WORDS_MAX);
    return settings_add_flags(settings, words->list + skipped, words->count - skipped, error);
}

static int add_command(struct settings *settings, const struct words *words, struct error *error)
{
    const char *program = words->count ? words->list[0] : "-";
    if (program[0] != '-' && strncmp(basename(program), "etcd", strlen("etcd")) != 0)
        return error_set(error, -EINVAL, "the command is %s, not etcd: pass etcd's flags instead",
                         program);
    return add_flags(settings, words, program[0] != '-', error);
}

/* ---- lines of the form NAME=words ---- */

/* Takes the next word, and removes its quotes in place. NULL: there is none, or only a comment. */
static char *take_word(char **text)
{
    char *at = *text + strspn(*text, BLANKS), *word = at, *end = at, quote = 0;
    if (!*at || *at == '#')
        return NULL;
    for (; *at && (quote || !strchr(BLANKS, *at)); at++)
        if (*at == quote)
            quote = 0;
        else if (!quote && strchr("\"'", *at))
            quote = *at;
        else
            *end++ = *at;
    *text = at + (*at != 0);
    *end = 0;
    return word;
}

/* Debian's unit takes further flags from the variable DAEMON_ARGS. */
static int read_command(struct settings *settings, char *text, struct error *error)
{
    struct words words = {0};
    for (char *word; (word = take_word(&text));)
        if (strcmp(word, "$DAEMON_ARGS") != 0)
            add_word(&words, word);
    return add_command(settings, &words, error);
}

static char *after(char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) ? NULL : text + strlen(prefix);
}

static int read_line(struct settings *settings, char *line, struct error *error)
{
    char *rest, *word;
    int code = 0;
    if ((rest = after(line, "ExecStart=")) ||
        ((rest = after(line, "DAEMON_ARGS=")) && *rest == '-'))
        return read_command(settings, rest, error);
    if ((rest = after(line, "EnvironmentFile=")))
        settings_set(settings, "environment-file", rest);
    if ((rest = after(line, "Environment=")))
        line = rest;
    while (!code && (word = take_word(&line)))
        if ((rest = after(word, "DAEMON_ARGS=")))
            code = read_command(settings, rest, error);
        else
            settings_add_variable(settings, word);
    return code;
}

/* systemd allows blanks around the equals sign. */
static void close_up(char *line)
{
    char *end = line + strcspn(line, "=" BLANKS), *equals = end + strspn(end, BLANKS);
    if (*equals != '=')
        return;
    char *value = equals + 1 + strspn(equals + 1, BLANKS);
    *end = '=';
    memmove(end + 1, value, strlen(value) + 1);
}

static int read_lines(struct settings *settings, char *text, struct error *error)
{
    int code = 0;
    for (char *at = text; (at = strstr(at, "\\\n"));)
        memmove(at, at + 2, strlen(at + 2) + 1);
    for (char *line; !code && (line = strsep(&text, "\n"));) {
        line += strspn(line, BLANKS);
        close_up(line);
        code = read_line(settings, line, error);
    }
    return code;
}

/* ---- YAML: the functions accept NULL and nodes of other types ---- */

static char *text_of(const yaml_node_t *node)
{
    static char empty[] = "";
    char *text = node && node->type == YAML_SCALAR_NODE ? (char *)node->data.scalar.value : empty;
    return strcmp(text, "null") && strcmp(text, "~") ? text : empty;
}

static yaml_node_t *item_of(yaml_document_t *document, const yaml_node_t *node, int index)
{
    if (!node || node->type != YAML_SEQUENCE_NODE ||
        index >= node->data.sequence.items.top - node->data.sequence.items.start)
        return NULL;
    return yaml_document_get_node(document, node->data.sequence.items.start[index]);
}

static yaml_node_t *pair_of(yaml_document_t *document, const yaml_node_t *node, int index,
                            const char **ret_key)
{
    if (!node || node->type != YAML_MAPPING_NODE ||
        index >= node->data.mapping.pairs.top - node->data.mapping.pairs.start)
        return NULL;
    *ret_key = text_of(yaml_document_get_node(document, node->data.mapping.pairs.start[index].key));
    return yaml_document_get_node(document, node->data.mapping.pairs.start[index].value);
}

static yaml_node_t *member_of(yaml_document_t *document, const yaml_node_t *node, const char *name)
{
    yaml_node_t *value;
    const char *key;
    for (int i = 0; (value = pair_of(document, node, i, &key)) && strcmp(key, name) != 0; i++)
        continue;
    return value;
}

/* A list becomes a value with commas. */
static void set_node(struct settings *settings, yaml_document_t *document, const char *prefix,
                     const char *key, const yaml_node_t *node)
{
    struct buffer value = {0};
    const yaml_node_t *item;
    char name[128];
    (void)snprintf(name, sizeof(name), "%s%s", prefix, key);
    for (int i = 0; (item = item_of(document, node, i)); i++)
        buffer_printf(&value, "%s%s", i ? "," : "", text_of(item));
    buffer_append(&value, text_of(node), strlen(text_of(node)) + 1);
    settings_set(settings, name, (const char *)value.bytes);
    buffer_free(&value);
}

static void read_configuration(struct settings *settings, yaml_document_t *document,
                               const yaml_node_t *root)
{
    const yaml_node_t *value, *inner;
    const char *key;
    for (int i = 0; (value = pair_of(document, root, i, &key)); i++) {
        const char *prefix = !strcmp(key, "client-transport-security") ? ""
                             : !strcmp(key, "peer-transport-security") ? "peer-"
                                                                       : NULL;
        if (!prefix && value->type == YAML_MAPPING_NODE)
            settings_set(settings, key, "true");
        else if (!prefix)
            set_node(settings, document, "", key, value);
        for (int j = 0; prefix && (inner = pair_of(document, value, j, &key)); j++)
            set_node(settings, document, prefix, key, inner);
    }
}

static int read_pod(struct settings *settings, yaml_document_t *document, const yaml_node_t *root,
                    struct error *error)
{
    const yaml_node_t *containers =
        member_of(document, member_of(document, root, "spec"), "containers");
    const yaml_node_t *container = item_of(document, containers, 0), *item;
    struct words words = {0};
    if (!container)
        return error_set(error, -EINVAL, "only the manifest of a Pod describes one member");
    for (int i = 0; (item = item_of(document, member_of(document, container, "env"), i)); i++) {
        const char *name = after(text_of(member_of(document, item, "name")), "ETCD_");
        const yaml_node_t *value = member_of(document, item, "value");
        if (name)
            settings_set(settings, name, value ? text_of(value) : "$(valueFrom)");
    }
    for (int i = 0; (item = item_of(document, member_of(document, container, "command"), i)); i++)
        add_word(&words, text_of(item));
    for (int i = 0; (item = item_of(document, member_of(document, container, "args"), i)); i++)
        add_word(&words, text_of(item));
    return add_command(settings, &words, error);
}

static int read_yaml(struct settings *settings, const char *text, struct error *error)
{
    yaml_parser_t parser;
    yaml_document_t document;
    int code = 0;
    if (!yaml_parser_initialize(&parser))
        return error_set(error, -ENOMEM, "out of memory");
    yaml_parser_set_input_string(&parser, (const unsigned char *)text, strlen(text));
    if (!yaml_parser_load(&parser, &document))
        code =
            error_set(error, -EINVAL, "invalid YAML in line %zu: %s", parser.problem_mark.line + 1,
                      parser.problem ? parser.problem : "out of memory");
    yaml_parser_delete(&parser);
    if (code)
        return code;
    const yaml_node_t *root = yaml_document_get_root_node(&document);
    if (root && root->type != YAML_MAPPING_NODE)
        code = error_set(error, -EINVAL,
                         "expected lines of the form \"key: value\" or ETCD_KEY=value");
    else if (member_of(&document, root, "kind"))
        code = read_pod(settings, &document, root, error);
    else
        read_configuration(settings, &document, root);
    yaml_document_delete(&document);
    return code;
}

/* ---- the file ---- */

/* Without blanks at the ends of lines. A comment becomes an empty line, which may continue a line. */
static int read_text(FILE *stream, struct buffer *text, struct error *error)
{
    struct text_file file = {.file = stream};
    struct buffer line = {0};
    bool continues = false;
    int code = text_file_begin_unless_etcd(&file, error);
    while (!code && text_file_peek(&file) != EOF) {
        text_file_take_line(&file, FILE_BYTES_MAX, &line);
        if (file.last == '\r' && text_file_peek(&file) == '\n')
            (void)text_file_take(&file);
        while (line.length && isspace(line.bytes[line.length - 1]))
            line.length--;
        buffer_append(&line, "", 1);
        const char *start = (const char *)line.bytes, *first = start + strspn(start, BLANKS);
        if (strlen(start) + 1 != line.length || text->length + line.length > FILE_BYTES_MAX)
            code = error_set(error, -EINVAL, "this is not a text of at most %u KiB",
                             FILE_BYTES_MAX >> 10);
        if (*first == '#' || *first == ';')
            start = continues ? "\\" : "";
        continues = *start && start[strlen(start) - 1] == '\\';
        buffer_printf(text, "%s\n", start);
    }
    buffer_append(text, "", 1);
    buffer_free(&line);
    return !code && ferror(stream) ? error_set_errno(error, -errno, "cannot be read") : code;
}

int files_read(struct settings *settings, const char *path, struct error *error)
{
    struct buffer content = {0};
    FILE *stream = fopen(path, "re");
    if (!stream)
        return error_set_errno(error, -errno, "cannot be read");
    int code = read_text(stream, &content, error);
    (void)fclose(stream);
    char *text = (char *)content.bytes;
    if (!code)
        code = text[strcspn(text, "=:")] == '=' ? read_lines(settings, text, error)
                                                : read_yaml(settings, text, error);
    buffer_free(&content);
    return code;
}
