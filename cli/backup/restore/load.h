/* Loads a snapshot into a swarm. Every step can be repeated, so that a restore can resume. */
#ifndef SHOAL_BACKUP_LOAD_H
#define SHOAL_BACKUP_LOAD_H

#include "cli/backup/format/listing.h"
#include "cli/backup/restore/partial.h"
#include "cli/term/connect.h"
#include "cli/term/progress.h"

/* While a restore is unfinished, this key names its snapshot. */
#define LOAD_SPACE "shoal-restore"
#define LOAD_KEY "snapshot"

struct load_params {
    const struct cli_args *args;
    struct shoal *shoal;
    const struct archive *archive;
    const struct saved_snapshot *snapshot;
    struct catalog *catalog;
    bool force;   /* skip load_check_space */
    uint32_t era; /* of the new swarm; load_saved_snapshot sets it */
};

struct load_result {
    bool resumed;
    uint64_t sent_bytes;
};

/* Refuses a swarm that has data, unless that comes from an unfinished restore of this snapshot. */
int load_saved_snapshot(struct load_params *p, struct load_result *out);

/* load_check.c: refuses a snapshot that cannot fit, and warns of one that may not. */
int load_check_space(const struct load_params *params);
/* load_check.c: warns if the files that the swarm lacks may not fit. `folder` precedes their names, and may be "". */
void load_warn_of_space(const struct cli_args *args, struct catalog *catalog, const char *folder,
                        bool with_old_versions);

/* A restore sends names and bytes as they were saved. This refuses buckets that are now encrypted differently. */
int load_check_keys(const struct cli_args *args, struct catalog *catalog, bool replaces_records);

/* Before its selected files: creates a missing bucket as it was saved, and warns if an existing one is weaker. */
int load_selected_bucket(const struct partial_params *params, struct shoal *shoal, const struct catalog_item *item);

/* Guards a name against all tokens before the era. */
int load_fence(struct shoal *shoal, const struct catalog_item *item, uint64_t era);

/* load_space.c: the start of the catalogue's keys for the keys of a space. The caller frees it. */
char *load_keys_prefix(const char *space);
/* load_space.c: stores the saved keys and settings of a space. */
int load_space(struct shoal *shoal, struct catalog *catalog, const char *name);

struct space_rollback {
    const char *name;
    bool overwrite, dry_run;
    uint64_t saved, replaced, removed; /* output: the snapshot's keys; present keys with another value; all others */
};
/* load_space.c: makes a space of a running swarm equal to the saved one, at higher revisions than either had. */
int load_space_over(const struct load_params *params, struct space_rollback *rollback);

/* The state that the uploads of one restore share between threads. */
struct load_sender {
    const struct archive *archive;
    struct progress progress;
    atomic_uint_fast64_t sent_bytes;
    atomic_bool corrupt;      /* a block of the backup is */
    struct file_users *users; /* NULL if the restore itself brings the S3 keys, or stores no new file */
    atomic_bool has_warned_of_master_key, has_warned_of_users;
};
/* load_files.c: drops the S3 owner and ACL of a saved file if they might mean other keys in this swarm. `system` then
 * points into `space`, which must be empty. */
int load_fit_users(struct load_sender *sender, struct shoal *shoal, const char *shown_name, struct buf *space,
                   struct shoal_system *system);
/* load_files.c: stores the content of a saved version. It does not report CLI_PRECONDITION. */
int load_content(struct load_sender *sender, struct shoal *shoal, const char *name, const struct saved_version *version,
                 struct shoal_change_options *options, struct shoal_version *ret_version);

struct file_history {
    const char *name;
    const json_t *versions; /* as in a catalogue */
    bool removed;
    bool is_copy; /* The versions were saved under another name, and lose their S3 owner and ACL. */
};
/* load_files.c: whether the swarm has the first versions of the file, and nothing else under its name. */
bool load_is_beginning(const struct listed_name *listed, const struct file_history *file);
/* load_files.c: stores the versions from `first` on, and then the removal, on top of `listed`, which may be NULL.
 * Returns CLI_PRECONDITION, without a message, if the name has changed meanwhile. */
int load_versions(struct load_sender *sender, struct shoal *shoal, const struct file_history *file, size_t first,
                  const struct listed_name *listed);

/* load_files.c: refuses a plain version if the name now has an object with server-side encryption. */
int load_protect_sse(struct shoal *shoal, const char *name, const struct saved_version *version);
/* load_files.c: for a name that has the saved content. Warns once in a restore if it has another master key. */
void load_compare_master_key(struct load_sender *sender, struct shoal *shoal, const char *name,
                             const struct saved_version *version);

struct tree_load {
    const struct cli_args *args;
    struct catalog *catalog; /* without lost versions */
    struct load_sender *sender;
    struct histories *histories; /* NULL unless it is a step of a merge */
    bool is_whole;               /* directories that exist get their saved attributes too */
    bool overwrite, dry_run, json;
    atomic_uint_fast64_t restored, repaired, unchanged, failed; /* output */
};
/* load_tree.c: stores the files of the buckets with the layout fs, which must exist unless it is a dry run. */
int load_trees(struct tree_load *params);

/* load_files.c: stores the versions that the swarm lacks, and then compares the digests of all. The buckets must keep
 * all old versions meanwhile. */
int load_files(const struct load_params *params, uint64_t *ret_sent_bytes);

#endif
