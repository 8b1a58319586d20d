/* Temporary directories for real files. Those of a run that has died are removed by a later run. */
#ifndef SHOAL_SIM_SCRATCH_H
#define SHOAL_SIM_SCRATCH_H

#include <limits.h>
#include <stdbool.h>

struct sim_scratch {
    char path[PATH_MAX];
    int fd; /* Holds a lock while the directory is in use. */
};

void sim_scratch_open(struct sim_scratch *out);
/* Removes an entry with all its content. Returns false if it does not exist. */
bool sim_scratch_remove(const struct sim_scratch *s, const char *name);
void sim_scratch_close(const struct sim_scratch *s); /* Removes the directory. */

#endif
