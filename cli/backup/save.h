/* Reads a swarm into a catalogue, and its files into the blocks of a backup. */
#ifndef SHOAL_BACKUP_SAVE_H
#define SHOAL_BACKUP_SAVE_H

#include "cli/backup/entries.h"
#include "cli/term/connect.h"

struct save_params {
    const struct cli_args *args;
    struct shoal *shoal;
    struct archive *archive;
    struct catalog *previous; /* versions that it has are not read again, */
    bool full;                /* unless this is set */
};

/* Adds the buckets and the files, with a mark on each lost version. Sets *ret_read_bytes to the size of the content
 * that was downloaded. */
int save_files(const struct save_params *p, struct catalog *out, uint64_t *ret_read_bytes);
/* Adds the spaces, each at one revision. Counts the keys that it leaves out because they have a lease. */
int save_spaces(struct shoal *s, struct catalog *out, uint64_t *ret_leased_keys);
int save_fences(struct shoal *s, struct catalog *out);

#endif
