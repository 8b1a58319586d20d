/* Work on a backup directory that needs no swarm. */
#ifndef SHOAL_BACKUP_MAINTAIN_H
#define SHOAL_BACKUP_MAINTAIN_H

#include "cli/backup/format/digest_map.h"
#include "cli/backup/format/entries.h"
#include "cli/backup/format/keys.h"
#include "cli/backup/retention.h"
#include "cli/term/json.h"
#include "cli/term/progress.h"

/* The marks of a block. They share one table, because a backup can have millions of blocks. */
#define MARK_SIZE_MASK ((UINT64_C(1) << 24) - 1) /* valid with MARK_INTACT */
#define MARK_INTACT (UINT64_C(1) << 24)
#define MARK_USED (UINT64_C(1) << 25)
#define MARK_SHARED_SHIFT 32 /* above it: a number of snapshots that all have the block */

/* Reads each block once. */
struct verifier {
    const struct archive *archive;
    struct digest_map marks;
    uint64_t trusted_shares; /* unless it is 0: of a block that so many snapshots share, only the size is checked */
    struct progress progress;
    struct catalog *catalog;     /* of the versions that it checks */
    struct saved_keys keys;      /* for the names in its reports */
    catalog_visitor *on_corrupt; /* replaces those reports, unless it is NULL */
    void *ctx;
};
void verifier_init(struct verifier *v, const struct archive *archive);
void verifier_release(struct verifier *v);
/* Reports a version with a corrupt or missing block, and returns false. A lost version has no blocks, and passes. */
bool verifier_check(struct verifier *v, uint64_t snapshot, const char *name, const struct saved_version *saved,
                    bool is_current);

/* Prints the snapshots of a backup. With `verify` it reads all their blocks. */
int maintain_report(const char *path, bool verify, bool json);
/* Prints the remedy for corrupt snapshots. */
void maintain_advise(const struct archive *archive, bool is_newest_corrupt);
/* Removes the versions with a corrupt or missing block from a catalogue, and returns their number. It passes each to
 * `on_corrupt`, or reports it if that is NULL. */
uint64_t maintain_drop_corrupt(const struct archive *archive, const struct saved_snapshot *snapshot,
                               struct catalog *catalog, catalog_visitor *on_corrupt, void *ctx);
/* Reports the versions that the swarm had lost, and returns their number. */
uint64_t maintain_report_lost(const struct saved_snapshot *snapshot, struct catalog *catalog);
void maintain_drop_lost(const struct saved_snapshot *snapshot, struct catalog *catalog);
/* prune.c: removes the snapshots that retention_decide lets go, and then the blocks that no other one uses. Fails if a
 * snapshot that stays is corrupt. */
int maintain_prune(struct archive *archive, struct saved_retention retention, const struct retention_evidence *evidence,
                   bool is_disk_full);

/* A snapshot's number, time and totals: as a line without its end, or as members of a JSON object. */
void maintain_print_saved_snapshot(const struct saved_snapshot *snapshot, const struct catalog_totals *totals);
void maintain_put_saved_snapshot(struct json_writer *writer, const struct saved_snapshot *snapshot,
                                 const struct catalog_totals *totals);

#endif
