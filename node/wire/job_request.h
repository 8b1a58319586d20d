/* The record that authorizes a run outside the schedule, or the restart of a service. The transaction that changes the
 * tasks stores it too. Nodes audit it, and agents ignore that change without it. */
#ifndef SHOAL_JOB_REQUEST_H
#define SHOAL_JOB_REQUEST_H

#include "node/wire/job_record.h"

#define JOBS_REQUEST_LEAF "request"   /* it counts with a trusted signature, or if the job allows any request */
#define JOBS_APPROVAL_LEAF "approval" /* it needs no signature, because a node lets only an admin write it */

struct jobs_request_record {
    bool restarts;
    /* Zeros unless it is signed: */
    uint8_t job[IDENTITY_SIGNATURE_SIZE]; /* the signature of the specification */
    uint64_t revision;                    /* one above that of the signer's view */
    uint8_t key[IDENTITY_PUBLIC_SIZE], signature[IDENTITY_SIGNATURE_SIZE];
};
extern const struct schema jobs_request_schema;

void jobs_request_sign(struct jobs_request_record *r, const struct jobs_signed *job, uint64_t revision,
                       const struct identity *signer);
bool jobs_request_is_signed(const struct jobs_request_record *r);

static inline bool jobs_allows_any_request(const struct jobs_spec *spec) {
    return jobs_strings_contain(spec->settings, "allow-run=yes");
}

#endif
