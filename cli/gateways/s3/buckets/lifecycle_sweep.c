/* Lists the versions and then the uploads of one bucket, and removes those that are due.
 *
 *   advance -> take_entry -> remove_if_due -> [tags_read] -> confirm_removal -> [latest_read] -> send_removal
 *
 * The listing pauses while too few removal slots are free. Each removal finishes in end_removal, which resumes it. */
#include "cli/gateways/s3/buckets/lifecycle_sweep.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/gateways/s3/buckets/lifecycle.h"
#include "cli/gateways/s3/objects/object_record.h"
#include "cli/gateways/s3/objects/tags.h"
#include "cli/term/command.h"
#include "crypto/check.h"

#define REMOVALS_MAX 16      /* in progress */
#define ENTRY_REMOVALS_MAX 2 /* its own, and that of the previous key's marker */

struct sweep_target {
    struct s3_lifecycle_item item; /* its key is set from `name` when it is needed */
    char name[SHOAL_NAME_MAX + 1];
    struct shoal_version version, if_current;
};

struct sweep_removal {
    struct s3_sweep *sweep;
    struct shoal_op *op; /* NULL if the slot is free */
    struct sweep_target target;
};

struct s3_sweep {
    struct shoal *shoal;
    struct s3_bucket *bucket;
    struct s3_lifecycle_time time;
    s3_sweep_callback *swept;
    void *ctx;
    struct http_arena arena;
    const char *upload_prefix; /* NULL once the listing of uploads has begun, or if none is needed */
    struct shoal_op *listing;
    bool lists_uploads, incomplete;

    /* Of the key that the listing has reached: */
    struct shoal_version current; /* zeros for a marker, or if it expires too */
    uint64_t successor_ms, newer;
    struct sweep_target marker; /* its latest version, while no older one has followed */
    bool has_marker;

    struct sweep_removal removals[REMOVALS_MAX];
    size_t removal_count;
};

static void advance(struct shoal_op *op, void *ctx);

static bool is_due(const struct s3_sweep *sweep, const struct sweep_target *target, const char *tags, bool any_tags) {
    struct s3_lifecycle_item item = target->item;
    const char *slash = strchr(target->name, '/');
    item.key = slash ? slash + 1 : target->name;
    item.tags = tags;
    item.any_tags = any_tags;
    item.since_ms = s3_lifecycle_time_since(&sweep->time, item.since_ms);
    return s3_lifecycle_due_ms(sweep->bucket->lifecycle, &item, NULL) <=
           s3_lifecycle_time_now(&sweep->time, item.since_ms);
}

/* A version that is locked or already gone needs no retry. */
static void note_result(struct s3_sweep *sweep, const struct shoal_op *op, int status) {
    if (status >= 0 || status == SHOAL_ERR_NOT_FOUND || status == SHOAL_ERR_LOCKED || status == SHOAL_ERR_NO_BUCKET) {
        return;
    }
    if (!sweep->incomplete && status != SHOAL_ERR_PRECONDITION) {
        cli_error("s3: lifecycle of bucket %s failed, and will be retried: %s", sweep->bucket->name,
                  shoal_op_error(op));
    }
    sweep->incomplete = true;
}

/* ---- removals --------------------------------------------------------------------------------------------------- */

static void end_removal(struct sweep_removal *removal, int status) {
    note_result(removal->sweep, removal->op, status);
    shoal_op_free(removal->op);
    removal->op = NULL;
    removal->sweep->removal_count--;
    advance(NULL, removal->sweep);
}

static void target_removed(struct shoal_op *op, void *ctx) {
    int rc = shoal_wait(op);
    if (rc != SHOAL_PENDING) {
        end_removal(ctx, rc);
    }
}

static void send_removal(struct sweep_removal *removal) {
    const struct sweep_target *target = &removal->target;
    struct shoal *s = removal->sweep->shoal;
    struct shoal_change_options options = {.size = sizeof(options), .as_object = true};
    if (target->item.kind == S3_ITEM_CURRENT) {
        options.if_version = target->version;
    } else {
        options.version = target->version;
        options.if_version = target->if_current;
    }
    struct shoal_op *op;
    if (target->item.kind == S3_ITEM_UPLOAD) {
        op = shoal_upload_abort(s, target->name, &target->version);
    } else {
        op = shoal_remove(s, target->name, &options);
    }
    removal->op = shoal_op_notify(op, target_removed, removal);
    CHECK(removal->op);
}

