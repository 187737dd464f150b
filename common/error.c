#include "common/error.h"

#include "common/buffer.h"

#include <errno.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static void error_write(struct error *error, const char *format, va_list arguments)
{
    int length = vsnprintf(error->text, sizeof(error->text), format, arguments);
    if (length < 0)
        error->text[0] = '\0';
    /* The text may contain user input. It must stay a single line without escape sequences. */
    for (char *at = error->text; *at; at++)
        if ((unsigned char)*at < ' ' || *at == 0x7f)
            *at = '?';
}

int error_set(struct error *error, int code, const char *format, ...)
{
    if (error) {
        va_list arguments;
        va_start(arguments, format);
        error_write(error, format, arguments);
        va_end(arguments);
    }
    return code;
}

int error_set_errno(struct error *error, int code, const char *format, ...)
{
    if (error) {
        va_list arguments;
        va_start(arguments, format);
        error_write(error, format, arguments);
        va_end(arguments);
        size_t length = strlen(error->text);
        snprintf(error->text + length, sizeof(error->text) - length, ": %s", strerror(-code));
    }
    return code;
}

const char *error_word(const char *text)
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-:";
    static _Thread_local struct buffer word;
    if (!text[strspn(text, plain)])
        return text;
    word.length = 0;
    buffer_append(&word, "'", 1);
    for (; *text; text++)
        buffer_append(&word, *text == '\'' ? "'\\''" : text, *text == '\'' ? 4 : 1);
    buffer_append(&word, "'", sizeof("'"));
    return (const char *)word.bytes;
}

/* ---- what systemd, sandboxes and owners forbid ---- */

/* The directories that a service cannot use, or only read, with these settings of systemd. The unit of
 * the Debian package has all of them. */
static const struct closed {
    const char *path, *setting;
} closed[] = {
    {"/home", "ProtectHome"},  {"/root", "ProtectHome"},   {"/run/user", "ProtectHome"},
    {"/usr", "ProtectSystem"}, {"/boot", "ProtectSystem"}, {"/efi", "ProtectSystem"},
    {"/etc", "ProtectSystem"}, {"/tmp", "PrivateTmp"},     {"/var/tmp", "PrivateTmp"},
};

/* systemd covers a hidden directory with an empty one without any permissions. */
static bool is_closed(const struct closed *directory, const char *path, int code)
{
    struct stat status;
    size_t length = strlen(directory->path);
    if (strncmp(path, directory->path, length) || (path[length] && path[length] != '/'))
        return false;
    if (code == -EROFS && getenv("NOTIFY_SOCKET")) /* systemd has started this process */
        return true;
    return stat(directory->path, &status) == 0 && !(status.st_mode & ALLPERMS);
}

/* Landlock does not restrict access() and stat(). */
static bool is_hidden_file(const char *path, int code)
{
    struct stat status;
    return code == -EACCES && access(path, R_OK) == 0 && stat(path, &status) == 0 &&
           S_ISREG(status.st_mode);
}

/* Whether root has copied it to the service's folder. Shortens the path to the part that is in the way. */
static bool lacks_chown(char *path)
{
    struct stat status = {0};
    for (char *end; stat(path, &status) < 0 && (end = strrchr(path, '/'));)
        *end = '\0';
    return geteuid() && !status.st_uid && !fnmatch("/etc/conuredb", path, FNM_LEADING_DIR);
}

int error_explain(struct error *error, int code, const char *path)
{
    char real[PATH_MAX] = "";
    if (!error)
        return code;
    char *end = error->text + strlen(error->text);
    size_t space = sizeof(error->text) - strlen(error->text);
    (void)!realpath(path, real); /* if it fails, this is the part that cannot be used */
    for (size_t i = 0; i < sizeof(closed) / sizeof(*closed); i++)
        if (is_closed(&closed[i], real, code))
            snprintf(end, space,
                     "; systemd protects %s from this service (%s): see "
                     "deploy/docs/install.md#data-directory",
                     closed[i].path, closed[i].setting);
    if (is_hidden_file(path, code))
        snprintf(end, space, "; the sandbox hides this file until the daemon is restarted");
    else if (code == -EACCES && space > 80 && lacks_chown(real)) /* never a part of the command */
        snprintf(end, space, "; for a node of this user, run as root: chown -R %u /etc/conuredb/",
                 geteuid());
    return code;
}

/* ---- exit codes ---- */

int error_exit_code(int code)
{
    /* All other errors may be temporary: an address is in use, does not exist yet, or cannot be
     * resolved while the network starts; another process still uses the data directory; the disk is
     * full. */
    static const int permanent[] = {
        EBADMSG, EPROTO,                      /* damaged data, or data of another node or version */
        EACCES,  EPERM,  EROFS,               /* missing permissions */
        ENOTDIR, EISDIR, ELOOP, ENAMETOOLONG, /* the path names something else */
    };
    for (unsigned i = 0; i < sizeof(permanent) / sizeof(*permanent); i++)
        if (code == -permanent[i])
            return EXIT_CODE_PERMANENT;
    return EXIT_CODE_FAILURE;
}
