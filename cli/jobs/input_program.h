/* Recognizes the inputs that are a job's code. A schedule pins those, so that its signature decides what runs. */
#ifndef SHOAL_JOB_INPUT_PROGRAM_H
#define SHOAL_JOB_INPUT_PROGRAM_H

#include "cli/jobs/input_pin.h"

/* Whether the input has the name of a program, or the command runs it or a file below it. */
bool input_is_program(shoal_strings command, const char *name);
/* Whether a directory holds such a file, or an executable one without an extension. */
bool input_listing_has_program(shoal_strings command, const struct input_listing *listing);

#endif