static void latest_read(struct shoal_op *op, void *ctx) {
    struct sweep_removal *removal = ctx;
    const struct shoal_file *latest;
    int rc = shoal_file_info(op, &latest);
    if (rc == 0 && memcmp(&latest->version, &removal->target.version, sizeof(latest->version)) != 0) {
        shoal_op_free(op);
        send_removal(removal);
    } else if (rc != SHOAL_PENDING) {
        end_removal(removal, rc);
    }
}

/* A removal cannot depend on a delete marker. Since the listing, a client may have restored the version by deleting
 * that marker, so the latest version is read again. */
static void confirm_removal(struct sweep_removal *removal) {
    const struct sweep_target *target = &removal->target;
    const bool is_conditional =
        memcmp(&target->if_current, &(struct shoal_version){0}, sizeof(target->if_current)) != 0;
    if (target->item.kind != S3_ITEM_NONCURRENT || is_conditional) {
        send_removal(removal);
        return;
    }
    removal->op = shoal_op_notify(shoal_head(removal->sweep->shoal, target->name, NULL), latest_read, removal);
    CHECK(removal->op);
}

static void tags_read(struct shoal_op *op, void *ctx) {
    struct sweep_removal *removal = ctx;
    struct http_arena arena = {0};
    const struct shoal_file *file;
    struct s3_object object;
    int rc = shoal_file_info(op, &file);
    bool due = rc == 0 && s3_object_decode(&arena, file, &object) == 0 &&
               is_due(removal->sweep, &removal->target, s3_tags_text(&arena, object.tags, object.tag_count), false);
    http_arena_release(&arena);
    if (due) {
        shoal_op_free(op);
        confirm_removal(removal);
    } else if (rc != SHOAL_PENDING) {
        end_removal(removal, rc);
    }
}

/* Returns whether it has started a removal, which the target's tags may still cancel. Listings have no tags, so they
 * cost a request, and are read only if the decision depends on them. */
static bool remove_if_due(struct s3_sweep *sweep, const struct sweep_target *target, bool may_have_tags) {
    struct sweep_removal *removal = sweep->removals;
    if (!is_due(sweep, target, NULL, may_have_tags)) {
        return false;
    }

    CHECK(sweep->removal_count < REMOVALS_MAX);
    while (removal->op) {
        removal++;
    }
    *removal = (struct sweep_removal){.sweep = sweep, .target = *target};
    sweep->removal_count++;
    if (is_due(sweep, target, NULL, false)) {
        confirm_removal(removal);
    } else {
        removal->op = shoal_op_notify(shoal_head(sweep->shoal, target->name, &target->version), tags_read, removal);
        CHECK(removal->op);
    }
    return true;
}

/* ---- listings --------------------------------------------------------------------------------------------------- */

/* A delete marker can expire only if it hides no older version, which is known once the listing has left its key. */
static void end_key(struct s3_sweep *sweep) {
    if (sweep->has_marker) {
        (void)remove_if_due(sweep, &sweep->marker, false);
    }
    sweep->has_marker = false;
}

