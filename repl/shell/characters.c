#include "repl/shell/characters.h"

#include <langinfo.h>
#include <limits.h>
#include <locale.h>
#include <stdbool.h>
#include <string.h>
#include <wctype.h>

#define LONE_BYTE 0xdc00 /* plus the byte, 0x80 to 0xff */

void characters_start(void)
{
    /* The C locale knows only ASCII, and libedit would drop every other byte that is typed. */
    if (!setlocale(LC_CTYPE, "") || !strcmp(nl_langinfo(CODESET), "ANSI_X3.4-1968"))
        (void)setlocale(LC_CTYPE, "C.UTF-8");
}

/* libedit looks up characters below U+0100 in its table of key bindings, which inserts only the
 * printable ones. */
static bool is_key_binding(wchar_t character)
{
    return character >= 0x80 && character < 0x100 && !iswprint((wint_t)character);
}

size_t characters_read(const char *bytes, size_t length, wchar_t *ret_character)
{
    mbstate_t state = {0};
    size_t taken = mbrtowc(ret_character, bytes, length, &state);
    if (taken == (size_t)-2 && length < MB_LEN_MAX)
        return 0;
    if (taken <= length && !is_key_binding(*ret_character))
        return taken ? taken : 1; /* mbrtowc returns 0 for a NUL */
    *ret_character = LONE_BYTE | (unsigned char)bytes[0];
    return 1;
}

void characters_to_bytes(const wchar_t *characters, size_t count, struct buffer *into)
{
    for (size_t i = 0; i < count; i++) {
        char bytes[MB_LEN_MAX] = {(char)(characters[i] & 0xff)};
        mbstate_t state = {0};
        bool is_lone = ((unsigned)characters[i] & ~0x7fu) == (LONE_BYTE | 0x80);
        size_t length = is_lone ? 1 : wcrtomb(bytes, characters[i], &state);
        if (length != (size_t)-1)
            buffer_append(into, bytes, length);
    }
}

void characters_from_bytes(const char *bytes, size_t length, struct buffer *into)
{
    wchar_t character;
    while (length > 0) {
        size_t taken = characters_read(bytes, length, &character);
        if (!taken) { /* the text ends within a character */
            character = LONE_BYTE | (unsigned char)bytes[0];
            taken = 1;
        }
        buffer_append(into, &character, sizeof(character));
        bytes += taken;
        length -= taken;
    }
    character = L'\0';
    buffer_append(into, &character, sizeof(character));
}
