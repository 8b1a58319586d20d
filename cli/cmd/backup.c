/* shoal backup: writes a snapshot of a running swarm into a local directory. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "cli/backup/restore/era.h"
#include "cli/backup/restore/load.h"
#include "cli/backup/maintain.h"
#include "cli/backup/format/place.h"
#include "cli/backup/save/save.h"
#include "cli/term/format.h"
#include "cli/term/health_warning.h"
#include "cli/term/json.h"
#include "cli/term/local_args.h"
#include "cli/bucket/description.h"
#include "cli/bucket/losses.h"
#include "cli/term/name_args.h"
#include "cli/term/options.h"
#include "cli/tree/disk/node_guard.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/s3_config.h"
#include "node/system/disk.h"
#include "node/system/system.h"

/* A run that fills the disk frees its temporary files when it ends, so a full disk has up to this much free space. */
#define FULL_DISK_BYTES (UINT64_C(16) << 20)
#define FULL_DISK_PERCENT 1
#define SAFE_DEFAULTS_PROTOCOL 16 /* came with ARCHIVE_FORMAT_SAFE_DEFAULTS */

static const struct saved_retention automatic_retention = {.keep = ARCHIVE_KEEP_DEFAULT, .keeps_days = true};

struct backup_run {
    bool json, full;
    const char *space; /* NULL: the whole swarm */
    struct shoal *shoal;
    struct archive archive;
    struct digest swarm;
    struct saved_retention retention; /* `keep` is 0 until it is known */
    atomic_int full_errno;            /* see struct archive */
    struct saved_snapshot snapshot;   /* the new one */
    struct catalog previous, catalog, rules;
    bool previous_has_gaps;
    json_t *gaps; /* see save_params */
    struct catalog_totals totals;
    uint64_t read_bytes, leased_keys;
    uint64_t previous_number;
    struct retention_evidence evidence;
};

static int check_not_restoring(struct shoal *shoal) {
    const struct shoal_key *key;
    struct shoal_op *op = shoal_kv_get(shoal, LOAD_SPACE, LOAD_KEY, NULL);
    int status = shoal_key_next(op, &key);
    int rc = CLI_DONE;
    if (status != SHOAL_ERR_NOT_FOUND) {
        rc = cli_report(op, status);
    }
    shoal_op_free(op);
    if (status == 0) {
        cli_error("the swarm has an unfinished restore; run 'shoal restore' again to finish it");
        return CLI_PRECONDITION;
    }
    return rc;
}

/* Builds on the newest snapshot that is readable, and inherits its retention. */
static void load_previous(struct backup_run *b) {
    struct saved_snapshot previous;
    for (size_t i = b->archive.count; i-- > 0;) {
        if (saved_snapshot_read(&b->archive, b->archive.numbers[i], &previous) == CLI_DONE) {
            if (b->retention.keep == 0) {
                b->retention = previous.retention;
            }
            b->snapshot.bookmark = previous.bookmark;
            b->previous_number = b->archive.numbers[i];
            b->previous_has_gaps = previous.has_gaps;
            (void)catalog_load(&b->archive, &previous, &b->previous);
            json_decref(previous.catalog);
            break;
        }
    }
    if (b->retention.keep == 0) {
        b->retention = automatic_retention;
    }
    b->snapshot.retention = b->retention;
}

static int fill_with_keys(struct backup_run *b, const struct save_params *params) {
    const size_t other_gaps = json_object_size(b->gaps);
    TRY(save_spaces(params, b->space, &b->catalog, &b->leased_keys));
    b->snapshot.lacks_keys = json_object_size(b->gaps) > other_gaps;
    return CLI_DONE;
}

static int fill_with_space(struct backup_run *b) {
    const struct save_params params = {.shoal = b->shoal, .gaps = b->gaps};
    (void)shoal_skip_corrupt(b->shoal, true);
    TRY(fill_with_keys(b, &params));
    (void)shoal_skip_corrupt(b->shoal, false);
    if (!catalog_has_space(&b->catalog, b->space)) {
        cli_error("backup: there is no space %s; 'shoal space ls' lists the spaces", b->space);
        return CLI_NOT_FOUND;
    }
    return CLI_DONE;
}

