/* See last_copy.h. */
#include "cli/tree/copy/last_copy.h"

#include <ctype.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/bucket/losses.h"
#include "cli/term/name_args.h"
#include "cli/term/shell_text.h"
#include "cli/tree/disk/digest_file.h"
#include "cli/tree/list/remote_index.h"
#include "cli/tree/list/scan.h"
#include "cli/tree/plan/only_copy.h"
#include "cli/tree/plan/key_set.h"
#include "crypto/minmax.h"
#include "node/system/system.h"

#define RECORD_TIMEOUT_MS 1000 /* The record is in more arcs than a file, and those may lack a quorum. */
#define COMPARED_SIZE 16384
#define REVIEW_WORKERS 24

static bool has_loss(struct last_copy_check *check, const struct cli_args *args, struct shoal *shoal,
                     const char *name) {
    char bucket[SHOAL_BUCKET_MAX + 1];
    names_bucket(name, bucket);
    if (strcmp(bucket, check->bucket) != 0) {
        memcpy(check->bucket, bucket, strlen(bucket) + 1);
        check->has_loss = !args->stale && losses_are_pending(shoal, bucket, RECORD_TIMEOUT_MS);
    }
    return check->has_loss;
}

static void warn(struct last_copy_check *check, const struct cli_args *args, const char *path) {
    cli_warning("bucket %s may have lost data, and get replaces local files that may be the last copies of later "
                "versions, such as %s; keep them with --no-clobber, and store them again before you run: %s",
                check->bucket, SHELL_WORD(path), SHELL_COMMAND(args, "lost --accept", NULL));
    check->has_warned = true;
}

/* ---- comparing --------------------------------------------------------------------------------------------------- */

static bool continues_with(int fd, const uint8_t *bytes, size_t size) {
    uint8_t local[COMPARED_SIZE];
    while (size > 0) {
        const ssize_t got = read(fd, local, MIN(size, sizeof(local)));
        if (got <= 0 || memcmp(local, bytes, (size_t)got) != 0) {
            return false;
        }
        bytes += got;
        size -= (size_t)got;
    }
    return true;
}

static bool has_same_bytes(struct shoal *shoal, const struct shoal_file *stored, int fd) {
    const uint8_t *bytes;
    size_t size;
    int rc;
    struct shoal_op *op = shoal_get(shoal, stored->name, SHOAL_OPTIONS(shoal_get_options, .version = stored->version));
    do {
        rc = shoal_read(op, &bytes, &size);
    } while (rc == 0 && continues_with(fd, bytes, size));
    shoal_op_free(op);
    return rc == SHOAL_DONE;
}

static bool has_digest(const struct shoal_file *stored, const struct digest *digest) {
    return memcmp(stored->digest.bytes, digest->bytes, sizeof(digest->bytes)) == 0;
}

/* The digest of a composed file, or of one with server-side encryption, is not that of its content. It closes fd. */
static bool is_equal_file(struct shoal *shoal, const struct shoal_file *stored, int fd) {
    struct digest digest;
    struct stat st;
    bool is_equal = false;
    if (fd < 0 || fstat(fd, &st) != 0 || (uint64_t)st.st_size != stored->size) {
        goto done;
    }
    is_equal = digest_file(fd, stored->size, &digest) == 0 && has_digest(stored, &digest);
    if (!is_equal && lseek(fd, 0, SEEK_SET) == 0) {
        is_equal = has_same_bytes(shoal, stored, fd);
    }
done:
    sys_close(fd);
    return is_equal;
}

/* ---- one file ---------------------------------------------------------------------------------------------------- */

/* It reads the record of loss only if a file is to be replaced, and compares content only during a loss. */
void last_copy_check_file(struct last_copy_check *check, const struct cli_args *args, struct shoal *shoal,
                          const struct shoal_file *stored, const char *path) {
    if (check->has_warned || !has_loss(check, args, shoal, stored->name)) {
        return;
    }
    if (!is_equal_file(shoal, stored, open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC))) {
        warn(check, args, path);
    }
}

/* ---- a tree ------------------------------------------------------------------------------------------------------ */

struct copy_review {
    struct transfer *transfer;
    struct key_set sizes, digests; /* of stored files and versions */
};

