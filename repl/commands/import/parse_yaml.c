/* Parses a YAML mapping as a tree of names, like parse_json.c. Scalars keep their text, except that
 * a null is an empty value. Merge keys follow https://yaml.org/type/merge.html.
 *
 * The first step turns libyaml's events into nodes, and the second step expands their aliases and
 * merges into keys. yaml_parser_load could do the first step, but it has no limits, and searches all
 * anchors for each new one. */
#include "repl/commands/import/import_document.h"

#include "common/text.h"
#include "repl/client/limits.h"
#include "repl/client/word.h"

#include <stdlib.h>
#include <yaml.h>

#define STANDARD_TAG "tag:yaml.org,2002:"

/* The nodes are in one array, in the order of the file: a list is followed by its items, and a
 * mapping by a name, its value, the next name and so on. */
struct node {
    yaml_event_type_t type; /* of its first event */
    bool is_merge;          /* as a name */
    bool is_null;           /* as a value */
    uint64_t line;
    size_t span;       /* the number of its nodes, including itself */
    size_t to_anchor;  /* an alias stands for the node that is so many places before it */
    struct bytes text; /* of a scalar; taken over from the event */
};

struct parser {
    struct import_document *document;
    const char *text;
    yaml_parser_t yaml;
    yaml_event_t event;
    struct buffer nodes;
    size_t mappings; /* the number of those that were collected */
};

struct member {
    const struct node *name, *value;
    size_t mapping; /* in the order of precedence */
};

/* ---- from events to nodes ---- */

static int next_event(struct parser *parser)
{
    yaml_parser_t *yaml = &parser->yaml;
    yaml_event_delete(&parser->event);
    if (yaml_parser_parse(yaml, &parser->event))
        return 0;
    if (yaml->error == YAML_MEMORY_ERROR)
        memory_fail(0);
    uint64_t line = yaml->error == YAML_READER_ERROR
                        ? import_count_lines(parser->text, yaml->problem_offset)
                        : yaml->problem_mark.line;
    if (!yaml->context)
        return import_document_fail(parser->document, line + 1, "invalid YAML: %s", yaml->problem);
    return import_document_fail(parser->document, line + 1, "invalid YAML: %s (line %zu: %s)",
                                yaml->problem, yaml->context_mark.line + 1, yaml->context);
}

static size_t count_nodes(const struct parser *parser)
{
    return parser->nodes.length / sizeof(struct node);
}

static struct node *node_at(const struct parser *parser, size_t place)
{
    return (struct node *)parser->nodes.bytes + place;
}

static bool is_plain(const yaml_event_t *event)
{
    return event->type == YAML_SCALAR_EVENT && event->data.scalar.style == YAML_PLAIN_SCALAR_STYLE;
}

/* True for a tag such as !!str whose name is in the list. */
static bool is_tag(const yaml_char_t *tag, const char *names)
{
    return tag && !strncmp((const char *)tag, STANDARD_TAG, strlen(STANDARD_TAG)) &&
           word_is_listed((const char *)tag + strlen(STANDARD_TAG), names);
}

/* With any other tag, such as !vault or !!binary, the text is not the value. */
/* The errors do not show a tag or an anchor, because it may be a password that lacks its quotes. */
static int take_anchor_and_tag(struct parser *parser, const struct node *node,
                               const yaml_char_t *anchor, const yaml_char_t *tag)
{
    if (tag && strcmp((const char *)tag, "!") != 0 &&
        !is_tag(tag, "map seq str int float bool null timestamp") &&
        !(node->is_merge && is_tag(tag, "merge")))
        return import_document_fail(
            parser->document, node->line,
            "this tag is not supported: write the value itself, in quotes if it begins with !");
    if (anchor && !import_document_add_label(parser->document, bytes_of_text((const char *)anchor),
                                             count_nodes(parser) - 1))
        return import_document_fail(parser->document, node->line,
                                    "this anchor occurs again: rename it");
    return 0;
}

