/* Replaces crypto/check.c in the installed library, which must not print. A failed check is a bug in the library, never
 * a lack of memory, and continuing could corrupt the caller's data. */
#include "crypto/check.h"

#include <stdlib.h>

_Noreturn void check_failed(const char *expression, const char *file, int line) {
    (void)expression;
    (void)file;
    (void)line;
    abort();
}
