#include "repl/commands/files/folder_path.h"

#include <string.h>
#include <strings.h>

static const char *check_name(const char *name, size_t length)
{
    if (!length)
        return "the path has two slashes in a row";
    if (length <= 2 && !memcmp(name, "..", length))
        return "the path has the component \".\" or \"..\"";
    /* Git runs programs that this folder names. Some file systems ignore the case. */
    if (length == 4 && !strncasecmp(name, ".git", length))
        return "the path has the component \".git\"";
    if (length > FOLDER_PATH_NAME_BYTES_MAX)
        return "a component of the path is longer than 255 bytes";
    return NULL;
}

static const char *check_path(struct bytes path)
{
    const char *text = (const char *)path.bytes, *why = NULL;
    if (!path.length)
        return "the path is empty";
    if (memchr(text, '\0', path.length))
        return "the path has a NUL byte";
    if (text[0] == '/')
        return "the path begins with a slash";
    if (text[path.length - 1] == '/')
        return "the path ends with a slash";
    for (size_t begin = 0, end = 0; !why && end <= path.length; end++)
        if (end == path.length || text[end] == '/') {
            why = check_name(text + begin, end - begin);
            begin = end + 1;
        }
    return why;
}

static const char *check_key_bytes(size_t bytes, size_t bytes_max)
{
    return bytes > bytes_max || bytes > LIMIT_KEY_BYTES_CAP ? "the key is longer than key_bytes_max"
                                                            : NULL;
}

void folder_path_append_prefix(struct bytes prefix, struct buffer *into)
{
    buffer_append(into, prefix.bytes, prefix.length);
    if (prefix.length && prefix.bytes[prefix.length - 1] != '/')
        buffer_append(into, "/", 1);
    *buffer_reserve(into, 1) = '\0';
}

const char *folder_path_of_key(struct bytes prefix, struct bytes key, struct bytes *ret_path)
{
    if (key.length < prefix.length ||
        (prefix.length && memcmp(key.bytes, prefix.bytes, prefix.length) != 0))
        return "the key is outside the prefix";
    struct bytes path = {key.bytes + prefix.length, key.length - prefix.length};
    const char *why = check_key_bytes(key.length, LIMIT_KEY_BYTES_CAP);
    if (!why)
        why = check_path(path);
    if (!why)
        *ret_path = path;
    return why;
}

const char *folder_path_append_key(struct bytes prefix, struct bytes path, size_t key_bytes_max,
                                   struct buffer *into)
{
    const char *why = check_path(path);
    if (!why)
        why = check_key_bytes(prefix.length + path.length, key_bytes_max);
    if (why)
        return why;
    buffer_append(into, prefix.bytes, prefix.length);
    buffer_append(into, path.bytes, path.length);
    return NULL;
}

/* The others have the snapshots of NetApp and ZFS. */
bool folder_path_is_of_system(const char *name)
{
    return !strcmp(name, "lost+found") || !strcmp(name, ".snapshot") || !strcmp(name, ".zfs");
}

/* "a.txt" lies between "a" and "a/b", but every path between them begins with "a". */
const char *folder_path_order_add(struct folder_path_order *order, struct bytes path)
{
    size_t common = 0;
    while (common < order->last_bytes && common < path.length &&
           order->last[common] == path.bytes[common])
        common++;
    for (size_t i = 1; i <= common && i < path.length; i++)
        if (order->is_file[i] && path.bytes[i] == '/')
            return "a folder of the path is also a key";
    memset(order->is_file + common + 1, 0, path.length - common);
    order->is_file[path.length] = true;
    memcpy(order->last, path.bytes, path.length);
    order->last_bytes = path.length;
    return NULL;
}
