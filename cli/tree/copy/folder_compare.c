/* Decides whether a folder has an equal copy of a file that is stored elsewhere. The listings usually suffice. If not,
 * it reads both descriptions, and as a last resort the content. */
#include <string.h>

#include "cli/tree/plan/file_time.h"
#include "cli/tree/copy/folder.h"
#include "crypto/minmax.h"
#include "node/base/s3_record.h"

#define COMPARE_WORKERS 24 /* each may hold the window of a get */

static bool same_bytes(struct s3_record_bytes a, struct s3_record_bytes b) {
    return a.size == b.size && (a.size == 0 || memcmp(a.bytes, b.bytes, a.size) == 0);
}

static struct s3_record_details details_of(const struct shoal_system *system) {
    static const uint8_t empty_array[] = {0x80};
    struct s3_record_details details;
    if (system->details_size == 0 || s3_record_details_decode(system->details, system->details_size, &details) != 0) {
        return (struct s3_record_details){.headers = {empty_array, 1}, .tags = {empty_array, 1}};
    }
    return details;
}

bool folder_same_headers(const struct shoal_system *a, const struct shoal_system *b) {
    const struct s3_record_details of_a = details_of(a), of_b = details_of(b);
    return same_bytes(of_a.headers, of_b.headers) && same_bytes(of_a.tags, of_b.tags);
}

static struct s3_record_bytes etag_of(const struct shoal_system *system) {
    struct s3_record_summary summary;
    if (system->summary_size == 0 || s3_record_summary_decode(system->summary, system->summary_size, &summary) != 0) {
        return (struct s3_record_bytes){0};
    }
    return summary.md5;
}

/* Whether the source may have been written after it was copied. A program can set a modification time back, but not
 * the time of storing. A partial pass lists only paths that have changed. */
static bool may_have_changed(const struct transfer *t, const struct tree_entry *from, const struct tree_entry *to) {
    if (t->is_partial || t->options->plan.checksum || from->hints.is_marked) {
        return true;
    }
    return from->listed.is_revised || from->stored_ms >= to->stored_ms;
}

/* A file that is composed, was written in a mount or has server-side encryption has another digest than its copy. A
 * file that cannot be read counts as changed. */
static bool same_content(struct tree_file *from, struct tree_file *to) {
    struct shoal_digest of_from, of_to;
    const struct s3_record_bytes etag = etag_of(&from->system);
    /* A mount derives the digest from the inode, so unrelated files in two swarms can share one. */
    const bool may_be_derived = to->side->tree->is_file_system && !to->has_plain_digest && !to->entry->listed.has_sse;
    if (!may_be_derived && digest_equal(&from->entry->digest, &to->entry->digest)) {
        return true;
    }
    if (from->has_plain_digest && to->has_plain_digest) {
        return false;
    }
    if (from->entry->listed.has_sse && to->entry->listed.has_sse) {
        return false; /* a copy keeps the ETag, for which these digests stand */
    }
    if (etag.size > 0 && same_bytes(etag, etag_of(&to->system))) {
        return true;
    }
    if (entries_have_same_time(from->entry, to->entry) &&
        !may_have_changed(from->side->transfer, from->entry, to->entry)) {
        return true; /* by size and time */
    }
    if (tree_file_digest(from, &of_from) != CLI_DONE || tree_file_digest(to, &of_to) != CLI_DONE) {
        return false;
    }
    return memcmp(&of_from, &of_to, sizeof(of_to)) == 0;
}

/* Without pairs, `user` is empty, or has an empty array before its record. A malformed one counts as a whole. */
static struct s3_record_bytes pairs_of(const struct shoal_attributes *attributes) {
    struct file_record record;
    if (!file_record_decode(attributes->mode, attributes->user, attributes->user_size, &record) ||
        !(attributes->mode & METADATA_RECORD)) {
        record.pairs_size = attributes->user_size;
    }
    return (struct s3_record_bytes){attributes->user, record.pairs_size > 1 ? record.pairs_size : 0};
}

static struct s3_record_bytes xattrs_of(const struct file_metadata *m) {
    return (struct s3_record_bytes){m->xattrs, metadata_knows_xattrs(m) ? m->xattrs_size : 0};
}

