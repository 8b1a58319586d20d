/* The disk port (node/port/disk.h) over LMDB: one writer thread for each environment, and a pool of threads of its own
 * for reads and other work, so that neither waits behind anything else that the process does. */
#ifndef SHOAL_UV_DISK_H
#define SHOAL_UV_DISK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <uv.h>

#include "node/port/disk.h"

struct uv_disk_options {
    const char *dir;       /* must exist; the environments are dir/log, dir/meta and dir/chunks */
    uint64_t capacity;     /* bytes they may use together; 0: what the file system holds */
    unsigned pool_threads; /* 0: UV_DISK_POOL_THREADS */
    char *reason;          /* gets what keeps an environment from being opened, when more is known than the error */
    size_t reason_size;
    enum disk_env *ret_failed; /* may be NULL; gets the environment that could not be opened */
    /* By environment, except DISK_LOG: it is opened as store_options.read_only says, and must get no writes. */
    bool read_only[DISK_ENVS];
    bool waits_for_space; /* see disk_waits_for_space(); without it, such a write fails with ERR_NO_SPACE */
};

#define UV_DISK_POOL_THREADS 4
#define UV_DISK_POOL_THREADS_MAX 32

/* The size of the file system that holds the chunks of the node in `dir`, or will hold them; 0 if it is unknown. */
uint64_t uv_disk_total_bytes(const char *dir);
/* The name of the network file system that holds an environment, or NULL. */
const char *uv_disk_network_file_system(const struct disk *d, enum disk_env env);

/* Opens the environments and starts the threads. The process ignores SIGXFSZ from here on. Errors as for
 * store_open_lmdb; ERR_NOMEM, also when there is next to no address space. The loop must run once more also after an
 * error, to let go of what was begun. */
int uv_disk_open(uv_loop_t *loop, const struct uv_disk_options *options, struct disk **ret_disk);
/* Finishes what is queued, without waiting for company, also what is queued by `done` callbacks meanwhile, ends the
 * threads, closes the environments, then calls `closed` on the loop; the disk is gone then. After a failure nothing is
 * finished: what is queued is forgotten without a callback. A write that waits for space fails. Views that are still
 * open are closed. */
void uv_disk_close(struct disk *d, void (*closed)(void *ctx), void *ctx);

/* The system gives too little address space for the capacity: so much of names and of chunks is all that can be kept.
 */
bool uv_disk_cut(const struct disk *d, uint64_t *ret_names, uint64_t *ret_chunks);

#endif