static int fill_with_swarm(struct backup_run *b, const struct cli_args *args) {
    const struct save_params params = {.args = args,
                                       .shoal = b->shoal,
                                       .archive = &b->archive,
                                       .previous = &b->previous,
                                       .full = b->full,
                                       .rules = &b->rules,
                                       .lacks_bucket = &b->evidence.lacks_bucket,
                                       .previous_has_gaps = b->previous_has_gaps,
                                       .gaps = b->gaps};
    (void)shoal_skip_corrupt(b->shoal, true);
    TRY(save_files(&params, &b->catalog, &b->read_bytes));
    TRY(fill_with_keys(b, &params));
    TRY(save_deleted_rules(&params, &b->catalog));
    save_end_part(&params, "list of", "buckets");
    TRY(save_fences(b->shoal, &b->catalog));
    save_end_part(&params, "list of", "fences");
    (void)shoal_skip_corrupt(b->shoal, false);
    return CLI_DONE;
}

/* The revisions of spaces reveal a rollback if the previous snapshot has no bookmark. A rescue only raises them. */
static int check_for_loss(struct backup_run *b) {
    const int action = save_shows_rollback(&b->previous, &b->catalog) ? SHOAL_BOOKMARK_REPORT : SHOAL_BOOKMARK_MOVE;
    TRY(losses_bookmark(b->shoal, NULL, action, &b->snapshot.bookmark, &b->evidence.is_rolled_back));
    return losses_stamp(b->shoal, NULL, &b->evidence.loss_stamp);
}

static bool has_s3_format(struct catalog *catalog) {
    char *key = catalog_key("space", S3_CONFIG_SPACE, S3_FORMAT_ROW);
    char *value = catalog_get(catalog, key);
    const bool exists = value != NULL;
    free(value);
    free(key);
    return exists;
}

/* Until then an operator may return to the previous release, which must be able to use the directory (I16). */
static bool is_upgrade_final(struct shoal *shoal) {
    const struct shoal_upgrade *upgrade;
    struct shoal_op *op = shoal_upgrade(shoal, SHOAL_UPGRADE_SHOW);
    const bool is_pending = shoal_upgrade_result(op, &upgrade) == 0 && upgrade->active < SAFE_DEFAULTS_PROTOCOL;
    shoal_op_free(op);
    return !is_pending;
}

static bool needs_safe_defaults(struct backup_run *b) {
    const bool may_keep_daily = b->retention.keeps_days && b->archive.count >= b->retention.keep;
    if (!may_keep_daily && !has_s3_format(&b->catalog)) {
        return false;
    }
    return b->archive.format >= ARCHIVE_FORMAT_SAFE_DEFAULTS || is_upgrade_final(b->shoal);
}

static int commit_catalog(struct backup_run *b) {
    catalog_count(&b->catalog, &b->totals);
    b->snapshot.lost_versions = b->totals.lost_versions;
    if (b->evidence.lacks_bucket || (b->evidence.is_rolled_back && b->snapshot.loss_stamp == 0)) {
        b->snapshot.loss_stamp = LOSSES_UNRECORDED;
    }
    b->snapshot.has_gaps = b->evidence.has_gaps = json_object_size(b->gaps) > 0;
    b->snapshot.format = b->totals.trees > 0 ? ARCHIVE_FORMAT_TREES : ARCHIVE_FORMAT_PACKS;
    if (b->totals.sse_buckets > 0 || b->totals.history_spaces > 0) {
        b->snapshot.format = ARCHIVE_FORMAT_SETTINGS;
    }
    if (needs_safe_defaults(b)) {
        b->snapshot.format = ARCHIVE_FORMAT_SAFE_DEFAULTS;
    }
    TRY(catalog_store(&b->archive, &b->catalog, &b->previous, &b->snapshot.catalog));
    return saved_snapshot_commit(&b->archive, &b->snapshot);
}

static bool has_filled_disk(const struct archive *archive) {
    struct statvfs fs;
    if (fstatvfs(archive->fd, &fs) != 0 || fs.f_blocks == 0) {
        return false;
    }
    const uint64_t size_bytes = (uint64_t)fs.f_blocks * fs.f_frsize, free_bytes = (uint64_t)fs.f_bavail * fs.f_frsize;
    if (faccessat(archive->fd, ARCHIVE_PROGRESS, F_OK, 0) != 0) {
        return free_bytes == 0; /* No run has failed, or it could not even begin. */
    }
    return free_bytes < MAX(FULL_DISK_BYTES, size_bytes / 100 * FULL_DISK_PERCENT);
}

