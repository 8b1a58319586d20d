/* A chunk is named by its content, and a replica that receives one replaces its corrupt copy. So a version is repaired
 * in place by sending its content as the part of a multipart upload, which is then aborted. The name does not change,
 * and neither an object lock nor a fence is in the way. That cannot repair a version that was composed from other
 * chunks. If such a version is current, a new one takes its place.
 *
 * Every write is conditional on the version that was examined. */
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "cli/backup/format/listing.h"
#include "cli/backup/restore/load.h"
#include "cli/backup/restore/partial.h"
#include "cli/backup/format/saved_bucket.h"
#include "cli/backup/format/selection.h"
#include "cli/bucket/namesakes.h"
#include "cli/lib/shoal_gateway.h"
#include "cli/term/connect.h"
#include "cli/term/format.h"
#include "cli/term/json.h"
#include "cli/tree/plan/file_time.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/system/system.h"

#define BRIEF_MS 5000        /* By default, a bucket may drop a version that is replaced within this time. */
#define CLOCK_MARGIN_MS 5000 /* by which this machine's clock may be ahead of the swarm's */

struct restorer {
    const struct partial_params *params;
    bool only_repairs;
    struct load_sender sender;
    atomic_uint_fast64_t restored, repaired, unchanged, differing;
    atomic_int failure; /* an exit code */
};

/* One name, on one worker. */
struct name_restore {
    struct restorer *restorer;
    struct shoal *shoal;
    const char *name;
    const char *shown; /* decrypted, if this machine has the key */
};

enum health { VERSION_ABSENT, VERSION_READABLE, VERSION_REPAIRED, VERSION_CORRUPT };

/* Returns true in a dry run, after it has printed the action. */
static bool only_plans(const struct name_restore *r, const char *verb) {
    const struct partial_params *params = r->restorer->params;
    if (params->dry_run && !params->json) {
        flockfile(stdout);
        format_planned(verb, r->shown);
        funlockfile(stdout);
    }
    return params->dry_run;
}

static int read_version(const struct name_restore *r, struct shoal_version id, enum health *out) {
    const uint8_t *bytes;
    size_t size;
    int status;
    struct shoal_op *op = shoal_get(r->shoal, r->name, SHOAL_OPTIONS(shoal_get_options, .version = id, .raw = true));
    while ((status = shoal_read(op, &bytes, &size)) == 0) {
        progress_add(&r->restorer->sender.progress, size);
    }
    int rc = CLI_DONE;
    *out = VERSION_ABSENT;
    if (status == SHOAL_DONE) {
        *out = VERSION_READABLE;
    } else if (status_is_corrupt(status)) {
        *out = VERSION_CORRUPT;
    } else if (status != SHOAL_ERR_NOT_FOUND) {
        rc = cli_report(op, status);
    }
    shoal_op_free(op);
    return rc;
}

static int send_chunks(const struct name_restore *r, const struct saved_version *version) {
    const struct shoal_file *upload;
    struct shoal_version part;
    struct shoal_op *op = shoal_upload_begin(r->shoal, r->name, NULL);
    int rc = cli_report(op, shoal_file_info(op, &upload));
    if (rc == CLI_DONE) {
        rc = load_content(&r->restorer->sender, r->shoal, r->name, version,
                          SHOAL_OPTIONS(shoal_change_options, .upload = upload->version, .part = 1), &part);
        const int aborted = cli_finish(shoal_upload_abort(r->shoal, r->name, &upload->version));
        if (rc == CLI_DONE) {
            rc = aborted;
        }
    }
    shoal_op_free(op);
    return rc;
}

/* Reads the swarm's version `id`, which has the content of `version`, and tries to repair it. */
static int check_version(const struct name_restore *r, struct shoal_version id, const struct saved_version *version,
                         enum health *out) {
    TRY(read_version(r, id, out));
    if (*out != VERSION_CORRUPT) {
        return CLI_DONE;
    }
    if (!only_plans(r, "repair")) {
        TRY(send_chunks(r, version));
        TRY(read_version(r, id, out));
        if (*out != VERSION_READABLE) {
            return CLI_DONE;
        }
    }
    *out = VERSION_REPAIRED;
    r->restorer->repaired++;
    return CLI_DONE;
}

/* A swarm refuses a lock in a bucket without object lock. */
static int fit_lock(const struct name_restore *r, struct shoal_object_lock *lock) {
    char bucket[FULL_NAME_SIZE];
    const struct shoal_bucket *found;
    if (lock->retention == SHOAL_RETENTION_NONE && !lock->legal_hold) {
        return CLI_DONE;
    }
    bucket[strcspn(selection_full_name(r->name, bucket), "/")] = '\0';
    struct shoal_op *op = shoal_bucket_head(r->shoal, bucket);
    const int status = shoal_bucket_next(op, &found);
    int rc = CLI_DONE;
    if (status != SHOAL_ERR_NO_BUCKET) {
        rc = cli_report(op, status);
    }
    if (rc == CLI_DONE && (status != 0 || !found->record.object_lock)) {
        cli_warning("%s is restored without its object lock, because its bucket has none", r->shown);
        *lock = (struct shoal_object_lock){0};
    }
    shoal_op_free(op);
    return rc;
}

