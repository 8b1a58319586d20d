/* Collects the facts of a command's closing line. */
#include "cli/tree/copy/receipt.h"

#include <string.h>
#include <unistd.h>

#include "cli/bucket/keys.h"
#include "cli/term/name_hints.h"
#include "cli/term/shell_text.h"
#include "cli/term/spelling.h"
#include "cli/tree/list/remote_index.h"
#include "cli/tree/copy/folder.h"
#include "cli/tree/copy/transfer.h"
#include "crypto/minmax.h"
#include "node/system/system.h"

#define LOOKUP_WAIT_MS 1000 /* for a lookup that needs more arcs than the change */
#define BUCKET_WAIT_MS 2000 /* likewise, before the change */
#define STAT_WAIT_MS 5000   /* for one that needs the same arc, so that the change would wait too */
#define BRIEF_MS 10000      /* the longest life of a version that is not kept, and a margin for this clock */
#define PAGE_ENTRIES 1000
#define PAGE_MS 2000
#define BUCKETS_MAX 1000
#define BUCKET_EDITS_MAX 2

void receipt_init(struct receipt *r, const struct cli_args *args) {
    const bool is_requested = cli_given(args, "verbose") && !cli_given(args, "recursive");
    const bool is_wanted = is_requested || isatty(STDERR_FILENO) == 1;
    *r = (struct receipt){
        .args = args, .is_shown = is_wanted && !cli_given(args, "quiet"), .lock = PTHREAD_MUTEX_INITIALIZER};
}

/* ---- the bucket -------------------------------------------------------------------------------------------------- */

static void read_bucket(struct receipt *r) {
    const struct shoal_bucket *bucket;
    const int rc = shoal_bucket_next(r->bucket_lookup, &bucket);
    if (rc == SHOAL_PENDING) {
        return;
    }
    if (rc == 0 && !r->has_other_buckets) {
        r->has_retention = true;
        r->is_automatic = bucket->is_automatic;
        r->undo_ms = bucket->undo_ms;
        /* Only automatic retention skips a version, and only in favour of an older one. */
        r->skips_no_version = !bucket->is_automatic || bucket->old_versions == 0;
    }
    r->is_missing_bucket = rc == SHOAL_ERR_NOT_FOUND && strcmp(r->bucket, "default") != 0;
    shoal_op_free(r->bucket_lookup);
    r->bucket_lookup = NULL;
}

bool receipt_request_bucket(struct receipt *r, struct shoal *shoal, const char *name) {
    if (!r->is_shown || r->bucket[0] != '\0') {
        return false;
    }
    names_bucket(name, r->bucket);
    r->bucket_lookup = shoal_op_set_wait(shoal_bucket_list(shoal, r->bucket), BUCKET_WAIT_MS);
    return true;
}

void receipt_begin_bucket(struct receipt *r, struct shoal *shoal, const char *name) {
    (void)receipt_request_bucket(r, shoal, name);
    if (r->bucket_lookup) {
        read_bucket(r);
    }
}

static void compare_with_buckets(struct receipt *r, struct shoal *shoal) {
    const struct shoal_bucket *bucket;
    size_t fewest = MIN(strlen(r->bucket) / 3, BUCKET_EDITS_MAX) + 1;
    struct shoal_op *op = shoal_op_set_timeout(shoal_bucket_list(shoal, NULL), LOOKUP_WAIT_MS);
    for (size_t i = 0; i < BUCKETS_MAX && shoal_bucket_next(op, &bucket) == 0; i++) {
        const size_t edits = spelling_distance(r->bucket, strlen(r->bucket), bucket->name, strlen(bucket->name));
        if (edits > 0 && edits < fewest) {
            fewest = edits;
            (void)snprintf(r->similar_bucket, sizeof(r->similar_bucket), "%s", bucket->name);
        }
    }
    shoal_op_free(op);
}

/* Only the node knows by its own clock whether a version has lived long enough to be kept. */
static void find_brief_version(struct receipt *r, struct shoal *shoal) {
    const struct shoal_file *file;
    struct shoal_op *op =
        shoal_op_set_timeout(shoal_stat(shoal, r->replaced_names[0], &r->brief_version), STAT_WAIT_MS);
    const int rc = shoal_file_info(op, &file);
    if (rc == 0) {
        r->brief_fate = RECEIPT_BRIEF_KEPT;
    } else if (rc == SHOAL_ERR_NOT_FOUND) {
        r->brief_fate = RECEIPT_BRIEF_SKIPPED;
    }
    shoal_op_free(op);
}