static uint64_t read_free_bytes(const struct archive *archive) {
    struct statvfs fs;
    if (fstatvfs(archive->fd, &fs) != 0 || fs.f_blocks == 0) {
        return UINT64_MAX;
    }
    return (uint64_t)fs.f_bavail * fs.f_frsize;
}

/* Whether the last complete run, with today's record of loss, would have let snapshots go. */
static bool may_prune_early(const struct backup_run *b, struct saved_snapshot *ret_last,
                            struct retention_evidence *out) {
    if (b->retention.keep >= b->archive.count || retention_is_in_doubt(&b->evidence)) {
        return false;
    }
    if (saved_snapshot_read(&b->archive, b->archive.numbers[b->archive.count - 1], ret_last) != CLI_DONE) {
        return false;
    }
    json_decref(ret_last->catalog);
    uint64_t stamp;
    if (losses_stamp(b->shoal, NULL, &stamp) != CLI_DONE) {
        return false;
    }
    *out = (struct retention_evidence){
        .loss_stamp = stamp, .has_gaps = ret_last->has_gaps, .lacks_bucket = ret_last->loss_stamp == LOSSES_UNRECORDED};
    if (retention_is_in_doubt(out)) {
        return false;
    }
    const int rc = losses_bookmark(b->shoal, NULL, SHOAL_BOOKMARK_CHECK, &ret_last->bookmark, &out->is_rolled_back);
    return rc == CLI_DONE && !out->is_rolled_back;
}

static int reopen_archive(struct backup_run *b) {
    const char *path = b->archive.path;
    blocks_close(&b->archive);
    TRY(blocks_open(&b->archive, path, ARCHIVE_WRITE));
    return archive_prepare(&b->archive, &b->swarm);
}

/* A full disk cannot take the snapshot after which a lower --keep would remove the old ones. */
static int apply_lower_keep(struct backup_run *b) {
    struct retention_evidence evidence;
    struct saved_snapshot last;
    const size_t count = b->archive.count;
    if (b->retention.keep == 0 || !has_filled_disk(&b->archive) || !may_prune_early(b, &last, &evidence)) {
        return CLI_DONE;
    }
    const bool gives_up_days = last.retention.keeps_days && !b->retention.keeps_days;
    if (b->retention.keep >= last.retention.keep && !gives_up_days) {
        return CLI_DONE;
    }
    (void)maintain_prune(&b->archive, b->retention, &evidence, false); /* The new snapshot may fit even so. */
    TRY(reopen_archive(b));
    cli_note("the disk is full, so --keep has first deleted %zu of the %zu snapshots in %s", count - b->archive.count,
             count, b->archive.path);
    return CLI_DONE;
}

/* Daily snapshots yield to a full disk, so its error is final only when they are gone. */
static void defer_full_disk(struct backup_run *b) {
    b->full_errno = 0;
    if (b->retention.keeps_days && b->archive.count > b->retention.keep) {
        b->archive.full_errno = &b->full_errno;
    }
}

static int report_full_disk(struct backup_run *b) {
    b->archive.full_errno = NULL;
    errno = b->full_errno;
    return archive_fail(&b->archive, "write to", "");
}

/* Removes up to `most` daily snapshots, the oldest first, until more than `wanted_bytes` are free. Fails if it removes
 * none. A pack that cannot be rewritten meanwhile only postpones some of the gain. */
static int give_up_days(struct backup_run *b, const struct retention_evidence *evidence, size_t most,
                        uint64_t wanted_bytes) {
    const size_t count = b->archive.count;
    for (size_t i = 0; i < most; i++) {
        const size_t left = b->archive.count;
        b->archive.full_errno = &b->full_errno;
        (void)maintain_prune(&b->archive, b->retention, evidence, true);
        TRY(reopen_archive(b));
        (void)sys_sync_file_system(b->archive.fd); /* btrfs and ZFS free the space only then */
        if (b->archive.count == left || read_free_bytes(&b->archive) > wanted_bytes) {
            break;
        }
    }
    if (b->archive.count == count) {
        return report_full_disk(b);
    }
    cli_note("the disk is full, so the backup has deleted the oldest %zu of the %zu snapshots in %s",
             count - b->archive.count, count, b->archive.path);
    return CLI_DONE;
}

