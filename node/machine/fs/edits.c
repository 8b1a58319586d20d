/* The description of a file whose content is changed in place.
 *
 * The metadata, headers, tags and ACL of its put stay, as extended attributes do. The digest, the ETag and the
 * checksums describe the old content, so they go. Truncating the file to nothing replaces it, as a put would. */
#include "crypto/errors.h"
#include "node/base/s3_record.h"
#include "node/machine/fs/paths_internal.h"

/* The version serves as the ETag. `system` then points into `space`. It is left empty if it is not the record of a
 * plain S3 object, or if the new record is too large. */
static int renew_record(const struct fs_inode *inode, struct buf *space, struct system_part *system) {
    const struct system_part old = *system;
    const struct fs_version version = fs_version_of(inode);
    struct s3_record_summary summary;
    struct s3_record_details details;

    *system = (struct system_part){0};
    if (old.summary_size == 0 || old.details_size == 0) {
        return 0;
    }
    if (s3_record_summary_decode(old.summary, old.summary_size, &summary) != 0) {
        return 0;
    }
    if (summary.encrypted) {
        return 0;
    }
    if (s3_record_details_decode(old.details, old.details_size, &details) != 0) {
        return 0;
    }

    s3_record_renew(&summary, &details, (struct s3_record_bytes){version.bytes, sizeof(version.bytes)}, inode->size);
    s3_record_summary_encode(&summary, space);
    const size_t summary_size = space->size;
    s3_record_details_encode(&details, space);
    TRY(space->error);
    if (summary_size > SYSTEM_SUMMARY_MAX) {
        return 0;
    }
    *system = (struct system_part){.summary = space->bytes,
                                   .summary_size = summary_size,
                                   .details = space->bytes + summary_size,
                                   .details_size = space->size - summary_size};
    return 0;
}

int fs_description_edited(struct fs_tree *tree, struct fs_inode *inode) {
    struct fs_description description;
    struct buf space;

    if (!fs_has_history(tree) || inode->size == 0) {
        return fs_description_clear(tree, inode);
    }
    TRY(fs_description_get(tree, inode, &description));
    if (description.attributes.user_size == 0 && description.attributes.system.summary_size == 0) {
        return fs_description_clear(tree, inode);
    }
    description.stored_ms = tree->context->wall_ms;
    description.digest = (struct digest){0};
    description.attributes.mode |= inode->mode & FS_TYPE; /* With a mode, clients see the inode's modification time. */
    fs_attributes_drop_capabilities(&description.attributes);

    buf_init(&space, FS_XATTR_VALUE_MAX);
    int rc = renew_record(inode, &space, &description.attributes.system);
    if (rc == 0) {
        rc = fs_description_set(tree, inode, &description);
    }
    buf_release(&space);
    return rc;
}