/* The other flags depend on the place of a file, or on the way in which it was written. */
static bool same_flags(const struct file_metadata *from, const struct file_metadata *to) {
    const uint32_t differing = from->flags ^ to->flags;
    return !(differing & (METADATA_OWNER | METADATA_SPARSE | METADATA_MOUNT)) &&
           !(differing & from->flags & METADATA_ESCAPED);
}

static bool same_metadata(const struct tree_file *from, const struct tree_file *to) {
    const struct file_metadata *a = &from->metadata, *b = &to->metadata;
    const bool to_file_system = to->side->transfer->options->plan.to_file_system;
    if (!stored_times_match(a->mode, a->mtime_ns, b->mtime_ns) ||
        !same_bytes(pairs_of(&from->attributes), pairs_of(&to->attributes))) {
        return false;
    }
    if (!same_bytes(xattrs_of(a), xattrs_of(b)) || !metadata_same_link(a, b, to_file_system)) {
        return false;
    }
    if (a->mode == b->mode && a->uid == b->uid && a->gid == b->gid && same_flags(a, b)) {
        return true;
    }
    return to_file_system && (b->flags & METADATA_UNDER_ACL) && metadata_same_under_acl(a, b);
}

/* The ETag stays when an object is encrypted in place or gets another master key. Its copy must follow, or it would
 * remain plain text, or need a key that is about to be retired. */
static bool lacks_encryption(const struct tree_file *from, const struct tree_file *to) {
    if (!from->entry->listed.has_sse || !folder_copy_keeps_sse(from)) {
        return false;
    }
    return !to->entry->listed.has_sse || strcmp(from->master_key, to->master_key) != 0;
}

static bool is_equal(struct tree_file *from, struct tree_file *to) {
    if (lacks_encryption(from, to)) {
        return false;
    }
    if (!same_metadata(from, to)) {
        return false;
    }
    if (!to->side->tree->is_sealed && !folder_same_headers(&from->system, &to->system)) {
        return false;
    }
    return same_content(from, to);
}

/* A file that cannot be examined counts as changed, so that it does not stop the others (I18). */
static int compare_files(void *ctx, struct pool_worker *worker, void *job) {
    struct transfer *t = ctx;
    struct tree_entry *entry = job;
    struct tree_file from = {.side = &t->source_side, .entry = entry, .worker = worker, .is_examined = true};
    struct tree_file to = from;
    to.side = &t->target_side;
    to.entry = entries_find_key(&t->destination, entry);

    int exit_code = tree_file_open(&from);
    if (exit_code == CLI_DONE) {
        exit_code = tree_file_open(&to);
        entry->hints.is_equal = exit_code == CLI_DONE && is_equal(&from, &to);
        tree_file_close(&to);
    }
    tree_file_close(&from);
    return exit_code;
}

static bool may_be_equal(const struct tree_entry *from, const struct tree_entry *to) {
    if (from->state != ENTRY_PRESENT) {
        return false;
    }
    if (!from->name || !to || !to->name || from->size != to->size) {
        return false;
    }
    if (!stored_times_match(from->metadata.mode, from->metadata.mtime_ns, to->metadata.mtime_ns)) {
        return false;
    }
    return from->metadata.mode == to->metadata.mode || (to->metadata.flags & METADATA_UNDER_ACL);
}

/* A listing has no user metadata and no tags. They cannot have changed in a version that is older than its copy, unless
 * it was updated in place. */
static bool listings_show_equal(const struct transfer *t, const struct tree_entry *from, const struct tree_entry *to) {
    if (may_have_changed(t, from, to) || from->listed.has_record || to->listed.has_record) {
        return false;
    }
    if (to->listed.is_revised || from->metadata.mode != to->metadata.mode) {
        return false;
    }
    return same_flags(&from->metadata, &to->metadata) && digest_equal(&from->digest, &to->digest);
}

int folder_compare(struct transfer *t) {
    transfer_start_pool(t, compare_files, t);
    t->pool.workers_max = MIN(t->pool.workers_max, COMPARE_WORKERS);
    for (size_t i = 0; i < t->source.count; i++) {
        struct tree_entry *entry = t->source.all[i];
        const struct tree_entry *other = entries_find_key(&t->destination, entry);
        if (!may_be_equal(entry, other)) {
            continue;
        }
        entry->hints.is_equal = listings_show_equal(t, entry, other);
        if (!entry->hints.is_equal && !pool_submit_transfer(&t->pool, entry, entry->size)) {
            break;
        }
    }
    (void)pool_finish(&t->pool);
    return t->pool.gave_up;
}
