/* Parses a YAML mapping as a tree of names, like parse_json.c. Scalars have no types: they keep their
 * text. libyaml resolves the aliases, and merge keys follow https://yaml.org/type/merge.html. */
#include "repl/commands/import/import_document.h"

#include "common/text.h"
#include "repl/client/limits.h"
#include "repl/client/word.h"

#include <stdlib.h>
#include <yaml.h>

#define STANDARD_TAG "tag:yaml.org,2002:"

struct parser {
    struct import_document *document;
    yaml_document_t yaml;
    size_t mappings; /* the number of those that were collected */
};

struct member {
    const yaml_node_t *name, *value;
    size_t mapping; /* in the order of precedence */
};

static const yaml_node_t *node_of(struct parser *parser, int id)
{
    return yaml_document_get_node(&parser->yaml, id);
}

static uint64_t line_of(const yaml_node_t *node)
{
    return node->start_mark.line + 1;
}

static struct bytes text_of(const yaml_node_t *node)
{
    return (struct bytes){node->data.scalar.value, node->data.scalar.length};
}

static bool is_plain(const yaml_node_t *node, const char *text)
{
    return node->type == YAML_SCALAR_NODE && node->data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
           !bytes_compare(text_of(node), bytes_of_text(text));
}

/* With any other tag, such as !vault or !!binary, the text is not the value. */
static int check_tags(const struct parser *parser)
{
    for (yaml_node_t *node = parser->yaml.nodes.start; node < parser->yaml.nodes.top; node++) {
        const char *tag = (const char *)node->tag;
        if (strncmp(tag, STANDARD_TAG, strlen(STANDARD_TAG)) ||
            !word_is_listed(tag + strlen(STANDARD_TAG),
                            "map seq str int float bool null timestamp"))
            return import_document_fail(parser->document, line_of(node),
                                        "the tag %.60s is not supported: write the value itself",
                                        tag);
    }
    return 0;
}

/* Appends the members of a mapping, and then those that it merges. They count towards the limit even
 * if they yield no key, because aliases can repeat this work. */
static int collect(struct parser *parser, const yaml_node_t *node, unsigned depth,
                   struct buffer *into)
{
    struct import_document *document = parser->document;
    const yaml_node_t *merged = NULL;
    size_t mapping = parser->mappings++;
    if (node->type != YAML_MAPPING_NODE)
        return import_document_fail(document, line_of(node), "expected a mapping: \"name: value\"");
    if (depth > REPL_IMPORT_MERGES_MAX)
        return import_document_fail(document, line_of(node), "<< is nested more than %u times",
                                    REPL_IMPORT_MERGES_MAX);
    int code = import_document_count(document, line_of(node), 0);
    for (const yaml_node_pair_t *pair = node->data.mapping.pairs.start;
         !code && pair < node->data.mapping.pairs.top; pair++) {
        struct member member = {node_of(parser, pair->key), node_of(parser, pair->value), mapping};
        uint64_t line = line_of(member.name);
        if (member.name->type != YAML_SCALAR_NODE)
            return import_document_fail(document, line,
                                        "a name must be a scalar; {{ text }} needs quotes");
        if (is_plain(member.name, "<<") && merged)
            return import_document_fail(document, line, "<< occurs again: write <<: [*a, *b]");
        if (is_plain(member.name, "<<"))
            merged = member.value;
        else
            buffer_append(into, &member, sizeof(member));
        code = import_document_count(document, line, text_of(member.name).length);
    }
    if (code || !merged)
        return code;
    if (merged->type != YAML_SEQUENCE_NODE)
        return collect(parser, merged, depth + 1, into);
    for (const yaml_node_item_t *item = merged->data.sequence.items.start;
         !code && item < merged->data.sequence.items.top; item++)
        code = collect(parser, node_of(parser, *item), depth + 1, into);
    return code;
}

