/* Loads a snapshot into a swarm. Every step can be repeated, so that a restore can resume. */
#ifndef SHOAL_BACKUP_LOAD_H
#define SHOAL_BACKUP_LOAD_H

#include "cli/backup/catalog.h"
#include "cli/term/connect.h"

/* While a restore is unfinished, this key names its snapshot. */
#define LOAD_SPACE "shoal-restore"
#define LOAD_KEY "snapshot"

struct load_params {
    const struct cli_args *args;
    struct shoal *shoal;
    const struct archive *archive;
    const struct saved_snapshot *snapshot;
    const struct catalog *catalog;
};

struct load_result {
    bool resumed;
    uint64_t sent_bytes;
};

/* Refuses a swarm that has data, unless that comes from an unfinished restore of this snapshot. */
int load_snapshot(const struct load_params *p, struct load_result *out);

/* load_files.c: stores the versions that the swarm lacks, and then compares the digests of all. The buckets must keep
 * all old versions meanwhile. */
int load_files(const struct load_params *p, uint64_t *ret_sent_bytes);

#endif