static int store(const struct name_restore *r, const struct saved_version *version,
                 struct shoal_change_options *options) {
    struct shoal_version stored;
    int rc = fit_lock(r, &options->lock);
    if (rc == CLI_DONE) {
        rc = load_content(&r->restorer->sender, r->shoal, r->name, version, options, &stored);
    }
    if (rc == CLI_PRECONDITION) {
        cli_error("%s was written during the restore, and was not replaced", r->shown);
    }
    return rc;
}

/* The swarm's current version has the saved content. Its metadata may be newer than the saved one, and stays. */
static int check_current(const struct name_restore *r, const struct shoal_file *current,
                         const struct saved_version *version) {
    enum health health;
    TRY(check_version(r, current->version, version, &health));
    load_compare_master_key(&r->restorer->sender, r->shoal, r->name, version);
    if (health == VERSION_READABLE) {
        r->restorer->unchanged++;
    } else if (health != VERSION_REPAIRED) {
        TRY(store(r, version,
                  SHOAL_OPTIONS(shoal_change_options, .if_version = current->version,
                                .attributes = attributes_of_copy(current->attributes, current->modified_ms),
                                .system = current->system, .lock = current->lock)));
        cli_warning("%s was composed from parts, so it is repaired as a new version; if the bucket keeps the "
                    "replaced one, that stays unreadable",
                    r->shown);
        r->restorer->repaired++;
    }
    return CLI_DONE;
}

/* Waits until the bucket will keep a version that is replaced, because the backup may lack its content. */
static void outlast_brief_version(uint64_t stored_ms) {
    const uint64_t safe_ms = stored_ms + BRIEF_MS + CLOCK_MARGIN_MS;
    const uint64_t now_ms = sys_wall_ms();
    if (now_ms < safe_ms) {
        (void)poll(NULL, 0, (int)MIN(safe_ms - now_ms, BRIEF_MS));
    }
}

static int store_saved(const struct name_restore *r, const struct saved_version *version, bool if_absent,
                       struct shoal_version if_version) {
    struct shoal_system system = version->system;
    struct buf record;
    buf_init(&record, SIZE_MAX);
    int rc = load_fit_users(&r->restorer->sender, r->shoal, r->shown, &record, &system);
    if (rc == CLI_DONE) {
        rc = store(r, version,
                   SHOAL_OPTIONS(shoal_change_options, .if_absent = if_absent, .if_version = if_version,
                                 .attributes = attributes_of_copy(version->attributes, version->modified_ms),
                                 .system = system, .lock = version->lock));
    }
    buf_release(&record);
    return rc;
}

static int restore_version(const struct name_restore *r, const struct saved_version *version, bool if_absent,
                           struct shoal_version if_version, uint64_t stored_ms) {
    if (r->restorer->only_repairs) {
        return CLI_DONE;
    }
    if (!if_absent && !r->restorer->params->overwrite) {
        cli_error("%s has other content in the swarm, and was not replaced; restore it with --to, or use --overwrite, "
                  "which may displace a kept version that is newer than the backup: see 'shoal ls --versions' first",
                  r->shown);
        r->restorer->differing++;
        return CLI_DONE;
    }
    if (!if_absent) {
        TRY(load_protect_sse(r->shoal, r->name, version));
    }
    if (!only_plans(r, if_absent ? "restore" : "overwrite")) {
        outlast_brief_version(stored_ms);
        TRY(store_saved(r, version, if_absent, if_version));
    }
    r->restorer->restored++;
    return CLI_DONE;
}

/* Repairs the saved versions that are old ones in the swarm. *ret_last is the state of the newest. */
static int check_old(const struct name_restore *r, const json_t *versions, struct shoal_version current,
                     enum health *ret_last) {
    char id[HEX_SIZE(sizeof(current))];
    struct saved_version saved;
    int rc = CLI_DONE;
    for (size_t i = 0; i < json_array_size(versions); i++) {
        CHECK(catalog_get_version(json_array_get(versions, i), &saved));
        *ret_last = VERSION_ABSENT;
        if (saved.is_marker || memcmp(&saved.id, &current, sizeof(current)) == 0) {
            continue;
        }
        const int checked = check_version(r, saved.id, &saved, ret_last);
        if (rc == CLI_DONE) {
            rc = checked;
        }
        if (checked == CLI_DONE && *ret_last == VERSION_CORRUPT) {
            hex_encode(saved.id.bytes, sizeof(saved.id), id);
            cli_error("the old version %s of %s cannot be repaired in place; restore it with --version and --to", id,
                      r->shown);
            rc = CLI_FAILED;
        }
    }
    return rc;
}

