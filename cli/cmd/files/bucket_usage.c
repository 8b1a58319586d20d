/* Counts the visible part of a bucket from its listing. */
#include "cli/cmd/files/bucket_usage.h"

#include "cli/tree/list/remote_index.h"
#include "crypto/errors.h"

int bucket_usage_complete(struct shoal *shoal, struct shoal_bucket *bucket) {
    char prefix[SHOAL_BUCKET_MAX + sizeof("/")];
    const struct shoal_file *file;
    bool is_restricted;
    int rc;
    if (bucket->files > 0 || bucket->old_versions > 0) {
        return CLI_DONE;
    }
    (void)snprintf(prefix, sizeof(prefix), "%s/", bucket->name);
    TRY(remote_index_is_restricted(shoal, prefix, &is_restricted));
    if (!is_restricted) {
        return CLI_DONE;
    }

    struct shoal_op *op = shoal_list(shoal, prefix, SHOAL_OPTIONS(shoal_list_options, .old_versions = true));
    while ((rc = shoal_file_next(op, &file)) == 0) {
        if (file->is_old) {
            bucket->old_versions++;
            bucket->old_bytes += file->size;
        } else {
            bucket->files++;
            bucket->bytes += file->size;
        }
    }
    /* A prefix selects no name of an encrypted bucket. */
    const int exit_code = cli_report(op, rc == SHOAL_ERR_ENCRYPTED ? 0 : rc);
    shoal_op_free(op);
    return exit_code;
}
