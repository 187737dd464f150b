/* Linked into the programs of the archive only. It makes the bundled C library independent of the
 * machine's, and leaves nothing in the environment that other programs would inherit. */
#include "deploy/archive/loader.h"

#include <limits.h>
#include <locale.h>
#include <nss.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

static char locales[PATH_MAX + 32];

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
}

/* The linker's --wrap gives these their names. */
char *real_setlocale(int category, const char *name) __asm__("__real_setlocale");
char *bundled_setlocale(int category, const char *name) __asm__("__wrap_setlocale");

/* The prompt needs C.UTF-8, which a machine without glibc does not have. */
char *bundled_setlocale(int category, const char *name)
{
    if (!name || strcmp(name, "C.UTF-8") != 0 || getenv("LOCPATH"))
        return real_setlocale(category, name);
    (void)setenv("LOCPATH", locales, 1);
    char *result = real_setlocale(category, name);
    (void)unsetenv("LOCPATH");
    return result;
}
