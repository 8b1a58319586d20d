/* The state of a FUSE session. One thread does everything but the invalidation of the kernel's pages. */
#ifndef SHOAL_MOUNT_ADAPTER_H
#define SHOAL_MOUNT_ADAPTER_H

#include <bsd/sys/queue.h>
#include <pthread.h>
#include <signal.h>
#include <time.h>

#include "cli/gateways/mount/libfuse_internal.h"
#include "cli/gateways/mount/session.h"
#include "cli/lib/shoal_fs.h"

#define LAST_DROPS 1024

/* Drops the kernel's pages of inodes, in order. That waits for reads and writes of those pages, so the thread that
 * serves them must not do it. */
struct invalidator {
    const struct libfuse *fuse;
    struct fuse_session *session;
    pthread_t thread;
    int ranges[2];       /* a pipe to the thread */
    int done_fd;         /* an eventfd that counts the ranges that it has handled */
    uint64_t sent, done; /* only the main thread uses these */
    struct last_drop {
        uint64_t inode, sent;
    } last_drops[LAST_DROPS]; /* by inode number */
};

struct page_range {
    uint64_t inode;
    uint64_t offset, size; /* without a size, it ends with the file */
};

/* The kernel sends the writes of such a handle whole, and bypasses its pages. The number of a handle has this bit. */
#define HANDLE_IS_DIRECT UINT64_C(1)
#define APPENDED_FILES 64

struct direct_append {
    uint64_t inode, end;
    uint64_t page_fills; /* the adapter's count at that time */
};

struct timed_reply {
    void (*clear)(void *bytes); /* sets its timeout to zero */
    void *bytes;
    size_t size;
};

struct reply_timer {
    timer_t id;
    uint64_t due_ms;
    const struct timed_reply *_Atomic reply; /* that is being sent, or NULL */
};

struct kernel_request;
typedef void reply_function(struct kernel_request *r, const struct shoal_fs_result *result);

struct kernel_request {
    TAILQ_ENTRY(kernel_request) link;
    struct fuse_adapter *adapter;
    fuse_req_t req; /* NULL: no reply is needed */
    struct shoal_op *op;
    enum shoal_fs_kind kind;
    reply_function *reply; /* for a success; NULL: the reply has no content */
    struct fuse_file_info file;
    size_t size; /* of the reply, or of the write */
    uint64_t offset;
    bool with_attributes, truncates, appends;
    struct page_range bypassed; /* the pages that a direct write has made stale; may have no inode */
    struct page_range guessed;  /* the place at which the kernel has put an append into its pages; likewise */
    pid_t pid;
    uint64_t started_ms, started_ns; /* the second is by uv_hrtime */
    bool has_ended;
    uint64_t after;            /* its reply waits until the invalidator has done so many */
    uint64_t inode, file_size; /* of a reply that waits; the size is 0 once it may be too large */
};

struct fuse_adapter {
    const struct mount_params *params;
    struct libfuse fuse;
    struct fuse_session *session;
    struct shoal_op *fs;
    uint64_t top; /* the inode that the mounted path was last found to name */
    struct invalidator invalidator;
    struct reply_timer reply_timer;
    struct mount_metrics *metrics; /* NULL unless they are served */
    TAILQ_HEAD(, kernel_request) running, delayed;
    struct {
        struct shoal_op *op;
        uint64_t bytes, read_ms;
    } usable;
    uint64_t page_fills;                           /* counts the requests that may give the kernel a page */
    struct direct_append appended[APPENDED_FILES]; /* the last one to a file, by its inode */
    bool was_read[APPENDED_FILES];                 /* since the last drop of a guessed place, by inode */
    uint64_t size_blocks;                          /* as statfs last reported it */
    bool has_acls;                                 /* the kernel enforces them */
    struct log_writer *system_log;                 /* in the background */
    uint64_t logged_ms;
};

/* The kernel calls the mounted directory FUSE_ROOT_ID. No name leads to it, so replies need no conversion. */
static inline uint64_t adapter_inode(const struct fuse_adapter *adapter, fuse_ino_t id) {
    return id == FUSE_ROOT_ID ? adapter->top : id;
}

static inline bool adapter_has_leases(const struct fuse_adapter *adapter) {
    return !adapter->params->is_flat && adapter->params->snapshot == 0;
}

/* invalidator.c. The first returns false with errno set. */
bool invalidator_start(struct invalidator *v, const struct libfuse *fuse, struct fuse_session *session);
/* Returns false if too many are waiting. */
bool invalidator_add(struct invalidator *v, struct page_range range);
/* Whether a drop of the inode has yet to end. If another inode hides that, the first is false and the second true. */
bool invalidator_is_dropping(const struct invalidator *v, uint64_t inode);
bool invalidator_may_be_dropping(const struct invalidator *v, uint64_t inode);
void invalidator_collect(struct invalidator *v);                    /* call when done_fd is readable */
void invalidator_wait(const struct invalidator *v, int timeout_ms); /* until done_fd is readable */
void invalidator_await_all(struct invalidator *v, int timeout_ms);  /* leaves done_fd readable */
void invalidator_stop(struct invalidator *v);                       /* after the kernel has ended the session */

/* metrics.c. The first prints its error, and metrics_close must follow it in any case. */
bool metrics_open(struct fuse_adapter *adapter);
void metrics_count(const struct kernel_request *request, int error, const struct shoal_fs_result *result);
int metrics_fd(const struct mount_metrics *m); /* to be polled; -1 without a server */
/* Serves the clients, and returns the timeout for the next poll: this one, or a shorter one. */
int metrics_serve(struct mount_metrics *m, bool is_readable, int timeout_ms);
void metrics_close(struct mount_metrics *m);

/* requests.c */
void adapter_open_system_log(struct fuse_adapter *adapter);
void adapter_close_system_log(struct fuse_adapter *adapter);
void adapter_log(struct fuse_adapter *adapter, const char *format, ...) __attribute__((format(printf, 2, 3)));
shoal_fs_drop adapter_drop_attributes, adapter_drop_pages; /* their context is the adapter */
/* Starts the call. From the template it takes `req`, `reply` and the members that the reply needs. */
void request_start(struct fuse_adapter *adapter, const struct kernel_request *template, struct shoal_fs_call *call);
void request_release_handle(struct fuse_adapter *adapter, struct shoal_fs_handle *handle);
void requests_invalidated(struct fuse_adapter *adapter);
/* Replies to the requests of processes that are being killed, which the kernel would otherwise keep waiting. */
void requests_check_callers(struct fuse_adapter *adapter);
void requests_abort(struct fuse_adapter *adapter);

/* replies.c */
reply_function reply_entry, reply_attr, reply_open, reply_write, reply_data, reply_xattr, reply_directory, reply_lock,
    reply_offset, reply_statfs, reply_xattr_names;
/* The attributes that hold the metadata of the file commands and S3 are hidden from programs, and so are ACLs that
 * nothing would enforce. */
bool xattr_is_hidden(const struct fuse_adapter *adapter, const char *name);

/* timed_replies.c. The first returns false with errno set. Other threads must block all signals. */
bool reply_timer_start(struct reply_timer *timer);
void reply_timer_stop(struct reply_timer *timer);
void send_timed_entry(const struct kernel_request *request, const struct fuse_entry_param *entry);
void send_timed_attr(const struct kernel_request *request, const struct fuse_entry_param *entry);

/* operations.c */
void operations_get(struct fuse_lowlevel_ops *out, bool with_locks);

#endif