/* The removal also frees the blocks of the failed attempt, which are then downloaded again. So each failure may remove
 * more snapshots than the last, if those gain less than an eighth of that download. */
static int make_space_for_retry(struct backup_run *b, size_t failures) {
    struct retention_evidence evidence;
    const uint64_t written_bytes = b->archive.written_bytes;
    if (json_object_size(b->gaps) > 0 || !may_prune_early(b, &(struct saved_snapshot){0}, &evidence)) {
        return report_full_disk(b);
    }
    return give_up_days(b, &evidence, failures, written_bytes + written_bytes / 8);
}

static int prepare_archive(struct backup_run *b) {
    b->snapshot.began_ms = sys_wall_ms();
    /* This is first, because its refusal names the access that a backup needs. */
    TRY(era_save(b->shoal, &b->snapshot, &b->swarm));
    TRY(check_not_restoring(b->shoal));
    b->evidence.is_loss_unknown = losses_stamp(b->shoal, NULL, &b->snapshot.loss_stamp) != CLI_DONE;
    if (b->space) {
        TRY(fill_with_space(b)); /* first, so that a mistyped name does not claim the directory */
        b->swarm = archive_id_of_space(&b->swarm, b->space);
    }
    return archive_prepare(&b->archive, &b->swarm);
}

static int fill_and_commit(struct backup_run *b, const struct cli_args *args) {
    load_previous(b);
    defer_full_disk(b);
    if (!b->space) {
        TRY(fill_with_swarm(b, args));
    }
    b->evidence.is_loss_unknown |= check_for_loss(b) != CLI_DONE;
    if (b->full) {
        catalog_clear(&b->previous); /* the catalogue is written anew */
    }
    return commit_catalog(b);
}

/* The catalogue of a single space is complete before the first write, so it stays. */
static void forget_attempt(struct backup_run *b) {
    catalog_clear(&b->previous);
    json_decref(b->snapshot.catalog);
    b->snapshot.catalog = NULL;
    if (!b->space) {
        catalog_clear(&b->catalog);
        catalog_clear(&b->rules);
        b->leased_keys = 0;
    }
}

static int take_saved_snapshot(struct backup_run *b, const struct cli_args *args) {
    TRY(prepare_archive(b));
    TRY(apply_lower_keep(b));
    int rc = fill_and_commit(b, args);
    for (size_t failures = 1; rc != CLI_DONE && b->full_errno != 0; failures++) {
        forget_attempt(b);
        if (make_space_for_retry(b, failures) != CLI_DONE) {
            break;
        }
        rc = fill_and_commit(b, args);
    }
    if (rc != CLI_DONE) {
        cli_error("the backup is unfinished, and the kept snapshots are unchanged; run the command again to resume it");
        return rc;
    }
    place_remember(b->archive.path, args->dir, b->snapshot.began_ms);
    (void)unlinkat(b->archive.fd, ARCHIVE_PROGRESS, 0);
    /* This swarm lives on, so a restored one has not replaced it. */
    (void)unlinkat(b->archive.fd, ARCHIVE_RESTORED, 0);
    return CLI_DONE;
}

/* The removal of blocks rewrites packs, which needs space too. */
static int prune(struct backup_run *b) {
    for (;;) {
        defer_full_disk(b);
        const int rc = maintain_prune(&b->archive, b->retention, &b->evidence, false);
        if (b->full_errno == 0) {
            return rc;
        }
        TRY(reopen_archive(b));
        TRY(give_up_days(b, &b->evidence, 1, 0));
    }
}

static int print_result(const struct backup_run *b) {
    char read_size[FORMAT_SIZE_MAX], written_size[FORMAT_SIZE_MAX];
    const uint64_t written_bytes = b->archive.written_bytes;
    if (b->json) {
        struct json_writer writer = json_begin_object(stdout);
        maintain_put_saved_snapshot(&writer, &b->snapshot, &b->totals);
        JSON_PUT(&writer, json_uint("leased_keys", b->leased_keys), json_big_uint("read_bytes", b->read_bytes),
                 json_big_uint("written_bytes", written_bytes));
        json_end(&writer);
    } else {
        maintain_print_saved_snapshot(&b->snapshot, &b->totals);
        format_size(b->read_bytes, read_size);
        format_size(written_bytes, written_size);
        printf("; read %s, wrote %s\n", read_size, written_size);
    }
    return cli_finish_output();
}

