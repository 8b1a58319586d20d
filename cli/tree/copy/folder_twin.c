/* Stores a renamed file by copying its old name, where offers save nothing. In an encrypted bucket, each put has other
 * ciphertext. A client with prefixes can skip only chunks that were offered when they were stored, and none in a file
 * system. A copy keeps the attributes of its original. */
#include <string.h>

#include "cli/lib/shoal_encryption.h"
#include "cli/lib/shoal_gateway.h"
#include "cli/bucket/keys.h"
#include "cli/tree/copy/folder.h"
#include "crypto/errors.h"

/* The result of a put. */
struct twin {
    const struct shoal_attributes *attributes;
    struct shoal_digest digest;
};

bool folder_needs_twins(const struct transfer *t) {
    struct shoal *shoal = t->target_side.shoal;
    const struct shoal_client *rights;
    if (bucket_keys_may_have(t->to)) {
        return true;
    }
    if (!shoal_is_remote(shoal)) {
        return false;
    }
    struct shoal_op *op = shoal_rights(shoal);
    const bool has_prefixes = shoal_rights_result(op, &rights) == 0 && rights->prefix_count > 0;
    shoal_op_free(op);
    return has_prefixes;
}

/* A copy would keep S3's headers and ACL, and would stay plain text where a put encrypts. */
static bool is_like_a_put(struct shoal *shoal, const struct shoal_file *file) {
    const bool is_bare = file->system.summary_size == 0 && file->system.details_size == 0;
    return file->is_sealed || (is_bare && !shoal_has_master_keys(shoal));
}

/* A file whose chunks are lost is no twin, because a put would store them again. */
static bool is_twin(struct shoal *shoal, const char *name, const struct shoal_version *version,
                    const struct twin *twin) {
    const struct shoal_attributes *wanted = twin->attributes;
    const struct shoal_file *file;
    struct shoal_op *op = shoal_stat(shoal, name, version);
    const bool is_sound = shoal_file_info(op, &file) == 0 && is_like_a_put(shoal, file) && file->chunk_replicas_min > 0;
    const bool is_equal = is_sound && memcmp(&file->digest, &twin->digest, sizeof(twin->digest)) == 0 &&
                          file->attributes.mode == wanted->mode && file->attributes.mtime_ns == wanted->mtime_ns &&
                          file->attributes.user_size == wanted->user_size &&
                          (wanted->user_size == 0 || !memcmp(file->attributes.user, wanted->user, wanted->user_size));
    shoal_op_free(op);
    return is_equal;
}

/* A copy names no version of its original, so another client may have replaced that after the first check. */
static bool copy_twin(struct upload *upload, const char *from, const struct twin *twin) {
    struct shoal *shoal = upload->shoal;
    const char *to = upload->name;
    const struct shoal_file *copy;
    if (!is_twin(shoal, from, NULL, twin)) {
        return false;
    }
    struct shoal_op *op = shoal_copy(shoal, from, to, SHOAL_OPTIONS(shoal_change_options, .if_absent = true));
    const bool is_copied = shoal_file_info(op, &copy) == 0;
    const bool is_right = is_copied && is_twin(shoal, to, &copy->version, twin);
    if (is_right) {
        upload->version = copy->version;
    } else if (is_copied) {
        (void)shoal_finish(shoal_remove(shoal, to, SHOAL_OPTIONS(shoal_change_options, .if_version = copy->version)));
    }
    shoal_op_free(op);
    return is_right;
}

int folder_copy_twin(struct tree_file *file, const struct reuse_candidates *candidates,
                     const struct shoal_change_options *options) {
    struct upload *upload = &file->upload;
    struct twin twin = {.attributes = &options->attributes};
    bool has_digest = false;
    for (size_t i = 0; i < candidates->count && !upload->xattr_error; i++) {
        const struct tree_entry *old = candidates->files[i];
        if (old->metadata.mtime_ns != twin.attributes->mtime_ns) {
            continue;
        }
        if (!has_digest) {
            TRY(tree_file_digest(file, &twin.digest));
            has_digest = true;
        }
        if (memcmp(old->digest.bytes, twin.digest.bytes, sizeof(twin.digest.bytes)) != 0) {
            continue;
        }
        if (copy_twin(upload, old->name, &twin)) {
            progress_add(upload->progress, file->size);
            upload->size = upload->before = file->size;
            return CLI_DONE;
        }
    }
    return DELTA_UNUSABLE;
}
