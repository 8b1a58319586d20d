/* libshoal: how buckets store their data. The conventions are those of shoal.h. */
#ifndef SHOAL_STORAGE_H
#define SHOAL_STORAGE_H

#include "shoal.h"

#ifdef __cplusplus
extern "C" {
#endif

enum shoal_storage_class { SHOAL_CLASS_REPLICATED, SHOAL_CLASS_CODED };
enum shoal_compression { SHOAL_COMPRESS_NONE, SHOAL_COMPRESS_ZSTD };

/* All zeros are the defaults. shoal_bucket_set leaves the policy alone, unless it restores the bucket's defaults. */
struct shoal_storage_policy {
    size_t size;
    uint64_t changed_ms; /* since 1970; 0: it was never set */
    int storage_class;   /* a change also converts the bucket's existing files, in the background */
    uint64_t after_ms;   /* SHOAL_CLASS_CODED: the age at which a file is coded; 0: while it is written */
    int compression;     /* applies to the data that is written from now on */
    uint8_t padding[4];
};

/* Reads the policy of a bucket. SHOAL_ERR_NOT_FOUND. */
struct shoal_op *shoal_bucket_storage(struct shoal *s, const char *name);
int shoal_bucket_storage_result(struct shoal_op *op, const struct shoal_storage_policy **ret_policy);
/* Pass the `changed_ms` that was read, or 0; the new policy gets a later time. NULL sets the defaults. It needs admin
 * access. Every node follows the new policy within a second. */
struct shoal_op *shoal_bucket_set_storage(struct shoal *s, const char *name, const struct shoal_storage_policy *policy);

/* Measures the bytes that a version takes on the disks of all its replicas, after compression and coding. A chunk that
 * files share counts for each of them. It needs read access without prefixes. */
struct shoal_op *shoal_stored_size(struct shoal *s, const char *name,
                                   const struct shoal_version *version /* or NULL */);
/* `ret_partial`: a replica did not respond, and its bytes are missing from the sum. */
int shoal_stored_size_result(struct shoal_op *op, uint64_t *ret_bytes, bool *ret_partial);

struct shoal_chunk {
    uint64_t offset, size;      /* of its content in the file */
    struct shoal_digest digest; /* equal for equal chunks, in every swarm */
};
/* Lists a page of the chunks of a version, from the one that holds `offset`. The next page begins where this one ends.
 * The name is sent as it is, so do not pass the plain name of a file in an encrypted bucket. SHOAL_ERR_INVALID if no
 * chunk holds the offset, as in an inline file; SHOAL_ERR_NOT_FOUND also with the layout fs. */
struct shoal_op *shoal_chunk_list(struct shoal *s, const char *name, const struct shoal_version *version,
                                  uint64_t offset);
int shoal_chunk_next(struct shoal_op *op, const struct shoal_chunk **ret_chunk); /* or SHOAL_DONE */

#ifdef __cplusplus
}
#endif

#endif
