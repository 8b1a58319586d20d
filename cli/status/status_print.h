/* The state of the swarm as `status` shows it: for people, and for programs. */
#ifndef SHOAL_STATUS_PRINT_H
#define SHOAL_STATUS_PRINT_H

#include <stdio.h>

#include "cli/status/verdict.h"

struct swarm_answer {
    struct client_message status; /* a STATUS_REPLY */
    struct client_member *members;
    uint32_t count;
    struct facts facts;
    uint64_t asked_ms; /* since 1970 */
    struct swarm_verdict verdict;
    uint64_t repaired_ms; /* from now, about: all arcs have what they should; 0: that cannot be told */
};

/* all: also the members that are gone. */
void status_print_text(FILE *out, const struct swarm_answer *a, bool all);
/* One object, and the end of the line. */
void status_print_json(FILE *out, const struct swarm_answer *a, bool all);

#endif