/* A late response still has the settings, but it may include this command's files. */
void receipt_end_bucket(struct receipt *r, struct shoal *shoal) {
    if (r->bucket_lookup) {
        shoal_op_set_wait(r->bucket_lookup, 0);
        read_bucket(r);
    }
    shoal_op_free(r->bucket_lookup);
    r->bucket_lookup = NULL;
    if (!r->is_new_bucket && r->is_missing_bucket && r->files > 0 && r->replaced == 0 && shoal) {
        r->is_new_bucket = true;
        compare_with_buckets(r, shoal);
    }
    const bool is_in_doubt = r->has_brief_version && !r->skips_no_version && r->brief_fate == RECEIPT_BRIEF_UNKNOWN;
    if (r->is_shown && is_in_doubt && r->replaced == 1 && shoal) {
        find_brief_version(r, shoal);
    }
}

/* ---- files ------------------------------------------------------------------------------------------------------- */

static bool share_bucket(const char *name, const char *other) {
    char bucket[SHOAL_BUCKET_MAX + 1], other_bucket[SHOAL_BUCKET_MAX + 1];
    names_bucket(name, bucket);
    names_bucket(other, other_bucket);
    return strcmp(bucket, other_bucket) == 0;
}

void receipt_add_removed(struct receipt *r, const char *name) {
    if (r->replaced_names[0][0] != '\0' && !share_bucket(name, r->replaced_names[0])) {
        r->has_other_buckets = true;
    }
    if (r->replaced < RECEIPT_NAMES_MAX) {
        (void)snprintf(r->replaced_names[r->replaced], NAMES_TEXT_SIZE, "%s", name);
    }
    r->replaced++;
}

static void add_replaced(struct receipt *r, const char *name, const struct shoal_version *version, uint64_t stored_ms) {
    receipt_add_removed(r, name);
    if (stored_ms + BRIEF_MS > sys_wall_ms()) {
        r->has_brief_version = true;
        r->brief_version = *version;
    }
}

static const char *folder_of(const char *name, char out[2 * NAMES_TEXT_SIZE]) {
    (void)snprintf(out, (size_t)2 * NAMES_TEXT_SIZE, "%s%s/", strchr(name, '/') ? "" : "default/", name);
    return out;
}

struct shoal_op *receipt_request_file(const struct receipt *r, struct shoal *shoal, const char *name) {
    return r->is_shown ? shoal_op_set_wait(shoal_stat(shoal, name, NULL), STAT_WAIT_MS) : NULL;
}

void receipt_begin_file(struct receipt *r, struct shoal *shoal, struct receipt_file *file) {
    char folder[2 * NAMES_TEXT_SIZE];
    const bool begins_bucket = receipt_request_bucket(r, shoal, file->name);
    if (!file->previous) {
        file->previous = receipt_request_file(r, shoal, file->name);
    }
    if (file->source && (r->is_shown || hint_resembles_folder(file->source, file->name))) {
        file->folder =
            shoal_list(shoal, folder_of(file->name, folder), SHOAL_OPTIONS(shoal_list_options, .page_size = 1));
        shoal_op_set_wait(file->folder, LOOKUP_WAIT_MS);
    }
    const bool is_late = file->previous && shoal_wait(file->previous) == SHOAL_PENDING;
    if (begins_bucket && !is_late) {
        read_bucket(r);
    }
}

static void add_file(struct receipt *r, const struct receipt_file *file, const struct shoal_file *stored) {
    const struct shoal_file *previous;
    const int rc = shoal_file_info(file->previous, &previous);
    pthread_mutex_lock(&r->lock);
    r->files++;
    if (rc == 0 && memcmp(&previous->version, &stored->version, sizeof(stored->version)) != 0) {
        add_replaced(r, file->name, &previous->version, previous->modified_ms);
    } else if (rc != SHOAL_ERR_NOT_FOUND) {
        r->unknown++;
    }
    pthread_mutex_unlock(&r->lock);
}

static bool warn_of_folder(const struct receipt *r, const struct receipt_file *file) {
    char folder[2 * NAMES_TEXT_SIZE], inside[3 * NAMES_TEXT_SIZE];
    const struct shoal_file *first;
    const char *base;
    if (shoal_file_next(file->folder, &first) != 0 || parse_base_name(file->source, &base) != 0) {
        return false;
    }
    if (strcmp(first->name, names_without_scheme(file->source)) == 0) {
        return false; /* The user knows that folder, and it may be gone now. */
    }
    (void)snprintf(inside, sizeof(inside), "%s%s", folder_of(file->name, folder), base);
    cli_warning("%s has no final slash, so it now names a file beside the folder; to move it inside: %s",
                SHELL_WORD(file->name), SHELL_COMMAND(r->args, "mv --if-absent", file->name, inside));
    return true;
}