/* If a rescue has lost the current version in a bucket with versioning, shoal_head returns the newest old one. */
static bool has_current_version(const struct name_restore *r) {
    const struct shoal_file *file;
    struct shoal_op *op = shoal_stat(r->shoal, r->name, NULL);
    const bool has_one = shoal_file_info(op, &file) != SHOAL_ERR_NOT_FOUND;
    shoal_op_free(op);
    return has_one;
}

/* Restores or repairs one name, given the lookup of its current version. If the metadata is corrupt, that version is
 * unknown and may be newer than the saved one, so it is replaced only with --overwrite. */
static int restore_with_head(const struct name_restore *r, const json_t *file, struct shoal_op *head) {
    const struct shoal_file *current;
    struct saved_version saved;
    enum health as_old = VERSION_ABSENT;
    const int status = shoal_file_info(head, &current);
    const bool exists = status == 0 && !current->is_marker && has_current_version(r);
    const bool absent = (status == 0 && !exists) || status == SHOAL_ERR_NOT_FOUND || status == SHOAL_ERR_NO_BUCKET;
    const struct shoal_version id = exists ? current->version : (struct shoal_version){0};
    const bool is_hidden = status_is_corrupt(status);

    if (!absent && !is_hidden) {
        TRY(cli_report(head, status));
    }
    if (is_hidden && !r->restorer->params->overwrite) {
        cli_error("%s has corrupt metadata in the swarm, and may have been newer; use --overwrite to replace it",
                  r->shown);
        return CLI_FAILED;
    }

    /* The current version is restored even if an old one fails. */
    int old_rc = CLI_DONE;
    if (!is_hidden) {
        old_rc = check_old(r, json_object_get(file, "versions"), id, &as_old);
    }
    if (!catalog_current_version(file)) {
        return old_rc;
    }
    CHECK(catalog_get_version(catalog_current_version(file), &saved));
    if (exists && saved_version_matches(&saved, current)) {
        TRY(check_current(r, current, &saved));
    } else if (absent || as_old != VERSION_REPAIRED || r->restorer->params->overwrite) {
        TRY(restore_version(r, &saved, absent, id, exists ? current->modified_ms : 0));
    }
    return old_rc;
}

static int restore_file(const struct name_restore *r, const json_t *file) {
    struct shoal_op *head = shoal_head(r->shoal, r->name, NULL);
    const int rc = restore_with_head(r, file, head);
    shoal_op_free(head);
    return rc;
}

/* A parent is not counted. It stays as it is if it exists, or lies outside of this client's rights. */
static int restore_parent(const struct name_restore *r, const struct catalog_item *parent) {
    struct saved_version saved;
    if (!partial_needs_parent(r->restorer->params, parent, &saved) || has_current_version(r)) {
        return CLI_DONE;
    }
    struct buf record;
    buf_init(&record, SIZE_MAX);
    int rc = load_fit_users(&r->restorer->sender, r->shoal, r->shown, &record, &saved.system);
    if (rc == CLI_DONE) {
        rc = load_content(&r->restorer->sender, r->shoal, r->name, &saved,
                          SHOAL_OPTIONS(shoal_change_options, .if_absent = true, .attributes = saved.attributes,
                                        .system = saved.system),
                          &(struct shoal_version){0});
    }
    buf_release(&record);
    return rc == CLI_PRECONDITION ? CLI_DONE : rc;
}

static int restore_entry(void *ctx, struct shoal *shoal, const struct catalog_item *item) {
    struct restorer *restorer = ctx;
    char plain[SHOAL_NAME_MAX + 1];
    const struct name_restore r = {.restorer = restorer,
                                   .shoal = shoal,
                                   .name = item->name,
                                   .shown = saved_keys_plain_name(restorer->params->keys, item->name, plain)};
    if (catalog_file_is_fs(item->value)) {
        return CLI_DONE;
    }
    int rc;
    if (strcmp(item->kind, "file") == 0) {
        rc = restore_file(&r, item->value);
    } else if (strcmp(item->kind, "parent") == 0) {
        rc = restore_parent(&r, item);
    } else {
        rc = load_selected_bucket(restorer->params, shoal, item);
    }
    if (rc != CLI_DONE) {
        restorer->failure = rc;
    }
    return rc;
}

