/* Whether the S3 keys and bucket rules need an operator's review, because an accident may have widened access. */
#ifndef SHOAL_BUCKET_REVIEW_H
#define SHOAL_BUCKET_REVIEW_H

#include "cli/lib/shoal.h"

struct access_review {
    bool has_space;
    bool has_lost_rows;         /* the gateways refuse requests for objects */
    uint64_t new_era;           /* of a rescue or a restore since the last review; 0: none */
    uint64_t reviewed_rollback; /* the stamp of the rollbacks that were pending at the last review */
    uint64_t new_rollback;      /* the present stamp if it differs, after access_review_find_rollback; 0: none */
};

/* Returns a status of libshoal, and prints nothing. A timeout of 0 is the usual one. It needs admin access. */
int access_review_read(struct shoal *shoal, uint64_t timeout_ms, struct access_review *out);
/* The same, but it prints any error, and returns an exit code. */
int access_review_load(struct shoal *shoal, struct access_review *out);
/* Completes a review from the record of loss, which takes a request to each arc. It behaves like access_review_read. */
int access_review_find_rollback(struct shoal *shoal, uint64_t timeout_ms, struct access_review *review);
/* Returns the reason for `shoal status`, or NULL if no review is due. */
const struct shoal_reason *access_review_reason(const struct access_review *review);
/* Records that the operator accepts the present keys and rules. Prints any error, and returns an exit code. */
int access_review_accept(struct shoal *shoal);
/* Marks the loss of the whole space, which only the owners of buckets show. Call it before creating any key, because
 * that key would lack its restrictions. Prints any error, and returns an exit code. */
int access_review_detect_loss(struct shoal *shoal);
/* For the end of a rescue. `dir_option` is empty, or selects the node. */
void access_review_print_advice(const char *dir_option);

#endif
