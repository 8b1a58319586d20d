/* put -r and sync: executes a plan whose source is a local directory. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/base/name_escape.h"
#include "cli/tree/metadata_io.h"
#include "cli/tree/remote_index.h"
#include "cli/tree/safe_path.h"
#include "cli/tree/scan.h"
#include "cli/tree/sse.h"
#include "cli/tree/transfer.h"
#include "cli/tree/upload.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/system/system.h"

#define OFFERING_UPLOADS_MAX 12

struct tree_storing {
    struct transfer transfer;
    const struct shoal_attributes *pairs; /* from --meta */
    int root;
    bool may_replace_sse; /* so each put needs a stat */
    sem_t offering;       /* bounds the buffers of such uploads */
};

static int store_file(struct tree_storing *s, struct tree_entry *entry, struct upload *upload) {
    upload->fd = safe_open(s->root, entry->path, O_RDONLY | O_NONBLOCK | O_NOCTTY);
    if (upload->fd < 0 || fstat(upload->fd, &upload->opened) != 0) {
        return transfer_error(&s->transfer, s->transfer.from, entry->path, strerror(errno));
    }
    const bool has_changed =
        upload->opened.st_mode != entry->metadata.mode || upload->opened.st_uid != entry->metadata.uid;
    if (!S_ISREG(upload->opened.st_mode) || has_changed) {
        return transfer_error(&s->transfer, s->transfer.from, entry->path,
                              "its type, mode or owner just changed; retry");
    }

    if (!s->transfer.options->plan.skip_unchanged) {
        upload->xattr_error = metadata_read_xattrs((struct metadata_file){.fd = upload->fd},
                                                   &s->transfer.options->policy, &entry->metadata);
    }
    entry->metadata.mtime_ns = metadata_time_of(&upload->opened.st_mtim);
    entry->size = upload->expected_size = (uint64_t)upload->opened.st_size;
    const bool offers = upload_offers_digests(upload);
    while (offers && sem_wait(&s->offering) != 0) {
        CHECK(errno == EINTR);
    }

    const int exit_code = upload_run(upload);
    if (offers) {
        CHECK(sem_post(&s->offering) == 0);
    }
    return exit_code;
}

/* The content of a symbolic link is its target. A directory has none. */
static int store_other(struct tree_storing *s, const struct tree_entry *entry, struct upload *upload) {
    ssize_t size = 0;
    if (!entry->is_directory) {
        size = safe_read_link(s->root, entry->path, (char *)upload->block, PATH_MAX);
    }
    if (size < 0) {
        return transfer_error(&s->transfer, s->transfer.from, entry->path, strerror(errno));
    }
    return upload_block(upload, (size_t)size);
}

/* An entry that is stored already keeps its name, whichever way that is spelled. */
static int store_entry(void *ctx, struct pool_worker *worker, void *job) {
    struct tree_storing *s = ctx;
    struct transfer *t = &s->transfer;
    struct tree_entry *entry = ((struct plan_action *)job)->entry;
    char name[REMOTE_NAME_SIZE], path[2 * PATH_MAX];
    const bool has_name = remote_name(t->to, entry, name);
    CHECK(has_name);
    if (strchr(name, '/')[1] == '\0') {
        return CLI_DONE; /* a bucket has no metadata */
    }

    const struct tree_entry *stored = entry->counterpart && entry->counterpart->name ? entry->counterpart : NULL;
    if (stored) {
        entry->metadata.flags |= stored->metadata.flags & METADATA_ESCAPED;
    } else if (name_has_escapes(name)) {
        entry->metadata.flags |= METADATA_ESCAPED;
    }
    if (entry->is_mount) {
        entry->metadata.flags |= METADATA_MOUNT;
    }
    (void)snprintf(path, sizeof(path), "%s/%s", t->from, entry->path);

    struct upload file_upload = {.shoal = worker->shoal,
                                 .progress = &t->progress,
                                 .block = worker->block,
                                 .path = path,
                                 .fd = -1,
                                 .in_tree = true,
                                 .metadata = &entry->metadata,
                                 .xattr_error = entry->error,
                                 .name = stored ? stored->name : name,
                                 .options.attributes = *s->pairs};

    /* A name that was stored literally may spell the same as this escaped one. It must not be overwritten. */
    bool may_collide = !stored && t->options->plan.skip_unchanged && (entry->metadata.flags & METADATA_ESCAPED);
    file_upload.options.if_absent = may_collide;
    shoal_protect_sse(worker->shoal, s->may_replace_sse);

    int exit_code;
    if (S_ISREG(entry->metadata.mode)) {
        exit_code = store_file(s, entry, &file_upload);
    } else {
        exit_code = store_other(s, entry, &file_upload);
    }
    upload_close(&file_upload);
    t->already_stored += file_upload.before;
    t->sent += file_upload.sent;
    t->uploaded += file_upload.size;
    if (exit_code == CLI_DONE) {
        transfer_check_sse(t, worker->shoal, entry, file_upload.name);
        transfer_done(t, job);
    }
    return exit_code;
}

