/* Keeps lost files from returning with the modes that a disk has invented, which usually grant everything. */
#ifndef SHOAL_MIRROR_COPY_BACK_H
#define SHOAL_MIRROR_COPY_BACK_H

#include "cli/tree/transfer.h"

/* For the hook `listed`. It changes nothing unless the run stores such files in a folder that has lost some. */
void copy_back_mark(struct transfer *t);

#endif
