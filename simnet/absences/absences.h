/* Enumerates the absences of hosts in small layouts, and judges what each one costs (I27). README.md has the rules. */
#ifndef SHOAL_ABSENCES_H
#define SHOAL_ABSENCES_H

#include "simnet/runner/run.h"

#define ABSENCE_NAME_SIZE 64
#define ABSENCE_NAMES_MAX 4096

struct absence_names {
    size_t count;
    char names[ABSENCE_NAMES_MAX][ABSENCE_NAME_SIZE];
};

/* These two add the names that match a shell pattern: of the baseline's rows, or of all histories of the layouts. */
void absences_list_recorded(const char *pattern, struct absence_names *out);
void absences_list_possible(const char *pattern, struct absence_names *out);

/* Runs the history options->absence, and compares it with its row of the baseline. */
void absences_play(const struct run_options *options, struct run_result *result);
/* Runs the history as the previous release, and prints its row on standard output, unless no node goes out. */
void absences_record(const struct run_options *options, struct run_result *result);

#endif
