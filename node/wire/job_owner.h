/* The owner of a job is the client that has submitted or adopted it. An agent acts for a job with its own rights, so a
 * job may use only names that its owner's rights cover. Nodes check that at the submission, and agents afterwards. */
#ifndef SHOAL_JOB_OWNER_H
#define SHOAL_JOB_OWNER_H

#include "node/wire/access.h"
#include "node/wire/job_record.h"

#define JOBS_OWNER_LEAF "client" /* a node lets only an admin write another client's name there */

/* It is not signed, so an adoption needs no job key, and cannot change what the job runs. */
struct jobs_owner_record {
    uint8_t key[ACCESS_KEY_SIZE]; /* zeros for a client of a node's socket, which has all rights for ever */
    char name[ACCESS_NAME_SIZE];
    /* The signatures of the specifications that it owns; the second is that of the fallback, or zeros. */
    uint8_t job[IDENTITY_SIGNATURE_SIZE], fallback[IDENTITY_SIGNATURE_SIZE];
};
extern const struct schema jobs_owner_schema;

bool jobs_owner_is_remote(const struct jobs_owner_record *owner);
/* Whether the job has inputs, outputs, grants or a name in service discovery. */
bool jobs_needs_rights(const struct jobs_spec *spec);

enum jobs_use { JOBS_USE_NONE, JOBS_USE_INPUT, JOBS_USE_OUTPUT, JOBS_USE_GRANT, JOBS_USE_SERVICE };
struct jobs_excess {
    enum jobs_use use;
    const char *name; /* it points into the specification */
};
/* The first name of the job that the rights do not cover, or JOBS_USE_NONE. NULL rights cover nothing. */
struct jobs_excess jobs_find_excess(const struct jobs_spec *spec, const struct access_rights *rights);

#endif
