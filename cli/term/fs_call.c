#include "cli/term/fs_call.h"

#include "cli/term/command.h"

static int call_once(struct shoal *s, const char *bucket, struct shoal_fs_call call,
                     const struct shoal_fs_result **ret_result, const char **ret_message) {
    call.size = sizeof(call);
    struct shoal_op *op = shoal_fs_call(shoal_fs_open(s, bucket, NULL), &call);
    int rc = shoal_fs_result(op, ret_result);
    *ret_message = rc != 0 ? shoal_op_error(op) : (*ret_result)->message;
    return rc != 0 ? rc : (*ret_result)->status;
}

static int report(const char *bucket, int status, const char *message) {
    if (status != 0) {
        cli_error("bucket %s: %s", bucket, message);
    }
    return cli_exit_of(status);
}

int fs_call_or_report(struct shoal *s, const char *bucket, struct shoal_fs_call call,
                      const struct shoal_fs_result **ret_result) {
    const char *message = NULL;
    int rc = call_once(s, bucket, call, ret_result, &message);
    return report(bucket, rc, message);
}

int fs_check_layout(struct shoal *s, const char *bucket, bool *ret_is_fs) {
    const struct shoal_fs_result *result = NULL;
    const char *message = NULL;
    int rc = call_once(s, bucket, (struct shoal_fs_call){.kind = SHOAL_FS_USAGE}, &result, &message);
    const bool is_flat = rc == SHOAL_ERR_LAYOUT || rc == SHOAL_ERR_NO_BUCKET || rc == SHOAL_ERR_VERSION;
    *ret_is_fs = rc == 0;
    return report(bucket, is_flat ? 0 : rc, message);
}