static int restore_all(struct restorer *r, const char *prefix, uint64_t *ret_failed) {
    /* In a file system, a directory that came too early would create its parent with the default mode. */
    const bool is_ordered = strcmp(prefix, CATALOG_KIND("parent")) == 0;
    struct catalog_work work = {
        .args = r->params->args, .workers_max = is_ordered ? 1 : PARTIAL_WORKERS, .work = restore_entry, .ctx = r};
    if (strcmp(prefix, CATALOG_KIND("file")) == 0) {
        work.progress = &r->sender.progress;
        catalog_begin_progress(r->params->catalog, work.progress);
    }
    const int rc = catalog_each_item(r->params->catalog, prefix, &work);
    *ret_failed = work.failed;
    return r->failure ? r->failure : rc;
}

int partial_repair(const struct partial_params *params, uint64_t *ret_repaired, uint64_t *ret_failed) {
    struct restorer r = {.params = params, .only_repairs = true, .sender.archive = params->archive};
    progress_init(&r.sender.progress, "restore", PROGRESS_SIZE_UNKNOWN);
    const int rc = restore_all(&r, CATALOG_KIND("file"), ret_failed);
    progress_clear(&r.sender.progress);
    *ret_repaired = r.repaired;
    return rc;
}

/* Only an admin can read the swarm's keys. */
static int read_users(const struct partial_params *params, struct shoal *shoal, struct file_users *out) {
    struct shoal_digest swarm;
    int access;
    TRY(bucket_read_access(shoal, &access));
    TRY(cli_report_last(shoal_swarm_id(shoal, &swarm)));
    const bool is_same_swarm = memcmp(swarm.bytes, params->archive->swarm.bytes, sizeof(swarm.bytes)) == 0;
    json_t *holders = access == SHOAL_ACCESS_ADMIN ? saved_holders_load(params->catalog) : NULL;
    const int rc = file_users_read(shoal, holders, is_same_swarm, out);
    json_decref(holders);
    return rc;
}

static int restore_selection(const struct partial_params *params, struct file_users *users) {
    struct restorer r = {
        .params = params, .only_repairs = params->only_repairs, .sender = {.archive = params->archive, .users = users}};
    struct tree_load trees = {.args = params->args,
                              .catalog = params->catalog,
                              .sender = &r.sender,
                              .overwrite = params->overwrite,
                              .dry_run = params->dry_run,
                              .json = params->json};
    uint64_t failed = 0;
    progress_init(&r.sender.progress, "restore", PROGRESS_SIZE_UNKNOWN);

    TRY(load_check_keys(params->args, params->catalog, false));
    TRY(restore_all(&r, CATALOG_KIND("bucket"), &failed));
    if (!params->dry_run && !params->only_repairs) {
        TRY(restore_all(&r, CATALOG_KIND("parent"), &failed));
    }
    int rc = restore_all(&r, CATALOG_KIND("file"), &failed);
    if (rc != CLI_UNAVAILABLE) {
        const int loaded = load_trees(&trees);
        if (rc == CLI_DONE) {
            rc = loaded;
        }
    }

    r.restored += trees.restored;
    r.repaired += trees.repaired;
    r.unchanged += trees.unchanged;
    failed += trees.failed;
    progress_clear(&r.sender.progress);
    if (params->json) {
        JSON_LINE(stdout, json_uint("restored", r.restored), json_uint("repaired", r.repaired),
                  json_uint("unchanged", r.unchanged), json_uint("failed", failed + r.differing));
    } else if (!params->dry_run) {
        printf("%" PRIu64 " restored; %" PRIu64 " repaired; %" PRIu64 " unchanged; %" PRIu64 " failed\n",
               (uint64_t)r.restored, (uint64_t)r.repaired, (uint64_t)r.unchanged, failed + r.differing);
    } else if (rc == CLI_DONE && r.restored + r.repaired + r.differing == 0) {
        cli_log("no file would be restored or repaired; %" PRIu64 " unchanged", (uint64_t)r.unchanged);
    }
    if (params->updates_buckets && !params->overwrite && failed + r.differing > 0) {
        cli_note("--bucket-settings needs neither these files nor --overwrite; to restore only the settings, "
                 "add --no-files");
    }

    const int written = cli_finish_output();
    if (rc != CLI_DONE) {
        return rc;
    }
    return r.differing > 0 ? CLI_FAILED : written;
}

int partial_restore(const struct partial_params *params) {
    struct file_users users = {0};
    struct shoal *shoal;
    if (params->only_repairs) {
        return restore_selection(params, NULL);
    }
    TRY(cli_connect(params->args, NULL, -1, &shoal));
    int rc = read_users(params, shoal, &users);
    shoal_close(shoal);
    if (rc == CLI_DONE) {
        rc = restore_selection(params, &users);
    }
    file_users_release(&users);
    return rc;
}