/* Starts at most ENTRY_REMOVALS_MAX removals. */
static void take_entry(struct s3_sweep *sweep, const struct shoal_file *file) {
    struct s3_summary summary;
    struct sweep_target target = {.item = {.kind = S3_ITEM_UPLOAD, .since_ms = file->modified_ms},
                                  .version = file->version};
    (void)snprintf(target.name, sizeof(target.name), "%s", file->name);
    if (s3_summary_decode(file, &summary) == 0) {
        target.item.size = summary.size;
    } else {
        target.item.size = file->size;
    }

    if (sweep->lists_uploads) {
        (void)remove_if_due(sweep, &target, false);
    } else if (file->is_old) {
        sweep->has_marker = false;
        target.item.kind = S3_ITEM_NONCURRENT;
        target.item.since_ms = sweep->successor_ms;
        target.item.newer = sweep->newer;
        target.if_current = sweep->current; /* the version becomes current again if a client deletes that one */
        (void)remove_if_due(sweep, &target, !file->is_marker);
        if (!file->is_marker) {
            sweep->newer++;
        }
    } else {
        /* The key recurs if the removal of its latest version has made an older one current. */
        sweep->has_marker = sweep->has_marker && strcmp(sweep->marker.name, file->name) != 0;
        end_key(sweep);
        if (file->is_marker) {
            target.item.kind = S3_ITEM_LONE_MARKER;
            sweep->current = (struct shoal_version){0};
        } else {
            target.item.kind = S3_ITEM_CURRENT;
            bool may_expire = remove_if_due(sweep, &target, true);
            sweep->current = may_expire ? (struct shoal_version){0} : file->version;
        }
        sweep->newer = 0;
        sweep->marker = target;
        sweep->has_marker = file->is_marker;
    }
    sweep->successor_ms = file->modified_ms;
}

static void start_listing(struct s3_sweep *sweep, const char *prefix, bool uploads) {
    const struct shoal_list_options *options =
        SHOAL_OPTIONS(shoal_list_options, .as_object = true, .old_versions = !uploads, .uploads = uploads);
    const char *name = http_arena_printf(&sweep->arena, "%s/%s", sweep->bucket->name, prefix);
    sweep->lists_uploads = uploads;
    if (uploads) {
        sweep->upload_prefix = NULL;
    }
    sweep->listing = shoal_op_notify(shoal_list(sweep->shoal, name, options), advance, sweep);
    CHECK(sweep->listing);
}

static void advance(struct shoal_op *op, void *ctx) {
    struct s3_sweep *sweep = ctx;
    const struct shoal_file *file;
    (void)op;
    while (sweep->listing && sweep->removal_count + ENTRY_REMOVALS_MAX <= REMOVALS_MAX) {
        int rc = shoal_file_next(sweep->listing, &file);
        if (rc == SHOAL_PENDING) {
            return;
        }
        if (rc == 0) {
            take_entry(sweep, file);
            continue;
        }
        /* After a failure, a marker may still hide versions that were not listed. */
        sweep->has_marker = sweep->has_marker && rc == SHOAL_DONE;
        end_key(sweep);
        note_result(sweep, sweep->listing, rc);
        shoal_op_free(sweep->listing);
        sweep->listing = NULL;
        if (sweep->upload_prefix) {
            start_listing(sweep, sweep->upload_prefix, true);
        }
    }
    if (!sweep->listing && sweep->removal_count == 0) {
        sweep->swept(sweep->ctx, !sweep->incomplete);
    }
}

struct s3_sweep *s3_sweep_new(struct shoal *shoal, struct s3_bucket *bucket, const struct s3_lifecycle_time *time,
                              s3_sweep_callback *swept, void *ctx) {
    struct s3_sweep *sweep = calloc(1, sizeof(*sweep));
    CHECK(sweep);
    sweep->shoal = shoal;
    sweep->bucket = bucket;
    sweep->time = *time;
    sweep->swept = swept;
    sweep->ctx = ctx;

    sweep->upload_prefix = s3_lifecycle_prefix(&sweep->arena, bucket->lifecycle, true);
    const char *object_prefix = s3_lifecycle_prefix(&sweep->arena, bucket->lifecycle, false);
    if (!object_prefix && !sweep->upload_prefix) {
        s3_sweep_free(sweep);
        return NULL;
    }
    if (object_prefix) {
        start_listing(sweep, object_prefix, false);
    } else {
        start_listing(sweep, sweep->upload_prefix, true);
    }
    return sweep;
}

void s3_sweep_free(struct s3_sweep *sweep) {
    if (!sweep) {
        return;
    }
    for (size_t i = 0; i < REMOVALS_MAX; i++) {
        shoal_op_free(sweep->removals[i].op);
    }
    shoal_op_free(sweep->listing);
    s3_bucket_unref(sweep->bucket);
    http_arena_release(&sweep->arena);
    free(sweep);
}
