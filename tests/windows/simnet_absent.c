/* Takes the place of the simulator's code that needs fork(2), holes or file size limits. */
#include <stdio.h>
#include <stdlib.h>

static void refuse(void) {
    fputs("shoal-simnet: ranges of seeds, minimizing and runs on real files need Linux\n", stderr);
    exit(EXIT_FAILURE);
}

#define ABSENT(name) void name(void) __attribute__((alias("refuse")))

ABSENT(minimize);
ABSENT(pool_play);
ABSENT(lmdb_file_open);
ABSENT(lmdb_file_reopen);
ABSENT(lmdb_file_close);
ABSENT(lmdb_file_replace);
ABSENT(lmdb_file_replace_numbered);
ABSENT(lmdb_file_count_deleted);
ABSENT(lmdb_limit_writes);
ABSENT(sim_scratch_open);
ABSENT(sim_scratch_remove);
ABSENT(sim_scratch_close);
