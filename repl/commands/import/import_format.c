#include "repl/commands/import/import_format.h"

#include "proto/contracts/backup_file.h"
#include "proto/contracts/etcd_file.h"
#include "storaged/tree/page.h"

#include <regex.h>

/* The first row that matches counts. */
static const struct import_format formats[] = {
    {"json", IMPORT_SETTINGS, "\\.json$", import_parse_json},
    {"yaml", IMPORT_SETTINGS, "\\.ya?ml$", import_parse_yaml, true},
    {"env", IMPORT_SETTINGS, "\\.env$|(^|/)\\.env\\.[^/]*$", import_parse_env},
    {"properties", IMPORT_SETTINGS, "\\.properties$", import_parse_properties, true},
    {"csv", IMPORT_CSV, "\\.[ct]sv$"},
    {"export", IMPORT_EXPORT, "\\.(ndjson|jsonl)$"},
    {"consul", IMPORT_CONSUL},
    {},
};

static bool matches(const char *pattern, const char *text)
{
    regex_t regex;
    if (!pattern || regcomp(&regex, pattern, REG_EXTENDED | REG_ICASE | REG_NOSUB))
        return false;
    bool is_match = !regexec(&regex, text, 0, nullptr, 0);
    regfree(&regex);
    return is_match;
}

const struct import_format *import_format_named(const char *name)
{
    const struct import_format *format = formats;
    while (format->name && strcmp(format->name, name))
        format++;
    return format->name ? format : nullptr;
}

const struct import_format *import_format_of_path(const char *path)
{
    const struct import_format *format = formats;
    while (format->name && !matches(format->files, path))
        format++;
    return format->name ? format : nullptr;
}

static bool has_at(struct bytes head, size_t at, const char *magic)
{
    return head.length >= at + strlen(magic) && !memcmp(head.bytes + at, magic, strlen(magic));
}

#define COMPRESSED(program)                                                                        \
    "this file is compressed: pass it through a pipe, as in " program " FILE | conure-repl import"
#define DATA_FILE                                                                                  \
    "this is the data file of a node: import a backup, or the output of conure-storaged --dump"

const char *import_format_refusal(struct bytes head)
{
    static const struct {
        size_t at;
        const char *magic, *refusal;
    } files[] = {
        {0, "\x1f\x8b\x08", COMPRESSED("gzip -dc")},
        {0, "\x28\xb5\x2f\xfd", COMPRESSED("zstd -dc")},
        {0, "\3757zXZ", COMPRESSED("xz -dc")},
        {0, "BZh91AY&SY", COMPRESSED("bzip2 -dc")},
        {0, "PK\3\4", "this is a zip archive or a spreadsheet: unpack it, or save it as CSV"},
        /* One of the two meta pages may be empty. */
        {PAGE_HEADER_BYTES, PAGE_MAGIC, DATA_FILE},
        {PAGE_HEADER_BYTES + PAGE_BYTES, PAGE_MAGIC, DATA_FILE},
    };
    constexpr size_t AT_FIRST_KIND = BACKUP_FILE_HEADER_BYTES + BACKUP_RECORD_HEADER_BYTES - 4;
    if (backup_is_header(head.bytes, head.length))
        return head.length >= AT_FIRST_KIND + 4 &&
                       wire_load_u32(head.bytes + AT_FIRST_KIND) == BACKUP_BLOCK
                   ? "this is a log file of a continuous backup: " IMPORT_CONTINUOUS
                   : nullptr;
    if (etcd_file_is_header(head.bytes, head.length))
        return "this is a snapshot of etcd: create a cluster from it with conure-launch restore, "
               "or import the output of etcdctl get --prefix \"\" -w json";
    for (size_t i = 0; i < sizeof(files) / sizeof(*files); i++)
        if (has_at(head, files[i].at, files[i].magic) &&
            (!files[i].at || memchr(head.bytes, '\0', files[i].at)))
            return files[i].refusal;
    return nullptr;
}
