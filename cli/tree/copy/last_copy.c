/* Reads the record of loss only if a local file is to be replaced, and compares content only during a loss. */
#include "cli/tree/copy/last_copy.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/bucket/losses.h"
#include "cli/term/name_args.h"
#include "cli/term/shell_text.h"
#include "cli/tree/disk/digest_file.h"
#include "cli/tree/list/scan.h"
#include "crypto/minmax.h"
#include "node/system/system.h"

#define RECORD_TIMEOUT_MS 1000 /* The record is in more arcs than a file, and those may lack a quorum. */
#define COMPARED_SIZE 16384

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

static bool is_equal_entry(const struct transfer *t, const struct tree_entry *entry, const struct tree_entry *local) {
    struct shoal_file stored = {.name = entry->name, .size = entry->size, .version = entry->version};
    const int root = t->target_side.root;
    struct digest digest;
    memcpy(stored.digest.bytes, entry->digest.bytes, sizeof(stored.digest.bytes));
    if (!S_ISLNK(local->metadata.mode)) {
        return is_equal_file(t->source_side.shoal, &stored,
                             safe_open(root, local->path, O_RDONLY | O_NONBLOCK | O_NOCTTY));
    }
    return scan_digest(root, local, &digest) && has_digest(&stored, &digest);
}

/* ---- the checks -------------------------------------------------------------------------------------------------- */

void last_copy_check_file(struct last_copy_check *check, const struct cli_args *args, struct shoal *shoal,
                          const struct shoal_file *stored, const char *path) {
    if (check->has_warned || !has_loss(check, args, shoal, stored->name)) {
        return;
    }
    if (!is_equal_file(shoal, stored, open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC))) {
        warn(check, args, path);
    }
}

void last_copy_check_tree(const struct transfer *t) {
    struct tree_options *options = t->options;
    struct last_copy_check check = {0};
    char path[2 * PATH_MAX];
    if (strcmp(options->command, "get") != 0 || options->plan.no_clobber) {
        return;
    }
    for (size_t i = 0; i < t->destination.count && !check.has_warned; i++) {
        const struct tree_entry *local = t->destination.all[i];
        const struct tree_entry *entry = entries_find(&t->source, local->path, false);
        if (local->is_directory || local->state != ENTRY_PRESENT || !entry ||
            !plan_takes_file(&options->filter, entry)) {
            continue;
        }
        if (!has_loss(&check, options->args, t->source_side.shoal, entry->name)) {
            return;
        }
        if (!is_equal_entry(t, entry, local)) {
            (void)snprintf(path, sizeof(path), "%s/%s", t->to, local->path);
            warn(&check, options->args, path);
        }
    }
}
