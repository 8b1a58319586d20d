/* Each round lists the swarm and stores the missing versions of each name, oldest first. The round that finds nothing
 * missing is the verification. Every write is conditional, so a late write of a killed run cannot duplicate a version.
 */
#include <stdlib.h>
#include <string.h>

#include "cli/backup/listing.h"
#include "cli/backup/load.h"
#include "crypto/check.h"

#define ROUNDS_MAX 5
#define REWINDS_MAX 10
#define LOAD_WORKERS 96

struct file_loader {
    const struct load_params *params;
    struct catalog stored; /* the listing of the swarm */
    struct load_sender sender;
    atomic_bool incomplete;
};

/* Returns a status of libshoal. It is SHOAL_ERR_CORRUPT, with a `fault`, if the backup is. */
static int send_content(struct load_sender *sender, struct shoal_op *op, const struct saved_version *v,
                        char fault[BLOCK_FAULT_SIZE]) {
    const struct shoal_file *f;
    int rc = 0;
    for (size_t i = 0, size = 0; rc == 0 && i < json_array_size(v->blocks); i++) {
        char *bytes = block_read(sender->archive, json_array_get(v->blocks, i), &size, fault);
        if (!bytes) {
            return SHOAL_ERR_CORRUPT;
        }
        rc = shoal_write(op, bytes, size, NULL);
        free(bytes);
        sender->sent_bytes += size;
        progress_add(&sender->progress, size);
    }
    rc = rc ? rc : shoal_write_end(op);
    return rc ? rc : shoal_file_info(op, &f);
}

int load_content(struct load_sender *sender, struct shoal *s, const char *name, const struct saved_version *v,
                 struct shoal_change_options *options, struct shoal_version *ret_version) {
    char fault[BLOCK_FAULT_SIZE] = "";
    const struct shoal_file *f;
    options->expected_size = v->size;
    options->rewindable = true;
    struct shoal_op *op = shoal_put(s, name, options);
    int status = SHOAL_REWIND, rc;
    for (int i = 0; status == SHOAL_REWIND && i < REWINDS_MAX; i++) {
        status = send_content(sender, op, v, fault);
    }
    if (fault[0]) {
        cli_error("cannot restore %s: %s/%s", name, sender->archive->path, fault);
        sender->corrupt = true;
        rc = CLI_FAILED;
    } else if (status == 0 && shoal_file_info(op, &f) == 0) {
        *ret_version = f->version;
        rc = CLI_DONE;
    } else {
        rc = status == SHOAL_ERR_PRECONDITION || status >= 0 ? CLI_PRECONDITION : cli_report(op, status);
    }
    shoal_op_free(op);
    return rc;
}

/* A marker on top of another one has no condition. */
static int put_marker(struct shoal *s, const char *name, struct shoal_version *version) {
    int status = shoal_finish(
        shoal_remove(s, name, SHOAL_OPTIONS(shoal_change_options, .as_object = true, .if_version = *version)));
    *version = (struct shoal_version){0};
    return status == SHOAL_ERR_PRECONDITION ? CLI_PRECONDITION : cli_report_last(status);
}

/* Replaces *version, which is zero if the name must not exist. CLI_PRECONDITION is not reported. */
static int put_version(struct file_loader *l, struct shoal *s, const char *name, const json_t *saved,
                       struct shoal_version *version) {
    struct saved_version v;
    CHECK(catalog_get_version(saved, &v));
    if (v.is_marker) {
        return put_marker(s, name, version);
    }
    const bool first = memcmp(version, &(const struct shoal_version){0}, sizeof(*version)) == 0;
    return load_content(&l->sender, s, name, &v,
                        SHOAL_OPTIONS(shoal_change_options, .if_absent = first, .if_version = *version,
                                      .attributes = v.attributes, .system = v.system, .lock = v.lock),
                        version);
}

/* Whether the swarm has the first versions of the file, and nothing else under its name. */
static bool is_beginning(const struct listed_name *n, const json_t *versions, bool removed) {
    struct saved_version v;
    bool same = n->count <= json_array_size(versions) &&
                (n->exists || n->versions[0].is_marker || (removed && n->count == json_array_size(versions)));
    for (size_t i = 0; same && i < n->count; i++) {
        same = catalog_get_version(json_array_get(versions, i), &v) &&
               v.is_marker == n->versions[n->count - 1 - i].is_marker &&
               digest_equal(&v.digest, &n->versions[n->count - 1 - i].digest);
    }
    return same;
}

