/* The metadata of a file, which node/base/file_record.h encodes in its stored attributes. Pure. */
#ifndef SHOAL_METADATA_H
#define SHOAL_METADATA_H

#include <stdbool.h>
#include <stdint.h>
#include <time.h>

#include "node/base/file_record.h"
#include "cli/lib/shoal.h"

struct file_metadata {
    uint32_t mode; /* type and permissions; 0 if unknown */
    uint32_t flags;
    uint64_t mtime_ns; /* modulo 2^64 */
    uint32_t uid, gid;
    struct file_link link;
    uint8_t *xattrs; /* owned */
    size_t xattrs_size;
};

/* Which metadata a command stores or restores. */
struct metadata_policy {
    bool nothing; /* --no-metadata */
    bool owners;
    bool xattrs;
    bool privileged; /* also the extended attributes that only root can set */
    bool setuid;     /* also set-user-ID bits and file capabilities */
};

void metadata_release(struct file_metadata *m);
/* Leaves out the extended attributes for which these pairs leave no space, and then sets METADATA_MORE_XATTRS. */
void metadata_fit(struct file_metadata *m, const struct shoal_attributes *pairs);
/* Sets `out` to the metadata and the user's pairs in `pairs`. It points into `space`, which the caller initializes with
 * a limit of SHOAL_ATTRIBUTES_MAX. Returns ERR_TOO_LARGE if the record does not fit. */
int metadata_encode(const struct file_metadata *m, const struct shoal_attributes *pairs, struct buf *space,
                    struct shoal_attributes *out);
/* If the record is missing, as in a listing, or malformed, `out` has only what the mode and the time say. */
void metadata_decode(const struct shoal_attributes *attributes, struct file_metadata *out);
/* Returns the user's pairs, without the record. */
struct shoal_attributes metadata_pairs(const struct shoal_attributes *attributes);
/* Removes what the policy does not restore. The name decides whether an entry is a directory, whatever its mode claims.
 * Returns true if a privilege or an extended attribute was removed for which the user should get a notice. */
bool metadata_restrict(struct file_metadata *m, bool is_directory, const struct metadata_policy *policy);

/* Iterates over the extended attributes; *offset starts at 0. */
bool metadata_next_xattr(const struct file_metadata *m, size_t *offset, struct file_xattr *out);
bool metadata_has_xattr(const struct file_metadata *m, const char *name);
bool metadata_xattr_allowed(const char *name, const struct metadata_policy *policy);
/* A missing attribute means "none" only if the writer recorded more than release 0.1.0 did. */
bool metadata_knows_xattrs(const struct file_metadata *m);
/* Ignores SELinux labels, which the local policy assigns to every new file. */
bool metadata_same_xattrs(const struct file_metadata *a, const struct file_metadata *b);
/* Whether a restore of `from` would leave the extended attributes of a local file as they are. */
bool metadata_has_xattrs_of(const struct file_metadata *local, const struct file_metadata *from);
/* For a stored copy. As with rsync, unchanged files that are linked in a file system are not separated. */
bool metadata_same_link(const struct file_metadata *from, const struct file_metadata *to, bool to_file_system);
/* Returns the mode for a copy that does not get the recorded ACL. */
uint32_t metadata_mode_without_acl(const struct file_metadata *m);
/* For a file with METADATA_UNDER_ACL: compares only the parts of the mode and the owner that a put would set. */
bool metadata_same_under_acl(const struct file_metadata *from, const struct file_metadata *to);

uint64_t metadata_time_of(const struct timespec *t);
struct timespec metadata_timespec(uint64_t ns);

#endif
