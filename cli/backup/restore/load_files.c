/* Each round lists the swarm and stores the missing versions of each name, oldest first. The round that finds nothing
 * missing is the verification. Every write is conditional, so a late write of a killed run cannot duplicate a version.
 */
#include <stdlib.h>
#include <string.h>

#include "cli/backup/format/inodes.h"
#include "cli/backup/format/listing.h"
#include "cli/backup/restore/load.h"
#include "cli/backup/format/selection.h"
#include "cli/bucket/namesakes.h"
#include "cli/lib/shoal_encryption.h"
#include "cli/tree/plan/file_access.h"
#include "cli/tree/plan/file_time.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/s3_master_keys.h"
#include "node/base/s3_record.h"

#define ROUNDS_MAX 5
#define REWINDS_MAX 10
#define LOAD_WORKERS 96
#define PLAIN_REMEDY "restore it with --to, and put it with " S3_KEYS_FILE_VARIABLE " set"

struct file_loader {
    const struct load_params *params;
    struct catalog stored; /* the listing of the swarm */
    struct load_sender sender;
    atomic_bool incomplete;
};

/* Returns a status of libshoal. It is SHOAL_ERR_CORRUPT, with a `fault`, if the backup is. */
static int send_content(struct load_sender *sender, struct shoal_op *op, const struct saved_version *version,
                        char fault[BLOCK_FAULT_SIZE]) {
    const struct shoal_file *file;
    for (size_t i = 0, size = 0; i < json_array_size(version->blocks); i++) {
        char *bytes = block_read(sender->archive, json_array_get(version->blocks, i), &size, fault);
        if (!bytes) {
            return SHOAL_ERR_CORRUPT;
        }
        const int rc = shoal_write(op, bytes, size, NULL);
        free(bytes);
        sender->sent_bytes += size;
        progress_add(&sender->progress, size);
        if (rc != 0) {
            return rc;
        }
    }
    TRY(shoal_write_end(op));
    return shoal_file_info(op, &file);
}

int load_protect_sse(struct shoal *shoal, const char *name, const struct saved_version *version) {
    const struct shoal_file *current;
    if (version_has_sse(version)) {
        return CLI_DONE;
    }
    if (shoal_check_name(name, strlen(name), NULL) != 0) {
        return CLI_DONE; /* The path is too long for the name of an object. */
    }

    struct shoal_op *op = shoal_stat(shoal, name, NULL);
    const int status = shoal_file_info(op, &current);
    int rc = CLI_DONE;
    if (status == 0 && s3_record_is_encrypted(current->system.summary, current->system.summary_size)) {
        cli_error("%s is plain text in the snapshot, and would replace an object with server-side encryption; %s", name,
                  PLAIN_REMEDY);
        rc = CLI_FAILED;
    } else if (status != SHOAL_ERR_NOT_FOUND && !status_is_corrupt(status)) {
        rc = cli_report(op, status);
    }
    shoal_op_free(op);
    return rc;
}

static bool decode_sse(const struct shoal_system *system, struct sse_object *out) {
    return sse_object_decode((struct s3_record_bytes){system->summary, system->summary_size},
                             (struct s3_record_bytes){system->details, system->details_size}, out);
}

/* The restore cannot know which of the two keys was retired, so it replaces neither. */
void load_compare_master_key(struct load_sender *sender, struct shoal *shoal, const char *name,
                             const struct saved_version *version) {
    struct saved_xattr space;
    struct shoal_attributes put;
    struct shoal_system system = version->system;
    struct sse_object saved, present;
    const struct shoal_file *file;
    inode_get_put(version, &space, &put, &system);
    if (sender->has_warned_of_master_key || !decode_sse(&system, &saved)) {
        return;
    }

    struct shoal_op *op = shoal_stat(shoal, name, NULL);
    const bool is_decoded = shoal_file_info(op, &file) == 0 && decode_sse(&file->system, &present);
    const bool differs = is_decoded && strcmp(present.encryption.master, saved.encryption.master) != 0;
    if (differs && !atomic_exchange(&sender->has_warned_of_master_key, true)) {
        cli_warning("unchanged objects keep their master key: %s has '%s', and '%s' in the snapshot; if the "
                    "first is lost, remove such objects and restore them again",
                    name, present.encryption.master, saved.encryption.master);
    }
    shoal_op_free(op);
}

static bool requires_sse(struct shoal *shoal, const char *name) {
    char full[FULL_NAME_SIZE];
    int sse;
    struct shoal_op *op = shoal_bucket_key_id(shoal, selection_full_name(name, full));
    const bool is_required = shoal_bucket_sse_result(op, &sse) == 0 && sse == SHOAL_SSE_REQUIRED;
    shoal_op_free(op);
    return is_required;
}