static int complete_name(struct file_loader *l, struct shoal *s, const struct catalog_item *file,
                         const struct listed_name *n) {
    const json_t *versions = json_object_get(file->value, "versions");
    const bool removed = json_is_true(json_object_get(file->value, "removed"));
    struct listed_name unmarked;
    if (n && removed && n->versions[0].is_marker && n->count > json_array_size(versions) &&
        !catalog_ends_with_marker(versions)) {
        unmarked = (struct listed_name){.count = n->count - 1, .versions = n->versions + 1};
        n = &unmarked; /* the removal below has added that marker */
    }
    if (n && !is_beginning(n, versions, removed)) {
        cli_error("%s differs from the backup; if no client has written it, or to discard that, run 'shoal rm --now' "
                  "on it and restore again",
                  file->name);
        return CLI_FAILED;
    }
    if (n && n->count == json_array_size(versions) && n->exists != removed) {
        return CLI_DONE;
    }
    struct shoal_version version = n && n->exists ? n->versions[0].version : (struct shoal_version){0};
    int rc = CLI_DONE;
    l->incomplete = true;
    for (size_t i = n ? n->count : 0; rc == CLI_DONE && i < json_array_size(versions); i++) {
        rc = put_version(l, s, file->name, json_array_get(versions, i), &version);
    }
    if (rc == CLI_DONE && removed && !catalog_ends_with_marker(versions)) {
        int status =
            shoal_finish(shoal_remove(s, file->name, SHOAL_OPTIONS(shoal_change_options, .if_version = version)));
        rc = status == SHOAL_ERR_PRECONDITION || status == SHOAL_ERR_NOT_FOUND ? CLI_DONE : cli_report_last(status);
    }
    progress_add_file(&l->sender.progress, 0);
    return rc == CLI_PRECONDITION ? CLI_DONE : rc; /* the next round sees the new state */
}

static int load_name(void *ctx, struct shoal *s, const struct catalog_item *file) {
    struct file_loader *l = ctx;
    if (catalog_file_is_fs(file->value)) {
        return CLI_DONE;
    }
    struct listed_name *n = listing_find(&l->stored, file->name);
    const int rc = complete_name(l, s, file, n);
    listed_name_free(n);
    return rc;
}

static int list_buckets(struct file_loader *l) {
    struct catalog_cursor *cursor = catalog_scan(l->params->catalog, CATALOG_KIND("bucket"));
    int rc = CLI_DONE;
    for (const struct catalog_entry *e; rc == CLI_DONE && (e = catalog_next(cursor));) {
        struct catalog_item bucket;
        catalog_item_init(&bucket, e);
        rc = catalog_bucket_is_fs(bucket.value) ? CLI_DONE
                                                : listing_add_bucket(l->params->shoal, bucket.name, false, &l->stored);
        catalog_item_release(&bucket);
    }
    catalog_cursor_free(cursor);
    return rc;
}

static int run_round(struct file_loader *l) {
    struct catalog_work work = {.args = l->params->args, .workers_max = LOAD_WORKERS, .work = load_name, .ctx = l};
    l->incomplete = false;
    catalog_init(&l->stored, l->params->archive);
    int rc = list_buckets(l);
    rc = rc ? rc : catalog_each_item(l->params->catalog, CATALOG_KIND("file"), &work);
    catalog_clear(&l->stored);
    return rc;
}

int load_files(const struct load_params *p, uint64_t *ret_sent_bytes) {
    struct file_loader l = {.params = p, .sender.archive = p->archive, .incomplete = true};
    struct catalog_totals totals;
    int rc = CLI_DONE;
    catalog_count(p->catalog, &totals);
    progress_init(&l.sender.progress, "restore", totals.bytes + totals.old_bytes);
    for (int round = 0; rc == CLI_DONE && l.incomplete && round < ROUNDS_MAX; round++) {
        rc = run_round(&l);
    }
    rc = rc ? rc
            : load_trees(
                  &(struct tree_load){.args = p->args, .catalog = p->catalog, .sender = &l.sender, .is_whole = true});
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
