/* Makes the C library's resolver retry sooner, unless the environment sets a timeout. */
#include "node/datadir/resolver.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define OPTIONS_MAX 512

/* With five attempts, a slow server still has 5 s to respond. See resolv.conf(5). */
void resolver_shorten_timeout(void) {
    char options[OPTIONS_MAX];
    const char *given = getenv("RES_OPTIONS");
    if (!given) {
        given = "";
    }
    if (strstr(given, "timeout:")) {
        return;
    }
    int size = snprintf(options, sizeof(options), "timeout:1 attempts:5 %s", given);
    if (size > 0 && (size_t)size < sizeof(options)) {
        (void)setenv("RES_OPTIONS", options, 1);
    }
}
