/* The operations of shoal_fs.h, over cli/lib/mount. */
#include "cli/lib/core/files/keyring.h"
#include "cli/lib/internal.h"
#include "cli/lib/mount/mount.h"
#include "crypto/errors.h"

struct lib_mount_op {
    struct shoal_op base;
    struct key_pin pin;
};

static void release_pin(struct shoal_op *op) {
    key_pin_release(&((struct lib_mount_op *)op)->pin);
}

static const struct lib_family mount_family = {.size = sizeof(struct lib_mount_op), .release = release_pin};
static const struct lib_family call_family = {.size = sizeof(struct shoal_op)};

/* The layout fs sends plain text. A flat mount keeps its key, because it may cover the directory of keys. */
static void apply_key(struct key_pin *pin, struct client_op *mount, const char *bucket, bool is_flat) {
    char error[CLIENT_ERROR_MAX];
    pin->status = keyring_load(mount->client, bucket, &pin->key, error);
    if (pin->status != 0 && pin->status != ERR_NOT_FOUND) {
        client_op_fail(mount, pin->status, "%s", error);
    } else if (is_flat) {
        keyring_pin(mount->client, bucket, pin);
    } else if (pin->status == 0) {
        client_op_fail(mount, ERR_ENCRYPTED,
                       "this machine has a key for this bucket, and the layout fs cannot be encrypted; if you expect "
                       "that layout, run 'shoal bucket key forget %s'",
                       bucket);
    }
}

struct shoal_op *shoal_fs_open(struct shoal *s, const char *bucket, const struct shoal_fs_options *options) {
    struct shoal_fs_options given;
    struct shoal_op *op = lib_begin(s, &mount_family);
    if (!op) {
        return NULL;
    }
    if (!lib_options(options, &given, sizeof(given))) {
        return lib_refuse(op, ERR_INVALID, "fs: " LIB_BAD_OPTIONS);
    }
    if (lib_keep_running(s) != 0) {
        return lib_refuse(op, ERR_NOMEM, "fs: cannot start a thread");
    }

    struct client_op *mount = mount_new(s->core, lib_or_empty(bucket), &given);
    if (mount && bucket && mount->status == CLIENT_PENDING) {
        apply_key(&((struct lib_mount_op *)op)->pin, mount, bucket, given.is_flat);
    }
    return lib_started(op, mount);
}

uint64_t shoal_fs_buffered(struct shoal_op *fs) {
    if (!fs || !fs->core || fs->family != &mount_family) {
        return 0;
    }
    pthread_mutex_lock(&fs->handle->mutex);
    const uint64_t bytes = mount_buffered(fs->core);
    pthread_mutex_unlock(&fs->handle->mutex);
    return bytes;
}

struct shoal_op *shoal_fs_call(struct shoal_op *fs, const struct shoal_fs_call *call) {
    struct shoal_fs_call given;
    if (!fs) {
        return NULL;
    }
    struct shoal_op *op = lib_begin(fs->handle, &call_family);
    if (!op) {
        return NULL;
    }
    if (fs->family != &mount_family || !fs->core || !call || !lib_options(call, &given, sizeof(given))) {
        return lib_refuse(op, ERR_INVALID, "fs: give an open file system, and a call with its `size`");
    }
    return lib_started(op, mount_call(fs->core, &given));
}

static int take_result(struct shoal_op *op, void *ret_result) {
    *(const struct shoal_fs_result **)ret_result = mount_result(op->core);
    return op->core->status;
}

int shoal_fs_result(struct shoal_op *op, const struct shoal_fs_result **ret_result) {
    return lib_wait(op, &call_family, take_result, (void *)ret_result);
}

void shoal_fs_interrupt(struct shoal_op *op) {
    if (op && op->core && op->family == &call_family) {
        pthread_mutex_lock(&op->handle->mutex);
        mount_interrupt(op->core);
        lib_flush(op->handle);
        pthread_mutex_unlock(&op->handle->mutex);
    }
}
