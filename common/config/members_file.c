#include "common/config/members_file.h"

#include "common/config/config.h"
#include "common/text_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BLANKS " \t\r"

struct ids {
    char list[MEMBERS_FILE_IDS_MAX][LIMIT_NODE_ID_BYTES_MAX + 1];
    unsigned count;
};

static char *trim(char *line)
{
    size_t length = strlen(line);
    while (length && strchr(BLANKS, line[length - 1]))
        line[--length] = '\0';
    return line + strspn(line, BLANKS);
}

/* These functions return NULL, or what is wrong. */
static const char *add_line(struct ids *ids, const char *line)
{
    struct error ignored = {""};
    if (!line[0] || line[0] == '#')
        return NULL;
    if (ids->count == MEMBERS_FILE_IDS_MAX)
        return "more ids than a cluster can have members";
    if (config_parse_node_id(line, ids->list[ids->count], &ignored))
        return "expected one node_id and nothing else";
    for (unsigned i = 0; i < ids->count; i++)
        if (!strcmp(ids->list[i], line))
            return "an id is listed twice";
    ids->count++;
    return NULL;
}

/* Changes the text, which has a NUL after its `length` bytes. Sets *ret_line if one line is wrong. */
static const char *parse(char *text, size_t length, struct ids *ids, unsigned *ret_line)
{
    if (strlen(text) != length)
        return "not a text file";
    char *rest = text;
    for (unsigned line = 1; rest; line++) {
        const char *problem = add_line(ids, trim(strsep(&rest, "\n")));
        if (problem) {
            *ret_line = line;
            return problem;
        }
    }
    return ids->count ? NULL : "no node id";
}

static int compare_ids(const void *one, const void *other)
{
    return strcmp(one, other);
}

int members_file_read(const char *path, struct member_list *ret_list, struct error *error)
{
    char text[MEMBERS_FILE_BYTES_MAX + 1];
    struct ids ids = {.count = 0};
    ret_list->ids[0] = '\0';
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) {
        int code = error_set_errno(error, -errno, "cannot read members_file %s", path);
        (void)error_explain(error, code, path);
        return -EINVAL;
    }
    struct error reason;
    size_t length;
    unsigned line = 0;
    int code = text_file_load(fd, text, sizeof(text), &length, &reason);
    (void)close(fd);
    const char *problem = code ? reason.text : parse(text, length, &ids, &line);
    if (line)
        return error_set(error, -EINVAL, "members_file %s: line %u: %s", path, line, problem);
    if (problem)
        return error_set(error, -EINVAL, "members_file %s: %s", path, problem);
    qsort(ids.list, ids.count, sizeof(*ids.list), compare_ids);
    size_t at = 0;
    for (unsigned i = 0; i < ids.count; i++)
        at += (size_t)snprintf(ret_list->ids + at, sizeof(ret_list->ids) - at, "%s%s", i ? "," : "",
                               ids.list[i]);
    return 0;
}

bool member_list_contains(const struct member_list *list, const char *id)
{
    for (const char *at = list->ids; *at;) {
        size_t length = strcspn(at, ",");
        if (length == strlen(id) && !strncmp(at, id, length))
            return true;
        at += length + (at[length] == ',');
    }
    return false;
}
