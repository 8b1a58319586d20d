/* The S3 record of a copy under another name. Pure. */
#ifndef SHOAL_TREE_FILE_ACCESS_H
#define SHOAL_TREE_FILE_ACCESS_H

#include "cli/lib/shoal.h"
#include "crypto/check.h"
#include "node/base/s3_record.h"

/* As a copy within a swarm, this drops the S3 owner and ACL, so that no caller gains access. The result may point into
 * `space`, which must be empty. */
static inline struct shoal_system system_of_copy(const struct shoal_system *system, struct buf *space) {
    if (system->summary_size == 0 || !s3_record_append_without_owner(system->summary, system->summary_size, space)) {
        return *system;
    }
    const size_t summary_size = space->size;
    if (!s3_record_append_without_acl(system->details, system->details_size, space)) {
        return *system;
    }
    CHECK(!space->error);
    return (struct shoal_system){space->bytes, summary_size, space->bytes + summary_size, space->size - summary_size};
}

#endif
