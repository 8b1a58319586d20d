/* Reports a failed CHECK and aborts the process. */
#include "crypto/check.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

_Noreturn void check_failed(const char *expression, const char *file, int line) {
    /* After a broken invariant the state cannot be trusted, so nothing more may be written or acknowledged. */
    const char *why = errno == ENOMEM ? ": out of memory" : ""; /* the rule is in node/README.md */
    (void)fprintf(stderr, "shoal: %s:%d: check failed: %s%s\n", file, line, expression, why);
    abort();
}