static void add_content(struct copy_review *review, uint64_t size, const uint8_t digest[DIGEST_SIZE]) {
    key_set_add(&review->sizes, size);
    key_set_add(&review->digests, get_u64(digest));
}

/* Writes the longest start that the names of the marked files share. */
static void find_common_prefix(const struct transfer *t, char out[REMOTE_NAME_SIZE]) {
    char name[REMOTE_NAME_SIZE];
    out[0] = '\0';
    for (size_t i = 0; i < t->destination.count; i++) {
        if (!t->destination.all[i]->plan.is_only_copy || !remote_name(t->from, t->destination.all[i], name)) {
            continue;
        }
        size_t size = out[0] == '\0' ? strlen(name) : 0;
        while (name[size] != '\0' && name[size] == out[size]) {
            size++;
        }
        while (!isascii(name[size]) && size > strlen(t->from) && !isascii(name[size - 1])) {
            size--; /* A prefix consists of whole characters. */
        }
        (void)snprintf(out, REMOTE_NAME_SIZE, "%.*s", (int)size, name);
    }
}

/* After an error, more files go to the trash. */
static void add_versions(struct copy_review *review) {
    char prefix[REMOTE_NAME_SIZE];
    const struct shoal_file *file;
    find_common_prefix(review->transfer, prefix);
    if (prefix[0] == '\0') {
        return;
    }
    struct shoal_op *op = shoal_list(review->transfer->source_side.shoal, prefix,
                                     SHOAL_OPTIONS(shoal_list_options, .old_versions = true));
    while (shoal_file_next(op, &file) == 0) {
        add_content(review, file->size, file->digest.bytes);
    }
    shoal_op_free(op);
}

/* A local file is read only if a stored one has its size. */
static bool is_stored(struct copy_review *review, const struct tree_entry *local) {
    struct digest digest = local->digest;
    if (!key_set_has(&review->sizes, local->size)) {
        return false;
    }
    if (!local->has_digest && !scan_digest(review->transfer->target_side.root, local, &digest)) {
        return false;
    }
    return key_set_has(&review->digests, get_u64(digest.bytes));
}

/* For a replacement whose digest is not that of its content. */
static bool equals_replacement(const struct transfer *t, struct shoal *shoal, const struct tree_entry *local) {
    const struct tree_entry *entry = local->counterpart;
    if (!entry || entry->size != local->size || !S_ISREG(local->metadata.mode)) {
        return false;
    }
    const int fd = safe_open(t->target_side.root, local->path, O_RDONLY | O_NONBLOCK | O_NOCTTY);
    const struct shoal_file stored = {.name = entry->name, .version = entry->version};
    const bool is_equal = fd >= 0 && has_same_bytes(shoal, &stored, fd);
    sys_close(fd);
    return is_equal;
}

/* After any error, the file counts as the only copy. */
static int review_file(void *ctx, struct pool_worker *worker, void *job) {
    struct copy_review *review = ctx;
    const struct transfer *t = review->transfer;
    struct tree_entry *local = job;
    if (is_stored(review, local) || equals_replacement(t, worker->shoal, local)) {
        local->plan.is_only_copy = false;
    }
    return CLI_DONE;
}

int last_copy_review_plan(struct transfer *t) {
    const struct plan_input input = transfer_plan_input(t);
    struct copy_review review = {.transfer = t};
    if (t->options->no_trash || only_copy_mark(&input, &t->plan) == 0 || !t->source_side.tree->swarm) {
        return CLI_DONE;
    }
    for (size_t i = 0; i < t->source.count; i++) {
        const struct tree_entry *entry = t->source.all[i];
        if (!entry->is_directory && entry->has_digest) {
            add_content(&review, entry->size, entry->digest.bytes);
        }
    }
    add_versions(&review);
    key_set_sort(&review.sizes); /* before the workers share it */
    key_set_sort(&review.digests);

    transfer_start_pool(t, review_file, &review);
    t->pool.workers_max = MIN(t->pool.workers_max, REVIEW_WORKERS);
    for (size_t i = 0; i < t->destination.count; i++) {
        if (t->destination.all[i]->plan.is_only_copy && !pool_submit(&t->pool, t->destination.all[i])) {
            break;
        }
    }
    const int exit_code = pool_finish(&t->pool);
    key_set_clear(&review.sizes);
    key_set_clear(&review.digests);
    return exit_code;
}