static int compare_members(const void *a, const void *b)
{
    const struct member *first = a, *second = b;
    int order = bytes_compare(text_of(first->name), text_of(second->name));
    return order ? order : (first->mapping > second->mapping) - (first->mapping < second->mapping);
}

static int add_node(struct parser *parser, uint64_t line, struct bytes name,
                    const yaml_node_t *node);

/* Of the members with one name, only those of the first mapping are added. */
static int add_mapping(struct parser *parser, const yaml_node_t *node)
{
    struct buffer collected = {0};
    int code = collect(parser, node, 0, &collected);
    struct member *members = (struct member *)collected.bytes;
    size_t count = collected.length / sizeof(*members);
    if (count)
        qsort(members, count, sizeof(*members), compare_members);
    for (size_t i = 0, first = 0; !code && i < count; i++) {
        struct bytes name = text_of(members[i].name);
        if (bytes_compare(text_of(members[first].name), name))
            first = i;
        if (members[i].mapping == members[first].mapping)
            code = add_node(parser, line_of(members[i].name), name, members[i].value);
    }
    buffer_free(&collected);
    return code;
}

static int add_sequence(struct parser *parser, const yaml_node_t *node)
{
    const yaml_node_item_t *items = node->data.sequence.items.start;
    int code = 0;
    for (size_t i = 0; !code && items + i < node->data.sequence.items.top; i++) {
        const yaml_node_t *item = node_of(parser, items[i]);
        char digits[TEXT_NUMBER_BYTES];
        (void)text_write_number(digits, i);
        code = add_node(parser, line_of(item), bytes_of_text(digits), item);
    }
    return code;
}

static int add_node(struct parser *parser, uint64_t line, struct bytes name,
                    const yaml_node_t *node)
{
    size_t outer = parser->document->path.length;
    if (node->type == YAML_SCALAR_NODE) {
        struct bytes value = text_of(node);
        return import_document_add(parser->document, line, name, &value);
    }
    int code = import_document_add(parser->document, line, name, NULL);
    if (!code)
        code = (node->type == YAML_MAPPING_NODE ? add_mapping : add_sequence)(parser, node);
    parser->document->path.length = outer;
    return code;
}

/* An empty document, as after a final "---", does not count. */
static int add_document(struct parser *parser, const yaml_node_t *root)
{
    if (is_plain(root, ""))
        return 0;
    if (parser->mappings)
        return import_document_fail(
            parser->document, parser->yaml.start_mark.line + 1,
            "a second document begins: split the file, and import each one");
    int code = check_tags(parser);
    return code ? code : add_mapping(parser, root);
}

static int fail_syntax(const struct import_document *document, const yaml_parser_t *yaml,
                       const char *text)
{
    if (yaml->error == YAML_MEMORY_ERROR)
        memory_fail(0);
    uint64_t line = yaml->error == YAML_READER_ERROR
                        ? import_count_lines(text, yaml->problem_offset)
                        : yaml->problem_mark.line;
    if (!yaml->context)
        return import_document_fail(document, line + 1, "invalid YAML: %s", yaml->problem);
    return import_document_fail(document, line + 1, "invalid YAML: %s (line %zu: %s)",
                                yaml->problem, yaml->context_mark.line + 1, yaml->context);
}

int import_parse_yaml(struct import_document *document, char *text)
{
    struct parser parser = {.document = document};
    yaml_parser_t yaml;
    int code = 0;
    if (!yaml_parser_initialize(&yaml))
        memory_fail(0);
    yaml_parser_set_input_string(&yaml, (const uint8_t *)text, strlen(text));
    for (bool has_root = true; has_root && !code; yaml_document_delete(&parser.yaml)) {
        if (!yaml_parser_load(&yaml, &parser.yaml))
            code = fail_syntax(document, &yaml, text);
        has_root = !code && node_of(&parser, 1);
        if (has_root)
            code = add_document(&parser, node_of(&parser, 1));
    }
    yaml_parser_delete(&yaml);
    return code;
}