int load_fit_users(struct load_sender *sender, struct shoal *shoal, const char *shown_name, struct buf *space,
                   struct shoal_system *system) {
    bool keeps = true;
    if (sender->users) {
        TRY(file_users_admit(sender->users, shoal, system, &keeps));
    }
    if (keeps) {
        return CLI_DONE;
    }
    if (!atomic_exchange(&sender->has_warned_of_users, true)) {
        cli_warning("files such as %s are restored without their S3 owner and ACL, whose names may mean other keys in "
                    "this swarm",
                    shown_name);
    }
    *system = system_of_copy(system, space);
    return CLI_DONE;
}

int load_content(struct load_sender *sender, struct shoal *shoal, const char *name, const struct saved_version *version,
                 struct shoal_change_options *options, struct shoal_version *ret_version) {
    char fault[BLOCK_FAULT_SIZE] = "";
    const struct shoal_file *file;
    options->expected_size = version->size;
    options->rewindable = true;
    struct shoal_op *op = shoal_put(shoal, name, options);
    int status = SHOAL_REWIND, rc;
    for (int i = 0; status == SHOAL_REWIND && i < REWINDS_MAX; i++) {
        status = send_content(sender, op, version, fault);
    }

    if (fault[0]) {
        cli_error("cannot restore %s: %s/%s; " BLOCK_REMEDY, name, sender->archive->path, fault);
        sender->corrupt = true;
        rc = CLI_FAILED;
    } else if (status == 0 && shoal_file_info(op, &file) == 0) {
        *ret_version = file->version;
        rc = CLI_DONE;
    } else if (status == SHOAL_ERR_PRECONDITION || status >= 0) {
        rc = CLI_PRECONDITION;
    } else if (status == SHOAL_ERR_DENIED && !version_has_sse(version) && requires_sse(shoal, name)) {
        cli_error("%s is plain text in the snapshot, and its bucket has sse=required; %s", name, PLAIN_REMEDY);
        rc = CLI_FAILED;
    } else {
        rc = cli_report(op, status);
    }
    shoal_op_free(op);
    return rc;
}

/* Adds a delete marker on top of *version, and zeroes *version. A second marker in a row is thus unconditional. */
static int put_marker(struct shoal *shoal, const char *name, struct shoal_version *version) {
    int status = shoal_finish(
        shoal_remove(shoal, name, SHOAL_OPTIONS(shoal_change_options, .as_object = true, .if_version = *version)));
    *version = (struct shoal_version){0};
    if (status == SHOAL_ERR_PRECONDITION) {
        return CLI_PRECONDITION;
    }
    return cli_report_last(status);
}

/* Stores `saved` on top of *version (zero: the name must not exist), and sets *version to the new version. Returns
 * CLI_PRECONDITION, without a message, if the name has changed meanwhile. */
static int put_version(struct load_sender *sender, struct shoal *shoal, const struct file_history *file,
                       const json_t *saved, struct shoal_version *version) {
    struct saved_version source;
    CHECK(catalog_get_version(saved, &source));
    if (source.is_marker) {
        return put_marker(shoal, file->name, version);
    }

    struct buf record;
    buf_init(&record, SIZE_MAX);
    if (file->is_copy) {
        source.system = system_of_copy(&source.system, &record);
    }
    const bool first = memcmp(version, &(const struct shoal_version){0}, sizeof(*version)) == 0;
    const int rc = load_content(sender, shoal, file->name, &source,
                                SHOAL_OPTIONS(shoal_change_options, .if_absent = first, .if_version = *version,
                                              .attributes = attributes_of_copy(source.attributes, source.modified_ms),
                                              .system = source.system, .lock = source.lock),
                                version);
    buf_release(&record);
    return rc;
}

bool load_is_beginning(const struct listed_name *listed, const struct file_history *file) {
    const json_t *versions = file->versions;
    struct saved_version saved;
    if (listed->count > json_array_size(versions)) {
        return false;
    }
    const bool may_be_removed = file->removed && listed->count == json_array_size(versions);
    if (!listed->exists && !listed->versions[0].is_marker && !may_be_removed) {
        return false;
    }
    for (size_t i = 0; i < listed->count; i++) {
        const struct listed_version *found = &listed->versions[listed->count - 1 - i];
        if (!catalog_get_version(json_array_get(versions, i), &saved)) {
            return false;
        }
        if (saved.is_marker != found->is_marker || !digest_equal(&saved.digest, &found->digest)) {
            return false;
        }
    }
    return true;
}

