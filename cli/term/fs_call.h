/* Single calls on a bucket with the layout fs, for commands. */
#ifndef SHOAL_CLI_FS_CALL_H
#define SHOAL_CLI_FS_CALL_H

#include "cli/lib/shoal_fs.h"

void fs_trim_slashes(char *operand); /* those at its end */
/* Prints a failure, and returns an exit code. A refusal is in the result's `error` instead. The result lasts until the
 * handle is closed. */
int fs_call_or_report(struct shoal *s, const char *bucket, const struct shoal_fs_options *options,
                      struct shoal_fs_call call, const struct shoal_fs_result **ret_result);
/* Returns an exit code. Buckets that do not exist are flat. */
int fs_check_layout(struct shoal *s, const char *bucket, bool *ret_is_fs);
/* Whether the client's prefixes allow that check. Otherwise the node would refuse it, and log that. */
bool fs_may_use_whole_bucket(struct shoal *s, const char *bucket);
/* Returns "fs" or "flat", or NULL if the client may not know or the request fails. It prints nothing. */
const char *fs_layout_name(struct shoal *s, const char *bucket);

struct fs_history {
    bool is_fs;
    uint64_t start_ms; /* see SHOAL_FS_HISTORY */
};
int fs_read_history(struct shoal *s, const char *bucket, struct fs_history *out); /* returns an exit code */

/* For an event loop: finds the layout of the bucket that shoal_fs_open was given. The result is a status of libshoal.
 */
struct shoal_op *fs_probe(struct shoal_op *fs);
int fs_probe_result(struct shoal_op *op, bool *ret_is_fs);

#endif
