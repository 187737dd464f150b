#include "deploy/admin/migration/from_etcd/files.h"

#include "common/text_file.h"
#include "deploy/admin/migration/from_etcd/reasons.h"
#include "deploy/admin/migration/from_etcd/unit.h"
#include "proto/contracts/etcd_file.h"

#include <ctype.h>
#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <yaml.h>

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

static int read_configuration(struct settings *settings, yaml_document_t *document,
                              const yaml_node_t *root, struct error *error)
{
    const yaml_node_t *value, *inner;
    const char *key;
    for (int i = 0; (value = pair_of(document, root, i, &key)); i++) {
        const char *prefix = !strcmp(key, "client-transport-security") ? ""
                             : !strcmp(key, "peer-transport-security") ? "peer-"
                                                                       : NULL;
        const yaml_node_t *first = item_of(document, value, 0);
        bool is_nested = !prefix && (first ? first : value)->type == YAML_MAPPING_NODE;
        if (is_nested && !reason_is_known(key))
            return error_set(error, -EINVAL,
                             "\"%s\" is not a section of etcd's configuration: " SETTINGS_OTHER_WAY,
                             key);
        if (is_nested)
            settings_set(settings, key, "true");
        else if (!prefix)
            set_node(settings, document, "", key, value);
        for (int j = 0; prefix && (inner = pair_of(document, value, j, &key)); j++)
            set_node(settings, document, prefix, key, inner);
    }
    return 0;
}

/* The only container, or the one named etcd. */
static const yaml_node_t *container_of(yaml_document_t *document, const yaml_node_t *root)
{
    const yaml_node_t *all = member_of(document, member_of(document, root, "spec"), "containers");
    const yaml_node_t *item = item_of(document, all, 0);
    for (int i = 0; item_of(document, all, 1) && (item = item_of(document, all, i)); i++)
        if (!strcmp(text_of(member_of(document, item, "name")), "etcd"))
            break;
    return item;
}

static int read_pod(struct settings *settings, yaml_document_t *document, const yaml_node_t *root,
                    struct error *error)
{
    static const char *const parts[] = {"command", "args"};
    const yaml_node_t *container = container_of(document, root), *item;
    struct unit unit = {0};
    if (!container)
        return error_set(error, -EINVAL,
                         "only the manifest of a Pod with a container named etcd describes one "
                         "member: " SETTINGS_OTHER_WAY);
    if (member_of(document, container, "envFrom"))
        return error_set(error, -EINVAL, "envFrom is not read: " SETTINGS_OTHER_WAY);
    for (int i = 0; (item = item_of(document, member_of(document, container, "env"), i)); i++) {
        const yaml_node_t *value = member_of(document, item, "value");
        unit_assign(&unit, text_of(member_of(document, item, "name")),
                    value ? text_of(value) : "$(valueFrom)");
    }
    for (size_t part = 0; part < sizeof(parts) / sizeof(*parts); part++)
        for (int i = 0; (item = item_of(document, member_of(document, container, parts[part]), i));
             i++)
            buffer_append(&unit.command, text_of(item), strlen(text_of(item)) + 1);
    int code = unit_apply(&unit, settings, error);
    unit_free(&unit);
    return code;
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
        code = error_set(
            error, -EINVAL,
            "expected lines of the form \"key: value\" or ETCD_KEY=value: " SETTINGS_OTHER_WAY);
    else if (member_of(&document, root, "kind"))
        code = read_pod(settings, &document, root, error);
    else
        code = read_configuration(settings, &document, root, error);
    yaml_document_delete(&document);
    return code;
}

/* ---- files ---- */

/* Without blanks at the ends of lines. A comment becomes an empty line, which may continue a line. */
static int read_text(FILE *stream, struct buffer *text, struct error *error)
{
    struct text_file file = {.file = stream};
    struct buffer line = {0};
    bool continues = false;
    int code = text_file_begin_unless_etcd(&file, error);
    while (!code && text_file_peek(&file) != EOF) {
        text_file_take_line(&file, UNIT_BYTES_MAX, &line);
        if (file.last == '\r' && text_file_peek(&file) == '\n')
            (void)text_file_take(&file);
        while (line.length && isspace(line.bytes[line.length - 1]))
            line.length--;
        buffer_append(&line, "", 1);
        const char *start = (const char *)line.bytes, *first = start + strspn(start, " \t");
        if (strlen(start) + 1 != line.length || text->length + line.length > UNIT_BYTES_MAX)
            code = error_set(error, -EINVAL, "this is not a text of at most %u KiB",
                             UNIT_BYTES_MAX >> 10);
        if (*first == '#' || *first == ';')
            start = continues ? "\\" : "";
        continues = *start && start[strlen(start) - 1] == '\\';
        buffer_printf(text, "%s\n", start);
    }
    buffer_append(text, "", 1);
    buffer_free(&line);
    return !code && ferror(stream) ? error_set_errno(error, -errno, "cannot be read") : code;
}

