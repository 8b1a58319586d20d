/* The listings of files and buckets in shoal.h, and the settings of a bucket. */
#include <string.h>

#include "cli/lib/files_internal.h"
#include "crypto/errors.h"

struct lib_list_op {
    struct shoal_op base;
    struct shoal_file file;
};

struct lib_buckets_op {
    struct shoal_op base;
    struct shoal_bucket bucket;
};

static const struct lib_family list_family = {.size = sizeof(struct lib_list_op)};
static const struct lib_family buckets_family = {.size = sizeof(struct lib_buckets_op)};

struct shoal_op *shoal_list(struct shoal *s, const char *prefix, const struct shoal_list_options *options) {
    struct shoal_list_options o;
    struct shoal_op *op = lib_begin(s, &list_family);
    if (!op) {
        return NULL;
    }
    if (!lib_options(options, &o, sizeof(o))) {
        return lib_refuse(op, ERR_INVALID, "ls: " LIB_BAD_OPTIONS);
    }
    const struct client_list_params p = {.prefix = client_text_of(prefix ? prefix : ""),
                                         .page_size = o.page_size < CLIENT_LIST_MAX ? o.page_size : 0,
                                         .folders = o.folders,
                                         .old_versions = o.old_versions,
                                         .end_times = o.end_times};
    return lib_started(op, client_list(s->core, NULL, &p));
}

static int take_file(struct shoal_op *op, void *ret_file) {
    struct shoal_file *f = &((struct lib_list_op *)op)->file;
    struct client_listed l;
    int rc = client_list_next(op->core, &l);
    if (rc != 0) {
        return rc;
    }
    *f = (struct shoal_file){.size = l.entry.size,
                             .modified_ms = l.entry.modified_ms,
                             .attributes = lib_attributes(&l.entry.attributes),
                             .is_folder = l.is_folder,
                             .is_old = l.is_old,
                             .ended_ms = l.entry.ended_ms};
    memcpy(f->version.bytes, l.entry.version, sizeof(f->version.bytes));
    memcpy(f->digest.bytes, l.entry.digest, sizeof(f->digest.bytes));
    *(const struct shoal_file **)ret_file = f;
    rc = lib_describe_file(op, f, l.entry.name);
    if (rc != 0) {
        client_op_fail_as(op->core, NULL); /* a retry would skip this name */
    }
    return rc;
}

int shoal_file_next(struct shoal_op *op, const struct shoal_file **ret_file) {
    return lib_wait(op, &list_family, take_file, (void *)ret_file);
}

/* ---- buckets ---------------------------------------------------------------------------------------------------- */

struct shoal_op *shoal_bucket_list(struct shoal *s, const char *name) {
    struct shoal_op *op = lib_begin(s, &buckets_family);
    return op ? lib_started(op, client_buckets(s->core, NULL, name)) : NULL;
}

static int take_bucket(struct shoal_op *op, void *ret_bucket) {
    struct shoal_bucket *b = &((struct lib_buckets_op *)op)->bucket;
    struct client_bucket row;
    int rc = lib_scratch_reset(op, CLIENT_NAME_MAX + 1);
    rc = rc ? rc : client_buckets_next(op->core, &row);
    if (rc != 0) {
        return rc;
    }
    *b = (struct shoal_bucket){.name = lib_scratch_text(op, row.name.bytes, row.name.size),
                               .settings = {.changed_ms = row.settings.changed_ms,
                                            .versions = row.settings.versions,
                                            .keep_ms = row.settings.lasts_ms,
                                            .files_max = row.settings.names_max,
                                            .bytes_max = row.settings.bytes_max},
                               .files = row.names,
                               .bytes = row.bytes,
                               .old_versions = row.past,
                               .old_bytes = row.past_bytes};
    *(const struct shoal_bucket **)ret_bucket = b;
    return 0;
}

int shoal_bucket_next(struct shoal_op *op, const struct shoal_bucket **ret_bucket) {
    return lib_wait(op, &buckets_family, take_bucket, (void *)ret_bucket);
}

struct shoal_op *shoal_bucket_set(struct shoal *s, const char *name, const struct shoal_bucket_settings *settings) {
    struct client_message m = {.kind = CLIENT_BUCKET_SET, .u.bucket.settings = BUCKET_SETTINGS_DEFAULT};
    struct shoal_op *op = lib_begin(s, &lib_plain_family);
    if (!op) {
        return NULL;
    }
    if (!name || (settings && settings->versions > SHOAL_VERSIONS_MAX)) {
        return lib_refuse(op, ERR_INVALID, "bucket set: give a name, and at most %d versions", SHOAL_VERSIONS_MAX);
    }
    m.u.bucket.bucket = client_text_of(name);
    if (settings) {
        m.u.bucket.settings = (struct bucket_settings){.changed_ms = settings->changed_ms + 1,
                                                       .versions = settings->versions,
                                                       .lasts_ms = settings->keep_ms,
                                                       .names_max = settings->files_max,
                                                       .bytes_max = settings->bytes_max};
    }
    return lib_started(op, client_file_request(s->core, NULL, &m, NULL));
}
