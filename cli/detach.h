/* A process that goes on after the command has returned. */
#ifndef SHOAL_DETACH_H
#define SHOAL_DETACH_H

#include <sys/types.h>

/* As fork(2). The child has a session of its own, and holds nothing open that the caller of the command may wait for:
 * all its descriptors are closed or lead nowhere. Only `input`, unless it is -1, stays, as its standard input. */
pid_t detach(int input);

#endif
