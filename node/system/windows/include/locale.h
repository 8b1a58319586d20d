/* No locale is installed. fnmatch needs none for UTF-8. */
#ifndef SHOAL_WINDOWS_LOCALE_H
#define SHOAL_WINDOWS_LOCALE_H

#include_next <locale.h>

typedef void *locale_t;

#define newlocale(categories, name, base) ((locale_t)0)
#define uselocale(locale) (locale)
#define freelocale(locale) ((void)(locale))

#endif