/* A backup in a data directory would fill the node's disk, and be lost or wiped with it. */
static bool is_in_node(const struct cli_args *args, const char *path) {
    char copy[PATH_MAX];
    struct node_guard guard;
    (void)snprintf(copy, sizeof(copy), "%s", path);
    int fd = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        fd = open(dirname(copy), O_PATH | O_DIRECTORY | O_CLOEXEC);
    }
    if (fd < 0) {
        return false;
    }
    node_guard_init(&guard, args->dir);
    const bool found = node_guard_encloses(&guard, fd);
    close(fd);
    return found;
}

static int write_archive(struct backup_run *b, const struct cli_args *args, const char *path) {
    TRY(bucket_require_admin(b->shoal, "backup"));
    TRY(blocks_open(&b->archive, path, ARCHIVE_WRITE));
    if (b->archive.is_new) {
        place_note_first_backup(path);
    }
    TRY(take_saved_snapshot(b, args));
    return print_result(b);
}

static void report_doubt(const struct backup_run *b) {
    if (b->evidence.is_rolled_back) { /* first, because no later run sees it */
        cli_error("the swarm was rolled back to a state from before snapshot %" PRIu64
                  ", so it may lack files, and removed S3 keys and clients may be back; "
                  "restore from that snapshot with --snapshot %" PRIu64
                  " (rescue-rollback.md, \"When the backup is newer\"), and then run 'shoal lost --accept'",
                  b->previous_number, b->previous_number);
    } else if (b->evidence.has_gaps) {
        cli_error("earlier snapshots are kept until that is repaired; restore or remove the files that the nodes' logs "
                  "name, or run 'shoal rescue --repair' on the stopped node");
    } else if (b->evidence.is_loss_unknown) {
        cli_error("the snapshot is stored, but the record of loss is unreadable, so no earlier one is removed; follow "
                  "'shoal status'");
    } else if (b->evidence.lacks_bucket) {
        cli_error("the snapshot has all other buckets; earlier snapshots are kept until the lost one is removed");
    }
}

static int back_up(struct backup_run *b, const struct cli_args *args) {
    const char *path = args->operands[0];
    if (strcmp(path, "-") == 0 || names_has_scheme(path)) {
        cli_error("backup: '%s' is not a local directory; back up to one, and copy or archive it afterwards", path);
        return CLI_USAGE;
    }
    if (is_in_node(args, path)) {
        cli_error("backup: %s belongs to the data directory of a node; choose a directory on another disk", path);
        return CLI_FAILED;
    }
    TRY(place_check_target(path, args->dir));

    int rc = cli_connect(args, NULL, -1, &b->shoal);
    if (rc != CLI_DONE) {
        return rc;
    }

    struct shoal_op *health = shoal_health_check(b->shoal);
    catalog_init(&b->previous, &b->archive);
    catalog_init(&b->catalog, &b->archive);
    catalog_init(&b->rules, &b->archive);
    b->gaps = record_pack("{}");
    rc = write_archive(b, args, path);
    for (void *at = json_object_iter(b->gaps); at; at = json_object_iter_next(b->gaps, at)) {
        cli_error("the %s has metadata that is corrupt on every node", json_object_iter_key(at));
    }
    json_decref(b->gaps);
    catalog_clear(&b->rules);
    bool is_incomplete = false;
    if (rc == CLI_DONE) {
        is_incomplete = maintain_report_lost(&b->snapshot, &b->catalog) > 0;
    }
    if (is_incomplete) {
        cli_error("the snapshot has all other files; 'shoal restore --list --snapshot all BACKUP NAME' finds earlier "
                  "copies of a lost one");
    }

    health_warning_finish(health, NULL, &(bool){false});
    shoal_close(b->shoal);
    catalog_clear(&b->previous);
    catalog_clear(&b->catalog);
    if (rc == CLI_DONE) {
        report_doubt(b);
        const int pruned = prune(b);
        if (pruned != CLI_DONE || is_incomplete || retention_is_in_doubt(&b->evidence)) {
            rc = CLI_DEGRADED;
        }
    }
    json_decref(b->snapshot.catalog);
    blocks_close(&b->archive);
    return rc;
}

