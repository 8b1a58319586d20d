/* The listings of files, versions, uploads and parts in shoal.h. */
#include <string.h>

#include "cli/lib/files_internal.h"
#include "crypto/errors.h"

struct lib_list_op {
    struct shoal_op base;
    struct shoal_file file;
};

static const struct lib_family list_family = {.size = sizeof(struct lib_list_op)};

struct shoal_op *shoal_list(struct shoal *s, const char *prefix, const struct shoal_list_options *options) {
    struct shoal_list_options o;
    struct shoal_op *op = lib_begin(s, &list_family);
    if (!op) {
        return NULL;
    }
    if (!lib_options(options, &o, sizeof(o))) {
        return lib_refuse(op, ERR_INVALID, "ls: " LIB_BAD_OPTIONS);
    }
    if (o.uploads && o.old_versions) {
        return lib_refuse(op, ERR_INVALID, "ls: uploads have no old versions");
    }
    const char *delimiter = o.delimiter && o.delimiter[0] != '\0' ? o.delimiter : o.folders ? "/" : "";
    struct client_list_params p = {.scope = o.uploads                       ? LISTING_UPLOADS
                                            : o.old_versions && o.as_object ? LISTING_VERSIONS
                                                                            : LISTING_FILES,
                                   .prefix = client_text_of(prefix ? prefix : ""),
                                   .delimiter = {delimiter, strlen(delimiter)},
                                   .after = {o.after, o.after ? strlen(o.after) : 0},
                                   .after_ms = o.after_ms,
                                   .page_size = o.page_size,
                                   .old_versions = o.old_versions && !o.as_object,
                                   .end_times = o.end_times};
    memcpy(p.after_version, o.after_version.bytes, sizeof(p.after_version));
    memcpy(p.next_version, o.next_version.bytes, sizeof(p.next_version));
    return lib_started(op, client_list(s->core, NULL, &p));
}

struct shoal_op *shoal_upload_parts(struct shoal *s, const char *name, const struct shoal_version *id, uint32_t after) {
    struct shoal_op *op = lib_begin(s, &list_family);
    if (!op) {
        return NULL;
    }
    if (!name || !lib_version_is_set(id)) {
        return lib_refuse(op, ERR_INVALID, "ls: give the name and the id of the upload");
    }
    struct client_list_params p = {.scope = LISTING_PARTS,
                                   .prefix = client_text_of(name),
                                   .after_part = after < SHOAL_PARTS_MAX ? after : SHOAL_PARTS_MAX};
    memcpy(p.after_version, id->bytes, sizeof(p.after_version));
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
                             .ended_ms = l.entry.ended_ms,
                             .part = l.entry.part};
    memcpy(f->version.bytes, l.entry.version, sizeof(f->version.bytes));
    memcpy(f->digest.bytes, l.entry.digest, sizeof(f->digest.bytes));
    lib_describe_system(op->core, f, &l.entry.attributes.system);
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
