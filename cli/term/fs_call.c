/* File system calls of commands, and the check whether a bucket has the layout fs. */
#include "cli/term/fs_call.h"

#include <string.h>

#include "cli/lib/shoal_gateway.h"
#include "cli/term/command.h"

void fs_trim_slashes(char *operand) {
    for (size_t size = strlen(operand); size > 1 && operand[size - 1] == '/'; size--) {
        operand[size - 1] = '\0';
    }
}

static int report(const char *bucket, int status, const char *message) {
    if (status == SHOAL_ERR_NO_BUCKET) { /* An ordinary bucket without settings gives this too. */
        cli_error("bucket %s: no such bucket with layout=fs; create one with 'shoal bucket create NAME layout=fs'",
                  bucket);
    } else if (status != 0) {
        cli_error("bucket %s: %s", bucket, message);
    }
    return cli_exit_of(status);
}

int fs_call_or_report(struct shoal *s, const char *bucket, const struct shoal_fs_options *options,
                      struct shoal_fs_call call, const struct shoal_fs_result **ret_result) {
    call.size = sizeof(call);
    struct shoal_op *op = shoal_fs_call(shoal_fs_open(s, bucket, options), &call);
    int rc = shoal_fs_result(op, ret_result);
    if (rc != 0) {
        return report(bucket, rc, shoal_op_error(op));
    }
    return report(bucket, (*ret_result)->status, (*ret_result)->message);
}

/* A bucket for which the handle has a key can be used only as a flat one. */
static bool means_flat(int status) {
    return status == SHOAL_ERR_LAYOUT || status == SHOAL_ERR_ENCRYPTED || status == SHOAL_ERR_NO_BUCKET;
}

struct shoal_op *fs_probe(struct shoal_op *fs) {
    return shoal_fs_call(fs, SHOAL_OPTIONS(shoal_fs_call, .kind = SHOAL_FS_USAGE));
}

int fs_probe_result(struct shoal_op *op, bool *ret_is_fs) {
    const struct shoal_fs_result *result = NULL;
    const int op_rc = shoal_fs_result(op, &result);
    const int rc = op_rc != 0 ? op_rc : result->status;
    *ret_is_fs = rc == 0;
    return means_flat(rc) ? 0 : rc;
}

/* It frees its operations, because a backup checks every bucket. Returns the status of a failure. */
static int find_layout(struct shoal *s, const char *bucket, bool reports, bool *ret_is_fs) {
    const struct shoal_fs_result *result = NULL;
    struct shoal_op *fs = shoal_fs_open(s, bucket, NULL);
    struct shoal_op *op = fs_probe(fs);
    const int rc = fs_probe_result(op, ret_is_fs);
    if (reports && rc != 0) {
        const bool has_result = shoal_fs_result(op, &result) == 0;
        (void)report(bucket, rc, has_result ? result->message : shoal_op_error(op));
    }
    shoal_op_free(op);
    shoal_op_free(fs);
    return rc;
}

int fs_check_layout(struct shoal *s, const char *bucket, bool *ret_is_fs) {
    return cli_exit_of(find_layout(s, bucket, true, ret_is_fs));
}

int fs_read_history(struct shoal *s, const char *bucket, struct fs_history *out) {
    const struct shoal_fs_result *result = NULL;
    struct shoal_op *op =
        shoal_fs_call(shoal_fs_open(s, bucket, NULL), SHOAL_OPTIONS(shoal_fs_call, .kind = SHOAL_FS_HISTORY));
    const int op_rc = shoal_fs_result(op, &result);
    const int rc = op_rc != 0 ? op_rc : result->status;
    *out = (struct fs_history){.is_fs = rc == 0};
    if (rc == 0) {
        out->start_ms = result->number;
    } else if (!means_flat(rc)) {
        return report(bucket, rc, op_rc != 0 ? shoal_op_error(op) : result->message);
    }
    return CLI_DONE;
}

bool fs_may_use_whole_bucket(struct shoal *s, const char *bucket) {
    const struct shoal_client *rights = NULL;
    if (!shoal_is_remote(s)) {
        return true;
    }

    struct shoal_op *op = shoal_rights(s);
    size_t count = 0;
    if (op && shoal_rights_result(op, &rights) == 0) {
        count = rights->prefix_count;
    }
    bool is_allowed = count == 0;
    for (size_t i = 0; i < count && !is_allowed; i++) {
        const char *prefix = rights->prefixes[i];
        const size_t size = strcspn(prefix, "/");
        is_allowed = size == strlen(bucket) && strncmp(prefix, bucket, size) == 0 && strlen(prefix) <= size + 1;
    }
    shoal_op_free(op);
    return is_allowed;
}

const char *fs_layout_name(struct shoal *s, const char *bucket) {
    bool is_fs = false;
    if (!fs_may_use_whole_bucket(s, bucket)) {
        return NULL;
    }
    if (find_layout(s, bucket, false, &is_fs) != 0) {
        return NULL;
    }
    return is_fs ? "fs" : "flat";
}
