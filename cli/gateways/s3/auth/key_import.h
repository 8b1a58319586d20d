/* Stores an access key whose credentials the caller has chosen. */
#ifndef SHOAL_CLI_S3_KEY_IMPORT_H
#define SHOAL_CLI_S3_KEY_IMPORT_H

#include "cli/gateways/s3/auth/key_admin.h"

#define S3_IMPORT_ERROR_SIZE 1024

struct s3_key_grants {
    const char *text; /* as the user has written them */
    struct s3_key_change *items;
    size_t count;
};

struct s3_key_import {
    const char *name; /* valid, or NULL: an existing key keeps its name, and a new one is named after its access key */
    const char *access_key, *secret_key;
    const char *creator;
    bool creates_buckets; /* false does not take this right from an existing key */
    unsigned rights;      /* on all buckets, and only if the key is new */
    bool replaces;        /* an existing key gets this secret */
    bool once; /* do nothing if such an import has met these credentials, and they were replaced or removed since */
    const struct s3_key_grants *grants; /* or NULL; with a new secret, they replace all rules but the denials */
    bool regrants;                      /* they also do with the same secret */
};

struct s3_key_imported {
    char name[S3_USER_MAX + 1], id[S3_USER_MAX + 1];
    bool changed, created;
    bool is_disowned;       /* it has got a new ID, because it owned a bucket that the grants no longer let it own */
    bool retired;           /* `once` has prevented the import; `name` is empty if the key was removed */
    bool keeps_other_rules; /* than `grants` would give it */
    char why[S3_IMPORT_ERROR_SIZE]; /* after a failure: the cause and the remedy */
};

#define S3_KEY_PROBLEM_SIZE 128
/* Returns the rule that the credentials break, which quotes neither of them and may be in `space`, or NULL. */
const char *s3_key_import_problem(const char *access_key, const char *secret_key, char space[S3_KEY_PROBLEM_SIZE]);

/* Creates or updates the key, and writes nothing if it is already as requested. The credentials must be valid. It
 * blocks, and is safe to run in several processes at once. Returns 0, SHOAL_ERR_PRECONDITION if a stored key
 * contradicts the import, or an error of the library. */
int s3_key_import(struct shoal *shoal, const struct s3_key_import *import, struct s3_key_imported *out);

#endif
