/* Makes the tarball's glibc use its own converters and locale. Only environment variables can name their directory, and
 * child processes must not inherit those, so both are loaded before main(). */
#include <iconv.h>
#include <locale.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/proc/tarball.h"

#define UTF8_LOCALE "C.UTF-8"
#define VARIABLE_SIZE (PATH_MAX + 64)

/* The linker's option --wrap sends the program's calls of newlocale(3) to the first. */
locale_t wrapped_newlocale(int mask, const char *name, locale_t base) __asm__("__wrap_newlocale");
locale_t real_newlocale(int mask, const char *name, locale_t base) __asm__("__real_newlocale");

static locale_t utf8;

__attribute__((constructor)) static void load_glibc_files(void) {
    char prefix[PATH_MAX], converters[VARIABLE_SIZE], locales[VARIABLE_SIZE];
    if (!tarball_uses_own_glibc(prefix)) {
        return;
    }
    (void)snprintf(converters, sizeof(converters), "GCONV_PATH=%s" TARBALL_GLIBC, prefix);
    (void)snprintf(locales, sizeof(locales), "LOCPATH=%s" TARBALL_GLIBC, prefix);
    char **inherited = environ;
    environ = (char *[]){converters, locales, NULL};

    iconv_t first = iconv_open("UTF-8", "UCS-4"); /* glibc reads its list of converters only once */
    if ((intptr_t)first != -1) {
        iconv_close(first);
    }
    utf8 = real_newlocale(LC_CTYPE_MASK, UTF8_LOCALE, NULL);
    environ = inherited;
}

locale_t wrapped_newlocale(int mask, const char *name, locale_t base) {
    if (utf8 && !base && mask == LC_CTYPE_MASK && strcmp(name, UTF8_LOCALE) == 0) {
        return duplocale(utf8);
    }
    return real_newlocale(mask, name, base);
}
