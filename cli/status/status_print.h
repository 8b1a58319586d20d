/* Prints the output of `status`, as text or JSON. */
#ifndef SHOAL_STATUS_PRINT_H
#define SHOAL_STATUS_PRINT_H

#include <stdio.h>

#include "cli/lib/shoal.h"

struct status_page {
    const struct shoal_swarm *swarm;
    uint64_t time_ms; /* since 1970 */
    bool hides_files; /* JSON: the reader may not see the names of files */
    bool is_for_terminal;
};

/* `all` includes the members that have left. */
void status_print_text(FILE *out, const struct status_page *page, bool all);
/* For a terminal: the verdict, the tolerance, the free space, and one line for each member. */
void status_print_brief(FILE *out, const struct status_page *page, bool all);
/* Prints one object and a newline. */
void status_print_json(FILE *out, const struct status_page *page, bool all);

#endif
