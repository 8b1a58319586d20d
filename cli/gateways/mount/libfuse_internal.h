/* libfuse3, which is loaded only by 'shoal mount', so that the other commands run without it. */
#ifndef SHOAL_LIBFUSE_H
#define SHOAL_LIBFUSE_H

#define FUSE_USE_VERSION 31
#include <fuse_lowlevel.h>
#include <stdbool.h>

// clang-format off
#define LIBFUSE_FUNCTIONS(X) \
    X(session_mount) X(session_unmount) X(session_destroy) X(session_fd) X(session_exited) X(session_receive_buf) \
    X(session_process_buf) X(opt_free_args) X(lowlevel_notify_inval_inode) X(req_ctx) X(req_interrupt_func) \
    X(add_direntry) X(add_direntry_plus) X(reply_err) X(reply_create) X(lowlevel_notify_store) \
    X(reply_open) X(reply_write) X(reply_buf) X(reply_statfs) X(reply_xattr) X(reply_lock) X(reply_lseek)
// clang-format on

struct libfuse {
    /* Later headers make this name a macro, but every release exports the function. */
    struct fuse_session *(*session_new)(struct fuse_args *args, const struct fuse_lowlevel_ops *ops, size_t size,
                                        void *ctx);
#define LIBFUSE_DECLARE(name) __typeof__(fuse_##name) *name;
    LIBFUSE_FUNCTIONS(LIBFUSE_DECLARE)
#undef LIBFUSE_DECLARE
};

/* Prints the error and returns false if the library is missing. */
bool libfuse_load(struct libfuse *out);

#endif