bool receipt_end_file(struct receipt *r, struct receipt_file *file, const struct shoal_file *stored) {
    bool has_warned = false;
    if (stored && file->previous) {
        add_file(r, file, stored);
    }
    if (stored && file->folder) {
        has_warned = warn_of_folder(r, file);
    }
    shoal_op_free(file->previous);
    shoal_op_free(file->folder);
    return has_warned;
}

/* ---- trees ------------------------------------------------------------------------------------------------------- */

/* Whether at least half of the entries at the top of a tree are missing in the other tree. */
static bool is_mostly_apart(const struct tree_entries *entries, const struct tree_entries *other) {
    size_t top = 0, apart = 0;
    for (size_t i = 0; i < entries->count; i++) {
        const struct tree_entry *entry = entries->all[i];
        if (entry->parent && !entry->parent->parent) {
            top++;
            apart += entries_find(other, entry->path, entry->is_directory) == NULL;
        }
    }
    return apart > 0 && 2 * apart >= top;
}

/* Returns 0 if the folder may have more names, SHOAL_DONE or an error. */
static int list_earlier(struct receipt *r, const struct transfer *t, struct shoal *shoal) {
    const struct shoal_file *file;
    int rc = 0;
    struct shoal_op *op = shoal_list(shoal, t->to, SHOAL_OPTIONS(shoal_list_options, .page_size = PAGE_ENTRIES));
    shoal_op_set_timeout(op, PAGE_MS);
    for (size_t i = 0; i < PAGE_ENTRIES && (rc = shoal_file_next(op, &file)) == 0; i++) {
        (void)remote_index_add(&r->earlier, t->to, !plan_keeps_names(&t->options->plan), file);
    }
    shoal_op_free(op);
    return rc;
}

/* These commands do not list a target folder, except for one request that tests whether it is empty. This takes the
 * place of that request. The workers report any failure. */
static void probe_target(struct receipt *r, struct transfer *t) {
    sse_request_setting(t);
    receipt_begin_bucket(r, t->target_side.shoal, t->to);
    const int rc = list_earlier(r, t, t->target_side.shoal);
    r->is_earlier_complete = rc == SHOAL_DONE;
    r->had_empty_target = r->is_earlier_complete && r->earlier.count == 0;
    t->probe = r->had_empty_target ? TARGET_EMPTY : TARGET_MAY_HAVE_NAMES;
    if (rc < 0) { /* The closing line must not wait for a lookup that fails likewise. */
        shoal_op_free(r->bucket_lookup);
        r->bucket_lookup = NULL;
    }
}

void receipt_begin_tree(struct receipt *r, struct transfer *t) {
    r->is_earlier_complete = r->had_empty_target = false;
    if (!t->target_side.tree->swarm || t->options->dry_run) {
        return;
    }
    if (r->is_shown || !bucket_keys_may_have(t->to)) { /* An encrypted bucket needs no such test. */
        probe_target(r, t);
    }
}

static void add_transferred(struct receipt *r, const struct transfer *t, const struct tree_entry *entry) {
    if (!t->target_side.tree->swarm) {
        r->replaced += entry->counterpart != NULL;
        return;
    }
    const struct tree_entry *old = entries_find_key(&r->earlier, entry);
    if (old) {
        add_replaced(r, old->name, &old->version, old->stored_ms);
    } else if (!r->is_earlier_complete) {
        r->unknown++;
    }
}

void receipt_end_tree(struct receipt *r, const struct transfer *t) {
    r->files += t->copied;
    r->kept += t->plan.kept_existing;
    r->trashed += t->trashed;
    r->has_trash = !t->options->no_trash;
    entries_finish(&r->earlier);
    for (size_t i = 0; i < t->source.count; i++) {
        if (t->source.all[i]->run.is_transferred) {
            add_transferred(r, t, t->source.all[i]);
        }
    }
    r->has_mixed_trees =
        t->is_applied && is_mostly_apart(&t->source, &r->earlier) && is_mostly_apart(&r->earlier, &t->source);
    entries_release(&r->earlier);
    receipt_end_bucket(r, t->target_side.shoal);
}
