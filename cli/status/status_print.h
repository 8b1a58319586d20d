/* The state of the swarm as `status` shows it: for people, and for programs. */
#ifndef SHOAL_STATUS_PRINT_H
#define SHOAL_STATUS_PRINT_H

#include <stdio.h>

#include "cli/lib/shoal.h"

struct status_page {
    const struct shoal_swarm *swarm;
    uint64_t time_ms;   /* since 1970 */
    uint64_t repair_ms; /* an estimate of the time until all arcs have their replicas; 0: unknown */
};

/* all: also the members that are gone. */
void status_print_text(FILE *out, const struct status_page *a, bool all);
/* One object, and the end of the line. */
void status_print_json(FILE *out, const struct status_page *a, bool all);

#endif