/* A name that was written since the listing stays. */
static int delete_entry(void *ctx, struct pool_worker *worker, void *job) {
    struct tree_storing *s = ctx;
    const struct tree_entry *entry = ((struct plan_action *)job)->entry;
    bool removed;
    CHECK(!entry->is_protected);
    int exit_code = transfer_remove_name(&s->transfer, worker->shoal, entry, &removed);
    if (removed) {
        transfer_done(&s->transfer, job);
    }
    return exit_code;
}

/* The swarm is listed first, so a file that is stored by another command during the scan is not deleted. */
static int read_listings(struct tree_storing *s) {
    struct transfer *t = &s->transfer;
    struct tree_options *options = t->options;
    struct node_guard guard;
    struct scan_params scan = {.root = s->root,
                               .root_path = t->from,
                               .prefix = t->to,
                               .filter = &options->filter,
                               .guard = &guard,
                               .policy = options->policy,
                               .defers_xattrs = !options->plan.skip_unchanged,
                               .one_file_system = options->one_file_system,
                               .interrupt_fd = -1};

    node_guard_init(&guard, options->args->dir);
    if (node_guard_encloses(&guard, s->root)) {
        return transfer_error(t, t->from, "", "belongs to the data directory of a Shoal node, which is never stored");
    }

    if (options->plan.skip_unchanged) {
        TRY(remote_index_read(options, t->to, &t->destination));
    } else {
        entries_finish(&t->destination);
    }
    scan_tree(&scan, &t->source);
    scan_secrets(&scan, &t->source, &t->destination);
    scan_digests(&scan, &t->source, &t->destination, &options->filter, &options->plan);
    s->may_replace_sse = sse_may_be_replaced(options, t->to, &t->destination);
    TRY(sse_compare(options, &scan, &t->source, &t->destination));
    return remote_index_load_records(options, &t->destination, &t->source);
}

/* Extended attributes that cannot be stored are an error in every run, not only when the file has changed. */
static void report_incomplete(struct transfer *transfer) {
    for (size_t i = 0; i < transfer->source.count; i++) {
        const struct tree_entry *entry = transfer->source.all[i];
        if (entry->taken && !entry->blocked && !entry->changes && entry->error) {
            char path[2 * PATH_MAX];
            (void)snprintf(path, sizeof(path), "%s/%s", transfer->from, entry->path);
            upload_report_xattrs(path, entry->error);
            transfer->failed++;
        }
    }
}

static int run_store(struct tree_storing *s) {
    struct transfer *t = &s->transfer;
    s->root = open(t->from, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (s->root < 0) {
        return transfer_error(t, t->from, "", strerror(errno));
    }

    TRY(read_listings(s));
    if (transfer_plan(t)) {
        report_incomplete(t);
        transfer_run(t, 1 << ACTION_DIRECTORY | 1 << ACTION_TRANSFER, store_entry, s);
        if (transfer_may_delete(t)) {
            transfer_run(t, 1 << ACTION_DELETE, delete_entry, s);
        }
    }
    return transfer_finish(t);
}

int tree_store(struct tree_options *options, const char *directory, const char *folder,
               const struct shoal_attributes *pairs) {
    struct tree_storing *s = calloc(1, sizeof(*s));
    CHECK(s);
    CHECK(sem_init(&s->offering, 0, OFFERING_UPLOADS_MAX) == 0);
    struct transfer *t = &s->transfer;
    transfer_init(t, options, directory, folder);
    s->pairs = pairs;
    const int exit_code = run_store(s);
    sys_close(s->root);
    transfer_release(t);
    CHECK(sem_destroy(&s->offering) == 0);
    free(s);
    return exit_code;
}
