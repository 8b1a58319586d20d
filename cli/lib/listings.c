/* The listings of files, versions, uploads and parts in shoal.h. */
#include <string.h>

#include "cli/lib/files_internal.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

_Static_assert(SHOAL_LISTED_CONTENT_MAX == LISTING_CONTENT_MAX, "the library states the limit of the nodes");

struct lib_list_op {
    struct shoal_op base;
    struct shoal_file file;
};

static const struct lib_family list_family = {.size = sizeof(struct lib_list_op)};

struct shoal_op *shoal_list(struct shoal *s, const char *prefix, const struct shoal_list_options *options) {
    struct shoal_list_options given;
    struct shoal_op *op = lib_begin(s, &list_family);
    if (!op) {
        return NULL;
    }
    if (!lib_options(options, &given, sizeof(given))) {
        return lib_refuse(op, ERR_INVALID, "ls: " LIB_BAD_OPTIONS);
    }
    if (given.uploads && given.old_versions) {
        return lib_refuse(op, ERR_INVALID, "ls: uploads have no old versions");
    }
    if (given.raw_contents && (given.uploads || given.old_versions)) {
        return lib_refuse(op, ERR_INVALID, "ls: only current files can be listed with their content");
    }

    const char *delimiter = lib_or_empty(given.delimiter);
    if (delimiter[0] == '\0' && given.folders) {
        delimiter = "/";
    }

    struct client_list_params params = {.scope = LISTING_FILES,
                                        .prefix = client_text_of(lib_or_empty(prefix)),
                                        .delimiter = {delimiter, strlen(delimiter)},
                                        .after = {given.after, given.after ? strlen(given.after) : 0},
                                        .after_ms = given.after_ms,
                                        .page_size = given.page_size,
                                        .old_versions = given.old_versions && !given.as_object,
                                        .contents = given.raw_contents};
    if (given.uploads) {
        params.scope = LISTING_UPLOADS;
    } else if (given.old_versions && given.as_object) {
        params.scope = LISTING_VERSIONS;
    }
    memcpy(params.after_version, given.after_version.bytes, sizeof(params.after_version));
    memcpy(params.next_version, given.next_version.bytes, sizeof(params.next_version));
    return lib_started(op, client_list(s->core, NULL, &params));
}

struct shoal_op *shoal_upload_parts(struct shoal *s, const char *name, const struct shoal_version *id, uint32_t after) {
    struct shoal_op *op = lib_begin(s, &list_family);
    if (!op) {
        return NULL;
    }
    if (!name || !lib_version_is_set(id)) {
        return lib_refuse(op, ERR_INVALID, "ls: give the name and the id of the upload");
    }
    struct client_list_params params = {
        .scope = LISTING_PARTS, .prefix = client_text_of(name), .after_part = MIN(after, SHOAL_PARTS_MAX)};
    memcpy(params.after_version, id->bytes, sizeof(params.after_version));
    return lib_started(op, client_list(s->core, NULL, &params));
}

static int take_file(struct shoal_op *op, void *ret_file) {
    struct shoal_file *file = &((struct lib_list_op *)op)->file;
    struct client_listed listed;

    TRY(client_list_next(op->core, &listed));
    *file = (struct shoal_file){.size = listed.entry.size,
                                .modified_ms = listed.entry.modified_ms,
                                .attributes = lib_attributes(&listed.entry.attributes),
                                .is_folder = listed.is_folder,
                                .is_old = listed.is_old,
                                .ended_ms = listed.entry.ended_ms,
                                .is_automatic = listed.entry.is_history,
                                .part = listed.entry.part,
                                .raw_content = listed.content};
    memcpy(file->version.bytes, listed.entry.version, sizeof(file->version.bytes));
    memcpy(file->digest.bytes, listed.entry.digest, sizeof(file->digest.bytes));
    lib_describe_system(op->core, file, &listed.entry.attributes.system);
    *(const struct shoal_file **)ret_file = file;

    const int rc = lib_describe_file(op, file, listed.entry.name);
    if (rc != 0) {
        client_op_fail_as(op->core, NULL); /* a retry would skip this name */
    }
    return rc;
}

int shoal_file_next(struct shoal_op *op, const struct shoal_file **ret_file) {
    return lib_wait(op, &list_family, take_file, (void *)ret_file);
}