static int backup_run(struct cli_args *args) {
    struct backup_run b = {0};
    if (cli_parse(args, &b) == CLI_STOP) {
        return args->exit;
    }
    if (cli_need_operands(args, 1, 1, "BACKUP, a local directory") == CLI_STOP) {
        return args->exit;
    }
    local_convert_operand(args, 0);
    const bool verify = cli_given(args, "verify");
    if (verify && (b.full || b.retention.keep > 0)) {
        return cli_refuse(args, "backup: --verify changes nothing, so it takes neither --full nor --keep");
    }
    if (verify && b.space) {
        return cli_refuse(args, "backup: --verify checks all of BACKUP, so it takes no --space");
    }
    if (b.space && shoal_check_name(b.space, strlen(b.space), NULL) != 0) {
        return cli_refuse(args, "backup: --space needs the name of a space, as 'shoal space ls' shows it");
    }
    if (verify) {
        return maintain_report(args->operands[0], true, b.json);
    }
    return back_up(&b, args);
}

static int read_keep(const struct cli_value *value) {
    struct backup_run *b = value->state;
    if (strcmp(value->text, "auto") == 0) {
        b->retention = automatic_retention;
        return CLI_END;
    }
    b->retention.keeps_days = false;
    return cli_read_count(value);
}

static const struct cli_option options[] = {
    {"keep", 0, "N",
     "Keep only the newest N intact snapshots, also in later runs. The default, 'auto', keeps the newest 7, and the "
     "first of each day for 30 days while the disk has space.",
     CLI_INTEGER(read_keep, struct backup_run, retention.keep, 1, ARCHIVE_KEEP_MAX),
     .refusal = "backup: --keep needs 'auto' or a number from 1 to {most}"},
    {"space", 0, "NAME", "Save only this space. It needs a BACKUP directory of its own.",
     CLI_TEXT(struct backup_run, space)},
    {"full", 0, NULL, "Read all files again, and repair corrupt blocks in BACKUP.", CLI_FLAG(struct backup_run, full)},
    {"verify", 0, NULL, "Check every snapshot in BACKUP against its checksums, without a swarm.", CLI_NO_FIELD},
    {CLI_BANDWIDTH_OPTION},
    {"json", 0, NULL, "Print the result as a JSON object.", CLI_FLAG(struct backup_run, json)},
    {0}};

const struct cli_command command_backup = {
    .name = "backup",
    .summary = "back up the whole swarm to a local directory",
    .synopsis = "  shoal backup [-d DIR] [--space NAME] [--keep N] [--full] [--bwlimit RATE] [--json] BACKUP\n"
                "  shoal backup --verify [--json] BACKUP\n",
    .options = options,
    .description = "Adds a snapshot of the running swarm to the directory BACKUP: files with their old versions and\n"
                   "metadata, bucket settings, spaces and fences. It omits keys with a lease, and the old versions of\n"
                   "the automatic 30 days (see 'shoal help bucket'). Only new content is written.\n"
                   "If the command is interrupted, run it again; earlier snapshots are not affected.\n"
                   "A bucket with layout=fs is saved as it was at one moment. The command fails if the disk of BACKUP\n"
                   "is not mounted.\n\n"
                   "If the swarm has lost the data of a file, the snapshot has all other files, and the command names\n"
                   "the lost versions. An old snapshot that has the last good copy of such a file is not removed.\n"
                   "After a rescue or a rollback, all earlier snapshots stay until 'shoal lost --accept'.\n\n"
                   "The exit code is 7 if the snapshot lacks lost versions, or if old snapshots are corrupt or could\n"
                   "not be removed, or if the swarm was rolled back. With --verify it is 1 for corruption,\n"
                   "and otherwise 7 for lost versions.\n"
                   "See also 'shoal restore'.\n\n"
                   "Examples:\n\n"
                   "    shoal backup swarm-backup\n"
                   "    shoal backup --verify swarm-backup\n",
    .encryption = SHOAL_ENCRYPTION_CIPHERTEXT,
    .run = backup_run,
};
