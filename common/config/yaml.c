/* The YAML file is a mapping from keys to scalars and lists of scalars, in which each key may occur
 * once. It is read as a stream of libyaml events. Errors name the line; the caller must not use the
 * configuration after an error. */
#include "common/accepted_config.h"
#include "common/base64.h"
#include "common/config/places.h"
#include "common/config/value.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <yaml.h>

struct yaml_source {
    yaml_parser_t parser;
    yaml_event_t event;
    bool event_held;
    const char *path;
    const struct config_reader *reader;
    struct error *error;
    uint64_t seen; /* one bit for each key of the table */
};

static size_t yaml_line(const struct yaml_source *source)
{
    return source->event.start_mark.line + 1;
}

/* Replaces the current event by the next one. -EINVAL if the text is not YAML. */
static int yaml_next(struct yaml_source *source)
{
    if (source->event_held)
        yaml_event_delete(&source->event);
    source->event_held = false;
    if (!yaml_parser_parse(&source->parser, &source->event))
        return source->parser.error == YAML_READER_ERROR
                   ? error_set(source->error, -EINVAL,
                               "%s: %s, at byte %zu: save it as text in UTF-8", source->path,
                               source->parser.problem, source->parser.problem_offset + 1)
                   : error_set(source->error, -EINVAL, "%s:%zu: invalid YAML: %s", source->path,
                               source->parser.problem_mark.line + 1,
                               source->parser.problem ? source->parser.problem : "cannot be read");
    source->event_held = true;
    return 0;
}

/* Reads the next event, which must be of this type. */
static int yaml_expect(struct yaml_source *source, yaml_event_type_t type, const char *what)
{
    int code = yaml_next(source);
    if (code)
        return code;
    if (source->event.type != type)
        return error_set(source->error, -EINVAL, "%s:%zu: expected %s", source->path,
                         yaml_line(source), what);
    return 0;
}

static const char *yaml_text(const struct yaml_source *source)
{
    const char *text = (const char *)source->event.data.scalar.value;
    return strlen(text) == source->event.data.scalar.length ? text : "";
}

static int yaml_fail_value(struct yaml_source *source, const struct config_key *key,
                           const char *text, const char *allowed)
{
    return error_set(source->error, -EINVAL, "%s:%zu: %s: invalid value \"%s\": %s", source->path,
                     yaml_line(source), key->name, text, allowed);
}

static const char *yaml_allowed(const struct config_key *key)
{
    return key->kind == KIND_URLS    ? "use a list of URLs"
           : key->kind == KIND_HOSTS ? "use a list of host names"
           : key->kind == KIND_ADDRESS
               ? "use a single value; an IPv6 address needs quotes: \"[::1]:7001\""
               : "use a single value";
}

static int yaml_take(struct yaml_source *source, const struct config_key *key)
{
    struct error reason = {""};
    if (source->reader->take(source->reader->context, key, yaml_text(source), &reason))
        return yaml_fail_value(source, key, yaml_text(source), reason.text);
    return 0;
}

static int yaml_read_list(struct yaml_source *source, const struct config_key *key)
{
    (void)source->reader->take(source->reader->context, key, NULL, NULL);
    for (;;) {
        int code = yaml_next(source);
        if (code)
            return code;
        if (source->event.type == YAML_SEQUENCE_END_EVENT)
            return 0;
        if (source->event.type != YAML_SCALAR_EVENT)
            return yaml_fail_value(source, key, "", yaml_allowed(key));
        if ((code = yaml_take(source, key)))
            return code;
    }
}

static bool is_path(const struct config_key *key)
{
    return key->kind == KIND_PATH || key->kind == KIND_FILE || key->kind == KIND_FOLDER;
}

static int yaml_read_value(struct yaml_source *source, const struct config_key *key)
{
    int code = yaml_next(source);
    if (code)
        return code;
    bool is_list = key->kind >= KIND_URLS;
    if (source->event.type == YAML_SEQUENCE_START_EVENT && is_list)
        return yaml_read_list(source, key);
    if (source->event.type == YAML_MAPPING_START_EVENT && (key->kind == KIND_NAME || is_path(key)))
        return error_set(source->error, -EINVAL, "%s:%zu: %s: use a single value; %s needs quotes",
                         source->path, yaml_line(source), key->name,
                         is_path(key) ? "a path that begins with {" : "\"{hostname}\"");
    if (source->event.type != YAML_SCALAR_EVENT || (is_list && !source->reader->has_single_items))
        return error_set(source->error, -EINVAL, "%s:%zu: %s: %s", source->path, yaml_line(source),
                         key->name, yaml_allowed(key));
    return yaml_take(source, key);
}