static int keep_scalar(struct parser *parser, struct node *node)
{
    auto scalar = &parser->event.data.scalar;
    node->text = (struct bytes){scalar->value, scalar->length};
    scalar->value = nullptr;
    node->is_merge = !bytes_compare(node->text, bytes_of_text("<<")) &&
                     (is_plain(&parser->event) || is_tag(scalar->tag, "merge"));
    node->is_null = scalar->tag
                        ? is_tag(scalar->tag, "null")
                        : is_plain(&parser->event) &&
                              word_is_listed((const char *)node->text.bytes, "~ null Null NULL");
    return take_anchor_and_tag(parser, node, scalar->anchor, scalar->tag);
}

static int keep_node(struct parser *parser)
{
    const yaml_event_t *event = &parser->event;
    auto data = &event->data;
    size_t place = count_nodes(parser), anchor;
    struct node *node = (struct node *)buffer_extend(&parser->nodes, sizeof(*node));
    *node = (struct node){.type = event->type, .line = event->start_mark.line + 1};
    if (event->type == YAML_SCALAR_EVENT)
        return keep_scalar(parser, node);
    if (event->type == YAML_MAPPING_START_EVENT)
        return take_anchor_and_tag(parser, node, data->mapping_start.anchor,
                                   data->mapping_start.tag);
    if (event->type == YAML_SEQUENCE_START_EVENT)
        return take_anchor_and_tag(parser, node, data->sequence_start.anchor,
                                   data->sequence_start.tag);
    const char *name = (const char *)data->alias.anchor;
    if (!import_document_find_label(parser->document, bytes_of_text(name), &anchor))
        return import_document_fail(
            parser->document, node->line,
            "invalid YAML: found undefined alias; a value that begins with * needs quotes");
    node->to_anchor = place - anchor;
    return 0;
}

/* Reads the node that begins with the current event, and the nodes within it. */
static int read_node(struct parser *parser, unsigned depth, bool keep)
{
    const yaml_event_t *event = &parser->event;
    uint64_t line = event->start_mark.line + 1;
    size_t place = count_nodes(parser);
    if (depth > REPL_IMPORT_DEPTH_MAX)
        return import_document_fail(parser->document, line,
                                    "mappings and lists are nested more than %u levels deep",
                                    REPL_IMPORT_DEPTH_MAX);
    int code = import_document_count(parser->document, line, 0);
    if (!code && keep)
        code = keep_node(parser);
    if (event->type == YAML_MAPPING_START_EVENT || event->type == YAML_SEQUENCE_START_EVENT)
        while (!code && !(code = next_event(parser)) && event->type != YAML_MAPPING_END_EVENT &&
               event->type != YAML_SEQUENCE_END_EVENT)
            code = read_node(parser, depth + 1, keep);
    if (!code && keep)
        node_at(parser, place)->span = count_nodes(parser) - place;
    return code;
}

/* An empty document, as after a final "---", does not count. */
static int read_document(struct parser *parser)
{
    uint64_t line = parser->event.start_mark.line + 1;
    int code = next_event(parser);
    if (code || (is_plain(&parser->event) && !parser->event.data.scalar.length))
        return code;
    return read_node(parser, 0, import_document_begin(parser->document, line));
}

/* ---- from nodes to keys ---- */

static const struct node *after(const struct node *node)
{
    return node + node->span;
}

static const struct node *resolve(const struct node *node)
{
    return node - node->to_anchor;
}

/* Appends the members of a mapping, and then those that it merges. They count towards the limit even
 * if they yield no key, because aliases can repeat this work. */
