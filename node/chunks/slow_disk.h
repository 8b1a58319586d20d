/* Recognizes a disk that works, but commits chunks so slowly that writers should not wait for it. */
#ifndef SHOAL_SLOW_DISK_H
#define SHOAL_SLOW_DISK_H

#include "node/chunks/chunks.h"

/* Examines the commits since the last call, and logs a change. Call it about once a second. */
void slow_disk_check(struct chunks *c);
/* The recent duration of a commit if the local disk is slow, and otherwise 0. */
uint64_t slow_disk_commit_ms(const struct chunks *c);

#endif
