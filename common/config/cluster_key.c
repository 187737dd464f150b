#include "common/config/cluster_key.h"

#include "common/base64.h"
#include "common/buffer.h"
#include "common/config/secret.h"
#include "common/entropy.h"
#include "common/wire.h"

#include <errno.h>
#include <string.h>

const struct cluster_key cluster_key_none = {.is_none = true};

bool cluster_key_is_equal(const struct cluster_key *one, const struct cluster_key *other)
{
    return one->is_none == other->is_none && !memcmp(one->bytes, other->bytes, CLUSTER_KEY_BYTES);
}

bool cluster_keys_contain(const struct cluster_keys *keys, const struct cluster_key *key)
{
    for (uint32_t i = 0; i < keys->count; i++)
        if (cluster_key_is_equal(&keys->list[i], key))
            return true;
    return false;
}

/* ---- the lines ---- */

static void trim_end(char *line)
{
    size_t length = strlen(line);
    while (length && strchr(" \t\r", line[length - 1]))
        length--;
    line[length] = '\0';
}

/* Changes the line. */
static bool parse_line(char *line, struct cluster_key *ret_key)
{
    struct cluster_key key = {.is_none = !strcmp(line, "none")};
    size_t length = 0;
    if (!key.is_none &&
        (!base64_decode((uint8_t *)line, strlen(line), &length) || length != CLUSTER_KEY_BYTES))
        return false;
    memcpy(key.bytes, line, length);
    *ret_key = key;
    return true;
}

static int parse(char *text, const char *path, struct cluster_keys *into, struct error *error)
{
    unsigned number = 0;
    into->count = 0;
    for (char *line; (line = strsep(&text, "\n"));) {
        number++;
        trim_end(line);
        if (!line[0] || line[0] == '#')
            continue;
        if (into->count == CLUSTER_KEYS_MAX)
            return error_set(error, -EINVAL, "cluster_key_file %s: at most %u keys are allowed",
                             path, CLUSTER_KEYS_MAX);
        if (!parse_line(line, &into->list[into->count++]))
            return error_set(error, -EINVAL,
                             "cluster_key_file %s: line %u is neither \"none\" nor a key of 32 "
                             "bytes in base64, as \"conure-launch new-key\" creates it",
                             path, number);
    }
    return into->count ? 0 : error_set(error, -EINVAL, "cluster_key_file %s: no key", path);
}

/* ---- the file ---- */

static int read_file(struct cluster_keys *keys, struct error *error)
{
    char text[CLUSTER_KEY_FILE_BYTES_MAX];
    struct secret_text file = {
        .name = "cluster_key_file", .path = keys->path, .text = text, .bytes_max = sizeof(text)};
    struct cluster_keys found = *keys;
    int code = secret_read(&file, error);
    if (!code)
        code = parse(text, keys->path, &found, error);
    found.read_as = file.status;
    found.version++;
    if (!code)
        *keys = found;
    explicit_bzero(text, sizeof(text));
    explicit_bzero(&found, sizeof(found));
    return code;
}

int cluster_keys_open(struct cluster_keys *keys, const char *path, struct error *error)
{
    *keys = (struct cluster_keys){.path = path};
    int code = read_file(keys, error);
    keys->seen_as = keys->read_as;
    return code;
}

void cluster_keys_close(struct cluster_keys *keys)
{
    explicit_bzero(keys, sizeof(*keys));
}

static bool is_same(const struct stat *one, const struct stat *other)
{
    return one->st_dev == other->st_dev && one->st_ino == other->st_ino &&
           one->st_size == other->st_size && one->st_ctim.tv_sec == other->st_ctim.tv_sec &&
           one->st_ctim.tv_nsec == other->st_ctim.tv_nsec;
}

int cluster_keys_refresh(struct cluster_keys *keys, struct error *error)
{
    struct stat status = {0}; /* a missing file */
    (void)stat(keys->path, &status);
    bool is_changing = !is_same(&status, &keys->seen_as);
    keys->seen_as = status;
    if (is_changing || is_same(&status, &keys->read_as))
        return 0;
    int code = read_file(keys, error);
    keys->read_as = status; /* after an error, too, so that it is reported once */
    return code ? code : CLUSTER_KEYS_CHANGED;
}

/* ---- new keys ---- */

void cluster_key_generate(char into[CLUSTER_KEY_LINE_BYTES])
{
    uint8_t key[CLUSTER_KEY_BYTES];
    struct buffer line = {0};
    for (size_t at = 0; at < sizeof(key); at += sizeof(uint64_t))
        wire_store_u64(key + at, entropy_number());
    base64_append(&line, key, sizeof(key));
    buffer_append(&line, "\n", sizeof("\n"));
    memcpy(into, line.bytes, CLUSTER_KEY_LINE_BYTES);
    explicit_bzero(line.bytes, line.length);
    explicit_bzero(key, sizeof(key));
    buffer_free(&line);
}