int load_versions(struct load_sender *sender, struct shoal *shoal, const struct file_history *file, size_t first,
                  const struct listed_name *listed) {
    const json_t *versions = file->versions;
    struct shoal_version version = {0};
    if (listed && listed->exists) {
        version = listed->versions[0].version;
    }
    for (size_t i = first; i < json_array_size(versions); i++) {
        TRY(put_version(sender, shoal, file, json_array_get(versions, i), &version));
    }

    if (!file->removed || catalog_ends_with_marker(versions)) {
        return CLI_DONE;
    }
    const int status =
        shoal_finish(shoal_remove(shoal, file->name, SHOAL_OPTIONS(shoal_change_options, .if_version = version)));
    if (status == SHOAL_ERR_PRECONDITION || status == SHOAL_ERR_NOT_FOUND) {
        return CLI_DONE;
    }
    return cli_report_last(status);
}

static int complete_name(struct file_loader *l, struct shoal *shoal, const struct catalog_item *file,
                         const struct listed_name *listed) {
    const json_t *versions = json_object_get(file->value, "versions");
    const bool removed = json_is_true(json_object_get(file->value, "removed"));
    const struct file_history history = {.name = file->name, .versions = versions, .removed = removed};
    struct listed_name unmarked;
    const bool has_extra_marker = listed && listed->versions[0].is_marker && listed->count > json_array_size(versions);
    if (removed && has_extra_marker && !catalog_ends_with_marker(versions)) {
        unmarked = (struct listed_name){.count = listed->count - 1, .versions = listed->versions + 1};
        listed = &unmarked; /* load_versions() added that marker when it removed the name */
    }
    if (listed && !load_is_beginning(listed, &history)) {
        cli_error("%s differs from the backup; if no client has written it, or to discard that, run 'shoal rm --now' "
                  "on it and restore again",
                  file->name);
        return CLI_FAILED;
    }
    if (listed && listed->count == json_array_size(versions) && listed->exists != removed) {
        return CLI_DONE;
    }

    l->incomplete = true;
    const int rc = load_versions(&l->sender, shoal, &history, listed ? listed->count : 0, listed);
    return rc == CLI_PRECONDITION ? CLI_DONE : rc; /* the next round sees the new state */
}

static int load_name(void *ctx, struct shoal *shoal, const struct catalog_item *file) {
    struct file_loader *l = ctx;
    if (catalog_file_is_fs(file->value)) {
        return CLI_DONE;
    }
    struct listed_name *listed = listing_find(&l->stored, file->name);
    const int rc = complete_name(l, shoal, file, listed);
    listed_name_free(listed);
    return rc;
}

static int list_buckets(struct file_loader *l) {
    struct catalog_cursor *cursor = catalog_scan(l->params->catalog, CATALOG_KIND("bucket"));
    int rc = CLI_DONE;
    for (const struct catalog_entry *entry; (entry = catalog_next(cursor));) {
        struct catalog_item bucket;
        catalog_item_init(&bucket, entry);
        if (!catalog_bucket_is_fs(bucket.value)) {
            rc = listing_add_bucket(l->params->shoal, bucket.name, false, &l->stored);
        }
        catalog_item_release(&bucket);
        if (rc != CLI_DONE) {
            break;
        }
    }
    catalog_cursor_free(cursor);
    return rc;
}

/* The later rounds only check the result. */
static int run_round(struct file_loader *l, bool is_first) {
    struct catalog_work work = {.args = l->params->args, .workers_max = LOAD_WORKERS, .work = load_name, .ctx = l};
    work.progress = is_first ? &l->sender.progress : NULL;
    l->incomplete = false;
    catalog_init(&l->stored, l->params->archive);
    int rc = list_buckets(l);
    if (rc == CLI_DONE) {
        rc = catalog_each_item(l->params->catalog, CATALOG_KIND("file"), &work);
    }
    catalog_clear(&l->stored);
    return rc;
}

static int load_all(struct file_loader *l) {
    for (int round = 0; l->incomplete && round < ROUNDS_MAX; round++) {
        TRY(run_round(l, round == 0));
    }
    struct tree_load trees = {
        .args = l->params->args, .catalog = l->params->catalog, .sender = &l->sender, .is_whole = true};
    return load_trees(&trees);
}

int load_files(const struct load_params *params, uint64_t *ret_sent_bytes) {
    struct file_loader l = {.params = params, .sender.archive = params->archive, .incomplete = true};
    progress_init(&l.sender.progress, "restore", PROGRESS_SIZE_UNKNOWN);
    catalog_begin_progress(params->catalog, &l.sender.progress);
    int rc = load_all(&l);
    progress_clear(&l.sender.progress);
    if (l.sender.corrupt) {
        cli_error("the backup is corrupt; use --skip-corrupt to finish the restore without these versions");
    } else if (rc == CLI_DONE && l.incomplete) {
        cli_error("files keep changing during the restore; stop all other clients and run the command again");
        rc = CLI_FAILED;
    }
    *ret_sent_bytes = l.sender.sent_bytes;
    return rc;
}
