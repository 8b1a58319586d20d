/* A command whose output is stored. The output counts only if the command exits with status 0. */
#ifndef SHOAL_PIPED_H
#define SHOAL_PIPED_H

#include "cli/proc/supervisor.h"

struct piped {
    char **argv; /* NULL if there is no command */
    struct supervisor supervisor;
};

/* Returns a descriptor with the command's output, or -1 with errno. */
int piped_start(struct piped *p);
/* Waits for the command after the end of its output. Returns 0 if it succeeded, and prints an error otherwise. */
int piped_end(struct piped *p);
/* Stops the command and its descendants, if it is still running. */
void piped_stop(struct piped *p);

#endif
