/* Restores the current version of each file in a catalogue, beside other data. The functions print their summary. */
#ifndef SHOAL_BACKUP_PARTIAL_H
#define SHOAL_BACKUP_PARTIAL_H

#include "cli/backup/format/keys.h"
#include "cli/term/command.h"

#define PARTIAL_WORKERS 48

struct partial_params {
    const struct cli_args *args;
    const struct archive *archive;
    struct catalog *catalog; /* without lost versions */
    const struct saved_keys *keys;
    bool overwrite;       /* replace files that differ */
    bool updates_buckets; /* --bucket-settings */
    bool only_repairs;    /* outside file systems, store no file that is missing or differs */
    bool no_owners, no_xattrs;
    bool dry_run, json;
};

/* partial.c: into a running swarm. It also repairs the saved versions that the swarm has but cannot read. */
int partial_restore(const struct partial_params *params);
/* Takes an item of the kind "parent". Returns true, and its version, if it is not selected itself and may deny some
 * users access to the selected files. A restore must not replace such a directory with a default one. */
bool partial_needs_parent(const struct partial_params *params, const struct catalog_item *parent,
                          struct saved_version *out);
/* partial.c: only repairs them, outside file systems, and prints no summary. */
int partial_repair(const struct partial_params *params, uint64_t *ret_repaired, uint64_t *ret_failed);
/* extract.c: into DIRECTORY/BUCKET/KEY, without a swarm. */
int partial_extract(const struct partial_params *params, const char *directory);
/* extract.c: into FOLDER/BUCKET/KEY, in any kind of bucket. */
int partial_copy(const struct partial_params *params, const char *folder);

#endif