static int yaml_read_key(struct yaml_source *source)
{
    const char *name = yaml_text(source);
    const struct config_key *keys = source->reader->keys, *key = keys;
    const char *names[65] = {NULL};
    for (; key->name && strcmp(key->name, name); key++)
        names[key - keys] = key->name;
    if (!key->name) {
        const char *near = config_suggest(name, names);
        return error_set(source->error, -EINVAL, "%s:%zu: unknown key \"%s\"%s%s%s", source->path,
                         yaml_line(source), name, near ? ": did you mean \"" : "", near ? near : "",
                         near ? "\"?" : "");
    }
    uint64_t bit = 1ull << (key - keys);
    if (source->seen & bit)
        return error_set(source->error, -EINVAL, "%s:%zu: the key %s occurs twice", source->path,
                         yaml_line(source), name);
    source->seen |= bit;
    return yaml_read_value(source, key);
}

static int yaml_read_mapping(struct yaml_source *source)
{
    for (;;) {
        int code = yaml_next(source);
        if (code)
            return code;
        if (source->event.type == YAML_MAPPING_END_EVENT)
            return 0;
        if (source->event.type != YAML_SCALAR_EVENT)
            return error_set(source->error, -EINVAL, "%s:%zu: expected a key", source->path,
                             yaml_line(source));
        code = yaml_read_key(source);
        if (code)
            return code;
    }
}

/* An empty file and a file with only comments are valid. */
static int yaml_read_document(struct yaml_source *source)
{
    int code = yaml_expect(source, YAML_STREAM_START_EVENT, "a YAML file");
    if (!code)
        code = yaml_next(source);
    if (code || source->event.type == YAML_STREAM_END_EVENT)
        return code;
    code = yaml_next(source);
    if (code)
        return code;
    bool empty = source->event.type == YAML_SCALAR_EVENT && source->event.data.scalar.length == 0;
    if (!empty && source->event.type != YAML_MAPPING_START_EVENT)
        return error_set(source->error, -EINVAL,
                         "%s:%zu: expected lines of the form \"key: value\"", source->path,
                         yaml_line(source));
    code = empty ? 0 : yaml_read_mapping(source);
    if (!code)
        code = yaml_expect(source, YAML_DOCUMENT_END_EVENT, "the end of the document");
    if (!code)
        code = yaml_expect(source, YAML_STREAM_END_EVENT, "a single document");
    return code;
}

/* `text` replaces the content of the file, unless it is empty. */
static int yaml_read(const struct config_reader *reader, const char *path, struct buffer text,
                     struct error *error)
{
    struct yaml_source source = {.path = path, .reader = reader, .error = error};
    FILE *file = text.length ? fmemopen(text.bytes, text.length, "r") : fopen(path, "re");
    if (!file && errno == EACCES) {
        (void)error_set(error, -EACCES,
                        "cannot read configuration file %s: Permission denied; give it to the "
                        "user who runs this program (chown)",
                        path);
        return error_explain(error, -EACCES, path);
    }
    if (!file)
        return error_set_errno(error, -errno, "cannot read configuration file %s", path);
    if (!yaml_parser_initialize(&source.parser)) {
        (void)fclose(file);
        return error_set(error, -ENOMEM, "cannot read configuration file %s: out of memory", path);
    }
    yaml_parser_set_input_file(&source.parser, file);
    int code = yaml_read_document(&source);
    if (ferror(file))
        code = error_set_errno(error, -errno, "cannot read configuration file %s", path);
    if (source.event_held)
        yaml_event_delete(&source.event);
    yaml_parser_delete(&source.parser);
    (void)fclose(file);
    return code;
}

int config_read_file(const struct config_reader *reader, const char *path, struct error *error)
{
    return yaml_read(reader, path, (struct buffer){0}, error);
}

/* ---- the configuration of a node ---- */

struct node_file {
    struct config *config;
    const char *path;
};

static int node_take(void *context, const struct config_key *key, const char *text,
                     struct error *error)
{
    const struct node_file *file = context;
    struct buffer path = {0};
    if (!text) {
        config_list_clear(file->config, key);
        return 0;
    }
    if (!is_path(key))
        return (key->kind >= KIND_URLS ? config_list_add : config_set)(file->config, key, text,
                                                                       error);
    int code = places_expand(text, file->path, &path, error);
    if (!code)
        code = config_set(file->config, key, (const char *)path.bytes, error);
    buffer_free(&path);
    return code;
}

int config_read_yaml(struct config *config, const char *path, struct error *error)
{
    struct node_file file = {config, path};
    const char *accepted = getenv(ACCEPTED_CONFIG_VARIABLE);
    struct buffer text = {0};
    buffer_printf(&text, "%s", accepted ? accepted : "");
    if (!base64_decode(text.bytes, text.length, &text.length))
        text.length = 0;
    int code = yaml_read(&(struct config_reader){config_keys, node_take, &file}, path, text, error);
    buffer_free(&text);
    return code;
}
