/* The name, zone, role and capacity of a node. The member table is their authority. The data directory holds two files:
 *
 *   settings  the capacity from the member table, which is needed before the stores are opened
 *   options   --zone, --role and --capacity of the last start, and changes to them that are not committed yet
 *
 * Functions that take a directory return 0, or an error that dir->error describes. */
#ifndef SHOAL_SETTINGS_H
#define SHOAL_SETTINGS_H

#include "node/datadir/datadir.h"
#include "cli/daemon/node_options.h"

#define SETTINGS_TEXT_MAX 512

/* The contents of the file `options`. */
struct settings_history {
    struct member_settings given;   /* at the latest start */
    struct member_settings pending; /* options that changed between two starts, until the member table has them */
    const char *corrupt_file;       /* `settings` or `options` was unreadable at this start, and counted as missing */
};

/* Records this start's options durably. *ret_allowed is the number of bytes that the node may use, or 0 for all. */
int settings_load(struct datadir *dir, const struct node_options *o, struct settings_history *ret_history,
                  uint64_t *ret_allowed);
/* Records that the pending changes are committed, and clears them. */
int settings_committed(struct datadir *dir, struct settings_history *history);
/* Stores the capacity from the node's row in the member table. */
int settings_keep(struct datadir *dir, const struct member *own);
/* Writes a log message about options that differ from the member table and are ignored, or "" if there are none. */
void settings_compare(const struct node_options *o, const struct settings_history *history, const struct member *own,
                      char out[SETTINGS_TEXT_MAX]);

/* Writes the settings as operands of 'shoal set', separated by spaces. */
void settings_format(const struct member_settings *s, char out[SETTINGS_TEXT_MAX]);

#endif