static int collect(struct parser *parser, const struct node *node, unsigned depth,
                   struct buffer *into)
{
    struct import_document *document = parser->document;
    const struct node *merged = nullptr;
    size_t mapping = parser->mappings++;
    if (node->type != YAML_MAPPING_START_EVENT)
        return import_document_fail(document, node->line, "expected a mapping: \"name: value\"");
    if (depth > REPL_IMPORT_MERGES_MAX)
        return import_document_fail(document, node->line, "<< is nested more than %u times",
                                    REPL_IMPORT_MERGES_MAX);
    int code = import_document_count(document, node->line, 0);
    for (const struct node *name = node + 1; !code && name < after(node);
         name = after(after(name))) {
        struct member member = {resolve(name), resolve(after(name)), mapping};
        uint64_t line = member.name->line;
        if (member.name->type != YAML_SCALAR_EVENT)
            return import_document_fail(document, line,
                                        "a name must be a scalar; {{ text }} needs quotes");
        if (member.name->is_merge && merged)
            return import_document_fail(document, line, "<< occurs again: write <<: [*a, *b]");
        if (member.name->is_merge)
            merged = member.value;
        else
            buffer_append(into, &member, sizeof(member));
        code = import_document_count(document, line, member.name->text.length);
    }
    if (code || !merged)
        return code;
    if (merged->type != YAML_SEQUENCE_START_EVENT)
        return collect(parser, merged, depth + 1, into);
    for (const struct node *item = merged + 1; !code && item < after(merged); item = after(item))
        code = collect(parser, resolve(item), depth + 1, into);
    return code;
}

static int compare_members(const void *a, const void *b)
{
    const struct member *first = a, *second = b;
    int order = bytes_compare(first->name->text, second->name->text);
    return order ? order : (first->mapping > second->mapping) - (first->mapping < second->mapping);
}

static int add_node(struct parser *parser, uint64_t line, struct bytes name,
                    const struct node *node);

/* Of the members with one name, only those of the first mapping are added. */
static int add_mapping(struct parser *parser, const struct node *node)
{
    struct buffer collected = {0};
    int code = collect(parser, node, 0, &collected);
    struct member *members = (struct member *)collected.bytes;
    size_t count = collected.length / sizeof(*members);
    if (count)
        qsort(members, count, sizeof(*members), compare_members);
    for (size_t i = 0, first = 0; !code && i < count; i++) {
        const struct node *name = members[i].name;
        if (bytes_compare(members[first].name->text, name->text))
            first = i;
        if (members[i].mapping == members[first].mapping)
            code = add_node(parser, name->line, name->text, members[i].value);
    }
    buffer_free(&collected);
    return code;
}

static int add_sequence(struct parser *parser, const struct node *node)
{
    uint64_t index = 0;
    int code = 0;
    for (const struct node *item = node + 1; !code && item < after(node); item = after(item)) {
        char digits[TEXT_NUMBER_BYTES];
        (void)text_write_number(digits, index++);
        code = add_node(parser, item->line, bytes_of_text(digits), resolve(item));
    }
    return code;
}

static int add_node(struct parser *parser, uint64_t line, struct bytes name,
                    const struct node *node)
{
    size_t outer = parser->document->path.length;
    if (node->type == YAML_SCALAR_EVENT)
        return import_document_add(parser->document, line, name,
                                   node->is_null ? &(struct bytes){} : &node->text);
    int code = import_document_add(parser->document, line, name, nullptr);
    if (!code)
        code = (node->type == YAML_MAPPING_START_EVENT ? add_mapping : add_sequence)(parser, node);
    parser->document->path.length = outer;
    return code;
}

int import_parse_yaml(struct import_document *document, char *text)
{
    struct parser parser = {.document = document, .text = text};
    int code = 0;
    if (!yaml_parser_initialize(&parser.yaml))
        memory_fail(0);
    yaml_parser_set_input_string(&parser.yaml, (const uint8_t *)text, strlen(text));
    while (!code && !(code = next_event(&parser)) && parser.event.type != YAML_STREAM_END_EVENT)
        if (parser.event.type == YAML_DOCUMENT_START_EVENT)
            code = read_document(&parser);
    yaml_event_delete(&parser.event);
    yaml_parser_delete(&parser.yaml);
    if (!code)
        code = import_document_check_selection(document, "");
    document->size = 0; /* each of the two steps may use the whole limit */
    if (!code && count_nodes(&parser))
        code = add_mapping(&parser, node_at(&parser, 0));
    for (size_t i = 0; i < count_nodes(&parser); i++)
        free((void *)node_at(&parser, i)->text.bytes);
    buffer_free(&parser.nodes);
    return code;
}