/* `unit` collects the files that are not YAML. NULL: it must be YAML. */
static int read_file(struct settings *settings, struct unit *unit, const char *path,
                     struct error *error)
{
    struct buffer content = {0};
    struct error reason = {""};
    FILE *stream = fopen(path, "re");
    if (!stream)
        return error_set_errno(error, -errno, "%s: cannot be read", path);
    int code = read_text(stream, &content, &reason);
    (void)fclose(stream);
    char *text = (char *)content.bytes;
    if (!code)
        code = unit && text[strcspn(text, "=:")] != ':' ? unit_read(unit, path, text, &reason)
                                                        : read_yaml(settings, text, &reason);
    buffer_free(&content);
    return code ? error_set(error, code, "%s: %s", path, reason.text) : 0;
}

int files_read_configuration(struct settings *settings, const char *path, struct error *error)
{
    struct settings of_file = {.to_do = settings->to_do};
    settings->to_do = (struct buffer){0};
    int code = read_file(&of_file, NULL, path, error);
    settings_free(settings);
    *settings = of_file;
    return code;
}

bool files_are_same(const char *one, const char *other)
{
    struct stat a, b;
    return !stat(one, &a) && !stat(other, &b) && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

/* A drop-in that the operator has forgotten can change every setting. */
static int check_drop_ins(const char *unit, char *const *paths, size_t count, struct error *error)
{
    char pattern[2 * PATH_MAX];
    glob_t found = {0};
    int code = 0;
    (void)snprintf(pattern, sizeof(pattern),
                   strstr(unit, "/systemd/system/")
                       ? "{%s,/{etc,run,lib}/systemd/system/%s}.d/*.conf"
                       : "%s.d/*.conf",
                   unit, basename(unit));
    (void)glob(pattern, GLOB_BRACE, NULL, &found);
    for (size_t i = 0; !code && i < found.gl_pathc; i++) {
        size_t at = 0;
        while (at < count && !files_are_same(found.gl_pathv[i], paths[at]))
            at++;
        if (at == count)
            code = error_set(error, -EINVAL, "%s has the drop-in %s: pass it after the unit", unit,
                             found.gl_pathv[i]);
    }
    globfree(&found);
    return code;
}

/* The operator's files of variables replace those that the unit names, which may be another member's. */
static int read_named_files(struct settings *settings, struct unit *unit, struct error *error)
{
    struct buffer named = unit->named_files;
    unsigned passed = unit->variable_files, count = 0;
    int code = 0;
    unit->named_files = (struct buffer){0};
    for (char *entry = NULL; !code && (entry = unit_next(&named, entry));) {
        const char *path = entry + (*entry == '-');
        if (passed && ++count > passed)
            code = error_set(error, -EINVAL,
                             "the unit also names %s: pass all of its files of variables, or none",
                             path);
        else if (!passed && strchr(path, '%'))
            code = error_set(error, -EINVAL,
                             "cannot expand EnvironmentFile=%s: pass that file, too", entry);
        else if (!passed && path != entry && access(path, F_OK) && errno == ENOENT)
            settings_to_do(settings, "EnvironmentFile",
                           "%s is not on this machine; pass it if the member has it", path);
        else if (!passed)
            code = read_file(settings, unit, path, error);
    }
    buffer_free(&named);
    return code;
}

int files_read(struct settings *settings, char *const *paths, size_t count, struct error *error)
{
    struct unit unit = {0};
    int code = 0;
    for (size_t i = 0; !code && i < count; i++) {
        code = read_file(settings, &unit, paths[i], error);
        if (!code)
            code = check_drop_ins(paths[i], paths + i, count - i, error);
    }
    for (char **variable = environ; !count && *variable; variable++)
        if (!strncmp(*variable, "ETCD_", strlen("ETCD_")) && strchr(*variable, '='))
            buffer_append(&unit.variables, *variable, strlen(*variable) + 1);
    if (!code)
        code = read_named_files(settings, &unit, error);
    if (!code)
        code = unit_apply(&unit, settings, error);
    unit_free(&unit);
    return code;
}
