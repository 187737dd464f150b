/* Linked into the programs of the archive only. It makes the bundled C library independent of the
 * machine's, and leaves nothing in the environment that other programs would inherit. */
#include "deploy/archive/loader.h"

#include <iconv.h>
#include <limits.h>
#include <locale.h>
#include <nss.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

static char locales[PATH_MAX + 32], converters[PATH_MAX + 32];

__attribute__((constructor)) static void bundled_start(void)
{
    char directory[PATH_MAX] = "";
    (void)close(LOADER_FD);
    /* The modules that /etc/nsswitch.conf names belong to another C library. These are built in. */
    (void)__nss_configure_lookup("hosts", "files dns");
    (void)__nss_configure_lookup("passwd", "files");
    if (readlink("/proc/self/exe", directory, sizeof(directory) - 1) < 0)
        return;
    char *name = strrchr(directory, '/');
    *name++ = '\0';
    (void)prctl(PR_SET_NAME, name + strlen("."));
    snprintf(locales, sizeof(locales), "%s/../lib/locale", directory);
    snprintf(converters, sizeof(converters), "%s/../lib/gconv", directory);
}

/* The linker's --wrap gives these their names. */
char *real_setlocale(int category, const char *name) __asm__("__real_setlocale");
char *bundled_setlocale(int category, const char *name) __asm__("__wrap_setlocale");
iconv_t real_iconv_open(const char *to, const char *from) __asm__("__real_iconv_open");
iconv_t bundled_iconv_open(const char *to, const char *from) __asm__("__wrap_iconv_open");

/* The C library reads its list of converters only once, for the first locale or conversion. */
static void list_converters(void)
{
    if (getenv("GCONV_PATH"))
        return;
    (void)setenv("GCONV_PATH", converters, 1);
    iconv_t any = real_iconv_open("UTF-8", "ASCII");
    if (any != (iconv_t)-1)
        (void)iconv_close(any);
    (void)unsetenv("GCONV_PATH");
}

iconv_t bundled_iconv_open(const char *to, const char *from)
{
    list_converters();
    return real_iconv_open(to, from);
}

/* The prompt needs C.UTF-8, which a machine without glibc does not have. */
char *bundled_setlocale(int category, const char *name)
{
    list_converters();
    if (!name || strcmp(name, "C.UTF-8") != 0 || getenv("LOCPATH"))
        return real_setlocale(category, name);
    (void)setenv("LOCPATH", locales, 1);
    char *result = real_setlocale(category, name);
    (void)unsetenv("LOCPATH");
    return result;
}
